package invariant

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"purgelab/impl/observe"
	"purgelab/impl/sim"
	"purgelab/model/op"
)

// Observe implements observe.Sink. It checks one trace event of a replica against the invariants.
func (c *Checker) Observe(e observe.Event) {
	p := c.referenceFor(&e)
	if p == nil {
		return
	}
	r := &p.replicas[e.Replica]
	c.now, c.during = e.Time, occasion{action: e.Action}
	defer c.leave()
	if step := &c.steps[p.id][e.Replica]; sim.Inspects(e.Action) && *step != observe.CommitInstall { // an install also reports a boot
		*step = e.Action
	}
	if e.Action == observe.OfferTransfer && e.Applied < max(e.Op, e.Last) {
		c.report(p, e.Replica, "NoPhantomEmpty", "snapshot-offered-early",
			"offered a snapshot at op %d after applying only op %d, but must first apply op %d", e.Op, actual(e.Applied), expected(max(e.Op, e.Last)))
	}
	if e.Action == observe.CommitInstall {
		c.promised[p.id][e.Replica].recovering = true
		c.checkLeftovers(p, &e)
	}
	if c.resets != nil {
		c.observeReset(p, &e)
		if e.Action != observe.BecomeLeader && e.Action != observe.Commit {
			return
		}
	}
	switch e.Action {
	case observe.BecomeLeader:
		if who, ok := p.leaders[e.Term]; ok {
			c.report(p, e.Replica, "CommittedPrefixSafe", "two-leaders", "became leader in term %d, in which replica %d was already leader", e.Term, who)
		}
		p.leaders[e.Term] = e.Replica
	case observe.Boot:
		c.booting(p, r, &e)
	case observe.Rejoin:
		if c.sound && c.promises == [2]bool{true, true} {
			c.report(p, e.Replica, "AckDurable", "rejoin-on-sound-disk",
				"lost data that had to be durable, although its disk is healthy, and rejoined its group as a new member: %v",
				cmp.Or(e.Err, errors.New("a crash has erased the reason")))
		}
	case observe.NewIncarnation:
		c.incarnationStarted(p, &e)
	case observe.Commit:
		c.commit(p, &e)
	case observe.Materialize:
		c.materialized(p, r, &e)
	case observe.PurgeDuplicate:
		c.duplicate(p, r, &e)
	case observe.PurgeSwitch:
		r.switched = max(r.switched, e.Generation)
	case observe.PurgeComplete:
		c.completed(p, r, &e)
	case observe.CommitInstall:
		c.installed(p, r, &e)
	case observe.CopyState:
		c.copied(p, r, &e)
	case observe.ProcessCrash, observe.PowerLoss:
		r.up = false
	}
}

// commit checks that a committed log entry has the same content on every replica, at all times.
func (c *Checker) commit(p *reference, e *observe.Event) {
	f := p.opRecord(e.Op)
	asked := request{e.Kind, e.Key, e.Offset, e.Count, 0}
	if e.Kind == "purge" {
		asked.gen = e.Generation
	}
	if f.term == 0 {
		f.term, f.asked, f.asks, f.committedBy = e.Term, asked, e.Asks, e.Replica
		p.committed = max(p.committed, e.Op)
		c.checkProposedOnce(p, e)
		return
	}
	if f.term != e.Term || f.asked != asked || f.asks != e.Asks {
		c.report(p, e.Replica, "CommittedPrefixSafe", "committed-op-differs",
			"committed op %d as %v of term %d, but replica %d had committed it as %v of term %d",
			e.Op, actual(asked.of(e.Asks)), e.Term, f.committedBy, expected(f.asked.of(f.asks)), f.term)
	}
}

// checkProposedOnce checks that a leader proposes each purge only once in its term.
func (c *Checker) checkProposedOnce(p *reference, e *observe.Event) {
	if e.Kind != "purge" || p.before != nil {
		return // the previous incarnation has its own terms
	}
	x := proposal{e.Generation, e.Term}
	if before, ok := p.proposed[x]; ok && before != e.Op {
		c.report(p, e.Replica, "OnePurgeOutstanding", "purge-proposed-twice",
			"the leader of term %d proposed the purge to generation %d twice, as ops %d and %d", x.term, x.gen, before, e.Op)
	}
	p.proposed[x] = e.Op
}

