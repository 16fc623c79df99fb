// Package server is the core of purgelabd: one node of a cluster, with its replica of the
// metadata plane (impl/meta) and its replica of every partition (impl/node). These are the
// state machines that the simulator runs. This package does for them what impl/sim does there.
//
//	identity.go   the node record: which cluster this is, and which replicas were formatted
//	bootstrap.go  forming a cluster, and telling a founder from a replaced disk
//	plane.go      the goroutine that runs the metadata replica
//	catalog.go    the topics that the plane's state describes
//	rollback.go   noticing that the metadata has lost committed ops; owner.go: whose files a partition has
//	restore.go    continuing after the restore of a backup; renumber.go: what clients see of it
//	partition.go  opening, restarting and removing the replica of one partition
//	pairing.go    the stamp that ties the data directory to its store; mismatch.go: the refusals
//	store.go      the store as replicas see it, which checks that stamp
//	leftovers.go  removing the logs of deleted partitions, and those that only an operator may
//	disk.go       the disk reserve, and the progress of removal
//	request.go    client requests to the local replicas
//	command.go    commands of the metadata plane, from any node
//	topic.go      creating and deleting topics; purge.go: purges; operator.go: repairs
//	messages.go   what nodes send to each other
//	status.go     what a node reports about itself; readiness.go: the states of its replicas
//	trace*.go     its trace
//
// The data directory holds:
//
//	lock
//	node                      the node record
//	node-stamp                the stamp, if the messages are in a store
//	reserve, reserve-inodes/  space for a full disk; see node.Reserve
//	overflow/                 commits that wait for room in a full store
//	meta/                     the metadata replica
//	partitions/<n>/topic      the topic that partition n belongs to
//	partitions/<n>/p<n>/      the replica of partition n; p<n>-i<k> in incarnation k
//	partitions/<n>/*.kept/    an incarnation that an operator ended by force
//
// The plane numbers the partitions of all topics, so a topic's name never becomes a path.
package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"purgelab/cmd/purgelabd/internal/peer"
	"purgelab/impl/node"
	"purgelab/impl/replica"
	"purgelab/impl/storage/engine/store/overflow"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/durable"
	"purgelab/model/op"
)

const (
	metaDir       = "meta"
	partitionsDir = "partitions"
	overflowDir   = "overflow"
)

// ErrClosed means that the broker stopped before it had an answer.
var ErrClosed = errors.New("broker closed")

// Broker is a running node. Its methods are safe for concurrent use.
type Broker struct {
	cfg      Config
	log      hclog.Logger
	disk     *node.Disk
	reserve  *node.Reserve
	identity *identity
	pairing  *pairing
	overflow *overflow.Store // nil without a durable store
	peers    *peer.Transport
	plane    *plane
	trace    *tracer
	catalog  atomic.Pointer[catalog] // nil until the metadata state is recent enough to use
	remote   remoteCalls
	sessions chan *session // idle sessions for metadata commands

	// unsupervised holds the partitions that were in the data directory at startup and have no
	// supervisor yet. Only the metadata plane's goroutine uses it.
	unsupervised map[op.Partition]*owner // nil if the owner is unknown
	// found is the latest incarnation, or 0, of each of those partitions. It never changes.
	found      map[op.Partition]op.Incarnation
	met        chan struct{} // signals that a peer has sent a hello
	removed    chan struct{} // signals that a replica's directory was removed
	caughtUp   atomic.Bool   // a Sync has succeeded, and the metadata knows this node's partitions
	storeKnown atomic.Bool   // the store was found to hold no log of an unknown partition

	snapshots, restarts atomic.Uint64
	transferFailures    atomic.Uint64
	deletions           deletions

	ctx     context.Context // ends when the broker begins to stop
	cancel  context.CancelFunc
	running sync.WaitGroup
	done    chan struct{}
	errMu   sync.Mutex
	err     error
}

// Open starts a node. It does not wait for the other nodes; see Ready.
func Open(c Config) (*Broker, error) {
	b := &Broker{cfg: c, done: make(chan struct{}), sessions: newSessionPool()}
	b.met, b.removed = make(chan struct{}, 1), make(chan struct{}, 1)
	b.ctx, b.cancel = context.WithCancel(context.Background())
	if err := b.load(); err != nil {
		b.cancel()
		b.running.Wait()
		if c.PeerListener != nil {
			c.PeerListener.Close()
		}
		if b.disk != nil {
			err = b.disk.Close(err)
		}
		return nil, fmt.Errorf("open data directory %s: %w", c.Dir, err)
	}
	b.peers.Start()
	b.running.Go(func() {
		if err := b.runPlane(); !errors.Is(err, ErrClosed) {
			b.fail(err)
		}
	})
	b.running.Go(b.catchUp)
	b.running.Go(b.recordProgress)
	if c.Store != nil {
		b.running.Go(b.sweepStore)
		b.running.Go(b.pairing.followChanges)
	}
	if b.overflow != nil {
		b.running.Go(b.drainOverflow)
	}
	go b.shutDown()
	return b, nil
}

