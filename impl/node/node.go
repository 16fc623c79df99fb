// Package node runs a replica on real files, with a real clock and goroutines. The state
// machine (package replica) is the one that the simulator runs; this package makes no
// decisions of its own.
//
// A Node is one replica of one partition. Two goroutines take turns with its state machine.
// The first repeats these steps:
//
//	pass in the ticks, messages and requests that have arrived
//	let the replica do one piece of disk work
//	release the lock, then send the replica's messages and answers
//
// The second fsyncs the journal. Meanwhile the first applies and answers what the previous
// fsync made durable, and accepts requests. Those are written together when the fsync
// returns and share the next one (group commit). The calls of a message store
// (replica.Config.Engine) each run on a goroutine of their own.
//
// The package has no sockets and no metadata plane. Nodes of one process can use Links, and
// a purge then carries the number of its intent. A server supplies Options.Send, and calls
// Deliver, Learn and Seal.
//
// A Node answers a request once. A request that ends in an error has an unknown outcome: it
// may have taken effect, or take effect later.
package node

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"purgelab/impl/host"
	"purgelab/impl/replica"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/durable"
	"purgelab/model/op"
)

// DefaultTick is the time between two ticks of the replica.
const DefaultTick = 10 * time.Millisecond

// DefaultElectionTicks is the election timeout. At the default tick it is 1.5 s, which outlasts an fsync of one second.
const DefaultElectionTicks = 150

// defaultDir is the default of Options.Dir.
const defaultDir = "data"

// Options configures a node for Open and Format.
type Options struct {
	// Root is the directory that holds the lock. It is created if its parent exists.
	Root string
	// Dir is the replica's directory within Root; empty means "data". The directories of
	// Replica.Base are relative to Root too.
	Dir string
	// Replica identifies the replica and sets its behaviour. FS, Dir, Rand and RunCall are replaced.
	// BootID, HeartbeatTicks, ElectionTicks, CheckpointOps, CheckpointBytes, Sessions and
	// Transfer.Budget get defaults if they are 0.
	Replica replica.Config
	// Tick is the time between two ticks; 0 means DefaultTick.
	Tick time.Duration
	// Links connect replicas in one process; nil for a sole replica or with Send.
	Links *Links
	// Send sends a message to another replica, or drops it. It is called in order and without
	// the replica's lock. It should not block, and must not keep the pointer.
	Send func(*replica.Message)
	// Answered, if not nil, is called with each request and the replica's answer, before the client gets
	// it. The replica's lock is not held, and the events that led to the answer have been observed.
	Answered func(*op.Request, *replica.Answer)
	// Disk, if not nil, wraps the real file system, to observe it or to inject faults.
	Disk func(vfs.FS) vfs.FS
}

// ErrStopped means that the node stopped before it answered. The request may have taken effect.
var ErrStopped = errors.New("node: stopped")

// Node is a running replica. Its methods are safe for concurrent use.
type Node struct {
	id    int
	tick  time.Duration
	links *Links
	send  func(*replica.Message)
	log   hclog.Logger
	disk  *Disk
	store *storeCalls
	begun time.Time

	in    inbox
	out   outbox
	calls callTable

	stopping chan struct{} // closed to end loop
	once     sync.Once
	clean    bool // shut down cleanly; set before stopping is closed
	done     chan struct{}
	err      error // why loop ended; read after done

	syncs chan func() error // fsyncs to run; at most one

	mu        sync.Mutex // guards the fields below
	machine   *replica.Replica
	got       inputs
	produced  outputs
	lastToken uint64              // token of the last call that left the inbox
	headStart int                 // ticks that a sole replica gets at once
	sealed    bool                // the replica is sealed, or will be when its fsync returns
	work      bool                // the replica has disk work
	next      func() error        // an fsync that the replica requested and that has not started
	failed    error               // the error that stopped the replica after an fsync
	ended     bool                // the replica takes no more input
	late      *replica.SyncResult // result of the fsync that was running when ended was set
}

// Format prepares the directory of a new replica, once, before it is first opened. Open treats
// an unformatted directory as a replaced disk.
func Format(o Options) error {
	disk, c, err := o.prepare()
	if err == nil {
		err = disk.Close(replica.Format(c))
	}
	if err != nil {
		return fmt.Errorf("node: format %s: %w", o.Root, err)
	}
	return nil
}