// checkOrder checks that a replica applies each op once, in order and without gaps, counting from
// its last restart.
func (c *Checker) checkOrder(p *reference, r *replicaState, e *observe.Event) {
	want := r.last + 1
	switch {
	case e.Op > want:
		c.report(p, e.Replica, "NoHiddenFresh", "op-skipped", "applied op %d directly after op %d, skipping the ops between them", e.Op, r.last)
	case e.Op < want && p.boundary(e.Generation) >= e.Op:
		c.report(p, e.Replica, "BoundaryScope", "purged-op-applied",
			"applied op %d again, although generation %d begins at op %d", e.Op, e.Generation, p.boundary(e.Generation))
	case e.Op < want:
		c.report(p, e.Replica, "RetryIdempotent", "op-applied-twice", "applied op %d again after op %d", e.Op, r.last)
	}
	r.last = max(r.last, e.Op)
	r.applied = max(r.applied, e.Op)
}

// checkEffect checks a replica's state after a log entry: it must equal the previous state plus the
// entry's effect, and the state of the other replicas.
func (c *Checker) checkEffect(p *reference, e *observe.Event, did effect) {
	f := p.opRecord(e.Op)
	got := state{e.Generation, e.Start, e.End}
	if before := p.ops[e.Op-1]; e.Op > 2 && before.did.kind != "" {
		c.compare(p, e, before.after.plus(did), got, "applying it to the state that was first reported for the previous op gives")
		if did.kind == "append" && e.Offset != before.after.end {
			c.report(p, e.Replica, "OffsetUnique", "append-offset-differs",
				"op %d appended at offset %d, but on replica %d the log ended at %d before that op", e.Op, actual(e.Offset), before.appliedBy, expected(before.after.end))
		}
	}
	if f.did.kind == "" {
		f.did, f.after, f.appliedBy = did, got, e.Replica
		c.recordEffect(p, e.Op, did)
		if did.kind == "store" {
			c.executedStore(p, e, got.gen, false)
		}
		return
	}
	if f.did != did {
		c.report(p, e.Replica, "HistoryAgreement", "effect-differs",
			"op %d was applied as %v, but replica %d had applied it as %v", e.Op, actual(did), f.appliedBy, expected(f.did))
	}
	c.compareWithFirst(p, e, f)
}

// compareWithFirst checks a replica's state after an op against that of the first replica that applied it.
func (c *Checker) compareWithFirst(p *reference, e *observe.Event, f *opRecord) {
	if got := (state{e.Generation, e.Start, e.End}); got != f.after {
		c.compare(p, e, f.after, got, fmt.Sprintf("when replica %d first applied that op, it had", f.appliedBy))
	}
}

func (s state) plus(did effect) state {
	switch did.kind {
	case "append":
		s.end += op.Offset(did.count)
	case "advance":
		s.start = did.offset
	case "purge":
		s = state{gen: did.gen}
	}
	return s
}

// compare reports a violation if a replica's state, got, differs from the expected state, want.
func (c *Checker) compare(p *reference, e *observe.Event, want, got state, by string) {
	if want != got {
		c.report(p, e.Replica, difference(want, got), "state-differs", "after op %d the log has %v, but %s %v", e.Op, actual(got), by, expected(want))
	}
}

// difference returns the name of the property that is violated if a replica is in state got when it
// should be in state want.
func difference(want, got state) string {
	switch {
	case got.gen < want.gen:
		return "GenerationMonotone"
	case got.gen > want.gen:
		return "HistoryAgreement"
	case got.end < want.end || got.start > want.start:
		return "NoFreshLoss"
	case got.end > want.end:
		return "NoResurrectedMessage"
	}
	return "StartMonotone"
}

