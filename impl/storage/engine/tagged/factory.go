package tagged

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"purgelab/impl/internal/codec"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/engine/internal/storelog"
	"purgelab/impl/storage/engine/store"
	"purgelab/impl/storage/framed"
	"purgelab/impl/storage/purge"
	"purgelab/impl/storage/record"
	"purgelab/impl/storage/segment"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// Factory implements engine.Factory. Its zero value keeps messages in segment files.
//
// If the field Store is set, the engine keeps each generation's messages and its start and end offsets
// in that database, and implements engine.Remote. The purge's progress file, the checkpoint and the
// bookmarks stay in the data directory, so a purge takes the same durable steps with any storage.
type Factory struct {
	Store store.Store
	// Kind names the kind of Store, such as "postgres". A data directory records it, and refuses
	// to open with another.
	Kind string
}

var _ engine.Factory = Factory{}

// Open implements engine.Factory. It recovers the engine of a partition from disk.
func (f Factory) Open(o engine.Options) (engine.Engine, engine.Report, error) {
	e, report, err := f.open(o)
	switch {
	case err != nil:
		return nil, report, err // not a typed nil
	case f.Store != nil:
		return remote{e}, report, nil
	}
	return e, report, nil
}

// Import implements engine.Factory. It returns the importer that writes snapshot p into a new data
// directory.
func (f Factory) Import(o engine.ImportOptions, p *engine.Point) engine.Import {
	return newImport(f, o, p)
}

// Proved implements engine.Factory. It lists the byte ranges on disk whose corruption must be
// detected.
func (Factory) Proved(o engine.Options) ([]corrupt.Span, error) { return Proved(o) }

// Volatile reports whether the messages are lost when the process ends; see store.Volatile.
func (f Factory) Volatile() bool { return store.Volatile(f.Store) }

// remote is an Engine whose messages are in a database (package store) instead of segment files.
type remote struct{ *Engine }

var _ engine.Remote = remote{}

func (e remote) Status() engine.StoreStatus {
	s := e.msgs.log.Status()
	s.Removal.Failures += e.failedRemovals
	return s
}

func (e remote) ReadNow(from op.Offset, max int) ([]op.Record, error) {
	if err := e.facts.Check(from); err != nil {
		return nil, err
	}
	return e.msgs.log.ReadNow(from, max)
}

func (e remote) Keep(dirs []string) { e.kept = dirs }

func (e remote) Retain(all bool) { e.retained = all }

func (e remote) Sweep() { e.msgs.log.Sweep() }

// binding is the content of the file <dir>/store, which ties a data directory to its logs in a
// message store (a database).
type binding struct {
	_         struct{} `cbor:",toarray"`
	Kind      string
	Directory uint64 // see store.Name
}

const segmentFiles = "segment files"

func bindingFile(dir string) string { return dir + "/store" }

func readBinding(o engine.Options, dir string) (b binding, found bool, err error) {
	value, answer, err := record.Read(o.FS, bindingFile(dir), o.Identity)
	if answer != record.Value {
		return b, false, err
	}
	if err = codec.Decode(value, &b); err != nil && !errors.Is(err, framed.ErrVersion) {
		err = mismatch(bindingFile(dir), "store record", "a kind and an ID", err)
	}
	return b, true, err
}

// OwnsLog reports whether a log of a message store belongs to the data directory dir. It returns false if
// it cannot read the directory's ID.
func OwnsLog(fs vfs.FS, dir string, log store.Name) bool {
	b, found, err := readBinding(engine.Options{FS: fs, Identity: log.Identity}, dir)
	return found && err == nil && b.Directory == log.Directory
}

func (f Factory) writeBinding(o engine.Options, directory uint64) error {
	return record.Write(o.FS, "engine.store", bindingFile(o.Dir), o.Identity, codec.Encode(&binding{Kind: f.Kind, Directory: directory}))
}

