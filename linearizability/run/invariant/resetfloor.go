package invariant

import (
	"cmp"
	"maps"
	"slices"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// This file checks that each floor of a reset-record replica is the one that the design prescribes, and only then
// compares the floors of different replicas. A replica resets as soon as it knows of a purge, and takes the end of
// its journal. It gets any other floor from its own disk, or from the sender of a snapshot.

// floorOrigins records where one replica can have got a floor from. It outlasts restarts.
type floorOrigins struct {
	journalEnd op.Number // 0 if it is unknown
	home       string    // the active data directory
	current    *ancestry // nil if the floor has no known origin, or the run has no model
	// stored lists what the replica has begun to write to each data directory, oldest first.
	stored []storedAncestry
	// offered holds the ancestries of the snapshots that it has offered.
	offered map[offer]*ancestry
	// beforeRenumbering lists what it had stored when op numbers restarted.
	beforeRenumbering []storedAncestry
	// due is the latest purge that it must know of since its boot, and requested the latest that it can know of.
	due, requested op.Generation
}

type storedAncestry struct {
	home string
	*ancestry
}

// offer identifies a snapshot among those of its sender.
type offer struct {
	cut
	op op.Number
}

// find returns the ancestry with the given cut that a replica has stored in a data directory, or nil.
func (a *resetPart) find(id int, home string, at cut) *ancestry {
	if at == (cut{}) {
		return a.model.origin()
	}
	for _, x := range slices.Backward(a.origins[id].stored) {
		if x.home == home && x.cut == at {
			return x.ancestry
		}
	}
	return nil
}

// Given implements sim.ResetWatch. It records the purges of which an input tells a replica.
func (c *Checker) Given(id int, part op.Partition, in *replica.Input) {
	if c.resets == nil {
		return
	}
	o := &c.resets[part].origins[id]
	for _, intent := range in.Intents {
		o.due = max(o.due, intent.Generation)
	}
	if o.requested = max(o.requested, o.due); in.Request != nil {
		o.requested = max(o.requested, in.Request.Op.Intent)
	}
}

// wrongFloor reports a floor or a reset that the design does not prescribe. The partition's floors then excuse nothing.
func (c *Checker) wrongFloor(p *reference, id int, property, check, format string, values ...any) {
	c.resets[p.id].wrongFloor = true
	c.report(p, id, property, check, format, values...)
}

// observeFloors follows the floors through an event, before observeReset changes its record of the replica.
func (c *Checker) observeFloors(p *reference, e *observe.Event) {
	a := c.resets[p.id]
	r, o := &a.replicas[e.Replica], &a.origins[e.Replica]
	switch e.Action {
	case observe.BecomeLeader:
		a.noteElection()
	case observe.Boot, observe.Journal:
		o.journalEnd = e.Last
	case observe.ResetFrontier:
		if e.Generation > r.reset && o.journalEnd != 0 && e.Op != o.journalEnd {
			c.wrongFloor(p, e.Replica, "BoundaryScope", "floor-is-not-journal-end",
				"chose op %d as the floor of generation %d, but its journal ends at op %d", actual(e.Op), e.Generation, expected(o.journalEnd))
		}
	}
	if a.model == nil {
		return
	}
	switch e.Action {
	case observe.ResetFrontier:
		if e.Generation > o.requested {
			c.wrongFloor(p, e.Replica, "NoFreshLoss", "reset-not-requested",
				"began the reset to generation %d, but was told of purges only up to generation %d", actual(e.Generation), expected(o.requested))
		}
		if o.current != nil {
			next := a.model.reset(o.current, cut{e.Generation, e.Op}, r.last)
			o.stored = append(o.stored, storedAncestry{o.home, next})
		}
	case observe.ResetRecord:
		c.adoptFloor(p, e.Replica, o.home, cut{e.Generation, e.Op})
	case observe.OfferTransfer:
		if o.offered == nil {
			o.offered = map[offer]*ancestry{}
		}
		at := cut{e.Generation, e.Boundary}
		o.offered[offer{at, e.Op}] = a.find(e.Replica, o.home, at)
	case observe.StageManifest:
		if sent := a.origins[e.Peer].offered[offer{cut{e.Generation, e.Boundary}, e.Op}]; sent != nil {
			o.stored = append(o.stored, storedAncestry{e.Key, sent})
		}
	case observe.Materialize, observe.Filtered:
		if e.Action == observe.Materialize && o.due > r.reset && r.done == r.reset {
			c.wrongFloor(p, e.Replica, "PurgeEventuallyApplied", "reset-postponed",
				"applied op %d in generation %d, although it had been told of the purge to generation %d", e.Op, r.reset, o.due)
		}
		if before := e.Op - 1; p.opRecord(before).asks != 0 && a.model.logged(before).request == nil {
			c.report(p, e.Replica, "NoHiddenFresh", "op-not-executed", "applied op %d, but no replica has computed the reply to op %d", e.Op, before)
		}
		a.model.applied = max(a.model.applied, e.Op)
	}
}

// EqualFloors tells the checker that the run has no faults, and that the simulator tells each follower of a purge when
// its journal ends at the leader's floor. Floors that differ are then unexpected, unless the leader has changed.
func (c *Checker) EqualFloors() { c.equalFloors = true }

// noteElection records which generations a change of the leader can affect.
func (a *resetPart) noteElection() {
	a.elections++
	if a.elections == 2 {
		a.resetByAll = slices.MinFunc(a.replicas[1:], func(x, y resetReplica) int { return cmp.Compare(x.reset, y.reset) }).reset
	}
}

// underFirstLeader reports whether every reset to generation g preceded the first change of the leader.
func (a *resetPart) underFirstLeader(g op.Generation) bool {
	return a.elections < 2 || g <= a.resetByAll
}

// adoptFloor records that a replica now runs from the given data directory and cut, and checks the floor's origin.
func (c *Checker) adoptFloor(p *reference, id int, home string, at cut) {
	a := c.resets[p.id]
	if a.model == nil {
		return
	}
	o := &a.origins[id]
	if o.home, o.current = home, a.find(id, home, at); o.current == nil {
		c.wrongFloor(p, id, "BoundaryScope", "floor-without-origin",
			"has op %d as the floor of generation %d, but neither chose it when it began a reset, nor received it in a snapshot", at.floor, at.gen)
	}
}

// floorBooted checks the floor with which a replica restarts. If op numbers have restarted too, the floor must be 0,
// or the former one under the variant keep-floor.
func (c *Checker) floorBooted(p *reference, id int, v *replica.View, renumbered bool) {
	a, at := c.resets[p.id], cut{v.Facts.Generation, v.Facts.Boundary}
	o := &a.origins[id]
	kept := c.variants.KeepFloor && (a.model == nil || slices.ContainsFunc(o.beforeRenumbering, func(x storedAncestry) bool { return x.cut == at }))
	switch {
	case !renumbered || at.floor == 0:
	case kept:
		c.occurred(scope{cause: floorKept, partition: p.id, gen: at.gen}, c.now)
	default:
		c.wrongFloor(p, id, "NoHiddenFresh", "floor-survives-renumbering",
			"restarted with op %d as the floor of generation %d, although op numbers have restarted", at.floor, at.gen)
	}
	if a.model == nil {
		return
	}
	if a.model.incarnation, o.due = v.Facts.Incarnation, 0; renumbered {
		o.beforeRenumbering = nil
		o.stored = append(o.stored, storedAncestry{v.Home, a.model.reset(a.model.origin(), at, 0)})
	}
	c.adoptFloor(p, id, v.Home, at)
}

// resetTimes returns, for each generation that a replica has reset to, the time at which the first one reached it
// or went past it.
func (a *resetPart) resetTimes() map[op.Generation]int64 {
	times := map[op.Generation]int64{}
	for _, x := range a.chosen {
		times[x.gen] = x.at
	}
	for _, x := range a.chosen {
		for g := x.from + 1; g <= x.gen; g++ {
			if at, ok := times[g]; ok {
				times[g] = min(at, x.at)
			}
		}
	}
	return times
}

// someFloors returns one of the floors of each generation that a replica has reset to.
func (a *resetPart) someFloors() map[op.Generation]op.Number {
	floors := map[op.Generation]op.Number{}
	for _, x := range a.chosen {
		floors[x.gen] = x.floor
	}
	return floors
}

// resetFor returns the generation of the reset that has carried out the purge to generation g. That is a later one if
// every replica has skipped g, because it learned of two purges at once.
func (a *resetPart) resetFor(g op.Generation) op.Generation {
	var candidates []op.Generation
	for _, x := range a.chosen {
		if x.gen == g || x.from < g && g < x.gen {
			candidates = append(candidates, x.gen)
		}
	}
	if len(candidates) == 0 {
		return g
	}
	return slices.Min(candidates)
}

// compareFloors looks for the causes floorsDiffer and floorAhead in each generation. They count from the first reset to
// that generation. Replicas choose their floors at different times, so the result is final only at the end of the run.
func (c *Checker) compareFloors(p *reference) {
	a := c.resets[p.id]
	if a.wrongFloor {
		return
	}
	times := a.resetTimes()
	occurred := func(cause *Cause, g op.Generation) {
		if !c.equalFloors || !a.underFirstLeader(g) {
			c.occurred(scope{cause: cause, partition: p.id, gen: g}, times[g])
		}
	}
	floors := a.someFloors()
	for _, x := range a.chosen {
		// A replica that skips a generation gives it the floor of the next one.
		for g := x.from + 1; g <= x.gen; g++ {
			if floor, ok := floors[g]; ok && floor != x.floor {
				occurred(floorsDiffer, g)
			}
		}
		// Terms never decrease along the log, so the last committed op under the floor decides.
		if n := min(x.floor, p.committed); len(a.replicas) > 2 && !x.renumbered && p.opRecord(n).term > x.term {
			occurred(floorAhead, x.gen)
		}
	}
	// A replica that has applied a later op in an earlier generation can only choose a higher floor.
	reached, next := op.Number(0), op.Generation(0)
	for _, g := range slices.Sorted(maps.Keys(floors)) {
		for ; next < g; next++ {
			reached = max(reached, a.reached[next])
		}
		if reached > floors[g] {
			occurred(floorsDiffer, g)
		}
	}
}
