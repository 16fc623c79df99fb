package run

import (
	"context"
	"slices"

	"purgelab/impl/host"
	"purgelab/impl/sim"
	"purgelab/model/op"
)

// A removal must also commit on full disks while a minority of the machines is down, unless the outcome of an append is in
// doubt; see spec/SpaceGroup.tla. The machines therefore stop when every replica knows which of its ops are committed. A
// group of three then gets further appends, which only a restart of its leader can put in doubt.

// minority is the machines that have stopped in a rush.
type minority struct {
	ids      []int
	restarts int // of other machines, before they stopped
}

// stopMinority does that in the last rush of two runs out of three. If the plan has left machines down, it always stops those.
func (f *filling) stopMinority(ctx context.Context) (stuck *sim.Obstacle, err error) {
	c, n := f.cluster, f.settings.Replicas
	if isLast := f.lastRush || f.script.stopped; !isLast || n == 1 || f.rand.IntN(3) == 0 && !c.Faults.AnyAbsent() {
		return nil, nil
	}
	f.endFaults()
	if stuck, err = f.within(ctx, RestTicks, func() bool { return f.decidedLogs() != nil }); stuck != nil || err != nil {
		return stuck, err
	}
	before := f.decidedLogs()
	if err := f.pass(ctx, 3*host.HeartbeatTicks, never); err != nil {
		return nil, err
	}
	if !slices.Equal(before, f.decidedLogs()) || !c.Faults.Healthy() || !f.allWhole() {
		return nil, nil
	}
	f.stopped = minority{ids: f.rand.Perm(n)[:n/2], restarts: c.Effects.Restarts}
	for i := range f.stopped.ids {
		f.stopped.ids[i]++
	}
	if f.recalled != nil {
		f.stopped.ids = f.recalled
	}
	c.Faults.LeaveDown(f.stopped.ids)
	if n > 3 || f.rand.IntN(2) == 0 {
		return nil, nil
	}
	c.Faults.ReturnSpace()
	return f.rushWith(ctx, &rush{left: rushRequests / 3}, f.crowdFollowers)
}

// decidedLogs returns the last op of each partition, or nil unless every one has a leader that has committed its whole log.
func (f *filling) decidedLogs() (lasts []op.Number) {
	for _, p := range f.cluster.Live() {
		id := f.cluster.Leader(p)
		if id == 0 {
			return nil
		}
		v := f.cluster.Member(id, p).View()
		if v.Committed < v.Last || v.Agreeing {
			return nil
		}
		lasts = append(lasts, v.Last)
	}
	return lasts
}

// allWhole reports whether no replica has skipped ops, is stranded, or has any op that it does not know to be committed.
func (f *filling) allWhole() bool {
	for _, p := range f.cluster.Live() {
		for id := 1; id <= f.settings.Replicas; id++ {
			if v := f.cluster.Member(id, p).View(); v.Skips || v.Stranded || v.Committed < v.Last {
				return false
			}
		}
	}
	return true
}

// needsMinority reports whether the others may have to wait for the machines that are down: a restart can put an append in
// doubt, and a seal that was on its way ends the incarnation.
func (f *filling) needsMinority() bool {
	return f.stopped.ids != nil && (f.cluster.Effects.Restarts > f.stopped.restarts || f.cluster.Faults.AwaitsReports())
}

func (f *filling) restartMinority() {
	f.cluster.Faults.BringBack(f.stopped.ids)
	f.stopped = minority{}
}
