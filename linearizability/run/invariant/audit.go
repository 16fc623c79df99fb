package invariant

import (
	"fmt"
	"reflect"
	"slices"

	"purgelab/impl/consensus"
	"purgelab/impl/meta"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/model/op"
)

// This file checks that a replica answers each request that it accepted as leader, never applies a
// request that it refused, and keeps every purge intent that it was given. A client's retry or a
// later purge would hide an omission, so these checks do not wait for the end of a run.

// Audit checks the requests that replicas receive against the replies that they send. It implements
// sim.Auditor, and reports violations through its Checker.
type Audit struct {
	c        *Checker
	sessions int                    // size of a session table
	intents  bool                   // the design purges by intents
	requests map[uint64]*op.Request // by token
	copies   map[mutation]*copies
	owed     [][]obligations // by partition and replica
	plane    planeAudit
}

var _ sim.Auditor = (*Audit)(nil)

// mutation identifies a write request by its session and sequence number, or by its producer batch.
// All retries of a request have the same identity.
type mutation struct {
	part     op.Partition
	session  op.Session
	sequence op.Sequence
	batch    op.Batch
}

// copies tracks the retries and duplicates of one request, to detect a refused request that is
// executed anyway. It holds the number of deliveries that replicas did not refuse, and the indexes
// of the log entries that contain the request.
type copies struct {
	accepted int
	ops      []op.Number
}

// executedAs records that log entry n contains the request. Each delivery that a replica did not
// refuse, including retries, may add one such entry. executedAs returns false if there are more
// entries than that, which is a violation.
func (x *copies) executedAs(n op.Number) bool {
	if !slices.Contains(x.ops, n) {
		x.ops = append(x.ops, n)
	}
	return len(x.ops) <= x.accepted
}

// refused records that a replica refused one delivery of a request that may have been sent several
// times. A refused delivery must not reach the log. So refused returns false if the request now has
// more log entries than deliveries that were not refused.
func (x *copies) refused() bool {
	x.accepted--
	return len(x.ops) <= x.accepted
}

// obligations tracks what a leader still owes in its term, such as answers to the requests that
// it has received.
type obligations struct {
	leader     Subject
	term       uint64
	unanswered []delivery
	idleTicks  int // ticks at which the leader was idle despite a pending intent
}

// delivery is a request that a leader received, with the leader's state at that moment.
type delivery struct {
	token uint64
	req   *op.Request
	then  state
}

// maxIdleTicks is how many ticks a leader may stay idle while it has a purge request to propose.
const maxIdleTicks = 5

// Audit returns the checker of requests and replies for a run of design d, which must be
// replica.Ordered or replica.Advance. sessions is the capacity of each replica's table of client
// sessions. Call it once.
func (c *Checker) Audit(d replica.Design, sessions int) *Audit {
	a := &Audit{c: c, sessions: sessions, intents: d.Intents(), requests: map[uint64]*op.Request{}, copies: map[mutation]*copies{}}
	for _, p := range c.parts {
		a.owed = append(a.owed, make([]obligations, len(p.replicas)))
	}
	c.audit = a
	return a
}

// copiesOf returns the tracker that counts how often request r was delivered and logged, including
// its retries. It returns nil if r has no sequence number by which a retry could be recognized.
func (a *Audit) copiesOf(part op.Partition, r *op.Request) *copies {
	key := mutation{part: part, session: r.Session, sequence: r.Sequence}
	if r.Batch != nil {
		key.batch = *r.Batch
	} else if r.Session == 0 {
		return nil
	}
	if a.copies[key] == nil {
		a.copies[key] = &copies{}
	}
	return a.copies[key]
}

// follow returns the outstanding work of a leader replica, such as the requests that it has not yet
// answered. It resets that record when the replica's term as leader ends.
func (a *Audit) follow(id int, part op.Partition, m Subject, v *replica.View) *obligations {
	o := &a.owed[part][id]
	if v.Role != consensus.Leader {
		*o = obligations{}
	} else if o.leader != m || o.term != v.Term {
		*o = obligations{leader: m, term: v.Term}
	}
	return o
}

