// Package datadir manages the directory of one replica in one incarnation. It knows
// which files exist and in which order they become durable; it knows nothing of
// consensus or clients.
//
//	<dir>/member      this replica's member ID and its data directory      member.go
//	<dir>/member.opened   that member has opened its journal; see package opened
//	<dir>/sealed      flag: the incarnation has ended                      flags.go
//	<dir>/base        the spans of the log inherited from earlier          base.go
//	<dir>/base-log/   incarnations, and its ops
//	<dir>/            data directory of the first member
//	<dir>/m<id>/      data directory of a member that replaced it
//	<dir>/h<n>/       data directory filled by a state transfer            staging.go
//
// A data directory holds:
//
//	journal/          the raft log
//	boot              the last machine boot, and whether shutdown was clean   flags.go
//	doubt             flag: corruption was seen, so verify all at startup     flags.go
//	...               the files of the engine
//
// One data directory is active: the one that the member record names. Replacing that
// record switches directories atomically, which is how a replica installs a snapshot
// or becomes a new member. A crash leaves either the old state or the new one.
// Directories that the record does not name are removed later.
//
// When a partition loses its majority, survey.go reports which log a directory
// still holds, and source.go opens that log so that the next incarnation can copy it.
package datadir

import (
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/hashicorp/go-hclog"

	"purgelab/impl/defect"
	"purgelab/impl/internal/codec"
	"purgelab/impl/internal/raftlog"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/framed"
	"purgelab/impl/storage/journal"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
)

// Options say where a replica's directory is and how its files are opened.
type Options struct {
	FS vfs.FS
	// Path of the directory, which exists.
	Path string
	// Identity is written to every file, so that another replica's disk is detected.
	Identity record.Identity
	// Alone is true if the partition has no other replica, so that no log on this disk can be a copy.
	Alone                      bool
	JournalBytes, SegmentBytes int
	BookmarkSlack              int
	RemoveLast                 bool // see engine.Options
	OpenEngine                 func(engine.Options) (engine.Engine, engine.Report, error)
	Defects                    defect.Set
	Logger                     hclog.Logger // may be nil
	// LooksUpByTime reports whether applying an entry may need the timestamps of the messages.
	LooksUpByTime func(*raftlog.Entry) bool
	// Calls and Rand serve an engine whose messages are in a store.
	Calls *engine.Calls
	Rand  *rand.Rand
}

// Dir gives access to a replica's files on disk: its Raft ID, its journals and its storage engine's
// data. A Dir value holds no open files, so it is safe to copy.
type Dir struct {
	Options
	// Member is the member record as last loaded or written.
	Member Member
	// Opened is true if that member is known to have opened its journal before.
	Opened bool
	// Staging is the name of the data directory that a state transfer is filling, if any.
	Staging string
	// Forgot is true if the member may have lost acknowledged writes and runs only
	// because of a defect.
	Forgot bool
}

// Root is the name of a replica's initial data directory, which is its top-level directory itself. The
// data moves to a subdirectory when the replica installs a snapshot or rejoins under a new Raft ID.
const Root = "."

// ActivePath returns the path of the active data directory.
func (d *Dir) ActivePath() string { return d.path(d.Member.DataDir) }

// JournalPath returns the path of the active journal.
func (d *Dir) JournalPath() string { return d.journalPath(d.Member.DataDir) }

// EngineOptions returns the options for opening the storage engine, which holds messages and
// bookmarks, in the given subdirectory of the replica's directory.
func (d *Dir) EngineOptions(name string) engine.Options {
	return engine.Options{
		FS: d.FS, Dir: d.path(name), Identity: d.Identity, SegmentBytes: d.SegmentBytes, BookmarkSlack: d.BookmarkSlack, Defects: d.Defects,
		RemoveLast: d.RemoveLast,
		Store:      engine.StoreOptions{Calls: d.Calls, NewID: d.Rand.Uint64, First: name == Root},
	}
}

// OtherPaths returns the paths of the data directories that are in use beside the active one: the
// one kept from an earlier member ID, and the one into which a snapshot is downloaded.
func (d *Dir) OtherPaths() (paths []string) {
	for _, name := range []string{d.Member.Kept, d.Staging} {
		if name != "" {
			paths = append(paths, d.path(name))
		}
	}
	return paths
}

func (d *Dir) path(name string) string {
	if name == Root {
		return d.Path
	}
	return d.Path + "/" + name
}

func (d *Dir) journalPath(name string) string { return d.path(name) + "/journal" }

// openJournal opens the journal at path. It is for logs that are inspected or copied, not for the
// journal to which the running replica appends.
func (d *Dir) openJournal(path string) (*journal.Journal, error) {
	if path == d.JournalPath() {
		if err := d.CheckJournal(); err != nil {
			return nil, err
		}
	}
	jr, _, err := journal.Open(journal.Options{FS: d.FS, Dir: path, Identity: d.Identity, FileBytes: d.JournalBytes, Logger: d.Logger})
	return jr, err
}

// Retryable reports whether err is an error of the disk or the message database after which nothing
// has changed, so that the failed step may be retried.
func Retryable(err error) bool {
	if errors.Is(err, engine.ErrUnavailable) {
		return true
	}
	return vfs.Failed(err) && !errors.Is(err, vfs.ErrUnsure) && !errors.Is(err, journal.ErrFailed) && !errors.Is(err, corrupt.ErrCorrupt)
}

// IOError separates a failure to read data from a finding that the data is bad. It returns err if
// the disk or the message database is unreadable, has an unsupported format, or belongs to another
// replica or writer. For all other errors, such as a missing or corrupt file, it returns nil.
func IOError(err error) error {
	_, otherStorage := errors.AsType[*engine.StorageError](err)
	_, foreign := errors.AsType[*record.ForeignError](err)
	if otherStorage || foreign || errors.Is(err, framed.ErrVersion) || errors.Is(err, engine.ErrUnavailable) || errors.Is(err, engine.ErrFenced) {
		return err
	}
	if errors.Is(err, vfs.ErrCrashed) || vfs.Failed(err) && !errors.Is(err, corrupt.ErrCorrupt) {
		return err
	}
	return nil
}

// RemoveAll removes a file or a directory tree if it exists. It does not fsync.
func RemoveAll(fs vfs.FS, path string) error { return vfs.RemoveAll(fs, "replica.member.remove", path) }

// readRecord reads the record in file, and decodes it into v if it is present and intact.
func (d *Dir) readRecord(file string, v any) (record.Answer, error) {
	b, answer, err := record.Read(d.FS, file, d.Identity)
	if answer != record.Value {
		return answer, err
	}
	return decodeRecord(file, b, v)
}

// decodeRecord decodes the value of an intact record into v.
func decodeRecord(file string, value []byte, v any) (record.Answer, error) {
	if err := codec.Decode(value, v); errors.Is(err, framed.ErrVersion) {
		return record.Unsupported, fmt.Errorf("%s: %w", file, err)
	} else if err != nil {
		return record.Value, fmt.Errorf("%s: %w: %w", file, corrupt.ErrCorrupt, err)
	}
	return record.Value, nil
}

func (d *Dir) writeRecord(label vfs.Label, file string, v any) error {
	return record.Write(d.FS, label, file, d.Identity, codec.Encode(v))
}
