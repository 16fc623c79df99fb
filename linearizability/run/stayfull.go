package run

import (
	"cmp"
	"context"

	"purgelab/impl/sim"
)

// A purge heals much of what goes wrong on a full disk, and the timers of a replica outlast a rush. If the plan has stopped the
// requests, the disks may therefore stay full for some seconds. Clients write a little before that time and after it.

const (
	stayFullTicks     = 400
	smallMessageBytes = 16
)

// stayFull does that at half of its calls.
func (f *filling) stayFull(ctx context.Context) (*sim.Obstacle, error) {
	if !f.script.stopped || f.rand.IntN(2) == 0 {
		return nil, nil
	}
	if f.rand.IntN(2) == 0 { // a rush usually ends with a majority of the disks full, or with none
		f.cluster.Faults.ReturnSpace()
		f.cluster.Faults.TakeFreeSpace(1 + f.rand.IntN(f.settings.Replicas))
	}
	wait := func(ctx context.Context) (*sim.Obstacle, error) {
		return nil, f.pass(ctx, min(stayFullTicks, f.rand.Int64N(2*stayFullTicks)), never)
	}
	return inTurn(ctx, f.writeLittle(f.rand.IntN(3) > 0), wait, f.awaitOps, f.writeLittle(false), f.awaitOps)
}

// awaitOps requires the ops without messages to reach every replica.
func (f *filling) awaitOps(ctx context.Context) (stuck *sim.Obstacle, err error) {
	c := f.cluster
	stuck, err = f.within(ctx, RestTicks, func() bool { return c.Neglected() == nil })
	if stuck != nil {
		stuck = cmp.Or(c.Neglected(), stuck)
	}
	return stuck, err
}

// writeLittle returns a step in which the clients make up to 32 requests that take hardly any room. A third of the time,
// faults go with them.
func (f *filling) writeLittle(smallAppends bool) phaseStep {
	return func(ctx context.Context) (*sim.Obstacle, error) {
		disturb := func() {}
		if f.rand.IntN(3) == 0 {
			disturb = f.disturb
		}
		return f.rushWith(ctx, &rush{left: 1 + f.rand.IntN(2<<f.rand.IntN(5)), light: true, smallAppends: smallAppends}, disturb)
	}
}
