// Command etcdwal is an adapter for etcd's wal, which it calls in the same order as etcd's server. Offset n is
// index n+1. A deletion is a snapshot record, and a checkpoint removes the released files.
package main

import (
	"errors"
	"flag"
	"io"
	"os"
	"path/filepath"
	"runtime"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"libraries/serve"
)

const term uint64 = 1

var logger = zap.NewNop()

type log struct {
	*wal.WAL
	dir     string
	start   int
	entries []*raftpb.Entry // etcd, too, serves entries from memory
}

func main() {
	flag.Int64Var(&wal.SegmentSizeBytes, "segment", 256, "the bytes of a segment")
	flag.Parse()
	serve.Requests(func(dir string) (serve.Log, error) {
		l := &log{dir: filepath.Join(dir, "wal")}
		if err := l.open(); err != nil {
			return nil, err
		}
		return l, nil
	})
}

func (l *log) open() (err error) {
	if !wal.Exist(l.dir) {
		l.WAL, err = wal.Create(logger, l.dir, nil)
		return err
	}
	snapshots, err := wal.ValidSnapshotEntries(logger, l.dir)
	if err != nil {
		return err
	}
	latest := &walpb.Snapshot{}
	if len(snapshots) > 0 {
		latest = snapshots[len(snapshots)-1]
	}
	err = l.readFrom(latest)
	if errors.Is(err, io.ErrUnexpectedEOF) && wal.Repair(logger, l.dir) {
		err = l.readFrom(latest)
	}
	return err
}

func (l *log) readFrom(snapshot *walpb.Snapshot) (err error) {
	if l.WAL, err = wal.Open(logger, l.dir, snapshot); err != nil {
		return err
	}
	l.start = int(snapshot.GetIndex())
	if _, _, l.entries, err = l.ReadAll(); err != nil {
		l.abandon()
	}
	return err
}

// abandon closes a log that cannot be read. If its fsync fails, Close keeps the files locked. etcd's server ignores that
// error, and its Repair then waits until the garbage collector closes them.
func (l *log) abandon() {
	err := l.Close()
	l.WAL = nil
	if err != nil {
		runtime.GC()
	}
}

func (l *log) committed() *raftpb.HardState {
	return &raftpb.HardState{Term: new(term), Commit: new(uint64(l.start + len(l.entries)))}
}

func (l *log) Append(end int, messages []string) error {
	for i, m := range messages {
		l.entries = append(l.entries, &raftpb.Entry{Term: new(term), Index: new(uint64(end + i + 1)), Data: []byte(m)})
	}
	return l.Save(l.committed(), l.entries[end-l.start:])
}

func (l *log) DeleteBefore(offset int) error {
	if err := l.Save(l.committed(), nil); err != nil { // a snapshot counts only if it is committed
		return err
	}
	snapshot := &walpb.Snapshot{Index: new(uint64(offset)), Term: new(term), ConfState: &raftpb.ConfState{Voters: []uint64{1}}}
	if err := l.SaveSnapshot(snapshot); err != nil {
		return err
	}
	l.entries = l.entries[offset-l.start:]
	l.start = offset
	return l.ReleaseLockTo(uint64(offset))
}

// ConfirmDeletion syncs the snapshot record, which recovery may have read from the page cache.
func (l *log) ConfirmDeletion() error { return l.WAL.Sync() }

func (l *log) Bounds() (start, end int, err error) { return l.start, l.start + len(l.entries), nil }

func (l *log) Read(offset int) (string, error) { return string(l.entries[offset-l.start].Data), nil }

func (l *log) Sync() error {
	if err := l.WAL.Sync(); err != nil {
		return err
	}
	names, err := filepath.Glob(filepath.Join(l.dir, "*.wal"))
	for _, name := range names {
		f, err := fileutil.TryLockFile(name, os.O_WRONLY, fileutil.PrivateFileMode)
		if err != nil { // the log still needs this file
			break
		}
		if err := errors.Join(os.Remove(name), f.Close()); err != nil {
			return err
		}
	}
	return err
}
