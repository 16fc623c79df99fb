package invariant

import (
	"fmt"
	"slices"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// This file checks the reset-record design. Each replica purges at a time of its own, so
// there is no common state after an op. A replica is compared with its own past, and with
// others only where they execute the same op or a client saw the result. cause.go says
// when the design is expected to fail those comparisons, and resetmodel.go what each
// replica must do even then.

// resetPart is the checker's state for one partition under the reset-record design, in which each
// replica purges on its own.
type resetPart struct {
	floors   map[op.Generation]floorChoice // first floor seen in each generation
	chosen   []floorChoice
	reached  map[op.Generation]op.Number // the last op that a replica has applied while in that generation
	executed [][]execution               // by op number: appends
	replicas []resetReplica
	origins  []floorOrigins    // by replica
	unlinks  []unsyncedUnlinks // by replica
	model    *resetModel       // nil unless ModelResets was called
	// wrongFloor is set once a replica has had a floor that the design does not prescribe.
	wrongFloor bool
	// resetByAll is the generation that every replica had reached at the second of the elections.
	elections  int
	resetByAll op.Generation
}

// floorChoice records where one replica placed a purge in its log. The purge discards all entries up to
// the index in the field floor. The replica's log reached at least that far when it chose the index.
type floorChoice struct {
	replica int
	gen     op.Generation
	floor   op.Number
	// These are set only in resetPart.chosen: the replica's generation before, its term, and the time.
	from op.Generation
	term uint64
	at   int64
	// renumbered is set for the floor with which a replica begins when op numbers restart.
	renumbered bool
}

// inheritedFloor checks where a replica's purge floor, the log index up to which the purge discards
// entries, came from. If another replica chose the same floor for generation g, this replica may
// have received it in a snapshot, and the result is that floor. Otherwise the result is 0.
func (a *resetPart) inheritedFloor(id int, g op.Generation, floor op.Number) op.Number {
	if a.chosenByAnother(id, g, floor) {
		return floor
	}
	return 0
}

func (a *resetPart) chosenByAnother(id int, g op.Generation, floor op.Number) bool {
	return slices.ContainsFunc(a.chosen, func(x floorChoice) bool { return x.replica != id && x.gen == g && x.floor == floor && !x.renumbered })
}

// execution records that one replica applied an append: in which purge generation, and whether the
// replica discarded it as purged.
type execution struct {
	replica  int
	gen      op.Generation
	filtered bool
}

// resetReplica is what the checker knows of one replica under the reset-record design, in which
// each replica purges on its own.
type resetReplica struct {
	last       op.Number // last op that took effect since the boot
	now        state
	floor      op.Number
	synced     op.Generation // last generation whose old segments are durably deleted
	reset      op.Generation // last generation whose reset is recorded
	cleaned    op.Generation // last generation whose old bookmarks are deleted
	done       op.Generation // last generation whose completion is recorded
	held       []change      // deferred bookmark changes
	found      op.Generation // generation found at boot, whose cleanup the boot finishes
	kept       op.Number     // highest op known to exist at boot, here or at the replica that chose the floor
	over       bool          // the purge that deferred the changes has just completed
	member     Subject       // the replica itself
	renumbered bool          // op numbers and floors have restarted
	sender     int           // of the snapshot that it fetches
	staged     bool          // a complete snapshot is staged, so a boot may find it installed
}

// Design selects the purge design whose invariants are checked. The default is ordered.
func (c *Checker) Design(d replica.Design) {
	c.resets = nil
	if d != replica.ResetRecord {
		return
	}
	for _, p := range c.parts {
		c.resets = append(c.resets, &resetPart{
			floors:   map[op.Generation]floorChoice{},
			reached:  map[op.Generation]op.Number{},
			replicas: make([]resetReplica, len(p.replicas)),
			origins:  make([]floorOrigins, len(p.replicas)),
			unlinks:  make([]unsyncedUnlinks, len(p.replicas)),
		})
	}
}

// resetBooted compares a restarted replica of the reset-record design with what it did before the
// restart.
func (c *Checker) resetBooted(p *reference, id int, v *replica.View) {
	a := c.resets[p.id]
	r := &a.replicas[id]
	f := &v.Facts
	if f.Generation < r.reset || f.Settled < r.done {
		c.wrongFloor(p, id, "GenerationMonotone", "boot-loses-generation",
			"restarted in generation %d with purge %d complete, after resetting to generation %d and completing purge %d", actual(f.Generation), f.Settled, expected(r.reset), r.done)
	}
	if f.Generation > r.reset && f.Generation > r.synced && !r.staged {
		c.wrongFloor(p, id, "NoErrorNoAdvance", "boot-invents-generation", "restarted in generation %d, but no purge had reset its messages", f.Generation)
	}
	if f.Generation == 0 && f.Boundary > 0 {
		c.wrongFloor(p, id, "IncarnationIsolation", "floor-without-purge",
			"restarted with a floor at op %d, but incarnation %d was never purged", f.Boundary, f.Incarnation)
	}
	found := floorChoice{replica: id, gen: f.Generation, floor: f.Boundary, term: v.Term, at: c.now, renumbered: r.renumbered}
	if r.renumbered {
		a.chosen = append(a.chosen, found)
	} else if f.Generation > r.reset && f.Generation <= r.synced { // the replica crashed before it reported the reset
		found.from = r.reset
		a.chosen = append(a.chosen, found)
	}
	switch {
	case f.Generation != r.reset || r.reset == 0 || f.Boundary == r.floor || r.renumbered || r.staged:
		c.resetFloor(p, id, f.Generation, f.Boundary)
	case f.Boundary > r.floor:
		c.wrongFloor(p, id, "RetryIdempotent", "boot-raises-floor",
			"generation %d was reset twice: its floor moved from op %d to op %d across a restart", f.Generation, expected(r.floor), actual(f.Boundary))
	default:
		c.wrongFloor(p, id, "BoundaryScope", "boot-lowers-floor",
			"the floor of generation %d fell from op %d to op %d across a restart", f.Generation, expected(r.floor), actual(f.Boundary))
	}
	c.floorBooted(p, id, v, r.renumbered)
	*r = resetReplica{
		last: f.Applied, now: state{f.Generation, f.Start, f.End}, floor: f.Boundary, kept: max(v.Last, p.committed, a.inheritedFloor(id, f.Generation, f.Boundary)),
		synced: max(r.synced, f.Generation), reset: f.Generation, cleaned: f.Settled, done: f.Settled,
	}
}

// change is a write or deletion of a consumer offset that a replica has deferred until its current
// purge completes.
type change struct {
	kind, key string
	at        op.Offset // the stored offset, if the change is a store
}

func changeOf(e *observe.Event) change { return change{e.Kind, e.Key, e.Offset} }

// String describes the change, as in "store of group-1 at offset 3".
func (c change) String() string {
	if c.kind == "store" {
		return fmt.Sprintf("store of %s at offset %d", c.key, c.at)
	}
	if c.key == "" {
		return c.kind + " request"
	}
	return c.kind + " of " + c.key
}

// resetFloor checks that all replicas place the purge to generation g at the same log index. The
// floor argument is the index up to which this replica discards entries. The check is for the
// reset-record design, where each replica chooses that index on its own.
func (c *Checker) resetFloor(p *reference, id int, g op.Generation, floor op.Number) {
	if g == 0 {
		return
	}
	a := c.resets[p.id]
	switch first, ok := a.floors[g]; {
	case !ok:
		a.floors[g] = floorChoice{replica: id, gen: g, floor: floor}
	case first.floor == floor:
	case first.replica == id && !a.chosenByAnother(id, g, floor):
		c.wrongFloor(p, id, "BoundaryAgreement", "own-floor-changes",
			"the floor of generation %d is op %d, but was op %d earlier on this replica", g, actual(floor), expected(first.floor))
	default:
		c.report(p, id, "BoundaryAgreement", "floors-differ",
			"the floor of generation %d is op %d on this replica and op %d on another", g, actual(floor), expected(first.floor))
	}
}

// observeReset checks a replica's trace event against the invariants of the reset-record design, in
// which each replica purges on its own instead of through the Raft log.
func (c *Checker) observeReset(p *reference, e *observe.Event) {
	a := c.resets[p.id]
	r := &a.replicas[e.Replica]
	if e.Action == observe.ProcessCrash || e.Action == observe.PowerLoss {
		r.held = nil // no client has a reply for them, and a crash may cut short the step that would release them
	}
	if r.over && e.Action != observe.Release && e.Action != observe.Refuse && e.Action != observe.Answer && e.Action != observe.Serve {
		if len(r.held) > 0 {
			c.report(p, e.Replica, "HeldCommits", "held-change-dropped",
				"the %v was deferred during the cleanup of generation %d, but not released when the purge completed", r.held[0], r.done)
		}
		r.over, r.held = false, nil
	}
	c.observeFloors(p, e)
	switch e.Action {
	case observe.PowerLoss:
		u := &a.unlinks[e.Replica]
		u.restored = max(u.restored, u.pending)
	case observe.Boot:
		r.found, r.over, r.held = e.Generation, false, nil
	case observe.ResetFrontier:
		if e.Generation <= r.reset {
			c.wrongFloor(p, e.Replica, "RetryIdempotent", "reset-repeated",
				"reset generation %d a second time, when its log ended at offset %d", e.Generation, r.now.end)
		}
		r.cleaned = min(r.cleaned, e.Generation-1)
	case observe.SyncSegments:
		r.synced = e.Generation
	case observe.ResetRecord:
		if r.synced < e.Generation {
			c.report(p, e.Replica, "CompletionLast", "reset-before-sync",
				"the reset to generation %d was recorded before the deletion of the old segments was durable", e.Generation)
		}
		choice := floorChoice{replica: e.Replica, gen: e.Generation, floor: e.Op, from: r.reset, at: e.Time}
		if r.member != nil {
			choice.term = max(r.member.View().Term, c.promised[p.id][e.Replica].term)
		}
		a.chosen = append(a.chosen, choice)
		r.reset, r.floor, r.now, r.kept = e.Generation, e.Op, state{gen: e.Generation}, 0
		c.resetFloor(p, e.Replica, e.Generation, e.Op)
		c.checkRemoved(p, e.Replica, e.Generation, e.Op)
	case observe.SyncBookmarks:
		r.cleaned = e.Generation
	case observe.PurgeComplete:
		if r.reset != e.Generation && r.found != e.Generation || r.cleaned < e.Generation {
			c.report(p, e.Replica, "CompletionLast", "completed-before-cleanup",
				"the purge to generation %d was recorded as complete, but messages are reset for generation %d and bookmarks cleaned up for generation %d", e.Generation, r.reset, r.cleaned)
		}
		r.done, r.over = e.Generation, true
	case observe.Filtered:
		c.resetOrder(p, r, e)
		if e.Op > r.floor {
			c.report(p, e.Replica, "BoundaryScope", "discarded-above-floor", "op %d was discarded, although it is above the floor, op %d", e.Op, r.floor)
		}
		c.resetCompare(p, r, e, effect{kind: "other"})
		if e.Kind == "append" {
			if r.kept != 0 && e.Op > r.kept {
				c.report(p, e.Replica, "NoHiddenFresh", "fresh-op-discarded",
					"op %d was discarded in generation %d, but it did not exist yet when this replica restarted with the floor", e.Op, r.now.gen)
			}
			c.resetExecuted(p, e.Op, execution{e.Replica, r.now.gen, true})
		}
		if e.Kind == "store" {
			c.executedStore(p, e, r.now.gen, true)
		}
	case observe.Materialize:
		c.resetOrder(p, r, e)
		did := effect{e.Kind, e.Key, e.Offset, e.Count, 0}
		c.resetCompare(p, r, e, did)
		if e.Kind == "other" {
			return
		}
		if e.Op <= r.floor {
			name := "NoResurrectedMessage"
			if e.Kind != "append" {
				name = "NoResurrectedBookmark"
			}
			c.report(p, e.Replica, name, "applied-below-floor",
				"op %d was applied in generation %d, which discards all ops up to its floor, op %d", e.Op, r.now.gen, r.floor)
		}
		if e.Kind != "append" && e.Kind != "advance" && r.reset > r.done {
			c.report(p, e.Replica, "HeldCommits", "bookmark-during-cleanup",
				"op %d changed the bookmark of %s during the cleanup of generation %d", e.Op, e.Key, r.reset)
		}
		switch e.Kind {
		case "append":
			c.resetExecuted(p, e.Op, execution{e.Replica, r.now.gen, false})
		case "store":
			c.executedStore(p, e, r.now.gen, false)
		}
	case observe.StageManifest:
		r.staged, r.sender = false, e.Peer
	case observe.DropTransfer:
		r.staged = false
	case observe.StageState: // a crash may keep the replica from reporting the install
		r.staged = true
		p.stores.inherit(e.Replica, r.sender, e.Op)
	case observe.CommitInstall:
		c.resetInstalled(p, r, e)
	case observe.Hold:
		r.held = append(r.held, changeOf(e))
	case observe.Release, observe.Refuse: // proposed, or refused without effect
		if len(r.held) == 0 || r.held[0] != changeOf(e) {
			c.report(p, e.Replica, "HeldCommits", "held-change-out-of-order",
				"the %v was released late or out of order; the changes that were due are %v", actual(changeOf(e)), expected(r.held))
			return
		}
		r.held = r.held[1:]
	}
}

// resetInstalled checks a snapshot install under the reset-record design: the snapshot must not
// take the replica back to an earlier generation or log index. It then updates the checker's record
// of the replica's state, and of the log index up to which the replica has purged.
func (c *Checker) resetInstalled(p *reference, r *resetReplica, e *observe.Event) {
	if e.Generation < r.reset {
		c.report(p, e.Replica, "GenerationMonotone", "snapshot-of-older-generation",
			"installed a snapshot of generation %d at op %d after resetting to generation %d", actual(e.Generation), e.Op, expected(r.reset))
	}
	if e.Op <= r.last {
		c.report(p, e.Replica, "OfferFreshness", "snapshot-not-newer", "installed a snapshot at op %d after applying op %d", e.Op, r.last)
	}
	floor := r.member.View().Facts.Boundary
	if floor > e.Op && e.End > 0 { // an empty snapshot may precede its floor
		c.report(p, e.Replica, "BoundaryScope", "snapshot-below-its-floor",
			"installed a non-empty snapshot at op %d whose floor is the later op %d", e.Op, floor)
	}
	c.resetFloor(p, e.Replica, e.Generation, floor)
	c.adoptFloor(p, e.Replica, e.Key, cut{e.Generation, floor})
	*r = resetReplica{
		last: e.Op, now: state{e.Generation, e.Start, e.End}, floor: floor, synced: e.Generation,
		reset: e.Generation, cleaned: e.Generation, done: e.Generation, held: r.held, member: r.member,
	}
}

// resetExecuted checks that replicas of the reset-record design agree on whether the append at log
// index n survives a purge. It is a violation if one keeps the message and another discards it in
// the same generation.
func (c *Checker) resetExecuted(p *reference, n op.Number, x execution) {
	a := c.resets[p.id]
	for int(n) >= len(a.executed) {
		a.executed = append(a.executed, nil)
	}
	for _, o := range a.executed[n] {
		if o == x {
			return // reapplied after a restart
		}
		r := &a.replicas[o.replica]
		switch {
		case o.replica == x.replica:
		case o.gen == x.gen && o.filtered && !x.filtered:
			c.report(p, x.replica, "NoHiddenFresh", "op-discarded-elsewhere",
				"op %d was applied in generation %d, but replica %d discarded it in that generation", n, x.gen, o.replica)
		case o.gen == x.gen && !o.filtered && x.filtered:
			c.report(p, x.replica, "NoHiddenFresh", "op-discarded-elsewhere",
				"op %d was discarded in generation %d, but replica %d applied it in that generation", n, x.gen, o.replica)
		case o.gen < x.gen && !o.filtered && !x.filtered && r.reset == x.gen && n <= r.floor:
			c.report(p, x.replica, "NoHiddenFresh", "op-removed-elsewhere",
				"op %d was applied in generation %d, but replica %d removed it when it reset to that generation", n, x.gen, o.replica)
		}
	}
	a.executed[n] = append(a.executed[n], x)
}

// checkRemoved checks that replicas agree on which messages precede the purge to generation g. It
// reports a violation if this replica purges a message that another replica appended after that
// purge, and so keeps.
func (c *Checker) checkRemoved(p *reference, id int, g op.Generation, floor op.Number) {
	a := c.resets[p.id]
	for n := op.Number(0); n <= floor && int(n) < len(a.executed); n++ {
		mine, other := false, 0
		for _, x := range a.executed[n] {
			switch {
			case x.filtered:
			case x.replica == id:
				mine = mine || x.gen < g
			case x.gen == g:
				other = x.replica
			}
		}
		if mine && other != 0 {
			c.report(p, id, "NoHiddenFresh", "op-removed-elsewhere",
				"the reset to generation %d removed op %d, which replica %d applied in that generation", g, n, other)
		}
	}
}

// resetOrder checks that a replica of the reset-record design applies each op once, in order and
// without gaps, counting from its last restart.
func (c *Checker) resetOrder(p *reference, r *resetReplica, e *observe.Event) {
	switch {
	case e.Op > r.last+1:
		c.report(p, e.Replica, "NoHiddenFresh", "op-skipped", "applied op %d directly after op %d, skipping the ops between them", e.Op, r.last)
	case e.Op <= r.last:
		c.report(p, e.Replica, "RetryIdempotent", "op-applied-twice", "applied op %d again after op %d", e.Op, r.last)
	}
	r.last = max(r.last, e.Op)
	reached := c.resets[p.id].reached
	reached[r.now.gen] = max(reached[r.now.gen], e.Op)
}

// resetCompare checks that the state of a reset-record replica is its previous state plus the
// effect of the log entry that it applied.
func (c *Checker) resetCompare(p *reference, r *resetReplica, e *observe.Event, did effect) {
	want, got := r.now.plus(did), state{e.Generation, e.Start, e.End}
	c.compare(p, e, want, got, "applying it to the previous state gives")
	r.now = got
}

// resetCheckGeneration checks that a replica's purge generation in memory is not ahead of the last
// purge that it recorded.
func (c *Checker) resetCheckGeneration(p *reference, id int, v *replica.View) {
	r := &c.resets[p.id].replicas[id]
	if g := max(r.reset, r.found); v.Facts.Generation > g {
		c.report(p, id, "NoErrorNoAdvance", "generation-ahead-of-record",
			"is in generation %d, but the last recorded reset is to generation %d", actual(v.Facts.Generation), expected(g))
	}
}
