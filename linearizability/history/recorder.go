package history

import (
	"fmt"
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// Recorder collects the events of a run in the order in which they happen. Each event gets a
// unique time: the clock in milliseconds times 1000, or the previous event's time plus 1 if
// that is greater. A Recorder is not safe for concurrent use.
type Recorder struct {
	events []Event
	last   int64
	open   map[int]pendingOp
	spill  *spill // nil unless Spill was called
}

type pendingOp struct {
	kind      op.Kind
	partition op.Partition
	again     bool
}

// Grow makes room for n more events.
func (r *Recorder) Grow(n int) { r.events = slices.Grow(r.events, n) }

// Invoke records that a process sends a request. The caller must not modify the request
// afterwards. Invoke panics if the process already has an operation in progress.
func (r *Recorder) Invoke(process int, now int64, req *op.Request) {
	if o, busy := r.open[process]; busy {
		panic(fmt.Sprintf("history: process %d invokes %s before its %s has completed", process, req.Kind, o.kind))
	}
	if r.open == nil {
		r.open = map[int]pendingOp{}
	}
	r.open[process] = pendingOp{kind: req.Kind, partition: req.Partition}
	r.add(now, Event{Process: process, Type: Invoke, Kind: req.Kind, Partition: req.Partition, Request: req})
}

// Again records that the process sent another copy of its request.
func (r *Recorder) Again(process int) {
	if o, ok := r.open[process]; ok {
		o.again = true
		r.open[process] = o
	}
}

// Answer records the reply that completes a request, normally as an "ok" event. An error such as
// NotLeader, which means only that the request had no effect, is recorded as a "fail" event. Do not
// pass such an error if an earlier attempt of the request may have taken effect.
func (r *Recorder) Answer(process int, now int64, reply *op.Reply) {
	e := Event{Process: process, Type: OK, Reply: reply}
	if !Judged(reply.Code) {
		e.Type = Fail
	}
	r.complete(now, e)
}

// Accept records the reply to an asynchronous purge: one that the metadata plane has committed, but
// the partition has not yet applied. The purge may take effect at any later time, and its result
// must then match the reply.
func (r *Recorder) Accept(process int, now int64, reply *op.Reply) {
	r.complete(now, Event{Process: process, Type: OK, Reply: reply, Accepted: true, Intent: reply.Position.Generation})
}

// Fail records that the request had no effect and never will.
func (r *Recorder) Fail(process int, now int64, note string) {
	r.complete(now, Event{Process: process, Type: Fail, Note: note})
}

// Unknown records that the client gave up without learning the outcome. For a purge, intent is the
// generation that was assigned to the request if the client learned it. Otherwise it is 0.
func (r *Recorder) Unknown(process int, now int64, intent op.Generation, note string) {
	r.complete(now, Event{Process: process, Type: Info, Intent: intent, Note: note})
}

// Last returns the index of the most recent event in Events.
func (r *Recorder) Last() int { return len(r.events) - 1 }

// Settle records the eventual outcome of a purge that got no reply. The purge's "info" event is
// r.Events()[place]. The intent argument is the generation that the purge was assigned. If it is 0,
// the purge never committed, and its event becomes a "fail".
func (r *Recorder) Settle(place int, intent op.Generation) {
	e := &r.events[place]
	if e.Type != Info || e.Kind != op.Purge {
		panic(fmt.Sprintf("history: event %d is the %s of a %s, not the info of a purge", place, e.Type, e.Kind))
	}
	if e.Intent = intent; intent == 0 {
		e.Type = Fail
	}
}

// Events returns the recorded events. The slice is shared with the recorder.
func (r *Recorder) Events() []Event { return r.events }

// Operations returns the operations recorded so far, by pairing each invocation with its completion.
func (r *Recorder) Operations() ([]operation.Op, error) { return Operations("history", r.events) }

func (r *Recorder) complete(now int64, e Event) {
	o, ok := r.open[e.Process]
	if !ok {
		panic(fmt.Sprintf("history: process %d completes an operation that it did not invoke", e.Process))
	}
	delete(r.open, e.Process)
	e.Kind, e.Partition, e.Again = o.kind, o.partition, o.again
	r.add(now, e)
}

func (r *Recorder) add(now int64, e Event) {
	r.last = max(r.last+1, now*1000)
	e.Time = r.last
	if r.spill == nil || !r.spill.take(e) {
		r.events = append(r.events, e)
	}
}
