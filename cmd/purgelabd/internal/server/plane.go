package server

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"purgelab/impl/consensus"
	"purgelab/impl/host"
	"purgelab/impl/meta"
	"purgelab/impl/node"
	"purgelab/impl/storage/corrupt"
	"purgelab/model/op"
)

const (
	// planeSessions is the size of the plane's session table. It must be equal on all nodes.
	planeSessions = 4096
	// planeInbox is the number of messages and calls that may wait for the plane.
	planeInbox = 1024
)

// plane runs the metadata replica on one goroutine, which also fsyncs its journal.
type plane struct {
	b     *Broker
	inbox chan planeInput
	// restoredAt is the op that tells the plane of this directory's restore, or the highest number until that is
	// known. An older state is not used.
	restoredAt atomic.Uint64

	// Only the plane's goroutine uses these fields.
	machine *meta.Machine
	waiting map[uint64]chan<- meta.Answer // by token
	token   uint64
	term    uint64
	floor   op.Number // a state older than this op is not used
	changed bool      // the state differs from the catalog

	mu        sync.Mutex
	status    planeStatus
	progress  chan struct{} // closed and replaced when status changes
	standings map[op.Partition]meta.Local
	unsent    bool // standings has updates that machine has not received
}

// planeInput is an input of the metadata replica: a message, or a request with the channel for its
// answer.
type planeInput struct {
	message *meta.Message
	request *meta.Request
	answer  chan<- meta.Answer // capacity 1; closed if the outcome is unknown
}

type planeStatus struct {
	leader  int
	applied op.Number // the catalog reflects this op
	joining bool
}

func newPlane(b *Broker) *plane {
	p := &plane{
		b: b, inbox: make(chan planeInput, planeInbox), waiting: map[uint64]chan<- meta.Answer{},
		floor: b.identity.get().Applied, progress: make(chan struct{}), standings: map[op.Partition]meta.Local{},
	}
	if b.identity.get().Restored != nil {
		p.restoredAt.Store(math.MaxUint64)
	}
	return p
}

func (p *plane) config(cluster uint64) meta.Config {
	c := &p.b.cfg
	return meta.Config{
		ID: c.ID, Members: host.Members(c.nodes()), Cluster: cluster, FS: p.b.disk, Dir: metaDir, Sessions: planeSessions,
		HeartbeatTicks: host.HeartbeatTicks, ElectionTicks: c.ElectionTicks, JournalBytes: c.JournalBytes,
		Rand: node.NewRand(), Logger: c.Logger.Named("meta"), Defects: c.Defects,
	}
}

// open opens the metadata replica. damaged is the corruption that stopped it before, or nil.
func (p *plane) open(damaged error) (err error) {
	c := p.config(p.b.identity.get().Cluster)
	c.Damaged = damaged
	if p.machine, err = meta.Open(c); err != nil {
		return err
	}
	if lost := p.checkEnd(); lost != nil {
		if err := p.machine.Close(); err != nil || len(c.Members) == 1 {
			return errors.Join(lost, err)
		}
		return p.open(fmt.Errorf("%w: %w", corrupt.ErrCorrupt, lost))
	}
	if suspect := p.machine.Suspect(); suspect != nil {
		c.Logger.Warn("metadata replica may have lost acknowledged writes, rejoining as a new member", "error", suspect)
	}
	p.changed = true
	p.mu.Lock()
	p.unsent = true
	p.mu.Unlock()
	// A single replica always wins the election, so tick through the election timeout without waiting.
	for i := 0; len(c.Members) == 1 && i < 2*c.ElectionTicks && err == nil; i++ {
		err = p.step(meta.Input{Tick: true})
	}
	return err
}

// run drives the metadata replica until the broker stops, or until an error occurs from which the
// replica cannot recover.
func (p *plane) run() error {
	ticks := time.NewTicker(p.b.cfg.Tick)
	defer ticks.Stop()
	for {
		err := p.publish()
		if err != nil {
			return err
		}
		select {
		case <-p.b.ctx.Done():
			return p.machine.Close()
		case <-ticks.C:
			p.passStandings()
			err = p.step(meta.Input{Tick: true})
		case in := <-p.inbox:
			err = p.step(p.input(in))
		}
		if errors.Is(err, corrupt.ErrCorrupt) {
			p.abandonCalls()
			p.b.restarts.Add(1)
			err = p.open(err)
		}
		if err != nil {
			return err
		}
	}
}

