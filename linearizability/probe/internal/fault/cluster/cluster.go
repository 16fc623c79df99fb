// Package cluster runs a broker's nodes as child processes on loopback, and breaks them:
// with signals, with a proxy between the nodes, and with disks that lose power.
package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"purgelab/impl/vfs/powerfs"
)

// ErrExited marks the error for a node that no fault has stopped.
var ErrExited = errors.New("exited by itself")

// Options describe a cluster.
type Options struct {
	Nodes int
	// Logs is the directory for each node's output and configuration.
	Logs string
	// Proxy routes the traffic between nodes through the Network.
	Proxy bool
	// Disk, if not empty, is the kind of disk that can lose power on which each data directory lies.
	Disk string
	// Owner, if not nil, is the only user besides root who can reach the nodes' directories. It needs root.
	Owner *Owner
	// Quote is for the log of a node that has failed to start.
	Quote Quote
	// Names, if not nil, filters the paths in the calls to the disks.
	Names powerfs.NameFilter
	// Interrupt, once it is closed, keeps Close from waiting for a node that still holds its disk.
	Interrupt <-chan struct{}
	// Warn, if not nil, takes what is suspicious about a node but no failure.
	Warn func(format string, args ...any)
}

// Owner is a user, with its primary group.
type Owner struct{ UID, GID int }

// Command is a program with its arguments, and additions to its environment.
type Command struct{ Args, Env []string }

// Node is one server.
type Node struct {
	Name    string
	Dir     string // the working directory, which survives a power loss
	DataDir string
	// BootIDFile is a file whose content changes with each power loss, like the kernel's boot ID.
	BootIDFile string
	Command    Command
	Store      Store // nil unless the faults at calls hit an external store

	addr    string // see SetClientAddrs
	log     string
	process atomic.Pointer[Process] // nil while the node is down
	disk    powerfs.Volume
	// abandoned is set once an interrupt has detached the disk.
	abandoned bool
	// latestPID is the ID of the latest process. Unlike the other fields, the proxies may read it.
	latestPID atomic.Int64
	// latest is that process, for the disk to kill. starting guards it, and is held during a start.
	starting sync.Mutex
	latest   *Process
}

// Cluster is a set of nodes. It is not safe for concurrent use.
type Cluster struct {
	Nodes   []*Node
	Network *Network // nil unless Options.Proxy is set

	dir, logs string
	ports     []net.PacketConn
	helpers   []*Process
	cleanups  []func() error
	quote     Quote
	interrupt <-chan struct{}
	warn      func(format string, args ...any)

	stopTimeout, closeTimeout time.Duration
	// missed is the ErrMissed of a server that has survived Stop, or nil.
	missed  error
	hasData atomic.Bool
}

// New creates the directories of the nodes. The caller must Close the cluster.
func New(o Options) (_ *Cluster, err error) {
	c := &Cluster{stopTimeout: StopTimeout, closeTimeout: closeTimeout, warn: o.Warn, quote: o.Quote, interrupt: o.Interrupt}
	if c.logs, err = filepath.Abs(o.Logs); err != nil {
		return nil, err
	}
	if c.dir, err = os.MkdirTemp("", "purgelab-probe-"); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, c.Close())
		}
	}()
	if o.Proxy {
		c.Network = newNetwork()
	}
	for i := range o.Nodes {
		n := &Node{Name: NodeName(i)}
		n.Dir = filepath.Join(c.dir, n.Name)
		n.DataDir, n.log = filepath.Join(n.Dir, "data"), filepath.Join(c.logs, n.Name+".log")
		if err := os.MkdirAll(n.DataDir, 0o700); err != nil {
			return nil, err
		}
		n.BootIDFile = filepath.Join(n.Dir, "boot-id")
		if err := n.boot(); err != nil {
			return nil, err
		}
		if o.Disk != "" {
			if n.disk, err = powerfs.MountKind(o.Disk, n.DataDir, o.Owner != nil); err != nil {
				return nil, err
			}
			if disk, seesCalls := n.disk.(*powerfs.Disk); seesCalls {
				disk.FilterNames(o.Names)
			}
		}
		c.Nodes = append(c.Nodes, n)
		if o.Owner != nil {
			if err := c.handOver(n, *o.Owner); err != nil {
				return nil, err
			}
		}
	}
	return c, nil
}

// handOver gives a node's directories to a user. The FUSE disk enforces no permissions, so the mode of n.Dir keeps the others out.
func (c *Cluster) handOver(n *Node, to Owner) error {
	return errors.Join(
		os.Chmod(c.dir, 0o711), os.Chown(n.Dir, to.UID, to.GID),
		os.Chmod(n.DataDir, 0o700), os.Chown(n.DataDir, to.UID, to.GID), c.SyncDisks(),
	)
}

