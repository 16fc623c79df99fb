package invariant

import (
	"sort"

	"purgelab/impl/consensus"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/impl/storage/engine"
	"purgelab/model/op"
)

// Subject is the interface through which the invariant checker inspects a simulated replica's state.
type Subject = sim.Member

// Acknowledged records that a replica acknowledged its log up to the index upTo.
func (c *Checker) Acknowledged(id int, part op.Partition, upTo op.Number) {
	c.parts[part].replicas[id].acked = upTo
}

// Voted records that a replica voted in a term.
func (c *Checker) Voted(id int, part op.Partition, term uint64) {
	c.parts[part].replicas[id].voted = term
}

// Booted compares the newly opened replica m with what it did and acknowledged before the
// restart.
func (c *Checker) Booted(at int64, id int, part op.Partition, m Subject) {
	p := c.parts[part]
	r := &p.replicas[id]
	c.now, c.during, c.steps[part][id] = at, occasion{action: observe.Boot}, ""
	defer c.leave()
	c.promised[part][id].subject, c.promised[part][id].recovering = m, true
	v := m.View()
	if !p.concerns(&v) {
		return
	}
	defer c.recovered(p, id, m, &v)
	f := v.Facts
	another := v.Member != r.member && !r.copied
	if another {
		c.checkRejoinedLog(p, r, id, &v)
		*r = replicaState{settled: r.settled} // a new member inherits no promises
	}
	if r.dataDir != "" && v.Home != r.dataDir || another && f.Applied > 1 {
		// The replica crashed after an install or a state copy, before it reported the
		// event.
		c.adoptState(p, r, &observe.Event{Replica: id, Op: f.Applied, Generation: f.Generation, Start: f.Start, End: f.End})
	}
	r.member, r.copied, r.dataDir = v.Member, false, v.Home
	r.up, r.last = true, f.Applied
	if promised := min(r.acked, p.committed); v.Last < promised {
		c.report(p, id, "AckDurable", "boot-loses-committed-op",
			"the journal ends at op %d after a restart, but this replica had acknowledged committed op %d", actual(v.Last), expected(promised))
	}
	if v.Term < r.voted {
		c.report(p, id, "AckDurable", "boot-loses-term", "restarted in term %d after voting in term %d", actual(v.Term), expected(r.voted))
	}
	if c.resets != nil {
		c.resetBooted(p, id, &v)
		c.resets[p.id].replicas[id].member = m
		c.checkState(p, id, m, &v)
		return
	}
	if f.Generation < r.gen {
		c.report(p, id, "GenerationMonotone", "boot-loses-generation",
			"restarted in generation %d after completing the purge to generation %d", actual(f.Generation), expected(r.gen))
	}
	// A boot that resumes a purge in place may switch, and crash before it reports that. The purge must
	// have been the replica's next op.
	if c.variants.InPlace && f.Boundary <= max(r.applied, 1)+1 {
		r.switched = max(r.switched, f.Generation)
	}
	if f.Generation > r.switched {
		c.report(p, id, "NoErrorNoAdvance", "boot-invents-generation",
			"restarted in generation %d, but no purge had switched to that generation", f.Generation)
	}
	if f.Generation > 0 {
		// The completion may have become durable just before the crash, without being
		// reported.
		r.gen, r.applied = max(r.gen, f.Generation), max(r.applied, f.Boundary)
		if p.boundary(f.Generation) == 0 {
			if asked := p.opRecord(f.Boundary).asked; asked.kind != "purge" || asked.gen != f.Generation {
				c.report(p, id, "GenerationMonotone", "boot-boundary-is-no-purge",
					"restarted in generation %d with the boundary op %d, which is not a committed purge to that generation", f.Generation, f.Boundary)
			}
			c.recordEffect(p, f.Boundary, effect{kind: "purge", gen: f.Generation})
		}
		if f.Applied < f.Boundary {
			c.report(p, id, "BoundaryScope", "boot-applied-below-boundary",
				"restarted with op %d as the last applied op, but generation %d begins at op %d", actual(f.Applied), f.Generation, expected(f.Boundary))
		}
	}
	// Op 1 is the bootstrap entry, which is never applied.
	if m := f.Pending; m != nil && max(r.applied, 1)+1 < m.Boundary {
		c.report(p, id, "NoErrorNoAdvance", "boot-purge-out-of-order",
			"the purge at op %d had started, but the last applied op was %d", m.Boundary, r.applied)
	}
	for _, b := range m.Bookmarks() {
		if b.Op > p.committed && b.Position.Incarnation == f.Incarnation {
			c.report(p, id, "CommittedOnlyDurable", "uncommitted-bookmark-on-disk",
				"the bookmark of %s is on disk with uncommitted op %d; the last committed op is %d", b.Key, b.Op, p.committed)
		}
	}
	c.checkState(p, id, m, &v)
}

