package run

import (
	"cmp"
	"context"

	"purgelab/impl/sim"
	"purgelab/model/op"
)

// With the parameter rushes, the small disks of fulldisk.go fill under load. A run repeats these steps:
//
//  1. All clients append to every partition, poll by time and delete a few messages. Meanwhile another program takes
//     the free space of some disks, machines crash, and leaders change.
//  2. One client purges each partition, while the other program keeps its space. Every replica must catch up.
//  3. The other program leaves. No disk may stay full, and an append must succeed.

const (
	// leastRushDisk is the smallest disk on which the end of the reserve holds a rush's ops without messages.
	leastRushDisk = 1 << 20
	// A rush has up to rushEvents faults, each after a pause of up to rushPause ticks.
	rushEvents, rushPause = 4, 12
	// rushRequests is the number of requests that the clients share in a rush, and rushTicks the time that they have
	// for those which are left after its last fault.
	rushRequests, rushTicks = 48, 60
)

// rush is the state of the first step.
type rush struct {
	*filling
	left int // requests
	// appended has the replies to the appends of this rush, by partition.
	appended map[op.Partition][]op.Reply
}

func (f *filling) rushes(ctx context.Context) (stuck *sim.Obstacle, err error) {
	for range f.settings.tuning()["rushes"] {
		if stuck, err = inTurn(ctx, f.rush, f.purgeAll, f.appendAgain); stuck != nil || err != nil {
			return stuck, err
		}
	}
	return nil, nil
}

func (f *filling) rush(ctx context.Context) (*sim.Obstacle, error) {
	c := f.cluster
	f.script.rush = &rush{filling: f, left: rushRequests, appended: map[op.Partition][]op.Reply{}}
	c.Clients.Resume()
	for range 1 + f.rand.IntN(rushEvents) {
		if _, err := f.within(ctx, 1+f.rand.Int64N(rushPause), func() bool { return false }); err != nil {
			return nil, err
		}
		f.disturb()
	}
	_, err := f.within(ctx, rushTicks, c.Clients.Idle)
	f.script.rush = nil
	for _, p := range f.live { // a replica without room may answer nothing until the purge
		c.Clients.GiveUp(p)
	}
	return nil, err
}

// disturb injects one fault of a rush.
func (f *filling) disturb() {
	c, id := f.cluster, 1+f.rand.IntN(f.settings.Replicas)
	switch f.rand.IntN(6) {
	case 0:
		c.Elect(id)
	case 1:
		c.Crash([]int{id}, f.persisted(), f.downtime())
	case 2:
		f.crowd()
	default:
		leader := c.Leader(f.partition)
		for id := 1; id <= f.settings.Replicas; id++ {
			if id != leader {
				c.Faults.TakeFreeSpace(id)
			}
		}
	}
}

// next returns the next request of any client, or false at the end of the rush.
func (r *rush) next() (sim.Order, bool) {
	if r.left == 0 {
		return sim.Order{}, false
	}
	r.left--
	p := op.Partition(r.live[r.rand.IntN(len(r.live))])
	var req *op.Request
	switch earlier, draw := r.appended[p], r.rand.IntN(4); {
	case len(earlier) == 0:
		req = r.appendOf(r.messageBytes / 64)
	case draw == 0:
		req = &op.Request{
			Kind: op.Poll, Strategy: op.AtTimestamp, Timestamp: earlier[r.rand.IntN(len(earlier))].Timestamp,
			Max: 1, AutoCommit: true, Key: op.Key{Kind: op.Group, ID: 1},
		}
	case draw == 1:
		req = &op.Request{Kind: op.DeleteRecords, At: earlier[r.rand.IntN(1+r.rand.IntN(len(earlier)))].Position}
		req.At.Offset++
	default:
		req = r.appendOf(r.messageBytes * (1 + r.rand.Int64N(12)) / 4)
	}
	req.Partition = p
	return sim.Order{Request: req, Think: r.rand.Int64N(20 * sim.Millisecond), UntilFull: true}, true
}

// purgeAll purges every partition. That leaves no messages, so it must succeed however full the disks are.
func (f *filling) purgeAll(ctx context.Context) (stuck *sim.Obstacle, err error) {
	c := f.cluster
	if c.Faults.FullDisk(f.partition) != nil {
		f.trace.coverage.FullDiskRemovals++
	}
	// An abandoned append may follow a purge, and stay on a replica that has no room for it.
	for round := 0; round == 0 || f.retainsMessages(); round++ {
		for _, p := range f.live {
			if stuck, err = f.insist(ctx, op.Request{Kind: op.Purge, Partition: op.Partition(p)}); stuck != nil || err != nil {
				return stuck, err
			}
		}
		if stuck, err = f.within(ctx, RestTicks, func() bool { return f.quiescent() || f.retainsMessages() }); stuck != nil || err != nil {
			return stuck, err
		}
	}
	c.Faults.ReturnSpace()
	stuck, err = f.within(ctx, RestTicks, func() bool { return c.Faults.FullDisk(f.partition) == nil })
	return cmp.Or(c.Faults.FullDisk(f.partition), stuck), err
}

// retainsMessages reports whether a leader that has applied its whole log holds a message.
func (f *filling) retainsMessages() bool {
	for _, p := range f.live {
		if id := f.cluster.Leader(p); id != 0 {
			if v := f.cluster.Member(id, p).View(); v.Facts.Applied == v.Last && v.Facts.Start < v.Facts.End {
				return true
			}
		}
	}
	return false
}