// Open recovers a replica from its directory and runs it. It returns the errors of
// replica.Open and OpenDisk.
func Open(o Options) (*Node, error) {
	disk, c, err := o.prepare()
	store := newStoreCalls()
	c.RunCall = store.run
	var machine *replica.Replica
	if err == nil {
		if machine, err = recoverInTurn(c); err != nil {
			err = disk.Close(err)
		}
	}
	if err != nil {
		store.stop()
		return nil, fmt.Errorf("node: open %s: %w", o.Root, err)
	}
	n := &Node{
		id: c.ID, machine: machine, tick: cmp.Or(o.Tick, DefaultTick), links: o.Links, send: o.Send, log: c.Logger,
		disk: disk, store: store, begun: time.Now(), stopping: make(chan struct{}), done: make(chan struct{}),
		syncs: make(chan func() error, 1), work: true, sealed: machine.View().Sealed,
	}
	n.in.wake, n.calls.byToken = make(chan struct{}, 1), map[uint64]*Call{}
	n.calls.answered = o.Answered
	if len(c.Members) == 1 {
		n.headStart = 2 * c.ElectionTicks
	}
	n.publish()
	if n.links != nil {
		n.send = n.links.send
		n.links.join(n)
	}
	go n.loop()
	return n, nil
}

// recovering is a semaphore that limits how many replicas of a process recover at once, because each
// holds a journal file and a segment in memory meanwhile. A recovery that lasts longer than maxTurn
// releases its slot and continues.
var recovering = make(chan struct{}, 8)

const maxTurn = 2 * time.Second

func recoverInTurn(c replica.Config) (*replica.Replica, error) {
	recovering <- struct{}{}
	leave := sync.OnceFunc(func() { <-recovering })
	defer time.AfterFunc(maxTurn, leave).Stop()
	defer leave()
	return replica.Open(c)
}

// prepare locks the directory o.Root and creates the replica's directory in it. It returns the
// locked disk, and the replica's configuration with the defaults filled in.
func (o *Options) prepare() (*Disk, replica.Config, error) {
	c := o.Replica
	if c.BootID == 0 {
		c.BootID = BootID()
	}
	if c.Logger == nil {
		c.Logger = hclog.NewNullLogger()
	}
	disk, err := OpenDisk(o.Root, c.BootID, o.Disk)
	if err != nil {
		return nil, c, err
	}
	c.FS, c.Dir, c.Rand = disk, cmp.Or(o.Dir, defaultDir), NewRand()
	c.ElectionTicks = cmp.Or(c.ElectionTicks, DefaultElectionTicks)
	c = host.OnRealFiles(c)
	if err = replica.CheckVersions(disk, c.Dir); err == nil || errors.Is(err, vfs.ErrNotExist) {
		err = durable.Mkdir(disk, "node", c.Dir)
	}
	if err != nil {
		return nil, c, disk.Close(err)
	}
	return disk, c, nil
}

// View returns a summary of the replica's state, taken between two of its steps.
func (n *Node) View() (replica.View, error) {
	var v replica.View
	if !n.look(func(r *replica.Replica) { v = r.View() }) {
		<-n.done
		return v, n.why()
	}
	return v, nil
}

// look calls f with the replica between two of its steps, and returns false if the node has
// stopped.
func (n *Node) look(f func(*replica.Replica)) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.ended {
		f(n.machine)
	}
	return !n.ended
}

// Done is closed when the node has stopped, by itself or on request.
func (n *Node) Done() <-chan struct{} { return n.done }

// why returns the reason why the node stopped.
func (n *Node) why() error {
	if n.err != nil {
		return fmt.Errorf("%w: %w", ErrStopped, n.err)
	}
	return ErrStopped
}

// Close stops the node cleanly: what it wrote is durable when Close returns. It returns an error if
// the replica had already stopped on one, or if the disk fails.
func (n *Node) Close() error {
	n.stop(true)
	return n.err
}

// Kill stops the node like a process crash, without fsyncing or finishing anything.
func (n *Node) Kill() { n.stop(false) }

func (n *Node) stop(clean bool) {
	n.once.Do(func() {
		n.clean = clean
		close(n.stopping)
	})
	<-n.done
}

// NewRand returns a random generator seeded by the operating system, so that a replica draws
// different election timeouts and IDs each time that it starts.
func NewRand() *mathrand.Rand {
	var b [16]byte
	if _, err := rand.Read(b[:]); err != nil {
		panic(err) // reading random bytes never fails
	}
	return mathrand.New(mathrand.NewPCG(binary.LittleEndian.Uint64(b[:]), binary.LittleEndian.Uint64(b[8:])))
}
