package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"purgelab/impl/sim"
	"purgelab/linearizability/run/faults"
	"purgelab/model/op"
)

// With the parameter rushes, disks fill in the middle of the workload, while the planned faults go on. A rush has these steps:
//
//  1. The disks shrink to the sizes of fulldisk.go.
//  2. Between their ordinary requests, all clients append to every partition, poll by time and delete a few messages.
//     Meanwhile another program takes the free space of some disks, machines crash, and leaders change.
//  3. In the last rush, a minority of the machines usually stops; see minority.go. If the plan has stopped the requests, that
//     rush is the last, and the disks may stay full for some seconds before or after step 4; see stayfull.go.
//  4. One client purges each partition, while the other program keeps its space. Every replica must catch up.
//  5. The other program leaves. No disk may stay full. The disks then grow again, and the workload goes on.
//
// No progress is required under faults. A step that takes too long therefore ends them, and fails only if that does not help.

const (
	// leastRushDisk is the smallest disk on which the end of the reserve holds a rush's ops without messages.
	leastRushDisk = 1 << 20
	// A rush has up to rushEvents faults, each after a pause of up to rushPause ticks.
	rushEvents, rushPause = 4, 12
	// rushRequests is the number of requests that the clients share in a rush, and rushTicks the time that they have
	// for those which are left after its last fault.
	rushRequests, rushTicks = 48, 60
	// faultyTicks is how long a step may take before the faults end.
	faultyTicks = 300
)

// errUnsound ends a rush once a fault has corrupted a disk. The replica needs room to rejoin, which no removal makes.
var errUnsound = errors.New("a disk is corrupt")

// rush is the state of the second step.
type rush struct {
	*filling
	left int // requests
	// light is set for requests that a full disk takes. They go on although the plan has stopped the workload, and
	// smallAppends says whether any have messages.
	light, smallAppends bool
	// appended has the replies to the appends of this rush, by partition.
	appended map[op.Partition][]op.Reply
}

// rushCount returns the number of rushes in a run.
func (s *Settings) rushCount() int {
	if t := s.tuning(); t["disk-kib"] > 0 && s.canDiscard(t) {
		return t["rushes"]
	}
	return 0
}

// placeRushes returns a plan that keeps the rushes in their places when the run is repeated from its files. The written
// workload has another length than s.Ops if clients have read back, or if the plan has stopped their requests.
func (s *Settings) placeRushes(p *faults.Plan) *faults.Plan {
	if s.rushCount() == 0 || s.Script != nil || p.RushOps > 0 {
		return p
	}
	placed := *p
	placed.RushOps = s.Ops
	return &placed
}

func (s *Settings) rushDiskBytes() int64 {
	return max(int64(s.tuning()["disk-kib"])<<10, leastRushDisk)
}

// prepareRushes gives the replicas of a run with rushes the server's settings for freeing space.
func (s *Settings) prepareRushes(o *sim.Options) {
	if s.rushCount() > 0 {
		o.ShrinkingDisks = true
		o.FreeSpaceAsServer(s.rushDiskBytes(), s.CompactOps == 0 || sim.Split(s.Seed, "long-journals").IntN(3) > 0)
	}
}

// workWithRushes runs the workload up to the end of its last rush. The rushes divide it into equal parts.
func (m *simulation) workWithRushes(ctx context.Context, s *Settings) (stuck *sim.Obstacle, err error) {
	n := s.rushCount()
	if n == 0 {
		return nil, nil
	}
	c, f := m.cluster, m.newFilling(s, s.rushDiskBytes())
	f.faulty = true
	for k := 1; k <= n && stuck == nil && err == nil; k++ {
		begin := k * cmp.Or(m.plan.RushOps, s.Ops) / (n + 1)
		due := func() bool { return m.script.chosen >= begin && c.Faults.Healthy() }
		if err = m.work(ctx, s, due); err != nil || len(c.Refusals) > 0 || !c.Sound() || !c.Faults.Healthy() || m.script.stopped {
			break
		}
		c.Faults.ShrinkDisks(f.diskSizes(s.rushDiskBytes()))
		m.script.paused = true
		f.lastRush = k == n
		stuck, err = inTurn(ctx, f.rush, f.stayFull, f.stopMinority, f.purgeAll, f.stayFull, f.returnSpace)
		c.Faults.EnlargeDisks()
		m.script.rush, m.script.orders, f.removals = nil, nil, nil
		if errors.Is(err, errUnsound) { // a purge without a session must end first, because each of its retries may take effect
			f.restartMinority()
			c.Faults.Recall() // it may have the only log without a gap
			err = m.work(ctx, s, never)
		}
		m.script.paused = false
		if stuck == nil {
			c.Clients.Resume()
		}
	}
	return stuck, err
}

// within is that of the simulation, but first removes each excuse for a delay.
func (f *filling) within(ctx context.Context, ticks int64, done func() bool) (stuck *sim.Obstacle, err error) {
	c := f.cluster
	limit := ticks
	if f.faulty {
		limit = min(ticks, faultyTicks)
	}
	stuck, err = f.simulation.within(ctx, limit, func() bool { return !c.Sound() || done() })
	switch {
	case err != nil || len(c.Refusals) > 0:
		return stuck, err
	case !c.Sound():
		return nil, errUnsound
	case stuck != nil && f.faulty:
		f.endFaults()
	case stuck != nil && f.needsMinority():
		f.restartMinority()
	case stuck == nil || !f.enlargeIfKept():
		return stuck, nil
	}
	return f.within(ctx, ticks, done)
}

func (f *filling) endFaults() {
	if f.faulty {
		f.faulty = false
		f.simulation.endFaults()
		f.recalled = f.cluster.Faults.Recall() // an append may be in doubt; see minority.go
	}
}

