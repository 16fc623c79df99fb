package traces

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"

	"purgelab/impl/observe"
	"purgelab/model/op"
)

// Writer writes a trace. It is an observe.Sink, so a replica or a simulator can write to it directly.
// Close returns the first error.
//
// Every replica emits a Commit event for each committed op that it processes, and does so again after
// a restart. Writer omits such a duplicate if it equals the last Commit written for that op.
type Writer struct {
	out         *bufio.Writer
	enc         *json.Encoder
	seen        map[committed]observe.Event
	incarnation map[op.Partition]int // the current incarnation of each partition
	version     int
	absent      op.Offset // see Header.absent
	unanswered  *unanswered
	time        int64 // of the last event
	n           int
	err         error
}

type committed struct {
	partition op.Partition
	op        op.Number
}

// NewWriter writes the header h and returns a Writer for the events. A zero h.Version selects
// ExactVersion. The Writer leaves out what that version lacks, and in version 1 gives offset 0 to the replies that found nothing.
func NewWriter(w io.Writer, h Header) *Writer {
	h.Format, h.Version = Format, cmp.Or(h.Version, ExactVersion)
	out := bufio.NewWriterSize(w, 64<<10)
	enc := json.NewEncoder(out)
	enc.SetEscapeHTML(false)
	t := &Writer{out: out, enc: enc, version: h.Version, absent: h.absent(), seen: map[committed]observe.Event{}, incarnation: map[op.Partition]int{}}
	t.unanswered = newUnanswered()
	t.err = enc.Encode(h)
	return t
}

// ContinueWriter returns a Writer for appending events to the existing trace previous. It writes only
// the new events to w, without a header.
func ContinueWriter(w io.Writer, previous *Trace) *Writer {
	t := NewWriter(io.Discard, previous.Header)
	for _, l := range previous.Lines {
		t.Observe(l.Event)
	}
	t.out.Reset(w)
	return t
}

// Observe writes event e to the trace. Every replica reports the commit of each op, so Observe skips
// a Commit event if it has already written an identical one for that op.
func (t *Writer) Observe(e observe.Event) {
	if t.err != nil {
		return
	}
	if e.Action == NewIncarnation && e.Count > t.incarnation[e.Partition] {
		// The new incarnation reuses the op numbers above its base.
		t.incarnation[e.Partition] = e.Count
		maps.DeleteFunc(t.seen, func(c committed, _ observe.Event) bool { return c.partition == e.Partition && c.op > e.Op })
	}
	if t.version < firstVersion(e) {
		return
	}
	if t.version < RequestVersion {
		e.Request = observe.Request{}
	}
	if e.Action == Commit {
		at, what := committed{e.Partition, e.Op}, commitIdentity(e)
		if t.seen[at] == what {
			return
		}
		t.seen[at] = what
	}
	if isLookup(e) && e.Offset == -1 {
		e.Offset = t.absent
	}
	if t.err = t.enc.Encode(e); t.err == nil {
		t.n++
		t.time = e.Time
		t.unanswered.follow(Line{Number: t.n, Event: e})
	}
}

// commitIdentity returns the fields of a Commit event on which all replicas must agree.
func commitIdentity(e observe.Event) observe.Event {
	return observe.Event{Action: e.Action, Op: e.Op, Term: e.Term, Kind: e.Kind, Generation: commitGeneration(e), Key: e.Key, Offset: e.Offset, Count: e.Count, Request: e.Request}
}

// commitGeneration returns the target generation if Commit event e is for a purge, and 0 otherwise.
// For other ops, e.Generation is only the current generation of the reporting replica. That can
// differ between replicas, so it must be ignored when their Commit events are compared.
func commitGeneration(e observe.Event) op.Generation {
	if e.Kind == "purge" {
		return e.Generation
	}
	return 0
}

// Count returns how many of the given events a Writer would write to a trace. That can be fewer than
// len(events), because the commit of an op is written only once, however many replicas report it.
func Count(events []observe.Event) int {
	w := NewWriter(io.Discard, Header{})
	for _, e := range events {
		w.Observe(e)
	}
	return w.Len()
}

// Len is the number of events written.
func (t *Writer) Len() int { return t.n }

// Close flushes the buffered events and returns the first error that the Writer met. The underlying
// writer stays open.
func (t *Writer) Close() error {
	if t.err == nil {
		t.err = t.out.Flush()
	}
	if t.err != nil {
		return fmt.Errorf("traces: write: %w", t.err)
	}
	return nil
}
