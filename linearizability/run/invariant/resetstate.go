package invariant

import (
	"slices"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/storage/engine"
	"purgelab/model"
	"purgelab/model/op"
)

// This file compares the replies, offsets, bookmarks, sessions and messages of a reset-record replica with the
// model of resetmodel.go. Each function does nothing in a run without that model.

// ModelResets makes the checker compare the replicas of the reset-record design with a model of that design. The
// caller must then make the calls of sim.ResetWatch. sessions is the size of a session table. Call it after Design.
func (c *Checker) ModelResets(sessions int) {
	c.sessions = sessions
	for _, a := range c.resets {
		a.model = newResetModel()
	}
}

// modelOf returns the model of a partition, or nil.
func (c *Checker) modelOf(p *reference) *resetModel {
	if c.resets == nil {
		return nil
	}
	return c.resets[p.id].model
}

// Executed implements sim.ResetWatch. It adds op n to the model, and checks the reply that a replica has computed.
func (c *Checker) Executed(id int, part op.Partition, n op.Number, r *op.Request, reply op.Reply) {
	p := c.parts[part]
	m := c.modelOf(p)
	if m == nil {
		return
	}
	a := c.resets[part].origins[id].current
	c.during = occasion{action: observe.Materialize, request: r}
	defer c.leave()
	if a != nil && n <= a.floor {
		c.during.action = observe.Filtered
	}
	if m.logged(n).request == nil {
		m.add(c.now, n, r, &reply, c.sessions)
		// The appends that test liveness after the workload are not announced.
		if m.logged(n).first == n && !m.takeSent(r) && !(c.quiet && r.Kind == op.Append) {
			c.report(p, id, "SessionOnce", "op-not-sent", "op %d executes a %v request that no client sent, or that another op has executed", n, r.Kind)
		}
	}
	switch first := m.logged(n).first; {
	case r.Kind == op.Register || a == nil:
	case first == 0 && reply.Code != op.SessionExpired && reply.Code != op.StaleSequence:
		c.report(p, id, "SessionOnce", "op-out-of-sequence", "op %d has an unknown session or an old sequence number, but its reply is %v", n, reply.Code)
	case first != 0:
		if why := c.storedReplyDiffers(p, a, first, &reply); why != "" {
			c.report(p, id, "HistoryAgreement", "reply-not-prescribed", "op %d, in generation %d: %s", n, a.generationOf(first).gen, why)
		}
	}
}

// storedReplyDiffers describes how a reply without records differs from that of op n, or returns "".
func (c *Checker) storedReplyDiffers(p *reference, a *ancestry, n op.Number, got *op.Reply) string {
	want, ok := c.prescribedReply(p, a, n)
	if !ok {
		return ""
	}
	want.Records = nil
	return model.Differs(c.modelOf(p).logged(n).request, &want, got)
}

// prescribedReply returns the reply of op n on a replica with ancestry a. ok is false if the design leaves it open.
func (c *Checker) prescribedReply(p *reference, a *ancestry, n op.Number) (reply op.Reply, ok bool) {
	m := c.modelOf(p)
	if r := m.logged(n).request; usesBookmark(r) && c.restored(p, a.generationOf(n).gen, r.Key) {
		return op.Reply{}, false
	}
	return m.replyTo(a, n)
}

// checkAnswer checks the reply that a replica sends to a client. Its arguments are those of Answered.
func (c *Checker) checkAnswer(p *reference, id int, r *op.Request, got *op.Reply, applied, asked op.Number) {
	m := c.modelOf(p)
	if m == nil || got.Code.Retriable() || got.Code == op.StorageError {
		return
	}
	a := c.resets[p.id].origins[id].current
	if a == nil {
		return
	}
	gen, why := a.gen, ""
	switch {
	case r.Kind == op.Register, got.Code == op.BadRequest && replica.CheckLimits(r) != nil:
	case r.Kind == op.Purge:
		if got.Code == op.OK && (r.Intent > a.gen || got.Position.Generation != r.Intent) {
			why = "the reply confirms a purge that it has not carried out"
		}
	case r.Mutates():
		n := m.executedAs(r, applied)
		if n != 0 {
			gen = a.generationOf(n).gen
		}
		why = c.mutationDiffers(p, a, r, got, n, applied)
	case !usesBookmark(r) || !c.restored(p, gen, r.Key):
		why = m.readDiffers(a, r, got, min(asked, applied), applied)
	}
	m.answered[gen] = c.now
	if why != "" {
		c.report(p, id, "HistoryAgreement", "answer-not-prescribed", "answered %v at op %d, in generation %d: %s", r.Kind, applied, gen, why)
	}
}

// mutationDiffers describes what is wrong with the reply to a mutation that op n has executed, or returns "".
// n is 0 if no op has.
func (c *Checker) mutationDiffers(p *reference, a *ancestry, r *op.Request, got *op.Reply, n, applied op.Number) string {
	m := c.modelOf(p)
	if _, known := m.table.at(owner{session: r.Session}, applied); r.Session == 0 || !known && got.Code == op.SessionExpired {
		return ""
	}
	if n == 0 {
		return "no op has executed the request"
	}
	want, ok := c.prescribedReply(p, a, n)
	if !ok {
		return ""
	}
	now := m.stateAt(a.generationModel, applied)
	if got.Code == op.Gone && len(want.Records) > 0 && (want.Position.Generation != a.gen || want.Position.Offset < now.Start()) {
		want.Code, want.Records = op.Gone, nil
	}
	return model.Differs(r, &want, got)
}

