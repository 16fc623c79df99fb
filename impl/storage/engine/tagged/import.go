package tagged

import (
	"fmt"
	"strings"

	"purgelab/impl/observe"
	"purgelab/impl/storage/bookmark"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/engine/internal/storelog"
	"purgelab/impl/storage/purge"
	"purgelab/impl/storage/record"
	"purgelab/impl/storage/segment"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/durable"
)

// imported is a snapshot import in progress.
type imported struct {
	o  engine.ImportOptions
	p  *engine.Point
	cp checkpoint

	factory Factory
	log     *storelog.Log // receives the messages if there is a store

	next func(*imported) (bool, error)
}

// Import writes snapshot p into the directory o.Dir, in this order:
//
//	messages                       segment files, each fsynced
//	bookmarks                      one file, fsynced
//	directory entries              an fsync of the generation's directory
//	checkpoint                     written atomically
//	purge marker                   in the state "complete", if there was a purge
//
// The directory must not be opened before the last step.
func Import(o engine.ImportOptions, p *engine.Point) engine.Import { return newImport(Factory{}, o, p) }

func newImport(f Factory, o engine.ImportOptions, p *engine.Point) engine.Import {
	return &imported{factory: f, o: o, p: p, cp: checkpoint{
		Generation: p.Generation, Settled: p.Settled, Boundary: p.Boundary, Applied: p.Applied,
		Start: p.Start, End: p.End, Timestamp: p.Timestamp, Bookmarks: bookmark.Capture{Number: 1}, InStore: f.Store != nil, Extra: p.Extra,
	}}
}

func (m *imported) generationDir() string { return purge.Folder(m.o.Dir, m.p.Generation) }

// Begin is the first step of installing a snapshot from another replica (engine.Import). It prepares
// the directory that will receive the snapshot.
func (m *imported) Begin() error {
	if err := durable.Mkdir(m.o.FS, "transfer.home", m.generationDir()); err != nil {
		return fmt.Errorf("engine: import: %w", err)
	}
	present := strings.TrimPrefix(m.generationDir(), m.o.Dir+"/") + "/"
	not := func(name string) bool {
		return name == present || !strings.HasPrefix(name, "gen-") && !strings.HasPrefix(name, "marker")
	}
	messages := func(name string) bool { return strings.HasPrefix(name, "seg-") }
	err := engine.Clear(m.o.FS, "transfer.discard", m.o.Dir, not)
	if err == nil {
		err = engine.Clear(m.o.FS, "transfer.discard", m.generationDir(), messages)
	}
	if err != nil {
		return fmt.Errorf("engine: import: %w", err)
	}
	return nil
}

// Messages implements engine.Import. It returns the writer for the snapshot's messages.
func (m *imported) Messages() (*segment.Intake, error) {
	if m.factory.Store == nil {
		return segment.NewIntake(segmentOptions(m.o.Options, &m.cp), m.p.Boundary, m.p.Pieces)
	}
	// Each import fills a new log. Sweep drops the log of an abandoned import.
	directory := newDirectory(m.o.Options)
	if err := m.factory.writeBinding(m.o.Options, directory); err != nil {
		return nil, fmt.Errorf("engine: import: %w", err)
	}
	empty := m.cp
	empty.Applied, empty.End = m.p.Boundary, m.p.Start
	o := m.factory.logOptions(m.o.Options, directory, &empty)
	o.New = true
	m.log = storelog.Open(o)
	return segment.NewIntakeTo(m.log, segmentOptions(m.o.Options, &m.cp), m.p.Boundary, m.p.Pieces), nil
}

// Close stops writing the snapshot's messages to the message store (a database).
func (m *imported) Close() {
	if m.log != nil {
		m.log.Close()
	}
}

// Seal implements engine.Import. It returns the task that writes the rest of the snapshot's state
// once all messages have arrived.
func (m *imported) Seal() engine.Task {
	m.next = (*imported).bookmarks
	return m
}

// Step implements engine.Task. It takes the next step in making the imported snapshot durable.
func (m *imported) Step() (done bool, did observe.Action, err error) {
	if done, err = m.next(m); err != nil {
		return false, "", fmt.Errorf("engine: import of op %d: %w", m.p.Applied, err)
	}
	return done, "", nil
}

func (m *imported) bookmarks() (bool, error) {
	if m.log != nil {
		if err := m.log.Sync(m.log.Mark()); err != nil {
			return false, err
		}
	}
	c, err := bookmark.WriteTable(bookmarkOptions(m.o.Options, &m.cp), m.p.Bookmarks)
	if err != nil {
		return false, err
	}
	m.cp.Bookmarks = c
	m.defectKeepOwnBoundary()
	m.next = (*imported).names
	return false, nil
}

// names is the step of a snapshot install that fsyncs the directory that holds the received files. The
// next step writes a checkpoint that refers to them, so their names must be durable first. This is only a
// precaution, because the replica does not use the data directory until the install is complete.
func (m *imported) names() (bool, error) {
	if !m.defectSkipDirSyncs() {
		if err := m.o.FS.SyncDir("transfer.names", m.generationDir()); err != nil {
			return false, err
		}
	}
	m.next = (*imported).checkpoint
	return false, nil
}

func (m *imported) checkpoint() (bool, error) {
	if err := m.write("transfer.checkpoint", checkpointFile(m.o.Dir, m.p.Generation), m.cp.encode()); err != nil {
		return false, err
	}
	m.next = (*imported).marker
	return m.p.Generation == 0, nil
}

func (m *imported) marker() (bool, error) {
	x := engine.Marker{State: purge.Complete, Generation: m.p.Generation, Incarnation: m.p.Incarnation, Boundary: m.cp.Boundary}
	return true, m.write("transfer.marker", purge.File(m.o.Dir), x.Encode())
}

func (m *imported) write(label vfs.Label, file string, value []byte) error {
	if m.defectSkipDirSyncs() {
		return record.Replace(m.o.FS, label, file, m.o.Identity, value)
	}
	return record.Write(m.o.FS, label, file, m.o.Identity, value)
}
