package invariant

import (
	"slices"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// installed checks an installed snapshot. It must be ahead of the replica's previous state, and
// equal to the state of other replicas at the same log index.
func (c *Checker) installed(p *reference, r *replicaState, e *observe.Event) {
	got := state{e.Generation, e.Start, e.End}
	f := p.opRecord(e.Op)
	if f.term == 0 {
		c.report(p, e.Replica, "OfferFreshness", "snapshot-uncommitted", "installed a snapshot at op %d, which is not committed", e.Op)
	} else if f.term != e.Term {
		c.report(p, e.Replica, "OfferFreshness", "snapshot-term-differs",
			"installed a snapshot at op %d of term %d, but that op was committed in term %d", e.Op, actual(e.Term), expected(f.term))
	}
	if e.Op <= r.last {
		c.report(p, e.Replica, "OfferFreshness", "snapshot-not-newer", "installed a snapshot at op %d after applying op %d", e.Op, r.last)
	}
	if before := p.ops[r.last].after; p.ops[r.last].did.kind != "" && (got.gen < before.gen || got.gen == before.gen && (got.end < before.end || got.start < before.start)) {
		c.report(p, e.Replica, "NoRewindInstall", "snapshot-rewinds-log",
			"a snapshot moved the log back to %v at op %d, from %v at op %d", actual(got), e.Op, expected(before), r.last)
	}
	c.adoptState(p, r, e)
	r.dataDir = e.Key
}

// checkLeftovers checks that an installed snapshot has no segment files but its own. Opening it may cope with
// those of an earlier download, but a later state can make them part of the log.
func (c *Checker) checkLeftovers(p *reference, e *observe.Event) {
	m, ok := c.promised[p.id][e.Replica].subject.(reporter)
	if !ok {
		return
	}
	if found := m.Report().Engine.Segments; found.Removed > 0 || found.Files > 0 && found.Lowest < e.Start {
		c.report(p, e.Replica, "HistoryAgreement", "snapshot-has-leftovers",
			"installed the snapshot at op %d with segment files that an earlier download had left in %s: it starts at offset %d, the first file at %d, and opening it removed %d files",
			e.Op, e.Key, expected(e.Start), actual(found.Lowest), found.Removed)
	}
}

// reporter is a replica that tells what it found on its disk when it was opened.
type reporter interface{ Report() replica.Report }

// copied checks the state with which a replica starts a new incarnation after data loss. The
// replica copied that state from a surviving replica. It must equal the state that applying the log
// produced at the same index, in the old incarnation or the new one.
func (c *Checker) copied(p *reference, r *replicaState, e *observe.Event) {
	if p.before != nil && len(p.ops) <= 2 {
		from := p.before
		if a := p.aside; a != nil && a.reached(e.Op, state{e.Generation, e.Start, e.End}) {
			from = a // the source replica applied ops beyond the previous log's commit point
		}
		p.inherit(from, e.Op)
	}
	*r = replicaState{copied: true, settled: r.settled}
	c.adoptState(p, r, e)
}

// reached reports whether some replica had state s after op n. Opening a log completes a purge without
// an event, so such a purge is known only by its request.
func (p *reference) reached(n op.Number, s state) bool {
	if int(n) >= len(p.ops) {
		return false
	}
	f := &p.ops[n]
	if f.did.kind != "" {
		return f.after == s
	}
	return f.asked.kind == "purge" && s == state{gen: f.asked.gen}
}

// booting checks the state of a restarting replica in one special case. After a partition loses
// data, each replica copies its state from a surviving replica. It may then crash before it emits
// the event that makes the checker verify the copy. booting detects this and verifies the copy now.
func (c *Checker) booting(p *reference, r *replicaState, e *observe.Event) {
	if p.incarnation > 1 && r.member == 0 && !r.copied && e.Applied > 1 {
		x := *e
		x.Op = e.Applied
		c.copied(p, r, &x)
	}
}

// adoptState is called when a replica loads its state, for example from a snapshot, instead of
// applying log entries. It checks that state against the result of applying the log up to the same
// index, and advances the checker's record of the replica to that index.
func (c *Checker) adoptState(p *reference, r *replicaState, e *observe.Event) {
	if f := p.opRecord(e.Op); f.did.kind != "" {
		c.compareWithFirst(p, e, f)
	}
	r.last, r.applied = e.Op, max(r.applied, e.Op)
	r.gen, r.switched = max(r.gen, e.Generation), max(r.switched, e.Generation)
}

// inherit initializes the checker's record of a partition's log for a new incarnation. It copies
// the entries up to index n from the previous incarnation's record, because replicas will not apply
// them again.
func (p *reference) inherit(old *reference, n op.Number) {
	p.ops = slices.Clone(old.ops[:min(len(old.ops), int(n)+1)])
	p.committed = min(old.committed, n)
	for k, marks := range old.keys { //purgelab:unordered each key is by itself
		i := slices.IndexFunc(marks, func(m bookmarkChange) bool { return m.op > n })
		if i < 0 {
			i = len(marks)
		}
		p.keys[k] = slices.Clone(marks[:i])
	}
	for _, u := range old.purges {
		if u.op <= n {
			p.addPurge(u)
		}
	}
	for who := range old.stores {
		for k, list := range old.stores[who] { //purgelab:unordered each key is by itself
			p.stores[who][k] = slices.DeleteFunc(slices.Clone(list), func(x stored) bool { return x.op > n })
		}
	}
}
