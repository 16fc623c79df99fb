package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/hashicorp/go-hclog"

	"purgelab/impl/defect"
	"purgelab/impl/node"
	"purgelab/impl/replica"
	"purgelab/impl/storage/engine/store"
	"purgelab/impl/vfs"
)

// Config describes one node. Only Dir is required.
type Config struct {
	// Dir is the data directory. Open creates it and locks it.
	Dir string

	// ID is this node's number, from 1 to the number of nodes. 0 means 1.
	ID int
	// Peers lists the address at which this node dials each node: Peers[0] is node 1.
	// Its length is the size of the cluster (1, 3 or 5; empty means 1). The node's own
	// entry is ignored. The addresses may differ between nodes and between restarts.
	Peers []string
	// PeerListener accepts plain TCP connections from the other nodes. A cluster of
	// several nodes requires it. The broker closes it, also when Open fails.
	PeerListener net.Listener
	// PeerTLS, if not nil, secures peer connections in both directions. It needs
	// Certificates, RootCAs and ClientCAs. Client certificates are always required.
	PeerTLS *tls.Config
	// HTTPAddr and KafkaAddr are the host:port addresses that this node advertises to clients.
	HTTPAddr, KafkaAddr string

	// Design and Policy apply to topics that do not choose their own.
	Design replica.Design
	Policy replica.Policy

	// Store, if not nil, holds the messages instead of segment files. StoreKind names its
	// kind, which a data directory keeps for life. The caller closes the store after Close.
	Store     store.Store
	StoreKind string
	// StoreSkipsFsync says that Store can lose its commits in a power loss; see durability.go.
	StoreSkipsFsync bool
	// OpenStore, if not nil, makes Store usable. It is called once the data directory is locked.
	// If opening would fence another process, OpenStore must first call check and stop if it fails.
	OpenStore func(check func(context.Context, store.Reader) error) error
	// AcceptStore is the token of a MismatchError that the operator overrides.
	AcceptStore string

	// Compact says when a partition's journal is compacted. A replica that needs
	// compacted entries receives a snapshot. The zero value selects host.ServerCompaction.
	Compact replica.Compaction
	// CheckpointOps is the number of ops between checkpoints. The journal is compacted
	// only up to a checkpoint. 0 means 10,000, or Compact.Ops if that is lower.
	CheckpointOps int
	// SegmentBytes and JournalBytes are the sizes at which files roll; 0 selects defaults.
	SegmentBytes, JournalBytes int
	// ReserveBytes is the disk space that is kept free of messages; 0 selects the default.
	ReserveBytes int64
	// Tick is the raft tick; 0 means 10 ms.
	Tick time.Duration
	// ElectionTicks is the election timeout of the partitions and of the metadata plane, a multiple of
	// host.HeartbeatTicks; 0 means node.DefaultElectionTicks.
	ElectionTicks int
	// BootID, if not 0, replaces the kernel's boot ID. It must change whenever unsynced
	// writes may have been lost, and only then.
	BootID uint64

	// Defects switches on known bugs, to test the checkers.
	Defects defect.Set
	// Trace, if not nil, receives the trace of the first topic that is created while this node
	// runs. It is complete when Close returns. A *TraceFile is continued after a crash.
	Trace io.Writer
	// Logger may be nil.
	Logger hclog.Logger

	// WrapDisk, if not nil, wraps the file system of the data directory and that of each
	// partition, so that tests can watch or break them.
	WrapDisk func(vfs.FS) vfs.FS
}

// defaultSegmentBytes is larger than the simulator's, so that a large partition has fewer files.
const defaultSegmentBytes = 8 << 20

// complete fills in the defaults of the node's configuration, and validates it.
func (c *Config) complete() error {
	c.ID, c.Tick, c.SegmentBytes = cmp.Or(c.ID, 1), cmp.Or(c.Tick, node.DefaultTick), cmp.Or(c.SegmentBytes, defaultSegmentBytes)
	c.ElectionTicks = cmp.Or(c.ElectionTicks, node.DefaultElectionTicks)
	if c.BootID == 0 {
		c.BootID = node.BootID()
	}
	if c.Logger == nil {
		c.Logger = hclog.NewNullLogger()
	}
	switch n := c.nodes(); {
	case c.Dir == "":
		return errors.New("no data directory was given")
	case n != 1 && n != 3 && n != 5:
		return fmt.Errorf("a cluster has 1, 3 or 5 nodes, not %d", n)
	case c.ID < 1 || c.ID > n:
		return fmt.Errorf("node ID %d is not between 1 and %d, the number of nodes", c.ID, n)
	case n > 1 && c.PeerListener == nil:
		return errors.New("a cluster of several nodes needs a peer listener")
	case c.PeerTLS != nil && (c.PeerTLS.RootCAs == nil || c.PeerTLS.ClientCAs == nil):
		return errors.New("peer TLS needs the cluster's own certificate authority")
	case c.Tick < 0 || min(c.CheckpointOps, c.SegmentBytes, c.JournalBytes, c.Compact.Ops, c.Compact.Keep) < 0 || c.Compact.Bytes < 0:
		return errors.New("the tick, file sizes and compaction thresholds must not be negative")
	}
	return nil
}

func (c *Config) nodes() int { return max(1, len(c.Peers)) }
