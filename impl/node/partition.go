package node

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"purgelab/impl/host"
	"purgelab/impl/replica"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/osfs"
	"purgelab/model/op"
)

// Partition runs all replicas of a partition in this process. They are numbered from 1, each with
// the directory replica-<number> below Root. The file "created" there records that all were
// formatted. The methods are safe for concurrent use, but two calls must not start the same
// replica at once.
type Partition struct {
	o     Options
	links Links
	mu    sync.Mutex
	nodes []*Node // nil for a replica that is down
	guess int     // ID of the presumed leader
}

// OpenPartition starts the given number of replicas, and first formats them if Root is new. o
// holds their common options; ID and Members are filled in.
func OpenPartition(o Options, replicas int) (*Partition, error) {
	p := &Partition{o: o, nodes: make([]*Node, replicas), guess: 1}
	p.o.Replica.Members = host.Members(replicas)
	if err := makeDir(o.Root); err != nil {
		return nil, fmt.Errorf("node: %w", err)
	}
	if err := p.create(replicas); err != nil {
		return nil, fmt.Errorf("node: create a partition: %w", err)
	}
	for id := 1; id <= replicas; id++ {
		if err := p.Start(id); err != nil {
			return nil, errors.Join(err, p.Close())
		}
	}
	return p, nil
}

// create formats the disks of all replicas, and then writes the file "created" to record that.
func (p *Partition) create(replicas int) error {
	const note = "created"
	root, err := osfs.New(p.o.Root)
	if err != nil {
		return err
	}
	f, err := root.Open(note)
	if err == nil {
		return f.Close()
	}
	if !errors.Is(err, vfs.ErrNotExist) {
		return err
	}
	for id := 1; id <= replicas; id++ {
		if err := Format(p.options(id)); err != nil {
			return err
		}
	}
	if f, err = root.Create("node.create", note); err != nil {
		return err
	}
	return errors.Join(f.Close(), root.SyncDir("node.create.dirsync", "."))
}

// options returns the options of replica id.
func (p *Partition) options(id int) Options {
	o := p.o
	o.Replica.ID, o.Root, o.Links = id, filepath.Join(p.o.Root, fmt.Sprintf("replica-%d", id)), &p.links
	return o
}

// Start boots a replica that is down.
func (p *Partition) Start(id int) error {
	n, err := Open(p.options(id))
	if err != nil {
		return err
	}
	p.mu.Lock()
	p.nodes[id-1] = n
	p.mu.Unlock()
	return nil
}

// Replica returns the node that runs replica id, or nil if that replica is down.
func (p *Partition) Replica(id int) *Node {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.nodes[id-1]
}

// Kill stops a replica abruptly, like a process crash.
func (p *Partition) Kill(id int) {
	if n := p.takeDown(id); n != nil {
		n.Kill()
	}
}

// Stop ends a replica cleanly.
func (p *Partition) Stop(id int) error {
	if n := p.takeDown(id); n != nil {
		return n.Close()
	}
	return nil
}

func (p *Partition) takeDown(id int) *Node {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := p.nodes[id-1]
	p.nodes[id-1] = nil
	return n
}

// Close ends all replicas cleanly.
func (p *Partition) Close() error {
	var err error
	for id := range p.nodes {
		err = errors.Join(err, p.Stop(id+1))
	}
	return err
}

// askAgain is the pause before a retry while there is no leader.
const askAgain = 5 * time.Millisecond

// Do sends a request to the leader, and retries while replicas answer that they do not lead.
// After an error the outcome is unknown.
func (p *Partition) Do(ctx context.Context, req *op.Request) (op.Reply, error) {
	for {
		p.mu.Lock()
		id := p.guess
		n := p.nodes[id-1]
		p.mu.Unlock()
		next := id%len(p.nodes) + 1
		if n != nil {
			a, err := n.Do(ctx, req)
			if err != nil {
				return op.Reply{}, err
			}
			if a.Reply.Code != op.NotLeader && a.Reply.Code != op.NotReady {
				return a.Reply, nil
			}
			if a.Leader > 0 {
				next = a.Leader
			}
		}
		p.mu.Lock()
		if p.guess == id {
			p.guess = next
		}
		p.mu.Unlock()
		select {
		case <-ctx.Done():
			return op.Reply{}, ctx.Err()
		case <-time.After(askAgain):
		}
	}
}

// Leader returns the ID of the leader with the highest term, or 0 if no replica leads.
func (p *Partition) Leader() int {
	return host.Leader(len(p.nodes), func(id int) (v replica.View) {
		if n := p.Replica(id); n != nil {
			n.look(func(r *replica.Replica) { v = r.View() })
		}
		return v
	})
}
