package host

import (
	"cmp"
	"path"
	"strings"

	"purgelab/impl/replica"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/gatherfs"
)

// This file is the configuration with which purgelabd runs a replica: OnRealFiles(InServer(c)). The
// crash points use the same functions, with smaller sizes.

const (
	// gatherBytes is how much of each segment or bookmark file is buffered before it is written.
	gatherBytes = 64 << 10
	// tickBudget is the most bytes of snapshots that a leader sends per tick (400 MB/s at the default
	// tick), so that a lagging replica cannot monopolize the leader's disk and network.
	tickBudget = 4 << 20
	// checkpointOps is the default number of ops between checkpoints.
	checkpointOps = 10_000
)

// ServerCompaction says when the server compacts a journal unless it is told otherwise.
var ServerCompaction = replica.Compaction{Ops: 200_000, Bytes: 256 << 20, Keep: 20_000}

// InServer completes c for a replica beside a metadata plane, which frees deleted messages at once and
// reports disk errors to its clients. space is the free space beyond the disk's reserve.
func InServer(c replica.Config, space func() replica.Space) replica.Config {
	c.Plane, c.PromptRemoval, c.StorageErrors, c.Space = true, true, true, space
	c.Compact = cmp.Or(c.Compact, ServerCompaction)
	c.CheckpointOps = cmp.Or(c.CheckpointOps, min(checkpointOps, cmp.Or(c.Compact.Ops, checkpointOps)))
	return c
}

// Sessions is the capacity that OnRealFiles gives a session table.
const Sessions = 1024

// OnRealFiles completes c for a driver that runs fsyncs beside the replica, on a disk where writes
// and allocations are slow. It wraps c.FS.
func OnRealFiles(c replica.Config) replica.Config {
	SetTimeouts(&c)
	c.FS, c.SyncBeside, c.JournalRoom = Buffered(c.FS, gatherBytes), true, true
	c.CheckpointOps = cmp.Or(c.CheckpointOps, checkpointOps)
	c.CheckpointBytes = cmp.Or(c.CheckpointBytes, c.Compact.Bytes/8)
	c.Sessions = cmp.Or(c.Sessions, Sessions)
	c.Transfer.Budget = cmp.Or(c.Transfer.Budget, tickBudget)
	return c
}

// Buffered wraps fs so that appends to segment files and bookmark logs wait in memory, up to that many
// bytes for each file. The journal can rebuild such files after a crash.
func Buffered(fs vfs.FS, bytes int) *gatherfs.Buffers {
	return gatherfs.New(fs, bytes, func(file string) bool {
		name := path.Base(file)
		return strings.HasPrefix(name, "seg-") || strings.HasPrefix(name, "bookmarks-")
	})
}
