package invariant

import (
	"purgelab/impl/observe"
	"purgelab/model/op"
)

// clientView is what the clients of one partition have seen in replies.
type clientView struct {
	// at holds the payload known at each position, by generation.
	at []known
	// also holds payloads that clients saw at a position that already had another one.
	also map[op.Position][]op.Payload
	// where is the position at which each payload was first seen.
	where map[op.Payload]op.Position
	// floor holds, for each client, the bounds reported before its current call began.
	floor []floor
	now   floor
	// last is each session's highest sequence number. repeats records whether a client's
	// current call reuses one.
	last    map[op.Session]op.Sequence
	repeats []bool
	// stored is the position of the last acknowledged bookmark.
	stored op.Position
	// removalsAtCall holds, for each client, the removals that were acknowledged before its current call began.
	removals       removals
	removalsAtCall []removals
}

type known struct {
	gen      op.Generation
	payloads []op.Payload // by offset; empty: unknown
}

func newClientView(clients int) clientView {
	return clientView{
		where: map[op.Payload]op.Position{}, also: map[op.Position][]op.Payload{}, floor: make([]floor, clients),
		last: map[op.Session]op.Sequence{}, repeats: make([]bool, clients), removalsAtCall: make([]removals, clients),
	}
}

func (a *clientView) gen(g op.Generation) *known {
	for i := len(a.at) - 1; i >= 0; i-- {
		if a.at[i].gen == g {
			return &a.at[i]
		}
	}
	a.at = append(a.at, known{gen: g})
	return &a.at[len(a.at)-1]
}

// end returns the end offset of purge generation g as far as clients have seen it: the highest
// offset in any reply, plus one.
func (a *clientView) end(g op.Generation) op.Offset { return op.Offset(len(a.gen(g).payloads)) }

// checkPayload checks that a position never changes its payload, and that a payload has
// only one position.
func (c *Checker) checkPayload(p *reference, replica int, at op.Position, payload op.Payload) {
	k := p.clients.gen(at.Generation)
	for op.Offset(len(k.payloads)) <= at.Offset {
		k.payloads = append(k.payloads, "")
	}
	old := k.payloads[at.Offset]
	if old == payload {
		return
	}
	if old != "" {
		if replica == 0 && !c.quiet {
			p.clients.also[at] = append(p.clients.also[at], payload)
		}
		c.report(p, replica, "OffsetUnique", "position-reused", "position %s holds %.20s, but held %.20s earlier", at, actual(payload), expected(old))
		return
	}
	k.payloads[at.Offset] = payload
	first, again := p.clients.where[payload]
	switch {
	case !again:
		p.clients.where[payload] = at
	case first.Generation < at.Generation:
		c.report(p, replica, "NoResurrectedMessage", "purged-message-visible", "message %.20s, purged from %s, is visible again at %s", payload, first, at)
	case first.Generation > at.Generation && c.resets != nil:
		c.report(p, replica, "NoResurrectedMessage", "purged-message-visible", "message %.20s, purged from %s, is visible again at %s", payload, at, first)
	default:
		c.report(p, replica, "SessionOnce", "message-duplicated", "message %.20s was seen twice, at %s and at %s", payload, expected(first), actual(at))
	}
}

// Invoked records, when a request is sent, the log's start and end offsets that earlier replies
// have reported. The reply to this request must not report lower ones.
func (c *Checker) Invoked(client int, r *op.Request) {
	a := &c.parts[r.Partition].clients
	a.floor[client] = a.now
	a.removalsAtCall[client] = a.removals
	if m := c.modelOf(c.parts[r.Partition]); m != nil {
		m.noteSent(r)
	}
	if a.repeats[client] = r.Session != 0 && r.Sequence <= a.last[r.Session]; r.Session != 0 {
		a.last[r.Session] = max(a.last[r.Session], r.Sequence)
	}
}

// Answered checks a reply as a replica sends it, for stale reads and for errors in consumer offsets
// and sessions. The last argument is the commit index at the time the request was sent. A read is
// stale if the replica's applied index is below it.
func (c *Checker) Answered(at int64, id int, r *op.Request, reply *op.Reply, applied, asked op.Number) {
	c.now, c.during = at, occasion{action: observe.Answer, request: r}
	defer c.leave()
	c.checkProgress(c.parts[r.Partition], id, r, reply, applied, asked)
	c.noteSession(c.parts[r.Partition], id, r, reply, applied, asked)
	c.checkAnswer(c.parts[r.Partition], id, r, reply, applied, asked)
	if r.Mutates() || reply.Code.Retriable() || reply.Code == op.StorageError || applied >= asked {
		return
	}
	p := c.parts[r.Partition]
	name := "NoHiddenFresh"
	if reply.Code == op.OK && (r.Kind == op.Poll && reply.Count == 0 || r.Kind != op.Poll && !reply.Found) {
		name = "NoPhantomEmpty"
	}
	// The leader's last ReadIndex round tells whether the confirmation or the wait after it is missing.
	why := ""
	if round := c.promised[p.id][id].round; round.committed < asked && len(p.replicas) > 2 {
		why = "; it has sent no new ReadIndex round since that commit, so none confirmed its leadership for this read"
	}
	c.report(p, id, name, "stale-read",
		"served %s from the state at op %d, but op %d was committed before the request was sent%s", r.Kind, actual(applied), expected(asked), why)
}

// Returned checks a reply that a client received.
func (c *Checker) Returned(at int64, client int, r *op.Request, reply *op.Reply) {
	p := c.parts[r.Partition]
	c.now, c.during = at, occasion{request: r}
	defer c.leave()
	if r.Kind == op.Purge && r.Expected == nil && r.Intent != 0 && reply.Code == op.Mismatch {
		c.report(p, 0, "PurgeEventuallyApplied", "unconditional-purge-refused",
			"the unconditional purge of intent %d was refused with a mismatch at %v", r.Intent, reply.Position)
	}
	in := r.Incarnation
	if reply.Code == op.StaleIncarnation {
		in = reply.Position.Incarnation
	}
	if in != 0 && p.incarnation != 0 && in != p.incarnation {
		return // a reply from an earlier incarnation may describe lost data
	}
	if b, ok := boundsIn(r, reply); ok {
		c.checkBounds(p, client, b)
	}
	if reply.Code != op.OK {
		return
	}
	switch r.Kind {
	case op.Append:
		where := reply.Position
		for _, payload := range r.Payloads {
			c.checkPayload(p, 0, where, payload)
			where.Offset++
		}
	case op.Purge, op.DeleteRecords:
		c.noteRemoval(p, r.Kind, reply.Position)
	case op.StoreBookmark:
		if !r.Bare {
			p.clients.stored = r.At
		}
	case op.Poll:
		where := reply.Position
		for i := range reply.Records {
			c.checkPayload(p, 0, where, reply.Records[i].Payload)
			c.checkStaysRemoved(p, client, where, reply.Records[i].Payload)
			where.Offset++
		}
	}
}