// Dir returns the temporary directory that contains the nodes' directories.
func (c *Cluster) Dir() string { return c.dir }

// PID returns the process ID of a node, or 0 if it is down.
func (n *Node) PID() int {
	if p := n.process.Load(); p != nil {
		return p.cmd.Process.Pid
	}
	return 0
}

func (n *Node) boot() error {
	return os.WriteFile(n.BootIDFile, fmt.Appendf(nil, "%x\n", rand.Uint64()), 0o644)
}

// NodeName returns the name of the node with index i: node-1 for index 0, and so on.
func NodeName(i int) string { return "node-" + strconv.Itoa(i+1) }

// Addr returns a loopback address that is free. Its port lies below the ephemeral range,
// so that no outgoing connection takes it while the node is down. A UDP socket on the same
// port reserves it against other probes until Close.
func (c *Cluster) Addr() (string, error) {
	const first, count, attempts = 20000, 12000, 100
	var err error
	for range attempts {
		addr := "127.0.0.1:" + strconv.Itoa(first+rand.IntN(count))
		var reservation net.PacketConn
		if reservation, err = net.ListenPacket("udp", addr); err != nil {
			continue
		}
		c.ports = append(c.ports, reservation)
		var l net.Listener
		if l, err = net.Listen("tcp", addr); err == nil {
			return addr, l.Close()
		}
	}
	return "", fmt.Errorf("no free port on 127.0.0.1: %w", err)
}

// Addrs returns n free loopback addresses for the nodes to listen on.
func (c *Cluster) Addrs(n int) (addrs []string, err error) {
	addrs = make([]string, n)
	for i := range addrs {
		if addrs[i], err = c.Addr(); err != nil {
			return nil, err
		}
	}
	return addrs, nil
}

// Port is the port of an address that Addr returned.
func Port(addr string) string {
	_, port, _ := net.SplitHostPort(addr)
	return port
}

// WriteConfig stores a node's configuration beside its log and returns the path.
func (c *Cluster) WriteConfig(n *Node, extension, text string) (string, error) {
	path := filepath.Join(c.logs, n.Name+extension)
	return path, os.WriteFile(path, []byte(text), 0o644)
}

// StartHelper starts a program that the nodes need. It runs until Close.
func (c *Cluster) StartHelper(name string, command Command) error {
	p, err := StartProcess(command, c.dir, filepath.Join(c.logs, name+".log"))
	if err == nil {
		c.helpers = append(c.helpers, p)
	}
	return err
}

// StartAll starts every node that is down.
func (c *Cluster) StartAll() error { return c.Start(nil) }

// Start starts those of the given nodes that are down. nil stands for all.
func (c *Cluster) Start(nodes []int) (err error) {
	if c.missed != nil {
		return c.missed
	}
	for i, n := range c.Nodes {
		if n.process.Load() != nil || nodes != nil && !slices.Contains(nodes, i) {
			continue
		}
		if n.abandoned {
			return errAbandoned
		}
		n.starting.Lock()
		n.latest, err = startProcess(n.disk, n.Command, n.Dir, n.log, nil, nil)
		n.process.Store(n.latest)
		n.starting.Unlock()
		if err != nil {
			return fmt.Errorf("%s: %w", n.Name, err)
		}
		n.latestPID.Store(int64(n.PID()))
	}
	return nil
}

// Exited returns an error for each node that has ended by itself. Those nodes count as
// down afterwards.
func (c *Cluster) Exited() []error { return c.exited(nil) }

// HasNodeDown reports whether a node has no running process. Unlike Exited, it changes nothing. c may be nil.
func (c *Cluster) HasNodeDown() bool {
	return c != nil && slices.ContainsFunc(c.Nodes, func(n *Node) bool {
		p := n.process.Load()
		return p == nil || !p.Running()
	})
}

// FailedToStart is Exited for nodes that have served no request. It quotes the last line of their logs, which then
// usually names the cause. After a later crash, that line is the end of a stack trace.
func (c *Cluster) FailedToStart() []error {
	return c.exited(c.quote)
}

func (c *Cluster) exited(quote Quote) (errs []error) {
	for _, n := range c.Nodes {
		if p := n.process.Load(); p != nil && !p.Running() && !p.trapped.Load() {
			p.Kill() // kill any child processes that it left
			n.process.Store(nil)
			errs = append(errs, fmt.Errorf("%s %w (%s); %s", n.Name, ErrExited, p.cmd.ProcessState, quote.See(n.log)))
		}
	}
	return errs
}

// SyncDisks makes everything on the disks durable, as the kernel's writeback does in time.
func (c *Cluster) SyncDisks() error {
	for _, n := range c.Nodes {
		if n.disk == nil {
			continue
		}
		if err := n.disk.Sync(); err != nil {
			return err
		}
	}
	return nil
}