func (p *plane) input(in planeInput) meta.Input {
	if in.message != nil {
		return meta.Input{Message: in.message}
	}
	p.token++
	p.waiting[p.token] = in.answer
	return meta.Input{Call: &meta.Call{Token: p.token, Request: in.request}}
}

// step gives the metadata replica one input, and then lets it finish its disk work.
func (p *plane) step(in meta.Input) error {
	for {
		out, err := p.machine.Step(in)
		if err != nil {
			return err
		}
		p.changed = p.changed || out.Changed
		for _, a := range out.Answers {
			if c := p.waiting[a.Token]; c != nil {
				delete(p.waiting, a.Token)
				c <- a
			}
		}
		// A node that acknowledges an op must have stopped serving the topics deleted before it.
		if out.Changed {
			if err := p.publish(); err != nil {
				return err
			}
		}
		for i := range out.Messages {
			p.b.sendPlaneMessage(&out.Messages[i])
		}
		if !out.Work {
			return nil
		}
		in = meta.Input{Work: true}
	}
}

// publish makes the metadata replica's current topics and status visible to other goroutines.
func (p *plane) publish() error {
	v := p.machine.View()
	if v.Term != p.term || v.Role != consensus.Leader {
		p.abandonCalls()
	}
	p.term = v.Term
	was, _ := p.watch()
	now := planeStatus{leader: v.Leader, applied: was.applied, joining: p.machine.Joining()}
	if !now.joining && v.Applied >= max(p.floor, op.Number(p.restoredAt.Load())) {
		if p.changed {
			if err := p.b.reconcile(p.machine.State(), v.Applied); err != nil {
				return err
			}
		}
		p.changed, p.floor, now.applied = false, v.Applied, v.Applied
	}
	if now != was {
		p.mu.Lock()
		p.status = now
		p.mu.Unlock()
		p.notify()
	}
	return nil
}

// abandonCalls ends the pending requests that the metadata replica will no longer answer.
func (p *plane) abandonCalls() {
	for _, c := range p.waiting {
		close(c)
	}
	clear(p.waiting)
}

// notify wakes the goroutines that wait for a change in the metadata replica's status.
func (p *plane) notify() {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.progress)
	p.progress = make(chan struct{})
}

// watch returns the metadata replica's status, and a channel that is closed when it changes.
func (p *plane) watch() (planeStatus, <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.status, p.progress
}

// until blocks until the status of this node's metadata replica satisfies the given predicate, and
// returns that status.
func (p *plane) until(ctx context.Context, holds func(planeStatus) bool) (planeStatus, error) {
	for {
		status, changed := p.watch()
		if holds(status) {
			return status, nil
		}
		if _, err := await(ctx, p.b, changed); err != nil {
			return status, err
		}
	}
}

// offer queues a message or request for this node's member of the metadata Raft group, without
// blocking. It returns false if the queue is full.
func (p *plane) offer(in planeInput) bool {
	select {
	case p.inbox <- in:
		return true
	default:
		return false
	}
}

// call gives a command to this node's metadata replica. After an error the command's outcome is
// unknown.
func (p *plane) call(ctx context.Context, r *meta.Request) (meta.Answer, error) {
	answer := make(chan meta.Answer, 1)
	if !p.offer(planeInput{request: r, answer: answer}) {
		return meta.Answer{Reply: meta.Reply{Code: op.Transient}}, nil
	}
	a, err := await(ctx, p.b, answer)
	if err == nil && a.Token == 0 {
		err = node.ErrLeadershipLost
	}
	return a, err
}

// stands records whether a local partition replica may have lost acknowledged writes, and which log
// it holds. This node's metadata replica forwards that report to the metadata leader.
func (p *plane) stands(l meta.Local) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.standings[l.Partition] != l {
		p.standings[l.Partition], p.unsent = l, true
	}
}

// forget drops the recovery status that this node reports for a partition that has been deleted.
func (p *plane) forget(id op.Partition) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.standings, id)
}

func (p *plane) passStandings() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.unsent {
		for _, l := range p.standings {
			p.machine.Stands(l)
		}
	}
	p.unsent = false
}