// pass lets time pass until done, for at most the given ticks.
func (f *filling) pass(ctx context.Context, ticks int64, done func() bool) error {
	_, err := f.simulation.within(ctx, ticks, done)
	return err
}

func never() bool { return false }

func (f *filling) rush(ctx context.Context) (*sim.Obstacle, error) {
	return f.rushWith(ctx, &rush{left: rushRequests}, f.disturb)
}

// rushWith lets the clients share some requests, and calls disturb at random times.
func (f *filling) rushWith(ctx context.Context, r *rush, disturb func()) (stuck *sim.Obstacle, err error) {
	c := f.cluster
	r.filling, r.appended = f, map[op.Partition][]op.Reply{}
	f.script.rush = r
	c.Clients.Resume()
	for range 1 + f.rand.IntN(rushEvents) {
		if err := f.pass(ctx, 1+f.rand.Int64N(rushPause), never); err != nil {
			return nil, err
		}
		disturb()
	}
	if err := f.pass(ctx, rushTicks, c.Clients.Idle); err != nil {
		return nil, err
	}
	f.script.rush = nil
	return f.within(ctx, RestTicks, func() bool {
		for p := range f.settings.Partitions { // a replica without room may answer nothing until the purge
			c.Clients.GiveUp(c.Latest(p))
		}
		return c.Clients.Idle()
	})
}

// disturb injects one fault of a rush.
func (f *filling) disturb() {
	c, id := f.cluster, 1+f.rand.IntN(f.settings.Replicas)
	switch f.rand.IntN(7) {
	case 0:
		c.Elect(id)
	case 1:
		c.Crash([]int{id}, f.persisted(), f.downtime())
	case 2:
		f.crowd()
	case 3:
		c.Faults.TakeFreeSpace(id)
	default:
		f.crowdFollowers()
	}
}

func (f *filling) crowdFollowers() {
	leader := f.cluster.Leader(f.cluster.Latest(0))
	for id := 1; id <= f.settings.Replicas; id++ {
		if id != leader {
			f.cluster.Faults.TakeFreeSpace(id)
		}
	}
}

// yields reports whether the next request of a client should be one of the ordinary workload.
func (r *rush) yields() bool { return r.left > 0 && r.rand.IntN(5) == 0 }

// next returns the next request of any client, or false at the end of the rush.
func (r *rush) next() (sim.Order, bool) {
	if r.left == 0 || r.script.stopped && !r.light {
		return sim.Order{}, false
	}
	r.left--
	p := op.Partition(r.cluster.Latest(r.rand.IntN(r.settings.Partitions)))
	var req *op.Request
	switch earlier, draw := r.appended[p], r.rand.IntN(4); {
	case r.light && draw == 0:
		req = pollByTime(0)
	case r.smallAppends && draw > 1:
		req = r.appendOf(smallMessageBytes)
	case r.light:
		req = &op.Request{Kind: op.DeleteBookmark, Key: op.Key{Kind: op.Group, ID: 1}}
	case len(earlier) == 0:
		req = r.appendOf(r.messageBytes / 64)
	case draw == 0:
		req = pollByTime(earlier[r.rand.IntN(len(earlier))].Timestamp)
	case draw == 1:
		req = &op.Request{Kind: op.DeleteRecords, At: earlier[r.rand.IntN(1+r.rand.IntN(len(earlier)))].Position}
		req.At.Offset++
	default:
		req = r.appendOf(r.messageBytes * (1 + r.rand.Int64N(12)) / 4)
	}
	req.Partition = p
	return sim.Order{Request: req, Think: r.rand.Int64N(20 * sim.Millisecond), UntilFull: true}, true
}

// purgeAll purges every partition. That must succeed however full the disks are, if the model leaves no messages.
func (f *filling) purgeAll(ctx context.Context) (stuck *sim.Obstacle, err error) {
	c := f.cluster
	if c.Faults.FullDisk(c.Latest(0)) != nil {
		f.trace.coverage.FullDiskRemovals++
	}
	// An abandoned append may follow a purge, and stay on a replica that has no room for it.
	for round := 0; round == 0 || f.retainsMessages(); round++ {
		if round > 2*rushRequests { // more than were abandoned
			return &sim.Obstacle{Check: "purge-leaves-messages", Text: fmt.Sprintf("a leader still holds messages after %d purges", round)}, nil
		}
		for p := range f.settings.Partitions {
			if stuck, err = f.insist(ctx, op.Request{Kind: op.Purge, Partition: op.Partition(c.Latest(p))}); stuck != nil || err != nil {
				return stuck, err
			}
		}
		if stuck, err = f.within(ctx, RestTicks, func() bool { return f.quiescent() || f.retainsMessages() }); stuck != nil || err != nil {
			return stuck, err
		}
	}
	f.restartMinority()
	return nil, nil
}

// returnSpace lets the other program leave.
func (f *filling) returnSpace(ctx context.Context) (stuck *sim.Obstacle, err error) {
	c := f.cluster
	c.Faults.ReturnSpace()
	stuck, err = f.within(ctx, RestTicks, func() bool { return c.Faults.FullDisk(c.Latest(0)) == nil })
	if stuck != nil {
		stuck = cmp.Or(c.Faults.FullDisk(c.Latest(0)), stuck)
	}
	return stuck, err
}

// retainsMessages reports whether a leader that has applied its whole log holds a message that a purge removes.
func (f *filling) retainsMessages() bool {
	for _, p := range f.cluster.Live() {
		if id := f.cluster.Leader(p); id != 0 {
			leader := f.cluster.Member(id, p)
			if v := leader.View(); v.Facts.Applied == v.Last && v.Facts.Start < v.Facts.End && purgeRemoves(f.cluster, leader) {
				return true
			}
		}
	}
	return false
}
