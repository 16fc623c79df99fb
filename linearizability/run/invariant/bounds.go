package invariant

import "purgelab/model/op"

// This file compares each reply with those that returned before its call began. The
// generation never decreases, and within a generation neither do the start and end
// offsets. Every reply that reveals the bounds is checked, except the reply to a repeated
// sequence number, which is the cached first reply.

// floor holds the highest start and end offsets that replies have reported in a purge generation.
// Later replies must not report lower ones.
type floor struct {
	incarnation op.Incarnation
	gen         op.Generation
	start, end  op.Offset
}

// bounds is what a reply reveals about the log. start and end are -1 if unknown, and
// atLeast is a lower bound on the end.
type bounds struct {
	position            op.Position
	start, end, atLeast op.Offset
	what                string // names the request in messages
}

// boundsIn extracts what a reply reveals about the log's start and end offsets. ok is false if it
// reveals nothing.
func boundsIn(r *op.Request, reply *op.Reply) (b bounds, ok bool) {
	b = bounds{position: reply.Position, start: -1, end: -1, atLeast: -1, what: r.Kind.String()}
	at := reply.Position.Offset
	switch reply.Code {
	case op.OffsetOutOfRange, op.InvalidOffset, op.StaleGeneration, op.StaleIncarnation, op.Mismatch:
		b.start, b.end, b.atLeast = reply.Start, reply.End, reply.End
		return b, true
	case op.OK:
	default:
		return b, false
	}
	switch r.Kind {
	case op.ListOffsets:
		b.what = r.Which.String()
		switch r.Which {
		case op.EarliestOffset:
			b.start = at
		case op.LatestOffset:
			b.end, b.atLeast = at, at
		}
		return b, reply.Found
	case op.Poll:
		if r.Strategy == op.First && !r.AutoCommit {
			b.start = at
		}
		if reply.Count > 0 { // an empty poll may start at an invalid bookmark
			b.atLeast = at + op.Offset(reply.Count)
		}
	case op.Append:
		b.end, b.atLeast = at, at+op.Offset(len(r.Payloads))
	case op.DeleteRecords:
		b.start = at
	default:
		return b, false
	}
	return b, true
}

// checkBounds checks that the log's generation, and its start and end offsets within a generation, never
// move backwards. It compares a reply with the replies that returned before its request was sent.
func (c *Checker) checkBounds(p *reference, client int, b bounds) {
	a := &p.clients
	if a.repeats[client] {
		return
	}
	before, at := a.floor[client], b.position
	if at.Incarnation < a.now.incarnation {
		return
	}
	fresh := floor{incarnation: at.Incarnation, gen: at.Generation}
	if at.Incarnation > before.incarnation {
		before = fresh
	}
	if at.Generation < before.gen {
		c.report(p, 0, "GenerationMonotone", "reply-lowers-generation",
			"%s reported generation %d after an earlier reply had reported generation %d", b.what, actual(at.Generation), expected(before.gen))
		return
	}
	if at.Generation > before.gen {
		before = fresh
	}
	if at.Incarnation > a.now.incarnation || at.Generation > a.now.gen {
		a.now = fresh
	}
	if b.start >= 0 && b.start < before.start {
		c.report(p, 0, "StartMonotone", "reply-lowers-start",
			"%s reported start offset %d in generation %d after an earlier reply had reported %d", b.what, actual(b.start), at.Generation, expected(before.start))
	}
	if b.end >= 0 && b.end < before.end {
		c.report(p, 0, "LatestMonotone", "reply-lowers-end",
			"%s reported end offset %d in generation %d after an earlier reply had reported %d", b.what, actual(b.end), at.Generation, expected(before.end))
	}
	if at.Generation == a.now.gen {
		a.now.start, a.now.end = max(a.now.start, b.start), max(a.now.end, b.atLeast)
	}
}
