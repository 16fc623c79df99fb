package invariant

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"sort"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// This file is a model of the session table. It follows the committed ops, predicts which of them
// are executed and the replies to the others, and keeps every version of each entry. It thus
// finds a mistake that all replicas share, and one that no client happens to run into.

// batchWindow is the number of batches that a replica remembers of each producer.
const batchWindow = 5

// executed holds the request in a log entry, and the reply that the first replica to apply it computed.
type executed struct {
	req   *op.Request
	reply op.Reply
	by    int // the replica that first executed it
}

// owner is the key of an entry in the session table: a session, or a Kafka producer if session is 0.
type owner struct {
	session  op.Session
	producer int64
}

func (o owner) String() string {
	if o.session == 0 {
		return fmt.Sprintf("producer %d", o.producer)
	}
	return fmt.Sprintf("session %d", o.session)
}

// entry is one version of the deduplication state of a client session or a Kafka producer. It is
// valid from the log index of the request that produced it, which is in the field "used".
type entry struct {
	used     op.Number
	evicted  bool
	sequence op.Sequence
	reply    op.Reply
	request  *op.Request // the one that got reply
	epoch    int16
	batches  []replica.ProducerBatch
}

func (e entry) String() string {
	if e.batches != nil {
		return fmt.Sprintf("(epoch %d, batches %v, last used by op %d)", e.epoch, e.batches, e.used)
	}
	return fmt.Sprintf("(sequence %d, reply %s, last used by op %d)", e.sequence, describe(&e.reply), e.used)
}

func describe(r *op.Reply) string {
	return fmt.Sprintf("%v at %v, timestamp %d, count %d, offsets [%d, %d)", r.Code, r.Position, r.Timestamp, r.Count, r.Start, r.End)
}

func sameReply(a, b *op.Reply) bool {
	return a.Code == b.Code && a.Position == b.Position && a.Timestamp == b.Timestamp && a.Count == b.Count &&
		a.Start == b.Start && a.End == b.End && a.Session == b.Session
}

// tableModel is an independent model of a partition's session table, which deduplicates retries. It
// covers the log up to index len(sizes)-1.
type tableModel struct {
	versions  map[owner][]entry
	recency   []owner // owners of the current entries, least recently used first
	sizes     []int   // table size after each op
	timestamp op.Timestamp
}

// at returns the state of a session or producer after log entry n.
func (t *tableModel) at(o owner, n op.Number) (entry, bool) {
	list := t.versions[o]
	i := sort.Search(len(list), func(i int) bool { return list[i].used > n })
	if i == 0 || list[i-1].evicted {
		return entry{}, false
	}
	return list[i-1], true
}

// sizeAt returns the number of entries after log entry n.
func (t *tableModel) sizeAt(n op.Number) (size int) {
	for o := range t.versions { //purgelab:unordered only a sum is taken
		if _, ok := t.at(o, n); ok {
			size++
		}
	}
	return size
}

func (t *tableModel) put(o owner, e entry, limit int) {
	for i, x := range slices.Backward(t.recency) {
		if x == o {
			t.recency = slices.Delete(t.recency, i, i+1)
			break
		}
	}
	t.recency = append(t.recency, o)
	t.versions[o] = append(t.versions[o], e)
	if len(t.recency) > limit {
		oldest := t.recency[0]
		t.recency, t.versions[oldest] = t.recency[1:], append(t.versions[oldest], entry{used: e.used, evicted: true})
	}
}

// predict returns the expected reply if the request in log entry n must not be executed, for
// example because it is a duplicate. Otherwise it returns nil.
func (t *tableModel) predict(n op.Number, r *op.Request) *op.Reply {
	if b := r.Batch; b != nil && b.Producer >= 0 {
		e, known := t.at(owner{producer: b.Producer}, n)
		return predictBatch(b, len(r.Payloads), &e, known)
	}
	e, known := t.at(owner{session: r.Session}, n)
	refusal := op.Reply{Code: op.SessionExpired}
	switch {
	case r.Session == 0 || known && r.Sequence > e.sequence:
		return nil
	case known && r.Sequence == e.sequence && isRetry(*e.request, *r):
		return &e.reply
	case known:
		refusal.Code = op.StaleSequence
	}
	if r.Kind == op.DeleteRecords {
		refusal.Position.Offset = -1
	}
	return &refusal
}

