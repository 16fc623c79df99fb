// Package session makes client retries idempotent.
//
// A client registers a session and numbers its mutations. The table remembers the
// number and the reply of each session's last mutation, so a retry gets the
// original reply and is not executed again. The records of a poll are not kept: a
// retried poll reads the same range again, or finds that it is gone. Another request
// with the same number is refused; see fingerprint.go.
//
// An idempotent Kafka producer (op.Batch) has an entry too, which its first batch creates.
// It may have several batches in flight, so its rules are stricter; see producer.go. Its
// retries are recognized even after its eviction; see evicted.go. An evicted session needs no such
// record, because all its requests are rejected.
//
// The table is replicated state. Only committed ops change it, in log order, so
// every replica holds the same table and evicts the same sessions. It is stored in
// checkpoints, travels in snapshots and survives purges.
package session

import (
	"fmt"
	"slices"

	"purgelab/model/op"
)

// Entry is the state of one client session or one Kafka producer in a Table. Checkpoints store it as
// encoding.go describes.
type Entry struct {
	ID       op.Session
	Sequence op.Sequence // of the last mutation; 0 before the first
	Reply    op.Reply    // to the last mutation
	LastUsed op.Number   // op of the last mutation, or of the registration

	request  uint64    // Fingerprint of the last mutation; 0 if a release without fingerprints saved the entry
	producer *producer // if not nil, Sequence and Reply are unused

	encoded []byte // cached encoding; nil after a change
	index   int    // in Table.entries, as of the last Table.Append
}

// Table holds a bounded number of client sessions and Kafka producers, to recognize their retries.
type Table struct {
	limit   int
	entries []*Entry // in order of registration
	byID    map[op.Session]*Entry

	byProducer map[int64]*Entry
	evicted    records

	// encoded is the encoding of the first len(ends) entries, none of which has changed
	// since; ends[i] is where that of entry i ends.
	encoded []byte
	ends    []int
}

// NewTable returns an empty table for at most limit sessions.
func NewTable(limit int) *Table {
	return &Table{limit: limit, byID: map[op.Session]*Entry{}, byProducer: map[int64]*Entry{}}
}

// Restore rebuilds a table from the result of Entries.
func Restore(entries []*Entry, limit int) (*Table, error) {
	t := NewTable(limit)
	t.entries = entries
	for i, e := range entries {
		if e == nil {
			return nil, fmt.Errorf("session table: entry %d is null", i)
		}
		t.index(e)
	}
	return t, nil
}

// Entries returns the sessions in order of registration. The caller must not modify
// them.
func (t *Table) Entries() []*Entry { return t.entries }

// Register opens a client session, which is used to deduplicate the client's retried writes, and
// returns its ID. The ID is derived from the op that asked for the session: op n of incarnation i.
func (t *Table) Register(i op.Incarnation, n op.Number) op.Session {
	id := op.NewSession(i, n)
	t.add(&Entry{ID: id, LastUsed: n})
	return id
}

// add inserts an entry. If the table is full, it evicts the least recently used entry,
// which takes time linear in the limit.
func (t *Table) add(e *Entry) {
	if len(t.entries) >= t.limit {
		oldest := 0
		for i, e := range t.entries {
			if e.LastUsed < t.entries[oldest].LastUsed {
				oldest = i
			}
		}
		if evicted := t.entries[oldest]; evicted.producer != nil {
			delete(t.byProducer, evicted.producer.ID)
			t.remember(*evicted.producer)
		} else {
			delete(t.byID, evicted.ID)
		}
		t.invalidate(oldest)
		t.entries = slices.Delete(t.entries, oldest, oldest+1)
	}
	t.entries = append(t.entries, e)
	t.index(e)
}

func (t *Table) index(e *Entry) {
	if e.producer != nil {
		t.byProducer[e.producer.ID] = e
	} else {
		t.byID[e.ID] = e
	}
}

// Status says whether a client's request is new and may be executed, is a retry, or is rejected.
type Status uint8

const (
	// Fresh requests are executed. A request without a session or producer is always fresh.
	Fresh Status = iota
	// Retry is a repeat of the session's last mutation, or of a producer's recent batch.
	Retry
	// Rejected requests name an unknown session, have the wrong sequence number, or differ from their original.
	Rejected
)

// Check classifies a write as new (Fresh), a duplicate (Retry) or invalid (Rejected), by its session and
// sequence number. Only a new write may be executed. For the others, the client gets the returned reply.
func (t *Table) Check(req *op.Request) (Status, op.Reply) {
	if Idempotent(req) {
		return t.checkBatch(req)
	}
	if req.Session == 0 {
		return Fresh, op.Reply{}
	}
	var reply op.Reply
	switch e := t.byID[req.Session]; {
	case e == nil:
		reply.Code = op.SessionExpired
	case req.Sequence < e.Sequence:
		reply.Code = op.StaleSequence
	case req.Sequence == e.Sequence && e.request != 0 && e.request != Fingerprint(req):
		reply.Code = op.StaleSequence
	case req.Sequence == e.Sequence:
		return Retry, e.Reply
	default:
		return Fresh, op.Reply{}
	}
	if req.Kind == op.DeleteRecords {
		reply.Position.Offset = -1
	}
	return Rejected, reply
}

// Record remembers the reply to a mutation that was executed as op n.
func (t *Table) Record(n op.Number, req *op.Request, reply op.Reply) {
	if Idempotent(req) {
		t.recordBatch(n, req, reply)
	} else if e := t.byID[req.Session]; e != nil {
		e.Sequence, e.Reply, e.request = req.Sequence, reply, Fingerprint(req)
		t.touch(e, n)
	}
}
