package run

import (
	"cmp"
	"context"
	"math/rand/v2"

	"purgelab/impl/sim"
)

// The faults of a plan end before liveness is checked, and a leader that returns hides a group that could not have
// replaced it. With the parameter failovers, a run therefore repeats these steps after its workload:
//
//  1. One machine usually loses its disk, and begins to rejoin.
//  2. At a random time, a machine is cut off in one direction or both.
//  3. At another, the leader crashes and stays down, and all links are mended.
//  4. The others must elect a leader if they are a majority.

// maxFailoverPause is the longest time between two of those steps, in ticks. A rejoin takes about as long.
const maxFailoverPause = 60

func (m *simulation) failOver(ctx context.Context, s *Settings) (stuck *sim.Obstacle, err error) {
	if s.Replicas == 1 || !s.rejoins() {
		return nil, nil
	}
	r := m.cluster.Generator("failovers")
	for range s.tuning()["failovers"] {
		if stuck, err = m.failOverOnce(ctx, s, r); stuck != nil || err != nil {
			return stuck, err
		}
	}
	return nil, nil
}

func (m *simulation) failOverOnce(ctx context.Context, s *Settings, r *rand.Rand) (stuck *sim.Obstacle, err error) {
	c := m.cluster
	p, unlucky := c.Latest(0), 1+r.IntN(s.Replicas)
	pause := func() error {
		_, err := m.within(ctx, r.Int64N(maxFailoverPause), func() bool { return false })
		return err
	}
	if r.IntN(8) > 0 {
		for _, i := range r.Perm(s.Replicas) { // only some machines may lose their disks
			if c.Faults.ReplaceDisk(i+1, sim.Tick) {
				unlucky = i + 1
				break
			}
		}
	}
	if err := pause(); err != nil {
		return nil, err
	}
	if r.IntN(3) == 0 {
		unlucky = 1 + r.IntN(s.Replicas)
	}
	var links [][2]int
	direction := r.IntN(3)
	for peer := 1; peer <= s.Replicas; peer++ {
		if direction != 0 {
			links = append(links, [2]int{peer, unlucky})
		}
		if direction != 1 {
			links = append(links, [2]int{unlucky, peer})
		}
	}
	for _, l := range links {
		c.Links.Cut(l[0], l[1])
	}
	if err := pause(); err != nil {
		return nil, err
	}
	if leader := c.Leader(p); leader != 0 {
		c.Crash([]int{leader}, false, 2*RestTicks*sim.Tick)
	}
	for _, l := range links {
		c.Links.Mend(l[0], l[1])
	}
	if stuck, err = m.within(ctx, RestTicks, func() bool { return c.MissingLeader(p) == nil }); stuck != nil || err != nil {
		return cmp.Or(c.MissingLeader(p), stuck), err
	}
	c.Heal()
	return m.quiesce(ctx)
}