// bind checks that a data directory was created for the configured message storage: segment files or
// an external database. With a database, it returns the directory's ID, which is part of the names
// of its logs there. The parameter found is true if cp was read from disk.
//
// If the directory is new and uses a database, bind records that in a checkpoint (InStore). An
// engine configured for segment files then refuses the directory.
func (f Factory) bind(o engine.Options, cp *checkpoint, found bool) (directory uint64, err error) {
	if f.Store == nil && !cp.InStore {
		return 0, nil
	}
	refuse := func(kind string) error {
		return &engine.StorageError{Dir: o.Dir, Found: kind, Want: cmp.Or(f.Kind, segmentFiles)}
	}
	b, bound, err := readBinding(o, o.Dir)
	switch {
	case err != nil:
		return 0, err
	case found && !cp.InStore:
		return 0, refuse(segmentFiles)
	case found && !bound:
		return 0, mismatch(bindingFile(o.Dir), "store record", "a record", "no file")
	case found && (f.Store == nil || b.Kind != f.Kind):
		return 0, refuse(b.Kind)
	case found:
		return b.Directory, nil
	}
	names, err := o.FS.List(purge.Folder(o.Dir, cp.Generation))
	switch {
	case err != nil:
		return 0, err
	case slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, "seg-") }):
		return 0, refuse(segmentFiles)
	case o.Store.Inspect:
		return 1, nil // there is no log to inspect, and no log has this ID
	case !o.Store.First || b.Directory != 0: // an abandoned import leaves a nonzero Directory
		directory = newDirectory(o)
	}
	if err := f.writeBinding(o, directory); err != nil {
		return 0, err
	}
	cp.InStore = true
	return directory, writeCheckpoint(o.FS, "engine.store.checkpoint", o.Dir, o.Identity, cp)
}

// startOver removes the engine's local files if its messages were in an in-memory (volatile) store
// that has lost them. The replica then replays its journal from the first op. If a crash interrupts
// the removal, the next startup repeats it.
func (f Factory) startOver(o engine.Options) error {
	if !f.Volatile() || o.Store.Inspect {
		return nil
	}
	b, bound, err := readBinding(o, o.Dir)
	if !bound || err != nil || b.Kind != f.Kind {
		return err
	}
	var logs []string
	err = o.Store.Calls.Wait(func(ctx context.Context) (err error) {
		logs, err = f.Store.Logs(ctx, store.Name{Identity: o.Identity}.Prefix())
		return err
	})
	if err != nil {
		return fmt.Errorf("%w: %w", engine.ErrUnavailable, err)
	}
	for _, log := range logs {
		if name, ok := store.ParseName(log); ok && name.Directory == b.Directory {
			return nil
		}
	}
	return engine.Clear(o.FS, "engine.store.discard", o.Dir, func(name string) bool {
		return !strings.HasPrefix(name, "gen-") && !strings.HasPrefix(name, "marker")
	})
}

func newDirectory(o engine.Options) uint64 { return max(o.Store.NewID(), 2) }

// logOptions returns the options for opening a message log in the external database. Each generation
// has its own log, and cp selects the generation and gives its checkpointed state.
func (f Factory) logOptions(o engine.Options, directory uint64, cp *checkpoint) storelog.Options {
	lo := storelog.Options{
		Store: f.Store, Name: store.Name{Identity: o.Identity, Directory: directory, Generation: cp.Generation},
		Checkpoint: store.State{Applied: cp.Applied, Start: cp.Start, End: cp.End, Timestamp: cp.Timestamp},
		Calls:      o.Store.Calls, Inspect: o.Store.Inspect, PieceBytes: cmp.Or(o.SegmentBytes, segment.DefaultSegmentBytes), Defects: o.Defects,
	}
	if !lo.Inspect {
		lo.Writer = o.Store.NewID()
	}
	return lo
}

// otherDirectories returns the IDs of the replica's other live data directories, such as one that is
// receiving a snapshot. Message logs in the database are named by these IDs, and garbage collection
// must keep those logs.
func (e *Engine) otherDirectories() (ids []uint64, err error) {
	if e.retained {
		return nil, errors.New("engine: sweep: every log is retained")
	}
	for _, dir := range e.kept {
		b, found, err := readBinding(e.o, dir)
		if err != nil && !errors.Is(err, corrupt.ErrCorrupt) { // a corrupt directory needs no logs
			return nil, fmt.Errorf("engine: sweep: %w", err)
		}
		if found && err == nil {
			ids = append(ids, b.Directory)
		}
	}
	return ids, nil
}