// readDiffers returns "" if got is the reply to a read in the state after one of the ops from first to last.
// Otherwise it describes how got differs from the reply in the last of these states.
func (m *resetModel) readDiffers(a *ancestry, r *op.Request, got *op.Reply, first, last op.Number) (why string) {
	for n := last; ; n-- {
		_, want := model.Semantics{}.Step(m.stateAt(a.generationModel, n), r, model.Choice{})
		differs := model.Differs(r, &want, got)
		if n == last || differs == "" {
			why = differs
		}
		if why == "" || n <= max(first, a.floor) {
			return why
		}
	}
}

// ancestryOf returns the ancestry of a replica in state v, or nil if the model does not cover that state. The replica
// of a trial recovery may be ahead of all others, and may have chosen a floor without reporting it.
func (c *Checker) ancestryOf(p *reference, id int, v *replica.View) *ancestry {
	if m := c.modelOf(p); m == nil || v.Facts.Applied > max(m.applied, 1) {
		return nil
	}
	return c.resets[p.id].find(id, v.Home, cut{v.Facts.Generation, v.Facts.Boundary})
}

// checkPrescribed checks the offsets and the bookmarks of a replica.
func (c *Checker) checkPrescribed(p *reference, id int, v *replica.View, bookmarks []engine.BookmarkEntry) {
	m, a, f := c.modelOf(p), c.ancestryOf(p, id, v), &v.Facts
	if a == nil || !v.Serving || v.Purging {
		return
	}
	s := m.stateAt(a.generationModel, f.Applied)
	if want, got := stateOf(s), (state{f.Generation, f.Start, f.End}); got != want {
		c.report(p, id, difference(want, got), "state-not-prescribed",
			"after op %d the log has %v, but the ops above its floor, op %d, leave %v", f.Applied, actual(got), f.Boundary, expected(want))
	}
	if f.Applied < a.floor {
		want := stateOf(m.stateAt(a.previous.generationModel, f.Applied))
		if got := (state{f.Previous.Generation, f.Previous.Start, f.Previous.End}); got != want {
			c.report(p, id, "HistoryAgreement", "purged-state-not-prescribed",
				"will answer the ops after op %d up to its floor, op %d, from %v, but the earlier ops leave %v", f.Applied, f.Boundary, actual(got), expected(want))
		}
	}
	for _, b := range bookmarks {
		switch want, ok := s.Bookmark(b.Key); {
		case c.restored(p, a.gen, b.Key):
		case !ok:
			c.report(p, id, "NoResurrectedBookmark", "bookmark-not-stored",
				"bookmark %s of %s is visible after op %d, although it was deleted, purged or never stored", b.Position, b.Key, f.Applied)
		case want != b.Position:
			c.report(p, id, "HistoryAgreement", "bookmark-differs",
				"the bookmark of %s is %s after op %d, but the ops above its floor leave %s", b.Key, actual(b.Position), f.Applied, expected(want))
		}
	}
	for _, key := range s.Keys() {
		if !slices.ContainsFunc(bookmarks, func(b engine.BookmarkEntry) bool { return b.Key == key }) && !c.restored(p, a.gen, key) {
			c.report(p, id, "AckDurable", "bookmark-missing", "the bookmark of %s is missing after op %d", key, f.Applied)
		}
	}
}

func stateOf(s *model.State) state { return state{s.Generation(), s.Start(), s.End()} }

// checkPrescribedSessions checks the session table of a replica.
func (c *Checker) checkPrescribedSessions(p *reference, id int, x inspectable, v *replica.View) {
	m, a, n := c.modelOf(p), c.ancestryOf(p, id, v), v.Facts.Applied
	if a == nil {
		return
	}
	size := 0
	x.Sessions(func(s op.Session, last op.Sequence, reply *op.Reply, used op.Number) {
		size++
		switch want, ok := m.table.at(owner{session: s}, n); {
		case !ok:
			c.report(p, id, "SessionOnce", "session-not-evicted", "after op %d the session table has session %d, which was evicted or never added", n, s)
		case last != want.sequence || used != want.used:
			c.report(p, id, "SessionOnce", "session-differs",
				"after op %d session %d is at sequence %d of op %d, but the ops leave it at sequence %d of op %d", n, s, actual(last), used, expected(want.sequence), want.used)
		case last != 0:
			if why := c.storedReplyDiffers(p, a, used, reply); why != "" {
				c.report(p, id, "SessionOnce", "recovered-reply-differs", "after op %d session %d has a wrong reply to op %d: %s", n, s, used, why)
			}
		}
	})
	if want := m.table.sizeAt(n); size != want {
		c.report(p, id, "SessionOnce", "session-count-differs",
			"after op %d the session table has %d entries, but the ops leave %d", n, actual(size), expected(want))
	}
}

// checkPrescribedMessages checks the messages that a replica holds from its start offset on.
func (c *Checker) checkPrescribedMessages(p *reference, id int, v *replica.View, records []op.Record) {
	a, f := c.ancestryOf(p, id, v), &v.Facts
	if a == nil || !v.Serving || v.Purging {
		return
	}
	s := c.modelOf(p).stateAt(a.generationModel, f.Applied)
	for i, got := range records {
		at := op.Position{Incarnation: f.Incarnation, Generation: f.Generation, Offset: f.Start + op.Offset(i)}
		if want, ok := s.Message(at.Offset); ok && got != want {
			c.report(p, id, "OffsetUnique", "message-not-prescribed",
				"position %s holds %.20s with timestamp %d, but the ops above its floor, op %d, put %.20s with timestamp %d there",
				at, actual(got.Payload), got.Timestamp, f.Boundary, expected(want.Payload), want.Timestamp)
			return
		}
	}
}