// catchUp makes the node ready once its metadata is up to date.
func (b *Broker) catchUp() {
	err := b.announceRestore()
	if err == nil {
		err = b.checkMetadata(b.ctx)
	}
	if err != nil && b.ctx.Err() == nil {
		b.fail(err)
	}
	b.caughtUp.Store(err == nil)
	b.plane.notify()
}

// load reads the data directory, and opens the metadata replica if the cluster is known.
func (b *Broker) load() (err error) {
	c := &b.cfg
	if err := c.complete(); err != nil {
		return err
	}
	b.log, b.trace = c.Logger, &tracer{cfg: c}
	if err := b.trace.check(); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(filepath.Clean(c.Dir)), 0o700); err != nil {
		return err
	}
	b.reserve = node.NewReserve(c.Dir, c.ReserveBytes)
	if b.disk, err = node.OpenDisk(c.Dir, c.BootID, b.wrapDisk); err != nil {
		return err
	}
	dirs := []string{metaDir, partitionsDir}
	for _, dir := range dirs {
		if err := replica.CheckVersions(b.disk, dir); err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return err
		}
	}
	if err := b.checkDefaultPolicy(); err != nil {
		return err
	}
	if b.identity, err = loadIdentity(b.disk, c.ID, c.nodes()); err != nil {
		return err
	}
	for _, dir := range dirs {
		if err := durable.Mkdir(b.disk, "broker", dir); err != nil {
			return err
		}
	}
	for _, limit := range b.reserve.Limits() {
		b.log.Warn("a purge may fail on a full disk", "reason", limit)
	}
	if err := b.findUnsupervised(); err != nil {
		return err
	}
	if err := b.openStore(); err != nil {
		return err
	}
	if err := b.openOverflow(); err != nil {
		return err
	}
	b.remote.init()
	b.plane = newPlane(b)
	b.peers = peer.New(peer.Config{
		Addrs: c.Peers, Listener: c.PeerListener, TLS: c.PeerTLS, Logger: b.log,
		Hello: b.hello, Met: func(peer.Hello) { signal(b.met) }, Receive: b.receive,
	})
	if formed, err := b.form(); err != nil || !formed {
		return err
	}
	return b.openPlane()
}

// openPlane opens this node's replica of the metadata plane, once the node has joined a cluster. It
// first takes ownership of the message database, which locks out any copy of this data directory. A
// node whose disk was replaced takes ownership later, once the cluster has accepted the new disk.
func (b *Broker) openPlane() error {
	if !b.identity.get().Replacement {
		if err := b.pairing.claim(); err != nil {
			return err
		}
	}
	return b.plane.open(nil)
}

// runPlane waits until the cluster is formed, and then runs the metadata replica.
func (b *Broker) runPlane() error {
	if b.plane.machine == nil {
		if err := b.awaitCluster(); err != nil || b.ctx.Err() != nil {
			return err
		}
		if err := b.openPlane(); err != nil {
			return err
		}
	}
	return b.plane.run()
}

// fail stops the broker. Close returns err, which may be nil.
func (b *Broker) fail(err error) {
	if err != nil {
		b.log.Error("stopping the node", "error", err)
		b.errMu.Lock()
		b.err = errors.Join(b.err, err)
		b.errMu.Unlock()
	}
	b.cancel()
}

func (b *Broker) shutDown() {
	<-b.ctx.Done()
	b.peers.Close()
	b.running.Wait()
	b.pairing.close()
	if b.err == nil { // no other goroutine is left to set it
		b.recordApplied()
	}
	b.errMu.Lock()
	b.err = errors.Join(b.disk.Close(b.err), b.trace.close())
	b.errMu.Unlock()
	close(b.done)
}

// Done is closed when the broker has stopped, because of Close or of a failure that restarting
// one replica cannot repair. Close returns that failure.
func (b *Broker) Done() <-chan struct{} { return b.done }

// Close stops the node cleanly. Requests in progress end with an unknown outcome.
func (b *Broker) Close() error {
	b.cancel()
	<-b.done
	b.errMu.Lock()
	defer b.errMu.Unlock()
	return b.err
}

// await waits for a channel, the end of ctx or the end of the broker.
func await[T any](ctx context.Context, b *Broker, c <-chan T) (v T, err error) {
	select {
	case v = <-c:
		return v, nil
	case <-b.ctx.Done():
		return v, ErrClosed
	case <-ctx.Done():
		return v, ctx.Err()
	}
}

// signal wakes the receiver of a channel of capacity 1, without blocking.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
