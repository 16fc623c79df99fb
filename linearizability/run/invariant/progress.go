package invariant

import (
	"slices"

	"purgelab/impl/observe"
	"purgelab/model/op"
)

// This file checks that a bookmark takes effect in the generation in which it was
// computed, and that a Next poll skips no message. A request records the generation of
// the client's position even if only the bare offset is sent.
//
// A reply does not identify the op that executed the request. Every store of that key and
// offset between the call and the reply is a candidate, and the bookmark is late only if
// all candidates were executed in another generation.

// stored records one write of a consumer offset, by an explicit request or by an auto-commit.
type stored struct {
	op       op.Number
	gen      op.Generation
	offset   op.Offset
	filtered bool // discarded by a floor
	late     bool // computed in another generation
}

// storeLog holds the history of writes to each consumer offset, in maps keyed by consumer. Replicas
// normally agree, so only element 0 is used. In the reset-record design they may diverge, so the
// slice is indexed by replica ID.
type storeLog []map[op.Key][]stored

func (a storeLog) add(who int, key string, x stored) {
	k, ok := parseKey(key)
	if !ok {
		return
	}
	list := a[who][k]
	for i := len(list) - 1; i >= 0 && list[i].op >= x.op; i-- {
		if old := list[i]; old.op == x.op && old.gen == x.gen && old.offset == x.offset && old.filtered == x.filtered {
			return // reapplied after a restart
		}
	}
	a[who][k] = append(list, x)
}

// inherit gives replica who the stores that a snapshot of replica from at op n reflects.
func (a storeLog) inherit(who, from int, n op.Number) {
	for k, list := range a[from] { //purgelab:unordered each key is by itself
		for _, x := range list {
			if x.op <= n && !slices.Contains(a[who][k], x) {
				a[who][k] = append(a[who][k], x)
			}
		}
	}
}

// executedStore records an event in which a replica stores a consumer offset.
func (c *Checker) executedStore(p *reference, e *observe.Event, gen op.Generation, filtered bool) {
	who := 0
	if c.resets != nil {
		who = e.Replica
	}
	p.stores.add(who, e.Key, stored{op: e.Op, gen: gen, offset: e.Offset, filtered: filtered})
}

// checkProgress checks the replies to offset commits, and to polls that resume from a committed
// offset, so that no consumer skips messages. The last two arguments are the replica's applied
// index, and the commit index at the time the request was sent.
func (c *Checker) checkProgress(p *reference, id int, r *op.Request, reply *op.Reply, applied, asked op.Number) {
	if reply.Code != op.OK {
		return
	}
	who := 0
	if c.resets != nil {
		who = id
	}
	switch {
	case r.Kind == op.StoreBookmark:
		c.storeAnswered(p, who, id, r, applied, asked)
	case r.Kind == op.Poll && r.Strategy == op.Next && !r.AutoCommit && r.Reset != op.Latest:
		c.nextAnswered(p, who, id, r, reply, applied)
	}
}

func (c *Checker) storeAnswered(p *reference, who, id int, r *op.Request, applied, asked op.Number) {
	if r.At.Incarnation == 0 {
		return // the position's generation is unknown
	}
	var last *stored
	n := 0
	list := p.stores[who][r.Key]
	for i := len(list) - 1; i >= 0; i-- {
		x := &list[i]
		if x.op <= asked && c.resets == nil {
			break // the list is in log order
		}
		if x.op <= asked || x.op > applied || x.offset != r.At.Offset {
			continue
		}
		if x.filtered || x.gen == r.At.Generation {
			return
		}
		last = x
		n++
	}
	if n == 0 {
		return
	}
	if n == 1 {
		last.late = true
	}
	if r.Bare {
		// The violation counts for the later generation, and replicas whose floors differ may store in the earlier.
		for _, g := range []op.Generation{last.gen, max(last.gen, r.At.Generation)} {
			c.occurred(scope{cause: bareOffset, partition: p.id, gen: g, key: r.Key.String()}, c.now)
		}
	}
	c.report(p, id, "NoLateProgress", "late-bookmark",
		"the bookmark of %s was computed at %s but stored in generation %d, by op %d", r.Key, r.At, last.gen, last.op)
}

// nextAnswered checks a poll that resumes from a consumer's stored offset. The poll may skip messages
// only if, since the last purge, the consumer has stored an offset that marks them as consumed.
func (c *Checker) nextAnswered(p *reference, who, id int, r *op.Request, reply *op.Reply, applied op.Number) {
	at := reply.Position
	start, ok := c.startAt(p, id, applied, at.Generation)
	if !ok || at.Offset <= start {
		return
	}
	list := p.stores[who][r.Key]
	for i := len(list) - 1; i >= 0; i-- {
		x := &list[i]
		if x.op <= applied && x.gen == at.Generation && !x.filtered && !x.late && x.offset >= at.Offset-1 {
			if c.resets != nil && c.resets[p.id].replicas[id].member != nil {
				c.checkSkipped(p, id, r.Key, c.resets[p.id].replicas[id].member, start, at)
			}
			return
		}
	}
	c.report(p, id, "NextContract", "poll-skips-uncovered",
		"%s resumed at %s and skipped the messages from offset %d, which no bookmark stored in this generation covers", r.Key, at, start)
}

// startAt returns the log start offset of partition p on replica id, as of the given applied index. It
// returns false if that offset is unknown, or if the replica's purge generation at that point was not g.
func (c *Checker) startAt(p *reference, id int, applied op.Number, g op.Generation) (op.Offset, bool) {
	s := state{}
	switch {
	case c.resets != nil:
		s = c.resets[p.id].replicas[id].now
	case int(applied) < len(p.ops) && p.ops[applied].did.kind != "":
		s = p.ops[applied].after
	default:
		return 0, false
	}
	return s.start, s.gen == g
}

// Quiet tells the checker that the workload has ended, and only the final verification reads
// remain. A message that only those reads return does not count as consumed, so it cannot excuse a
// consumer for skipping it.
func (c *Checker) Quiet() { c.quiet = true }

// checkSkipped checks the messages that a consumer skips by resuming at its stored offset. It
// reports a violation if replica m holds a different message at a skipped position than clients saw
// there, because the consumer then skips a message that it never read.
func (c *Checker) checkSkipped(p *reference, id int, key op.Key, m Subject, start op.Offset, next op.Position) {
	recs, err := m.Records(start, int(next.Offset-start))
	if err != nil {
		return
	}
	seen := p.clients.gen(next.Generation).payloads
	for i := range recs {
		at := next
		at.Offset = start + op.Offset(i)
		if at.Offset >= next.Offset || int(at.Offset) >= len(seen) {
			return
		}
		here, there := recs[i].Payload, seen[at.Offset]
		if there == "" || there == here || slices.Contains(p.clients.also[at], here) {
			continue
		}
		c.report(p, id, "NextContract", "poll-skips-unseen",
			"%s resumes at %s and skips %s, which holds %.20s; clients saw %.20s at that position", key, next, at, actual(here), expected(there))
		return
	}
}