// Delivered implements sim.Auditor. It records that replica id received request q and, if the
// replica leads, usually that it owes a reply.
func (a *Audit) Delivered(id int, part op.Partition, q *replica.Request, m Subject) {
	a.requests[q.Token] = q.Op
	if x := a.copiesOf(q.Op.Partition, q.Op); x != nil {
		x.accepted++
	}
	// After a read error, an auto-commit poll is left to the client's retry.
	v := m.View()
	if o := a.follow(id, part, m, &v); o.leader != nil && !q.Op.AutoCommit {
		o.unanswered = append(o.unanswered, delivery{q.Token, q.Op, state{v.Facts.Generation, v.Facts.Start, v.Facts.End}})
	}
}

// Replied implements sim.Auditor. It checks a replica's reply against the request that it answers.
func (a *Audit) Replied(at int64, id int, part op.Partition, answer *replica.Answer) {
	c, p, r, code := a.c, a.c.parts[part], a.requests[answer.Token], answer.Reply.Code
	c.now, c.during = at, occasion{action: observe.Answer, request: r}
	defer c.leave()
	if r == nil {
		c.report(p, id, "SessionOnce", "unrequested-reply", "answered %v to a request that nobody sent", code)
		return
	}
	o := &a.owed[part][id]
	if i := slices.IndexFunc(o.unanswered, func(d delivery) bool { return d.token == answer.Token }); i >= 0 {
		if r.MaxBytes > 0 && code == op.OK {
			a.checkBoundedPoll(p, id, &o.unanswered[i], &answer.Reply)
		}
		o.unanswered = slices.Delete(o.unanswered, i, i+1)
	}
	if x := a.copiesOf(r.Partition, r); x != nil && (code.Retriable() || code == op.StorageError) && !x.refused() {
		c.report(p, id, "SessionOnce", "refused-after-effect", "refused a request with %v after it took effect as op %d", code, x.ops[len(x.ops)-1])
	}
	if code == op.BadRequest {
		a.checkBadRequest(p, id, r, &answer.Reply)
	}
}

// checkBadRequest checks that a request which was refused as malformed is so, and that the reply has nothing but the error.
func (a *Audit) checkBadRequest(p *reference, id int, r *op.Request, reply *op.Reply) {
	want := op.Reply{Code: op.BadRequest}
	if r.Kind == op.DeleteRecords {
		want.Position.Offset = -1 // there is no low watermark
	}
	if a.wellFormed(r) {
		a.c.report(p, id, "NoStuckReplica", "refused-as-malformed", "refused a well-formed %v request as malformed", r.Kind)
	} else if !reflect.DeepEqual(*reply, want) {
		a.c.report(p, id, "SessionOnce", "refusal-with-result", "refused a malformed %v request with the reply %+v, not %+v", r.Kind, *reply, want)
	}
}

// checkBoundedPoll checks that a poll ends with the record that reaches its size limit.
func (a *Audit) checkBoundedPoll(p *reference, id int, d *delivery, reply *op.Reply) {
	size, at := 0, reply.Position
	for i, record := range reply.Records {
		if size >= int(d.req.MaxBytes) || i == int(d.req.Max) {
			a.c.report(p, id, "NoHiddenFresh", "poll-exceeds-limit",
				"a poll of at most %d records and %d bytes went on after %d records and %d bytes", d.req.Max, d.req.MaxBytes, i, size)
			return
		}
		if p.incarnation == 0 || p.incarnation == at.Incarnation {
			a.c.checkPayload(p, id, at, record.Payload)
		}
		size += len(record.Payload)
		at.Offset++
	}
	short := size < int(d.req.MaxBytes) && reply.Count < d.req.Max && at.Generation == d.then.gen && at.Offset < d.then.end
	if short || int(reply.Count) != len(reply.Records) {
		a.c.report(p, id, "NoHiddenFresh", "poll-ends-early",
			"a poll of at most %d records and %d bytes counted %d and returned %d records of %d bytes from %v", d.req.Max, d.req.MaxBytes, reply.Count, len(reply.Records), size, d.then)
	}
}

func (a *Audit) wellFormed(r *op.Request) bool {
	switch {
	case r.Kind == op.Purge && a.intents:
		return r.Intent > 0
	case r.Kind == op.NewIncarnation, r.Kind == op.Append && len(r.Payloads) == 0, r.Kind == op.Poll && r.Max == 0:
		return false
	}
	return (r.Session == 0) == (r.Sequence == 0)
}

