package cluster

import (
	"errors"
	"sync"
	"time"
)

// A node can hold its simulated disk long after SIGKILL. The kernel closes its descriptors one by one, and the disk may
// delay each close. A child that has left the process group keeps the mount busy. An interrupted probe waits for neither.

// interruptGrace is how long the nodes may hold their disks after an interrupt.
const interruptGrace = time.Second

// errAbandoned is the error of a node whose disk has been detached.
var errAbandoned = errors.New("interrupted")

// release calls f for several nodes at once, and waits for it. If an interrupt has come and the grace period has passed,
// it detaches the disks of the nodes for which f has not returned. Those nodes cannot be used again.
func release(interrupt <-chan struct{}, nodes []*Node, f func(*Node) error) error {
	errs := make([]error, len(nodes))
	var all sync.WaitGroup
	for i, n := range nodes {
		if n.disk == nil {
			all.Go(func() { errs[i] = f(n) })
		} else if !n.abandoned {
			all.Go(func() { errs[i] = n.awaitOrAbandon(interrupt, f) })
		}
	}
	all.Wait()
	return errors.Join(errs...)
}

// remount is release for a function that unmounts a node's disk and mounts it again. It returns errAbandoned if that
// function may still be running.
func (c *Cluster) remount(n *Node, f func() error) error {
	err := release(c.interrupt, []*Node{n}, func(*Node) error { return f() })
	if n.abandoned {
		return errAbandoned
	}
	return err
}

func (n *Node) awaitOrAbandon(interrupt <-chan struct{}, f func(*Node) error) error {
	done := make(chan error, 1)
	go func() { done <- f(n) }()
	select {
	case err := <-done:
		return err
	case <-interrupt:
	}
	select {
	case err := <-done:
		return err
	case <-time.After(interruptGrace):
	}
	if detach(n.DataDir) != nil { // f may have just unmounted it
		return <-done
	}
	n.abandoned = true
	return nil
}

// kill ends the node's process and its children, and waits for the process.
func (n *Node) kill() error {
	if p := n.process.Load(); p != nil {
		p.Kill()
	}
	return nil
}

// killAndUnmount is kill for a node that will not start again.
func (n *Node) killAndUnmount() error {
	if err := n.kill(); err != nil || n.disk == nil {
		return err
	}
	return n.disk.Unmount()
}
