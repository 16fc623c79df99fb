package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"syscall"
	"time"
)

// This file checks that faults reach the servers. A signal goes to the process group of a node's command, to which a
// daemon or a container does not belong.

// closeTimeout is how long a node's port may stay open after its processes have ended.
const closeTimeout = 2 * time.Second

// ErrMissed marks the error for a fault that has not reached the server.
var ErrMissed = errors.New("the fault missed the server")

// Missed returns an ErrMissed for a signal, with the evidence and the remedy.
func Missed(evidence string) error {
	return fmt.Errorf("%w: %s; make --node-command run the server in the foreground, not as a daemon or in a container, "+
		"or start the server yourself and stop it with --fault-command", ErrMissed, evidence)
}

// SetClientAddrs says where each node listens for clients. It ignores an address that Addr has not returned.
func (c *Cluster) SetClientAddrs(addrs []string) {
	for i, addr := range addrs[:min(len(addrs), len(c.Nodes))] {
		if slices.ContainsFunc(c.ports, func(p net.PacketConn) bool { return p.LocalAddr().String() == addr }) {
			c.Nodes[i].addr = addr
		}
	}
}

// checkDown sets c.missed if a node's port stays open after its process p has been killed.
func (c *Cluster) checkDown(interrupt <-chan struct{}, n *Node, p *Process) {
	if n.addr == "" {
		return
	}
	begin, alive := time.Now(), time.Now()
	poll(interrupt, func() bool {
		if len(p.group()) > 0 && time.Since(begin) < StopTimeout {
			alive = time.Now() // a child is still dying
		}
		overdue := time.Since(alive) > c.closeTimeout
		open := c.listens(n)
		if open && overdue {
			c.missed = Missed("the port of " + n.Name + " is still open after its command was killed")
		}
		return !open || c.missed != nil
	})
}

// AwaitListeners waits until all nodes accept connections, one has exited, or interrupt is closed.
func (c *Cluster) AwaitListeners(interrupt <-chan struct{}) {
	exited := func(n *Node) bool {
		p := n.process.Load()
		return p == nil || !p.Running()
	}
	starting := func(n *Node) bool { return n.addr != "" && !c.listens(n) }
	poll(interrupt, func() bool { return slices.ContainsFunc(c.Nodes, exited) || !slices.ContainsFunc(c.Nodes, starting) })
}

// listens reports whether a node's port is open. A timeout counts as open, because repeated calls may fill the backlog.
func (c *Cluster) listens(n *Node) bool {
	conn, err := net.DialTimeout("tcp", n.addr, c.closeTimeout)
	if err == nil {
		conn.Close()
	}
	return err == nil || os.IsTimeout(err)
}

// Suspend sends nodes SIGSTOP, and returns how many were running. On Linux it returns an ErrMissed if a process
// that has not got the signal listens in a node's place.
func (c *Cluster) Suspend(nodes []int) (running int, _ error) {
	running = c.Signal(nodes, syscall.SIGSTOP)
	for _, i := range nodes {
		n := c.Nodes[i]
		if p := n.process.Load(); p != nil && p.Running() && n.addr != "" && p.listensElsewhere(n.addr) {
			return running, Missed("the process that listens on the port of " + n.Name + " was not paused with its command")
		}
	}
	return running, nil
}

// group returns the directories in /proc of the live processes of p's process group. It finds none except on Linux.
func (p *Process) group() (live []string) {
	if syscall.Kill(-p.cmd.Process.Pid, 0) == syscall.ESRCH {
		return nil
	}
	dirs, _ := filepath.Glob("/proc/[1-9]*") // the pattern is valid
	for _, dir := range dirs {
		pid, _ := strconv.Atoi(filepath.Base(dir))
		if id, _ := syscall.Getpgid(pid); id != p.cmd.Process.Pid {
			continue
		}
		if status, err := os.ReadFile(dir + "/status"); err == nil && !zombie.Match(status) {
			live = append(live, dir)
		}
	}
	return live
}

// zombie matches the status of a process whose threads have all ended.
var zombie = regexp.MustCompile(`(?s)\nState:\tZ.*\nThreads:\t1\n`)

// listensElsewhere reports whether a socket listens on the port of addr, and p's process group is known not to hold it.
func (p *Process) listensElsewhere(addr string) bool {
	port, _ := strconv.Atoi(Port(addr)) // Addr has written it
	listeners, group := socketsBetween(port, 0), p.group()
	return len(listeners) > 0 && len(group) > 0 && !slices.ContainsFunc(group, func(dir string) bool {
		_, hidden := os.Readlink(dir + "/exe") // it needs the same permission as the open files
		return hidden != nil || hasOpen(dir, listeners)
	})
}

// HasData reports whether the data directory of any node has an entry, or had one at an earlier call. It is safe for
// concurrent use.
func (c *Cluster) HasData() bool {
	for i := 0; i < len(c.Nodes) && !c.hasData.Load(); i++ {
		entries, _ := os.ReadDir(c.Nodes[i].DataDir)
		if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() != "lost+found" }) {
			c.hasData.Store(true)
		}
	}
	return c.hasData.Load()
}
