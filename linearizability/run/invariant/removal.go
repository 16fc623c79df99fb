package invariant

import (
	"purgelab/model/op"
)

// This file checks AckedRemovalStays: once a purge or a delete-records has been acknowledged, no later poll returns a
// message that it removed. Unlike the other checks of replies, it also holds a new incarnation to the replies of the
// earlier ones.

// These checks fail if a message returns because a new incarnation lacks its purge or its delete-records, and was
// allowed to. Any other return fails the check removed-message-returned.
const (
	PurgeLost    = "purge-lost"
	DeletionLost = "deletion-lost"
)

// removals describes the acknowledged removals of one incarnation. Each field is a position below which every message
// is removed.
type removals struct {
	all     op.Position // by any request
	purged  op.Position // by a purge
	durable op.Position // by a request that the policy fsyncs
}

// removedMessage is a message that an acknowledged request has removed.
type removedMessage struct {
	by   op.Kind
	upTo op.Position // the position in the request's reply
	// lost is set if a later incarnation lacks the removal, and was allowed to.
	lost bool
}

// below reports whether a precedes b in the same log.
func below(a, b op.Position) bool {
	return a.Generation < b.Generation || a.Generation == b.Generation && a.Offset < b.Offset
}

// covering describes the removal of the message at the given position, if it is removed.
func (r *removals) covering(at op.Position) (m removedMessage, removed bool) {
	if below(at, r.purged) {
		return removedMessage{by: op.Purge, upTo: r.purged}, true
	}
	return removedMessage{by: op.DeleteRecords, upTo: r.all}, below(at, r.all)
}

// noteRemoval records that a request of the given kind has removed the messages below upTo.
func (c *Checker) noteRemoval(p *reference, kind op.Kind, upTo op.Position) {
	r := &p.clients.removals
	if upTo.Incarnation < r.all.Incarnation {
		return
	}
	if upTo.Incarnation > r.all.Incarnation {
		*r = removals{all: upTo}
	}
	raise := func(bound *op.Position) {
		if below(*bound, upTo) {
			*bound = upTo
		}
	}
	raise(&r.all)
	if kind == op.Purge {
		raise(&r.purged)
	}
	if !c.mayLose(&opRecord{asks: kind}) {
		raise(&r.durable)
	}
}

// checkStaysRemoved checks a message that a client's poll has returned at the given position.
func (c *Checker) checkStaysRemoved(p *reference, client int, at op.Position, payload op.Payload) {
	a := &p.clients
	if a.repeats[client] { // the reply is that of the first attempt
		return
	}
	first, known := a.where[payload]
	if !known || below(at, first) {
		first = at
	}
	acked := &a.removalsAtCall[client]
	m, removed := acked.covering(first)
	if !removed || acked.all.Incarnation != at.Incarnation {
		m, removed = p.removedEarlier[payload]
	}
	if !removed {
		return
	}
	check := "removed-message-returned"
	switch {
	case m.lost && m.by == op.Purge:
		check = PurgeLost
	case m.lost:
		check = DeletionLost
	}
	c.report(p, 0, "AckedRemovalStays", check,
		"a poll returned message %.20s at %s, although an acknowledged %v had removed everything below %s", payload, at, m.by, m.upTo)
}

// inheritRemovals records in p, a new incarnation, the messages that acknowledged requests had removed from old and
// from its predecessors.
func (p *reference) inheritRemovals(old *reference) {
	acked, survived := &old.clients.removals, p.survivingStart(old)
	p.removedEarlier = old.removedEarlier
	if p.removedEarlier == nil {
		p.removedEarlier = map[op.Payload]removedMessage{}
	}
	if old.forced { // it may continue from the log of any older incarnation
		for payload, m := range p.removedEarlier { //purgelab:unordered each entry is changed alone
			m.lost = true
			p.removedEarlier[payload] = m
		}
	}
	for payload, at := range old.clients.where { //purgelab:unordered each entry is copied alone
		m, removed := acked.covering(at)
		if removed && acked.all.Incarnation >= max(1, old.incarnation) {
			m.lost = old.forced || !below(at, acked.durable) && !below(at, survived)
			p.removedEarlier[payload] = m
		}
	}
}

// survivingStart returns the start of the log after the last op of old that the new incarnation p has kept.
func (p *reference) survivingStart(old *reference) op.Position {
	for n := len(old.ops) - 1; n >= 2; n-- {
		if was := &old.ops[n]; was.did.kind != "" && p.keeps(n, was) {
			return op.Position{Generation: was.after.gen, Offset: was.after.start}
		}
	}
	return op.Position{}
}