// checkRejoinedLog checks a replica that rejoins as a new Raft member. Unless its disk was
// replaced, it may have lost only entries that the durability policy does not fsync.
func (c *Checker) checkRejoinedLog(p *reference, r *replicaState, id int, v *replica.View) {
	if !c.sound || v.Kept == 0 {
		return
	}
	for n := v.Kept + 1; n <= min(r.acked, p.committed); n++ {
		if f := p.opRecord(n); !c.mayLose(f) {
			c.report(p, id, "AckDurable", "kept-log-loses-op",
				"the log on disk ends at op %d, but op %d, %v, was acknowledged and committed, and its policy requires fsync", actual(v.Kept), expected(n), f.asked)
		}
	}
}

// Stepped checks the invariants on the state of a running replica, m, after it has processed an
// input.
func (c *Checker) Stepped(at int64, id int, part op.Partition, m Subject) {
	step := &c.steps[part][id]
	c.now, c.during, *step = at, occasion{action: *step}, ""
	defer c.leave()
	if v := m.View(); c.parts[part].concerns(&v) {
		c.parts[part].replicas[id].noteSettled(&v)
		c.checkState(c.parts[part], id, m, &v)
		c.recovered(c.parts[part], id, m, &v)
	}
}

// checkState checks that a replica's messages, bookmarks (consumer offsets) and purge records
// belong to one purge generation, and that its bookmarks match the log entries that it has applied.
func (c *Checker) checkState(p *reference, id int, m Subject, v *replica.View) {
	f := &v.Facts
	if b := p.boundary(f.Generation); b != 0 && b != f.Boundary {
		c.report(p, id, "BoundaryAgreement", "boundary-differs",
			"the boundary of generation %d is op %d, but its purge was first applied at op %d", f.Generation, actual(f.Boundary), expected(b))
	}
	if c.resets != nil && c.during.trial == "" { // a trial's replica reports no resets
		c.resetCheckGeneration(p, id, v)
	}
	c.sameDigest(p, id, m, v)
	if c.audit != nil {
		c.audit.checkTable(p, id, m, f.Applied)
	}
	bookmarks := m.Bookmarks()
	c.checkBookmarkEra(p, id, v, bookmarks)
	c.checkPrescribed(p, id, v, bookmarks)
	if !v.Serving || v.Purging || f.Applied < 2 || int(f.Applied) >= len(p.ops) || p.ops[f.Applied].did.kind == "" {
		return
	}
	c.checkBookmarks(p, id, f.Applied, bookmarks)
}

// checkBookmarkEra checks that every bookmark was stored after the last purge, and lies within the log.
func (c *Checker) checkBookmarkEra(p *reference, id int, v *replica.View, bookmarks []engine.BookmarkEntry) {
	f := &v.Facts
	for _, b := range bookmarks {
		at := b.Position
		if c.resets != nil && b.Op <= f.Boundary {
			c.notePurgedBookmark(p, id, f.Generation, b.Key, b.Op)
		}
		switch {
		case at.Incarnation != f.Incarnation:
			c.report(p, id, "IncarnationIsolation", "bookmark-of-old-incarnation", "bookmark %s of %s survived into incarnation %d", at, b.Key, f.Incarnation)
		case at.Generation != f.Generation:
			c.report(p, id, "NoResurrectedBookmark", "bookmark-of-old-generation", "bookmark %s of %s is visible in generation %d", at, b.Key, f.Generation)
		case c.resets != nil && f.Generation > 0 && b.Op <= f.Boundary:
			c.report(p, id, "NoResurrectedBookmark", "bookmark-below-floor",
				"bookmark %s of %s was stored by op %d, but generation %d discards all ops up to its floor, op %d", at, b.Key, b.Op, f.Generation, f.Boundary)
		case v.Serving && at.Offset >= f.End:
			c.report(p, id, "BookmarkBound", "bookmark-beyond-end", "bookmark %s of %s is not below the end offset %d", at, b.Key, f.End)
		}
	}
}