// CutPower kills nodes, and stops their disks without waiting for the processes to end. It returns how
// many nodes were running. Stop and LosePower must follow.
func (c *Cluster) CutPower(nodes []int) (running int, err error) {
	running = c.Signal(nodes, syscall.SIGKILL)
	for _, i := range nodes {
		err = errors.Join(err, c.Nodes[i].disk.CutPower())
	}
	return running, err
}

// LosePower drops unsynced changes from the disks of nodes that are down, and describes them unless only
// the kernel knows them. It returns powerfs.ErrNoChange if no node has the change that the state names.
func (c *Cluster) LosePower(nodes []int, state powerfs.State, r *rand.Rand) (total *powerfs.Loss, _ error) {
	unchanged := 0
	for _, i := range nodes {
		n := c.Nodes[i]
		var loss *powerfs.Loss
		lose := func(state powerfs.State) error {
			return c.remount(n, func() (err error) {
				loss, err = n.disk.LosePower(state, r)
				return err
			})
		}
		err := lose(state)
		if errors.Is(err, powerfs.ErrNoChange) {
			unchanged++
			err = lose(powerfs.State{Rule: powerfs.KeepAll})
		}
		switch err = errors.Join(err, n.boot()); {
		case err != nil:
			return total, fmt.Errorf("%s: %w", n.Name, err)
		case loss != nil && len(nodes) > 1:
			total = cmp.Or(total, &powerfs.Loss{})
			total.Add(loss, n.Name+": ")
		case loss != nil:
			total = loss
		}
	}
	if unchanged == len(nodes) {
		return total, powerfs.ErrNoChange
	}
	return total, nil
}

// Restore gives a node that is down the files that a crash has left, as powerfs.Disk.Restore does. rebooted is set
// if that crash was a power loss.
func (c *Cluster) Restore(node int, files powerfs.Files, simulated, rebooted bool) error {
	n := c.Nodes[node]
	if err := c.remount(n, func() error { return n.disk.(*powerfs.Disk).Restore(files, simulated) }); err != nil || !rebooted {
		return err
	}
	return n.boot()
}

// WasMapped is powerfs.Disk.WasMapped for a node that is down. It is false unless the node has such a disk.
func (c *Cluster) WasMapped(node int) bool {
	d, simulated := c.Nodes[node].disk.(*powerfs.Disk)
	return simulated && d.WasMapped()
}

// FailFsyncs makes every fsync on the disks of nodes fail, or succeed again. It returns how
// many have failed since the previous call. The disks must be of the kind powerfs.FUSE.
func (c *Cluster) FailFsyncs(nodes []int, fail bool) (failed int) {
	for _, i := range nodes {
		failed += c.Nodes[i].disk.(*powerfs.Disk).FailFsyncs(fail)
	}
	return failed
}

// Watch records the calls of a node's Store or else of its disk, which must be of the kind powerfs.FUSE. If the trap has a function
// Kill, the node is killed when that has returned, and Stop must follow.
func (c *Cluster) Watch(node int, t powerfs.Trap) *powerfs.Watch {
	n := c.Nodes[node]
	if first := t.Kill; first != nil {
		t.Kill = func() {
			first()
			n.starting.Lock()
			defer n.starting.Unlock()
			if p := n.latest; p != nil {
				p.trapped.Store(true)
				p.signal(syscall.SIGKILL)
			}
		}
	}
	if n.Store != nil {
		return n.Store.Watch(t)
	}
	return n.disk.(*powerfs.Disk).Watch(t)
}

// Wipe removes what matches a pattern from the data directory of a node that is down.
func (c *Cluster) Wipe(node int, pattern string) error {
	n := c.Nodes[node]
	entries, err := os.ReadDir(n.DataDir)
	for _, entry := range entries {
		if matches, _ := filepath.Match(pattern, entry.Name()); matches && err == nil {
			err = os.RemoveAll(filepath.Join(n.DataDir, entry.Name()))
		}
	}
	if err == nil && n.disk != nil {
		err = n.disk.Sync()
	}
	return err
}

// OnClose registers a function that Close calls once the nodes are down. The last one registered runs first.
func (c *Cluster) OnClose(f func() error) { c.cleanups = append(c.cleanups, f) }

// Close kills all processes, unmounts the disks and removes the data directories.
func (c *Cluster) Close() error {
	errs := []error{release(c.interrupt, c.Nodes, (*Node).killAndUnmount)}
	for _, cleanup := range slices.Backward(c.cleanups) {
		errs = append(errs, cleanup())
	}
	for _, p := range c.helpers {
		p.Kill()
	}
	for _, reservation := range c.ports {
		errs = append(errs, reservation.Close())
	}
	if c.Network != nil {
		c.Network.close()
	}
	return errors.Join(append(errs, os.RemoveAll(c.dir))...)
}