// isRetry reports whether two requests differ at most in the partition that they are addressed to.
func isRetry(first, again op.Request) bool {
	again.Partition, again.Incarnation = first.Partition, first.Incarnation
	return reflect.DeepEqual(first, again)
}

// predictBatch returns the expected reply if a Kafka producer's batch must not be appended, and
// otherwise nil. The comment of op.Batch states the rules.
func predictBatch(b *op.Batch, count int, e *entry, known bool) *op.Reply {
	switch {
	case !known && (b.Sequence == 0 || b.Resume), known && b.Epoch > e.epoch && b.Sequence == 0:
		return nil
	case !known:
		return &op.Reply{Code: op.SessionExpired}
	case b.Epoch < e.epoch:
		return &op.Reply{Code: op.StaleSequence}
	case b.Epoch > e.epoch:
		return &op.Reply{Code: op.Mismatch}
	}
	var next int64
	for _, old := range e.batches {
		if old.Sequence == b.Sequence && int(old.Count) == count {
			return &op.Reply{Position: old.Position, Timestamp: old.Timestamp, Start: -1}
		}
		next = (int64(old.Sequence) + int64(old.Count)) % (math.MaxInt32 + 1)
	}
	if int64(b.Sequence) == next {
		return nil
	}
	return &op.Reply{Code: op.Mismatch}
}

// Executed is called when a replica applies log entry n. It checks that the entry's request is well
// formed, was not refused and is deduplicated correctly, and that all replicas compute the same
// reply. It implements sim.Auditor.
func (a *Audit) Executed(id int, part op.Partition, i op.Incarnation, n op.Number, r *op.Request, reply op.Reply) {
	c, p := a.c, a.c.parts[part]
	if p.incarnation != 0 && p.incarnation != i {
		return
	}
	c.during = occasion{action: observe.Materialize}
	defer c.leave()
	f := p.opRecord(n)
	if f.executed != nil {
		if !sameReply(&f.executed.reply, &reply) {
			c.report(p, id, "HistoryAgreement", "reply-differs",
				"the reply to op %d is %s, but replica %d had computed %s", n, actual(describe(&reply)), f.executed.by, expected(describe(&f.executed.reply)))
		}
		return
	}
	f.executed = &executed{new(*r), reply, id}
	if !a.wellFormed(r) {
		c.report(p, id, "SessionOnce", "malformed-op", "op %d is a malformed %v request", n, r.Kind)
	}
	if m := c.promised[part][id].subject; r.Kind == op.Register && m != nil && n > m.View().Base && reply.Session != op.NewSession(i, n) {
		c.report(p, id, "IncarnationIsolation", "session-number-reusable",
			"op %d of incarnation %d registered session %d, a number that another incarnation may use", n, i, reply.Session)
	}
	if x := a.copiesOf(part, r); x != nil && !x.executedAs(n) {
		c.report(p, id, "SessionOnce", "refused-request-executed",
			"op %d is a request that was refused, or is in the log more often than it was delivered", n)
	}
	a.advance(p, id)
}

// advance brings the checker's model of the deduplication sessions up to date, by replaying in order the
// log entries that replicas have applied. It stops at the first entry whose result it does not know. If
// that entry was applied only in an earlier incarnation, the model stays there for good.
func (a *Audit) advance(p *reference, id int) {
	t := &p.table
	if t.versions == nil {
		t.versions, t.sizes = map[owner][]entry{}, []int{0, 0}
	}
	for n := op.Number(len(t.sizes)); int(n) < len(p.ops); n++ {
		f := &p.ops[n]
		if f.executed != nil {
			a.execute(p, id, n, f)
		} else if f.term == 0 || f.asks != 0 && !(f.asks == op.Purge && a.intents) {
			return
		}
		t.sizes = append(t.sizes, len(t.recency))
	}
}

