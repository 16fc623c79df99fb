package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"purgelab/impl/host"
	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/model/op"
)

// These bound how long the cluster may take to recover after the last fault, in ticks of simulated
// time (see docs/verify.md). Recovery must be possible, because all machines are up by then:
// each partition has either a quorum of replicas that lost no writes, or all the members that it
// needs to start a new incarnation. Partitions that are unavailable because of damaged disks are
// exempt.
const (
	// RestTicks bounds the time from the end of the last fault until the cluster is
	// quiescent: every replica has rejoined, serves and has caught up, every intent is
	// settled everywhere, and no client is waiting.
	RestTicks = 1500
	// ServeTicks bounds the further time in which a partition must acknowledge an append and then a
	// purge, and every replica must apply them. One client tests the partitions in turn.
	ServeTicks = 300
)

func ticksSince(begun int64, c *sim.Cluster) int64 {
	return (c.Now() - begun + sim.Tick - 1) / sim.Tick
}

// quiesce runs the cluster until it is quiescent. If that takes more than RestTicks, it returns the
// reason.
func (m *simulation) quiesce(ctx context.Context) (stuck *sim.Obstacle, err error) {
	return m.within(ctx, RestTicks, m.quiescent)
}

func (m *simulation) quiescent() bool { return m.cluster.Clients.Idle() && m.cluster.Obstacle() == nil }

// finishAlone keeps the cluster running after the clients have stopped. It waits until the replicas
// have answered the requests that clients abandoned, and finished their background work. It does
// nothing unless the run has enabled invariant.Audit, the optional check that every request gets a
// reply.
func (m *simulation) finishAlone(ctx context.Context) (stuck *sim.Obstacle, err error) {
	if m.audit == nil {
		return nil, nil
	}
	// The cluster has just converged, so only the first condition is likely to be false.
	return m.within(ctx, RestTicks, func() bool { return m.unfinished() == nil && m.cluster.Obstacle() == nil })
}

// unfinished returns work that a converged cluster still owes, or nil.
func (m *simulation) unfinished() *sim.Obstacle {
	if m.audit == nil {
		return nil
	}
	if o := m.audit.Obstacle(m.cluster.Member); o != nil {
		return o
	}
	if why := m.cluster.Unfinished(); why != "" {
		return &sim.Obstacle{Check: "cleanup-unfinished", Text: why}
	}
	return nil
}

// within runs the cluster until done returns true. If a replica stops or the ticks run out before
// that, it returns the reason.
func (m *simulation) within(ctx context.Context, ticks int64, done func() bool) (stuck *sim.Obstacle, err error) {
	c, reached := m.cluster, false
	err = c.RunUntil(ctx, ticks*sim.Tick, func() bool {
		m.clock.Store(c.Now())
		m.abandonUnavailable()
		reached = len(c.Refusals) == 0 && done()
		return reached || len(c.Refusals) > 0
	})
	switch {
	case err != nil && !errors.Is(err, sim.ErrTimeLimit):
		return nil, err
	case reached:
		return nil, nil
	}
	if stuck = cmp.Or(c.Obstacle(), m.script.unserved, c.Waiting()); stuck != nil {
		return stuck, nil
	}
	return cmp.Or(m.unfinished(), &sim.Obstacle{Check: "clients-not-finished", Text: "the clients have not finished their requests"}), nil
}

// withinPerPartition is like within for the final requests, with which one client visits the partitions in turn. Each
// partition gets the given ticks. It also returns the most that one has taken.
func (m *simulation) withinPerPartition(ctx context.Context, ticks int64, done func() bool) (longest int64, stuck *sim.Obstacle, err error) {
	for finished := false; !finished && stuck == nil && err == nil; {
		begun, p := m.cluster.Now(), m.script.visiting
		stuck, err = m.within(ctx, ticks, func() bool {
			finished = done()
			return finished || m.script.visiting != p
		})
		longest = max(longest, ticksSince(begun, m.cluster))
	}
	return longest, stuck, err
}

// serve tests liveness by sending an append and a purge to every partition. In the designs that use
// consensus, it first stops a minority of the machines permanently. It runs after the history and
// the trace are complete, so they do not include these requests. Finally the replicas shut down.
func (m *simulation) serve(ctx context.Context, s *Settings) (stuck *sim.Obstacle, err error) {
	c := m.cluster
	m.trace.keep = false
	if s.Design != replica.ResetRecord.String() {
		left := c.Generator("left").Perm(s.Replicas)[:(s.Replicas-1)/2]
		for i := range left {
			left[i]++
		}
		c.Faults.LeaveDown(left)
	}
	// ServeTicks allows for elections with the default timeout. A longer one gets the difference, for two rounds.
	if extra := 2 * (s.tuning()["election-ticks"] - host.ElectionTicks); extra > 0 {
		led := func() bool { return !slices.ContainsFunc(c.Live(), func(p int) bool { return c.Leader(p) == 0 }) }
		if _, err := m.within(ctx, int64(extra), led); err != nil {
			return nil, err
		}
	}
	m.script.probe(c)
	c.Clients.Resume()
	m.served, stuck, err = m.withinPerPartition(ctx, ServeTicks, func() bool { return m.script.unserved == nil && c.Clients.Idle() && c.Obstacle() == nil })
	if stuck == nil && err == nil {
		c.Close()
	}
	return stuck, err
}

// probe queues the requests that test liveness at the end of a run: one client appends to every
// available partition and then purges it.
func (s *script) probe(c *sim.Cluster) {
	s.quiet, s.probing = true, c
	for _, p := range c.Live() {
		if !c.Lost(p) {
			at := op.Partition(p)
			s.reads = append(s.reads,
				&op.Request{Kind: op.Append, Partition: at, Payloads: []op.Payload{op.Payload(fmt.Sprintf("after-%d", p))}},
				&op.Request{Kind: op.Purge, Partition: at})
		}
	}
}

// probed handles the outcome of one of the final requests that test liveness. A request without a
// definite reply is sent again. A refusal is a failure unless the model gives it too.
func (s *script) probed(c *sim.Call, o sim.Outcome, reply op.Reply) {
	switch {
	case o != sim.Answered, reply.Code == op.SessionExpired && s.check.Evicted(c.Request):
		s.reads = append([]*op.Request{c.Request}, s.reads...)
	case reply.Code != op.OK && c.Request.Kind != op.Register && !refuses(s.probing, c.Request, reply.Code):
		s.unserved = &sim.Obstacle{
			Check: "request-fails", Partition: c.Request.Partition, Request: c.Request,
			Text: fmt.Sprintf("after the last fault, partition %d replied %v to the %v request", c.Request.Partition, reply.Code, c.Request.Kind),
		}
	}
}
