package invariant

import (
	"slices"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// This file checks partitions that continue in a new incarnation. Each incarnation has its
// own reference log, because its replicas first reapply the base log. When they reach the
// start of the incarnation, the two reference logs are compared. The new one may lack only
// what the policy allows to be lost, and must not differ up to the agreed position.

// Policy sets the durability policy, which determines what replicas may lose.
func (c *Checker) Policy(p replica.Policy) { c.policy = p }

// Forced records that an operator restarted the partition without waiting for all replicas, so any
// data may be lost. If no replica has started the current incarnation yet, that includes the data of the previous one.
func (c *Checker) Forced(part op.Partition) {
	p := c.parts[part]
	p.forced = true
	if p.before != nil {
		p.before.forced = true
	}
}

// referenceFor returns the expected log against which an event is checked. It returns nil if the
// event belongs to an incarnation (lifetime) of the partition that has ended.
func (c *Checker) referenceFor(e *observe.Event) *reference {
	p := c.parts[e.Partition]
	switch {
	case e.Incarnation < p.incarnation:
		return nil
	case e.Incarnation > p.incarnation:
		next := newReference(p.id, len(p.replicas)-1, len(p.clients.floor))
		next.incarnation, next.before = e.Incarnation, p
		if p.before != nil { // p's incarnation never started
			next.before, next.aside = p.before, p.aside
			if len(p.ops) > 2 {
				next.aside = p
			}
		}
		c.parts[e.Partition] = next
		return next
	}
	return p
}

// concerns reports whether a replica in state v should be compared with p, the checker's record of
// the partition's log. The replica must be in the same incarnation as p, and must not have stopped
// for good. It must not still be copying the data that survived the previous incarnation.
func (p *reference) concerns(v *replica.View) bool {
	return !v.Sealed && !v.Copying && (p.incarnation == 0 || v.Incarnation == p.incarnation)
}

// incarnationStarted checks what survived a partition's restart after possible data loss. It
// compares the new log with the old one when the first replica starts the new incarnation.
func (c *Checker) incarnationStarted(p *reference, e *observe.Event) {
	old := p.before
	if old == nil || op.Incarnation(e.Count) <= max(1, old.incarnation) {
		return
	}
	at, err := op.ParsePosition(e.Key)
	if err != nil {
		c.report(p, e.Replica, "IncarnationIsolation", "agreed-position-malformed", "agreed position %q: %v", e.Key, err)
		return
	}
	if p.agreed == nil {
		p.agreed, p.lastInherited = &at, e.Op // relative to the last incarnation that started
	}
	if op.Incarnation(e.Count) < p.incarnation {
		return // an intermediate incarnation that never started
	}
	p.before, p.aside = nil, nil
	if !old.forced {
		c.checkSurvivors(p, old, e)
		c.checkAgreed(p, old, e)
	}
	p.inheritRemovals(old)
	p.clients.keep(&old.clients, *p.agreed)
}

// lifetime identifies one incarnation of a partition.
type lifetime struct {
	partition   op.Partition
	incarnation op.Incarnation
}

// checkAgreed checks that the positions which stay valid in a new incarnation were committed in the
// previous one. Another leader may have given an uncommitted position to a different message.
func (c *Checker) checkAgreed(p, old *reference, e *observe.Event) {
	previous := max(1, old.incarnation)
	n, known := c.replicated[lifetime{p.id, previous}]
	if n = max(n, old.committed); !known || p.agreed.Incarnation != previous || int(n) >= len(p.ops) || p.ops[n].did.kind == "" {
		return
	}
	if at, most := *p.agreed, p.ops[n].after; at.Generation > most.gen || at.Generation == most.gen && at.Offset > most.end {
		c.report(p, e.Replica, "IncarnationIsolation", "agreed-position-uncommitted",
			"incarnation %d treats the log up to %s as committed, but no follower had acknowledged an op after op %d, which left %v",
			p.incarnation, at, n, most)
	}
}

// checkSurvivors checks, after a restart with data loss, that the new log lacks only a suffix of
// the old one, and that the durability policy allows each entry of that suffix to be lost.
func (c *Checker) checkSurvivors(p, old *reference, e *observe.Event) {
	later := 0 // the highest op that survived or had to; all earlier ops must survive
	for n := len(old.ops) - 1; n >= 2; n-- {
		was := &old.ops[n]
		if was.term == 0 {
			continue
		}
		kept := p.keeps(n, was)
		persisted := !c.mayLose(was)
		switch {
		case !kept && persisted:
			c.report(p, e.Replica, "AckDurable", "incarnation-loses-durable-op",
				"op %d, %v, was committed in the previous incarnation but is missing from incarnation %d, which begins after op %d", n, was.asked, p.incarnation, e.Op)
		case !kept && later > 0:
			c.report(p, e.Replica, "AckDurable", "incarnation-skips-op",
				"op %d, %v, was committed in the previous incarnation but is missing from incarnation %d, although the later op %d survived or had to survive", n, was.asked, p.incarnation, later)
		}
		if later == 0 && (kept || persisted) {
			later = n
		}
	}
}

// keeps reports whether op n of the previous incarnation is also op n of p. Terms start over in each incarnation,
// so an equal op after the inherited ones is a new one.
func (p *reference) keeps(n int, was *opRecord) bool {
	return op.Number(n) <= p.lastInherited && n < len(p.ops) && p.ops[n].term == was.term && p.ops[n].asked == was.asked && p.ops[n].asks == was.asks
}

// mayLose reports whether the durability policy allows a log entry to be lost.
func (c *Checker) mayLose(f *opRecord) bool {
	messages, bookmarks := c.policy.Messages == replica.Replicated, c.policy.Bookmarks == replica.Replicated
	switch f.asks {
	case op.Register, op.Append, op.DeleteRecords:
		return messages
	case op.StoreBookmark, op.DeleteBookmark, op.Poll:
		return bookmarks
	case op.Purge:
		return messages && bookmarks
	}
	return true // not a client request
}

// keep carries the messages that clients have seen over to a partition's new incarnation, after a
// restart with data loss. It copies them from the previous incarnation's view. Only messages below
// the given position are copied, because only those are known to have survived.
func (a *clientView) keep(old *clientView, agreed op.Position) {
	for i := range old.at {
		k := old.at[i]
		if k.gen > agreed.Generation {
			continue
		}
		if k.gen == agreed.Generation {
			k.payloads = slices.Clone(k.payloads[:min(len(k.payloads), int(agreed.Offset))])
		}
		a.at = append(a.at, k)
		for o, payload := range k.payloads {
			if payload != "" {
				a.where[payload] = op.Position{Incarnation: agreed.Incarnation, Generation: k.gen, Offset: op.Offset(o)}
			}
		}
	}
}
