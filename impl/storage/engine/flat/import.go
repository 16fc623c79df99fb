package flat

import (
	"fmt"
	"strings"

	"purgelab/impl/observe"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/purge"
	"purgelab/impl/storage/segment"
	"purgelab/impl/vfs/durable"
	"purgelab/model/op"
)

// imported is a snapshot import in progress.
type imported struct {
	o     Options
	own   engine.Facts
	p     *engine.Point
	cp    checkpoint
	floor op.Number

	steps []func(*imported) error
}

// Importer returns a function that starts installing a received snapshot. Its argument sets
// Options.Tagged, so that bookmark files record their generation. The snapshot is written into a
// data directory in this order:
//
//	messages                     segment files, each fsynced
//	bookmarks                    one file each, written and fsynced one at a time
//	their directories            fsynced
//	checkpoint                   written atomically
//	purge.reset, purge.gen       written atomically, if there was a purge
//
// The receiver adopts the sender's purge boundary (the last purged op), because the snapshot was
// built with that boundary.
func Importer(tagged bool) func(engine.ImportOptions, *engine.Point) engine.Import {
	return Options{Tagged: tagged}.Import
}

// Import starts installing a received snapshot, as Importer describes, for an engine with the options
// Tagged and InPlace of o. In place, a complete marker replaces the last two files. It precedes the
// checkpoint, which without it would open as a whole snapshot of generation 0.
func (o Options) Import(to engine.ImportOptions, p *engine.Point) engine.Import {
	o.Options = to.Options
	m := &imported{o: o, own: to.Own, p: p, floor: p.Boundary, cp: checkpoint{
		applied: p.Applied, start: p.Start, end: p.End, timestamp: p.Timestamp, marks: uint32(len(p.Bookmarks)), extra: p.Extra, previous: p.Previous,
	}}
	if o.InPlace {
		markOps := op.Number(1)
		for _, b := range p.Bookmarks {
			markOps += b.Op
		}
		m.cp.setInPlace(p.Settled, p.Boundary, markOps)
	}
	m.defectKeepOwnFloor()
	m.defectSkipDirSyncs()
	return m
}

// Begin implements engine.Import. It prepares the directory that will receive the snapshot.
func (m *imported) Begin() error {
	o := &m.o
	for _, d := range []string{o.segments(), o.bookmarks(op.Consumer), o.bookmarks(op.Group)} {
		if err := durable.Mkdir(o.FS, "transfer.home", d); err != nil {
			return fmt.Errorf("flat: import: %w", err)
		}
	}
	nothing := func(string) bool { return false }
	messages := func(name string) bool { return strings.HasPrefix(name, "seg-") }
	records := func(name string) bool {
		return !strings.HasPrefix(name, "checkpoint") && !strings.HasPrefix(name, "purge.")
	}
	for _, c := range []struct {
		dir  string
		keep func(string) bool
	}{{o.Dir, records}, {o.segments(), messages}, {o.bookmarks(op.Consumer), nothing}, {o.bookmarks(op.Group), nothing}} {
		if err := engine.Clear(o.FS, "transfer.discard", c.dir, c.keep); err != nil {
			return fmt.Errorf("flat: import: %w", err)
		}
	}
	return nil
}

// Messages implements engine.Import. It returns the writer for the snapshot's messages.
func (m *imported) Messages() (*segment.Intake, error) {
	o := m.o.segmentOptions(m.cp)
	o.Defects = m.o.Defects
	return segment.NewIntake(o, m.p.Boundary, m.p.Pieces)
}

// Seal implements engine.Import. It returns the task that writes the rest of the snapshot's state
// once all messages have arrived.
func (m *imported) Seal() engine.Task {
	m.steps = nil
	for _, b := range m.p.Bookmarks {
		m.steps = append(m.steps, func(m *imported) error { return m.bookmark(b) })
	}
	for _, d := range []string{m.o.segments(), m.o.bookmarks(op.Consumer), m.o.bookmarks(op.Group)} {
		m.steps = append(m.steps, func(m *imported) error { return m.o.FS.SyncDir("transfer.names", d) })
	}
	if g := m.p.Generation; g > 0 && m.o.InPlace {
		done := marker{Marker: engine.Marker{State: purge.Complete, Generation: g, Incarnation: m.p.Incarnation, Boundary: m.floor}}
		m.steps = append(m.steps, func(m *imported) error { return m.o.write("transfer.gen", m.o.genFile(), done.encode()) })
	}
	m.steps = append(m.steps, func(m *imported) error { return m.o.write("transfer.checkpoint", m.o.checkpointFile(), m.cp.encode()) })
	if g := m.p.Generation; g > 0 && !m.o.InPlace {
		m.steps = append(m.steps,
			func(m *imported) error {
				return m.o.write("transfer.reset", m.o.resetFile(), reset{g, m.floor}.encode(m.p.Incarnation))
			},
			func(m *imported) error { return m.o.write("transfer.gen", m.o.genFile(), encodeGen(g)) })
	}
	return m
}

// Step implements engine.Task. It takes the next step in making the imported snapshot durable.
func (m *imported) Step() (done bool, did observe.Action, err error) {
	if err := m.steps[0](m); err != nil {
		return false, "", fmt.Errorf("flat: import of op %d: %w", m.p.Applied, err)
	}
	m.steps = m.steps[1:]
	return len(m.steps) == 0, "", nil
}

// bookmark writes the file of one bookmark.
func (m *imported) bookmark(b engine.BookmarkEntry) error {
	h, err := m.o.FS.Create("transfer.bookmark.create", m.o.bookmarkFile(b.Key))
	if err != nil {
		return err
	}
	defer h.Close()
	v := version{op: b.Op, set: true, at: b.Position}
	if _, err := h.WriteAt("transfer.bookmark.write", twice(encodeMark(&m.o, []version{v})), 0); err != nil {
		return err
	}
	if err := h.Sync("transfer.bookmark.sync"); err != nil {
		return fmt.Errorf("%w: %w", errFailed, err)
	}
	return nil
}