// execute checks that log entry n was deduplicated correctly: a new request must take effect, and a
// retry must not. It predicts the result with the checker's own model of the client sessions, and
// then updates that model.
func (a *Audit) execute(p *reference, id int, n op.Number, f *opRecord) {
	c, t, r, reply := a.c, &p.table, f.executed.req, f.executed.reply
	if r.Kind == op.Register {
		if _, used := t.versions[owner{session: reply.Session}]; used || reply.Session.Op() != n {
			c.report(p, id, "SessionOnce", "session-number-in-use",
				"op %d registered session %d, a number that is in use or belongs to another op", n, reply.Session)
		}
		t.put(owner{session: reply.Session}, entry{used: n}, a.sessions)
		return
	}
	if want := t.predict(n, r); want != nil {
		if !sameReply(want, &reply) || f.did.kind != "other" {
			c.report(p, id, "SessionOnce", "duplicate-executed",
				"op %d must have no effect and the reply %s, but had the effect %v and the reply %s", n, expected(describe(want)), f.did, actual(describe(&reply)))
		}
		return
	}
	if reply.Code == op.SessionExpired || reply.Code == op.StaleSequence || r.Kind == op.Append && f.did.kind != "append" {
		c.report(p, id, "SessionOnce", "next-request-not-executed",
			"op %d was not executed, although it was next in its sequence; the reply was %s", n, describe(&reply))
		return
	}
	b := r.Batch
	if b != nil && (reply.Timestamp != max(b.Timestamp, t.timestamp) || reply.Start != f.after.start) {
		c.report(p, id, "HistoryAgreement", "batch-reply-differs",
			"op %d is a batch that must get timestamp %d and start offset %d, but had the reply %s", n, max(b.Timestamp, t.timestamp), f.after.start, describe(&reply))
	}
	if r.Kind == op.Append {
		t.timestamp = reply.Timestamp
	}
	switch {
	case b != nil && b.Producer >= 0:
		var kept []replica.ProducerBatch
		if old, _ := t.at(owner{producer: b.Producer}, n); old.epoch == b.Epoch {
			kept = old.batches[max(0, len(old.batches)+1-batchWindow):]
		}
		added := replica.ProducerBatch{Sequence: b.Sequence, Count: int32(len(r.Payloads)), Position: reply.Position, Timestamp: reply.Timestamp}
		t.put(owner{producer: b.Producer}, entry{used: n, epoch: b.Epoch, batches: append(slices.Clip(kept), added)}, a.sessions)
	case r.Session != 0:
		t.put(owner{session: r.Session}, entry{used: n, sequence: r.Sequence, reply: reply, request: r}, a.sessions)
	}
}

// checkTable compares a replica's session table with the model's table at n, the replica's applied
// log index.
func (a *Audit) checkTable(p *reference, id int, m Subject, n op.Number) {
	a.advance(p, id)
	x, ok := m.(*replica.Replica)
	if !ok || int(n) >= len(p.table.sizes) {
		return
	}
	size := 0
	compare := func(o owner, got entry) {
		size++
		switch want, ok := p.table.at(o, n); {
		case !ok:
			a.c.report(p, id, "SessionOnce", "session-not-evicted", "after op %d the session table has %v, which was evicted or never added", n, o)
		case got.used != want.used || got.sequence != want.sequence || got.epoch != want.epoch || !sameReply(&got.reply, &want.reply) || !slices.Equal(got.batches, want.batches):
			a.c.report(p, id, "SessionOnce", "session-differs",
				"after op %d the session table has %v as %v, but the ops leave it as %v", n, o, actual(got), expected(want))
		}
	}
	x.Sessions(func(s op.Session, last op.Sequence, reply *op.Reply, used op.Number) {
		if s != 0 {
			compare(owner{session: s}, entry{used: used, sequence: last, reply: *reply})
		}
	})
	x.Producers(func(producer int64, epoch int16, batches []replica.ProducerBatch, used op.Number) {
		compare(owner{producer: producer}, entry{used: used, epoch: epoch, batches: batches})
	})
	if want := p.table.sizes[n]; size != want {
		a.c.report(p, id, "SessionOnce", "session-count-differs",
			"after op %d the session table has %d entries, but the ops leave %d", n, actual(size), expected(want))
	}
}