// checkBookmarks compares a replica's stored consumer offsets with those expected after log entry n.
func (c *Checker) checkBookmarks(p *reference, id int, n op.Number, got []engine.BookmarkEntry) {
	since, here := p.lastPurge(n), 0
	for _, b := range got {
		m, ok := last(p.keys[b.Key], n)
		switch {
		case !ok || !m.present || m.op < since:
			c.report(p, id, "NoResurrectedBookmark", "bookmark-not-stored",
				"bookmark %s of %s is visible after op %d, although it was deleted, purged or never stored", b.Position, b.Key, n)
		case m.offset != b.Position.Offset:
			c.report(p, id, "HistoryAgreement", "bookmark-differs",
				"the bookmark of %s is %d after op %d, but op %d stored %d", b.Key, actual(b.Position.Offset), n, m.op, expected(m.offset))
		default:
			here++
		}
	}
	want := 0
	for _, marks := range p.keys { //purgelab:unordered only a sum is taken
		if m, ok := last(marks, n); ok && m.present && m.op > since {
			want++
		}
	}
	if here < want {
		c.report(p, id, "AckDurable", "bookmark-missing", "only %d of %d bookmarks have their stored offset after op %d", actual(here), expected(want), n)
	}
}

// last returns the newest change of a consumer offset at or before log entry n.
func last(marks []bookmarkChange, n op.Number) (bookmarkChange, bool) {
	i := sort.Search(len(marks), func(i int) bool { return marks[i].op > n })
	if i == 0 {
		return bookmarkChange{}, false
	}
	return marks[i-1], true
}

// Rest checks a partition once it is idle. Its replicas must have the same messages and bookmarks,
// and must hold every message that a client has seen.
func (c *Checker) Rest(at int64, part op.Partition, ms []Subject) {
	p := c.parts[part]
	c.now = at
	var first []op.Record // the messages of replica firstID; at rest, all replicas have the same bounds
	firstID := 0
	for i, m := range ms {
		if m == nil {
			continue // permanently stopped
		}
		v := m.View()
		if !p.concerns(&v) {
			continue
		}
		f := v.Facts
		c.checkState(p, i+1, m, &v)
		recs, err := m.Records(f.Start, int(f.End-f.Start))
		if err != nil {
			c.report(p, i+1, "NoHiddenFresh", "messages-unreadable", "cannot read offsets [%d, %d): %v", f.Start, f.End, err)
			continue
		}
		if len(recs) != int(f.End-f.Start) {
			c.report(p, i+1, "NoHiddenFresh", "message-count-differs", "found %d messages between start offset %d and end offset %d", len(recs), f.Start, f.End)
		}
		c.checkPrescribedMessages(p, i+1, &v, recs)
		if x, ok := m.(inspectable); ok {
			c.checkPrescribedSessions(p, i+1, x, &v)
		}
		for j, rec := range recs {
			where := op.Position{Incarnation: f.Incarnation, Generation: f.Generation, Offset: f.Start + op.Offset(j)}
			c.checkPayload(p, i+1, where, rec.Payload)
			if c.resets == nil && j < len(first) && first[j] != rec {
				c.report(p, i+1, "OffsetUnique", "replicas-hold-different-messages",
					"position %s holds %.20s with timestamp %d, but replica %d has %.20s with timestamp %d there",
					where, actual(rec.Payload), rec.Timestamp, firstID, expected(first[j].Payload), first[j].Timestamp)
			}
		}
		if first == nil {
			first, firstID = recs, i+1
		}
		if c.resets != nil && v.Role == consensus.Leader {
			for _, b := range m.Bookmarks() {
				if next := b.Position; next.Generation == f.Generation {
					next.Offset++
					c.checkSkipped(p, i+1, b.Key, m, f.Start, next)
				}
			}
		}
		if want := p.clients.end(f.Generation); f.End < want {
			c.report(p, i+1, "AckDurable", "seen-message-missing",
				"the log ends at offset %d, but messages up to offset %d of generation %d were acknowledged or read", f.End, want-1, f.Generation)
		}
	}
}
