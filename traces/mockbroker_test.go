package traces

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/model/op"
)

// A mockBroker writes the trace of a group of three in which replica 1 applies what it is told to, and replica 2 only fsyncs. The states in its events
// follow from the effects, so a false effect is the only fault of its trace.
type mockBroker struct {
	design     *design
	events     []observe.Event
	applied    op.Number
	generation op.Generation
	intent     op.Generation // under reset-record
	start, end op.Offset
	bookmark   op.Offset // of mockKey
}

const (
	mockKey     = "consumer-1"
	mockSession = 7
)

// newMockBroker returns a broker with a session, six messages and a bookmark at offset 0. The last applied op is 4.
func newMockBroker(d *design) *mockBroker {
	b := &mockBroker{design: d, applied: firstOp}
	boot := observe.Event{Action: Boot, Kind: "none", Front: firstOp}
	if d.resets {
		boot.Last = firstOp
	}
	b.emit(boot)
	b.emitAt(2, boot)
	b.emit(observe.Event{Action: Serve})
	b.run(registration(mockSession))
	b.refill(6)
	return b
}

func registration(session uint64) observe.Event {
	return observe.Event{Kind: "other", Request: observe.Request{Does: observe.Register, Session: session}}
}

// refill is another client, which appends messages and sets the bookmark to 0.
func (b *mockBroker) refill(count int) {
	b.run(observe.Event{Kind: "append", Count: count})
	b.run(observe.Event{Kind: "store", Key: mockKey})
}

// run commits a request and gives it its effect, without a reply.
func (b *mockBroker) run(q observe.Event) { b.settle(q, true) }

// settle commits a request, which takes effect or not, without a reply.
func (b *mockBroker) settle(q observe.Event, takesEffect bool) {
	n := b.commit(q)
	b.apply(n, q, takesEffect)
	b.loseReply(n, q)
}

func (b *mockBroker) emit(e observe.Event) { b.emitAt(1, e) }

func (b *mockBroker) emitAt(replica int, e observe.Event) {
	e.Replica = replica
	if !e.Action.Stateless() {
		e.Applied, e.Start, e.End = b.applied, b.start, b.end
		if e.Generation == 0 {
			e.Generation = b.generation
		}
	}
	b.events = append(b.events, e)
}

// commit returns the op of request q, or 0 for a purge that needs only an intent.
func (b *mockBroker) commit(q observe.Event) op.Number {
	if b.design.resets && q.Kind == "purge" {
		if q.Generation > b.intent && !q.Request.Expected.Set { // the design refuses a condition
			b.intent = q.Generation
			b.emit(observe.Event{Action: RequestPurge, Generation: q.Generation})
		}
		return 0
	}
	q.Action, q.Op, q.Term = Commit, b.applied+1, 1
	if b.design.resets {
		b.emit(observe.Event{Action: Journal, Op: q.Op, Last: q.Op})
	}
	for replica := 1; replica <= 2; replica++ {
		b.emitAt(replica, observe.Event{Action: observe.JournalSync, Op: q.Op, Term: q.Term})
	}
	b.emit(q)
	return q.Op
}

// effectOf returns what request q does if it is executed now.
func (b *mockBroker) effectOf(q observe.Event) observe.Event {
	e := observe.Event{Kind: q.Kind, Key: q.Key, Offset: q.Offset, Count: q.Count}
	switch {
	case q.Kind == "append":
		e.Offset = b.end
	case q.Kind == "advance" && q.Offset == -1:
		e.Offset = b.end
	case q.Request.Does == observe.Poll:
		e = observe.Event{Kind: "store", Key: q.Request.Key, Offset: b.bookmark + op.Offset(q.Request.Max)}
	}
	return e
}

func (b *mockBroker) apply(n op.Number, q observe.Event, takesEffect bool) {
	switch {
	case q.Kind == "purge" && takesEffect:
		b.purge(n, q.Generation)
	case q.Kind == "purge" && n != 0:
		b.applied = n
		b.emit(observe.Event{Action: PurgeDuplicate, Op: n, Generation: max(q.Generation, b.generation)})
	case q.Kind == "purge":
	case takesEffect:
		b.materialize(n, b.effectOf(q))
	default:
		b.materialize(n, observe.Event{Kind: "other"})
	}
}

func (b *mockBroker) materialize(n op.Number, e observe.Event) {
	switch e.Kind {
	case "append":
		b.end += op.Offset(e.Count)
	case "store":
		b.bookmark = e.Offset
	case "delete":
		b.bookmark = -1
	case "advance":
		b.start = e.Offset
	}
	b.applied, e.Action, e.Op = n, Materialize, n
	b.emit(e)
}

func (b *mockBroker) purge(n op.Number, g op.Generation) {
	before, after := []observe.Action{PurgeBegin, PurgeSwitch}, []observe.Action{PurgeComplete}
	if b.design.resets {
		n = b.applied
		before = []observe.Action{ResetFrontier, UnlinkSegments, SyncSegments}
		after = []observe.Action{ResetRecord, UnlinkBookmarks, SyncBookmarks, PurgeComplete}
	}
	for _, a := range before {
		b.emit(observe.Event{Action: a, Op: n, Generation: g})
	}
	b.applied, b.generation, b.start, b.end, b.bookmark = n, g, 0, 0, -1
	for _, a := range after {
		b.emit(observe.Event{Action: a, Op: n, Generation: g})
	}
}

// acknowledgement returns the reply that request q gets if it is executed now.
func (b *mockBroker) acknowledgement(q observe.Event) observe.Event {
	e := b.effectOf(q)
	e.Action = Reply
	switch {
	case q.Request.Does == observe.Poll:
		return observe.Event{Action: Reply, Kind: observe.Poll, Offset: b.bookmark + 1, Count: int(q.Request.Max)}
	case q.Request.Does == observe.Register:
		e.Kind, e.Request.Session = observe.Register, q.Request.Session
	case q.Kind == "purge":
		e.Generation = q.Generation
	case q.Kind == "store":
		e.Offset = 0
	}
	return e
}

var refusal = observe.Event{Action: Reply, Kind: "other"}

// send sends the reply to op n.
func (b *mockBroker) send(n op.Number, reply observe.Event) {
	reply.Op = n
	b.emit(reply)
}

func (b *mockBroker) loseReply(n op.Number, q observe.Event) {
	e := observe.Event{Action: NoReply, Op: n}
	if n == 0 {
		e.Generation = q.Generation
	}
	b.emit(e)
}

// text returns the trace with the version and the session limit of h.
func (b *mockBroker) text(t *testing.T, h Header) []byte {
	var out bytes.Buffer
	h.Design, h.Replicas, h.Partitions = b.design.name, 3, 1
	w := NewWriter(&out, h)
	for _, e := range b.events {
		w.Observe(e)
	}
	for _, e := range w.Unanswered() {
		w.Observe(e)
	}
	require.NoError(t, w.Close())
	return out.Bytes()
}

func (b *mockBroker) trace(t *testing.T, name string, h Header) *Trace {
	trace, err := Read(bytes.NewReader(b.text(t, h)), name)
	require.NoError(t, err)
	return trace
}
