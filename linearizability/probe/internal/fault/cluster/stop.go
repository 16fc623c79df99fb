package cluster

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"time"
)

// StopTimeout is the default of SetStopTimeout.
const StopTimeout = 30 * time.Second

// ErrShutdown marks the error for a node that aborts or hangs at SIGTERM.
var ErrShutdown = errors.New("did not shut down cleanly")

// crashSignals end a process that has aborted or faulted. A shell reports them as the exit code 128 + signal.
var crashSignals = []syscall.Signal{syscall.SIGABRT, syscall.SIGSEGV, syscall.SIGBUS, syscall.SIGILL, syscall.SIGFPE, syscall.SIGTRAP}

// The exit codes of a panic.
const goPanic, rustPanic = 2, 101

var (
	// fatalLine matches the report of an error that always ends its process.
	fatalLine = regexp.MustCompile(`(?m)^(panic: |fatal error: |thread 'main'.* panicked at |==\d+==ERROR: \w+Sanitizer)`)
	// uncaughtLine matches the report of an exception that may have ended its process with the exit code 1.
	uncaughtLine = regexp.MustCompile(`(?m)^(Traceback \(most recent call last\)|Exception in thread "main")`)
)

// SetStopTimeout says how long a node may take to shut down. It gets twice that if it is still writing to its log.
func (c *Cluster) SetStopTimeout(d time.Duration) { c.stopTimeout = d }

// Signal sends a signal to nodes, and returns how many of them were running.
func (c *Cluster) Signal(nodes []int, signal syscall.Signal) (running int) {
	for _, i := range nodes {
		if p := c.Nodes[i].process.Load(); p != nil && p.Running() {
			p.signal(signal)
			running++
		}
	}
	return running
}

// Stop sends nodes a signal that ends them, and waits until they are down. It returns how many were running. The
// error matches ErrShutdown or ErrMissed. Start returns the latter too, so a caller that sends SIGKILL may ignore it.
func (c *Cluster) Stop(interrupt <-chan struct{}, nodes []int, signal syscall.Signal) (running int, err error) {
	logged := map[int]int64{} // of the running nodes
	for _, i := range nodes {
		if p := c.Nodes[i].process.Load(); p != nil && p.Running() {
			logged[i] = c.LogSize(i)
		}
	}
	if running = c.Signal(nodes, signal); signal != syscall.SIGKILL {
		err = c.awaitShutdown(interrupt, logged)
	}
	var stopped []*Node
	for _, i := range nodes {
		stopped = append(stopped, c.Nodes[i])
	}
	_ = release(interrupt, stopped, (*Node).kill) // kill does not fail
	for _, n := range stopped {
		if p := n.process.Swap(nil); p != nil {
			c.checkDown(interrupt, n, p)
		}
	}
	if c.missed != nil {
		return running, c.missed
	}
	return running, err
}

// AwaitExits waits for the nodes that are about to exit, so that Exited reports them. A client sees its connection
// close before the server's port does, and that closes before the node's command ends.
func (c *Cluster) AwaitExits(interrupt <-chan struct{}) {
	const portDelay = 50 * time.Millisecond
	begin := time.Now()
	exiting := func(n *Node) bool {
		p := n.process.Load()
		return p != nil && p.Running() && n.addr != "" && (time.Since(begin) < portDelay || !c.listens(n))
	}
	poll(interrupt, func() bool { return time.Since(begin) > c.closeTimeout || !slices.ContainsFunc(c.Nodes, exiting) })
}

// awaitShutdown waits for nodes that have got SIGTERM. logged holds the sizes that their logs had before.
func (c *Cluster) awaitShutdown(interrupt <-chan struct{}, logged map[int]int64) error {
	begin := time.Now()
	var hanging []int
	var size int64
	grown := begin
	if !poll(interrupt, func() bool {
		previous := size
		hanging, size = nil, 0
		for i, n := range c.Nodes {
			if _, signalled := logged[i]; signalled && n.process.Load().shuttingDown() {
				hanging, size = append(hanging, i), size+c.LogSize(i)
			}
		}
		if size > previous {
			grown = time.Now()
		}
		limit := c.stopTimeout
		if len(hanging) == len(logged) && time.Since(grown) < limit/3 {
			limit *= 2
		}
		return hanging == nil || time.Since(begin) > limit
	}) {
		return nil
	}
	var errs []error
	for i, n := range c.Nodes {
		from, signalled := logged[i]
		var how error
		switch p := n.process.Load(); {
		case !signalled:
		case !slices.Contains(hanging, i):
			if how = p.abort(c.LogFrom(i, from)); how == nil && p.status().ExitStatus() == 1 && c.warn != nil {
				c.warn("a node exited with the code 1 at SIGTERM; its shutdown has failed, unless the server always exits that way")
			}
		// A node may wait for peers that have stopped before it, as Kafka's controlled shutdown does.
		case len(hanging) == len(logged):
			how = fmt.Errorf("it was still running %s after SIGTERM (--settle-timeout raises that limit)", c.stopTimeout)
		}
		if how != nil {
			errs = append(errs, fmt.Errorf("%s %w: %w; see the log %s", n.Name, ErrShutdown, how, filepath.Base(n.log)))
		}
	}
	return errors.Join(errs...)
}

// shuttingDown reports whether a process that has got SIGTERM is still running. A shell dies of that signal at once,
// so its children count then.
func (p *Process) shuttingDown() bool {
	return p.Running() || p.status().Signal() == syscall.SIGTERM && len(p.group()) > 0
}

func (p *Process) status() syscall.WaitStatus { return p.cmd.ProcessState.Sys().(syscall.WaitStatus) }

// abort describes the end of a process that has crashed at SIGTERM, or returns nil. output is what it has printed since
// that signal. An exit code other than 0 is not enough, because servers also use 143, 1 and others for a clean shutdown.
func (p *Process) abort(output []byte) error {
	switch code := p.status().ExitStatus(); {
	case code == goPanic, code == rustPanic, code == 1 && uncaughtLine.Match(output),
		slices.Contains(crashSignals, p.status().Signal()), slices.Contains(crashSignals, syscall.Signal(code-128)):
		return fmt.Errorf("it aborted at SIGTERM (%s)", p.cmd.ProcessState)
	case code != 0 && fatalLine.Match(output):
		return errors.New("it aborted at SIGTERM")
	}
	return nil
}

// poll calls done until it returns true. It returns false if interrupt is closed first.
func poll(interrupt <-chan struct{}, done func() bool) bool {
	for begin := time.Now(); !done(); {
		select {
		case <-interrupt:
			return false
		case <-time.After(min(time.Millisecond+time.Since(begin)/8, 200*time.Millisecond)):
		}
	}
	return true
}