// Ticked is called by the simulator on each tick of a replica's clock. It checks liveness: an idle leader
// must have proposed every pending purge and answered every write. It implements sim.Auditor.
func (a *Audit) Ticked(at int64, id int, part op.Partition, m Subject, intents []meta.Intent, hindered bool) {
	c, p, v := a.c, a.c.parts[part], m.View()
	c.now = at
	o := a.follow(id, part, m, &v)
	if !p.concerns(&v) {
		return
	}
	pending := a.checkIntents(p, id, m, &v, intents)
	if o.leader == nil || hindered || !v.Idle || v.Facts.Applied != v.Last {
		return
	}
	if x, ok := m.(interface{ TransfersLeadership() bool }); pending == 0 || ok && x.TransfersLeadership() {
		o.idleTicks = 0
	} else {
		o.idleTicks++
		if o.idleTicks == maxIdleTicks {
			c.report(p, id, "PurgeEventuallyApplied", "intent-not-proposed", "leads and is idle, but does not propose the purge of intent %d", pending)
		}
	}
	for _, d := range o.unanswered {
		if r := d.req; r.Mutates() && r.Intent <= v.Facts.Settled && (r.Incarnation == 0 || r.Incarnation == v.Incarnation) && r.Partition == part {
			c.report(p, id, "NoStuckReplica", "write-not-answered", "leads and is idle, but has not answered a %v request of its term", r.Kind)
		}
	}
}

// checkIntents checks that a replica has not forgotten any pending purge that the metadata plane
// sent it, even after a snapshot install or a rejoin. It returns the generation of the newest
// pending purge, or 0 if there is none.
func (a *Audit) checkIntents(p *reference, id int, m Subject, v *replica.View, given []meta.Intent) (pending op.Generation) {
	x, ok := m.(interface{ Intents() []replica.Intent })
	settled := v.Facts.Settled
	p.replicas[id].noteSettled(v)
	if v.Member != uint64(id) {
		settled = p.replicas[id].settled // the member that it replaced may have settled later intents
	}
	if !ok || len(given) == 0 || given[len(given)-1].Generation <= settled {
		return 0
	}
	known := x.Intents()
	for _, want := range given {
		same := func(in replica.Intent) bool {
			return in.Generation == want.Generation && sameCondition(in.Expected, want.Expected) && (in.Expected == nil || in.Previous == want.Previous)
		}
		if want.Generation > settled && !slices.ContainsFunc(known, same) {
			a.c.report(p, id, "PurgeEventuallyApplied", "intent-forgotten",
				"has forgotten or changed the purge intent %d, and has settled only %d", want.Generation, v.Facts.Settled)
		}
	}
	return given[len(given)-1].Generation
}

func sameCondition(a, b *op.Position) bool { return a == b || a != nil && b != nil && *a == *b }

// Unanswered looks for a request that a leader accepted in its current term and has not answered.
// It returns a description of one, or "" if there is none. The callback must return the replica of
// a partition that is running on a machine, or nil.
func (a *Audit) Unanswered(live func(id, part int) Subject) string {
	if o := a.Obstacle(live); o != nil {
		return o.Text
	}
	return ""
}

// Obstacle is like Unanswered, but returns the request and its leader, or nil.
func (a *Audit) Obstacle(live func(id, part int) Subject) *sim.Obstacle {
	for part, list := range a.owed {
		for id, o := range list {
			if len(o.unanswered) > 0 && o.leader == live(id, part) {
				return &sim.Obstacle{
					Check: "request-not-answered", Replica: id, Partition: op.Partition(part), Request: o.unanswered[0].req,
					Text: fmt.Sprintf("replica %d leads partition %d, but has not answered a %v request of its term", id, part, o.unanswered[0].req.Kind),
				}
			}
		}
	}
	return nil
}

// LostData implements sim.Auditor. It reports a violation when a replica has lost data although no
// fault damaged its disk. Clients would not notice, because the other replicas still have the data.
func (a *Audit) LostData(at int64, id int, part op.Partition, reason error) {
	const text = "lost data on a disk that no fault has damaged: %v"
	if a.c.now = at; part == meta.OwnPartition {
		a.reportPlane(id, "AckDurable", "data-lost-on-sound-disk", text, reason)
	} else {
		a.c.report(a.c.parts[part], id, "AckDurable", "data-lost-on-sound-disk", text, reason)
	}
}

// Forced implements sim.Auditor; see Checker.Forced.
func (a *Audit) Forced(part op.Partition) { a.c.Forced(part) }

// Rebuilt is called before an operator replaces a replica with a new Raft member. That discards
// data which the replica had fsynced, so the checker stops treating the loss of such data from a
// disk as a violation. It implements sim.Auditor.
func (a *Audit) Rebuilt() { a.c.sound = false }