// recordEffect records how log entry n changed the consumer offsets and the purge generation.
func (c *Checker) recordEffect(p *reference, n op.Number, did effect) {
	switch did.kind {
	case "store", "delete":
		k, ok := parseKey(did.key)
		if !ok {
			return
		}
		p.keys[k] = append(p.keys[k], bookmarkChange{op: n, present: did.kind == "store", offset: did.offset})
	case "purge":
		if p.boundary(did.gen) != 0 {
			return // already recorded at a restart
		}
		p.addPurge(purge{did.gen, n})
	}
}

func (c *Checker) materialized(p *reference, r *replicaState, e *observe.Event) {
	if f := p.opRecord(e.Op); f.asked.kind == "purge" {
		c.report(p, e.Replica, "BoundaryAgreement", "purge-op-ignored",
			"op %d is the purge to generation %d, but was applied without purging", e.Op, f.asked.gen)
	}
	c.checkOrder(p, r, e)
	c.checkEffect(p, e, effect{e.Kind, e.Key, e.Offset, e.Count, 0})
}

// duplicate checks that a log entry that repeats an already handled purge changes nothing.
func (c *Checker) duplicate(p *reference, r *replicaState, e *observe.Event) {
	c.checkOrder(p, r, e)
	f := p.opRecord(e.Op)
	now := state{r.gen, e.Start, e.End} // the event names the intent's generation
	if before := p.ops[e.Op-1]; before.did.kind != "" && (before.after.start != now.start || before.after.end != now.end) {
		c.report(p, e.Replica, "RetryIdempotent", "repeated-purge-has-effect",
			"op %d is a repeated or refused purge, but the offsets are [%d, %d) after it, and replica %d had [%d, %d) before it",
			e.Op, e.Start, e.End, before.appliedBy, before.after.start, before.after.end)
	}
	if f.did.kind == "" {
		f.did, f.after, f.appliedBy = effect{kind: "duplicate"}, now, e.Replica
	} else if f.did.kind != "duplicate" {
		c.report(p, e.Replica, "RetryIdempotent", "effective-purge-ignored",
			"op %d was ignored as a repeated or refused purge, but replica %d had applied it as %v", e.Op, f.appliedBy, f.did)
	}
}

// completed checks a replica's report that it has finished a purge. The purge must finish only
// once, and at the log index of its purge entry. The replica must already have applied all earlier
// entries, and have switched to the generation that the purge starts.
func (c *Checker) completed(p *reference, r *replicaState, e *observe.Event) {
	if e.Generation <= r.gen {
		c.report(p, e.Replica, "RetryIdempotent", "purge-completed-twice",
			"the purge to generation %d completed at op %d, although this replica had already reached generation %d", e.Generation, e.Op, r.gen)
	}
	if f := p.opRecord(e.Op); f.term != 0 && (f.asked.kind != "purge" || f.asked.gen != e.Generation) {
		c.report(p, e.Replica, "BoundaryAgreement", "purge-completed-at-other-op",
			"the purge to generation %d completed at op %d, but that op is %v", e.Generation, e.Op, f.asked)
	}
	if b := p.boundary(e.Generation); b != 0 && b != e.Op {
		c.report(p, e.Replica, "BoundaryAgreement", "purge-boundary-differs",
			"the purge to generation %d completed at op %d, but was first applied at op %d", e.Generation, actual(e.Op), expected(b))
	}
	if r.switched < e.Generation {
		c.report(p, e.Replica, "CompletionLast", "completed-before-switch",
			"the purge to generation %d was recorded as complete before the replica switched to that generation", e.Generation)
	}
	r.gen = max(r.gen, e.Generation)
	c.checkOrder(p, r, e)
	c.checkEffect(p, e, effect{kind: "purge", gen: e.Generation})
}

func parseKey(s string) (op.Key, bool) {
	kind, id, ok := strings.Cut(s, "-")
	k := op.Key{}
	if kind == "group" {
		k.Kind = op.Group
	}
	for _, d := range id {
		k.ID = k.ID*10 + uint32(d-'0')
	}
	return k, ok
}
