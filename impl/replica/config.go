package replica

import (
	"math/rand/v2"

	"github.com/hashicorp/go-hclog"

	"purgelab/impl/defect"
	"purgelab/impl/observe"
	"purgelab/impl/replica/internal/datadir"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// Config identifies a replica and sets its behaviour. A tick is a call of Step with
// Input.Tick.
type Config struct {
	ID        int   // number of the machine, from 1
	Members   []int // all machines of the partition, including ID
	Partition op.Partition
	// Incarnation of the partition; 0 means 1. Messages and requests of any other
	// incarnation have no effect.
	Incarnation op.Incarnation
	Cluster     uint64
	Design      Design
	FS          vfs.FS
	Dir         string // this replica's directory on FS; it must exist
	// BootID identifies the machine's current boot. It changes after a power loss and at
	// no other time. 0 means unknown, so that any restart may have been a power loss.
	BootID uint64
	// Damaged, if not nil, is the corruption that stopped the previous run of this replica.
	Damaged error
	// Base, if not nil, names the log that this incarnation inherits.
	Base *Base
	// Engine, if not nil, replaces the segment files of the ordered and advance designs; see
	// tagged.Factory. The journal stays in Dir. The caller must run Output.Calls.
	Engine engine.Factory
	// RunCall runs a store call that the replica waits for, with a deadline. That happens only
	// where no heartbeat is due: in a startup after corruption, in sealing, in copying a base from
	// this machine, and in Records. If it is nil, such a call has no deadline.
	RunCall func(*engine.Call)

	HeartbeatTicks, ElectionTicks int
	// CheckpointOps is the number of ops applied between checkpoints.
	CheckpointOps int
	// CheckpointBytes, if not 0, begins a checkpoint earlier, after ops of that total size.
	CheckpointBytes int64
	// Sessions limits the session table; the least recently used session is evicted.
	Sessions int
	// Bookmarks is the number of bookmarks at which a leader refuses new ones; 0 means MaxBookmarks.
	Bookmarks int
	// Evicted bounds the records of evicted producers; the zero value selects the server's bounds.
	Evicted ProducerRetention
	// Plane is true if a metadata plane delivers every intent. A conditional intent is
	// then not learned from the client that waits for it, because the client may arrive
	// before a lower intent that must be settled first.
	Plane bool
	// Hold makes a leader delay appends and changes of bookmarks while a purge is
	// outstanding, so that they do not pile up in the log. It is not needed for safety.
	Hold bool
	// Variants of the design.
	Variants Variants
	// Policy says what is fsynced before it is acknowledged.
	Policy Policy
	// SyncBeside hands journal fsyncs to the caller (Output.Sync), so that the replica can
	// take other steps while the disk is busy.
	SyncBeside bool
	// PromptRemoval frees the space of deleted messages at once, also in an idle partition, in
	// the last segment and in the journal; see removal.go. It also limits how long the journal holds
	// any of their bytes; see erase.go.
	PromptRemoval bool
	// Space, if not nil, returns the free space of the disk; see fulldisk.go. It is called at each
	// tick and for each append.
	Space func() Space
	// StorageErrors refuses requests with StorageError while a disk error keeps an op from being
	// applied. Otherwise they are accepted at first, and later refused with NotReady.
	StorageErrors bool
	// Compact says when the journal drops ops that a checkpoint covers. A replica that
	// needs such ops gets a snapshot instead, within the limits of Transfer.
	Compact  Compaction
	Transfer TransferOptions
	// SegmentBytes and JournalBytes are the sizes at which files roll. JournalRoom
	// preallocates journal files at that size.
	SegmentBytes, JournalBytes int
	JournalRoom                bool
	// NoIdleSync keeps an idle replica from fsyncing its journal. It is for replaying a behaviour of the
	// specification, in which the passing of time makes nothing durable.
	NoIdleSync bool
	// BookmarkSlack is how many obsolete frames a bookmark log may hold, beyond one per bookmark,
	// before a checkpoint rewrites it; 0 selects the default.
	BookmarkSlack int

	// Executed, if not nil, is called with the reply to each request that this replica applies,
	// whether or not a client waits for it, except for purges that have an intent.
	Executed func(n op.Number, req *op.Request, reply op.Reply)

	Rand    *rand.Rand // for election timeouts and the IDs of this run
	Sink    observe.Sink
	Defects defect.Set
	Logger  hclog.Logger
}

// Compaction says when the journal drops ops that a checkpoint covers. The zero value
// means never.
type Compaction struct {
	// The journal is compacted once it holds more than Ops ops or Bytes bytes; 0 is no limit.
	Ops   int
	Bytes int64
	// Keep is the number of ops kept below the checkpoint, for replicas that lag slightly.
	// Fewer are kept if they would take more than half of Bytes.
	Keep int
}

// On reports whether the journal is ever compacted.
func (c *Compaction) On() bool { return c.Ops > 0 || c.Bytes > 0 }

// TransferOptions limit the chunk size and the rate of a snapshot transfer; see package transfer.
type TransferOptions struct {
	// ChunkBytes is the size of a chunk, Window the number of chunks requested at a time,
	// and Budget the number of bytes sent per tick.
	ChunkBytes, Window, Budget int
	// ManifestBytes is the size above which a manifest is sent in parts; 0 selects the default.
	ManifestBytes int
}

// Volatile reports whether, under this configuration, a power loss of all replicas discards the
// partition's log and restarts its op numbers. That depends on the purge design, and on whether
// writes are acknowledged before their fsync.
func (c *Config) Volatile() bool { return c.Policy.acksBeforeSync() && !c.design().Rejoins }

func (c *Config) identity() record.Identity {
	return record.Identity{Cluster: c.Cluster, Partition: c.Partition, Replica: uint32(c.ID), Incarnation: max(c.Incarnation, 1)}
}

// directory returns a datadir.Dir for the replica's directory, without reading the disk.
func (c *Config) directory() datadir.Dir {
	return datadir.Dir{Options: datadir.Options{
		FS: c.FS, Path: c.Dir, Identity: c.identity(), Alone: len(c.Members) == 1, JournalBytes: c.JournalBytes, SegmentBytes: c.SegmentBytes,
		BookmarkSlack: c.BookmarkSlack, RemoveLast: c.PromptRemoval, LooksUpByTime: entryLooksUpByTime,
		OpenEngine: c.design().Storage.Open, Defects: c.Defects, Calls: &engine.Calls{Blocking: c.RunCall}, Rand: c.Rand, Logger: c.Logger,
	}}
}
