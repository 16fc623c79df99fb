package foreign

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"purgelab/linearizability/history"
	"purgelab/linearizability/internal/fields"
	"purgelab/linearizability/internal/form"
	"purgelab/linearizability/internal/jsonl"
	"purgelab/model/operation"
)

// jsonLine reads an event of the purgelab format.
//
// A file need not be sorted, so calls and replies are paired only after all lines are read. Until
// then, a reply is stored in the operation that its process invoked last, which nearly always turns
// out to be the right one.
func (r *Reader) jsonLine(e *jsonl.Event) error {
	if e.OfNemesis {
		return r.nemesisLine(e.Object)
	}
	m, err := r.addMark(e.Object, e.Process, r.completionType(history.Type(e.Type), &e.Values), e.Time)
	if err != nil {
		return err
	}
	m.labels = r.eventLabels(e.Object, "partition")
	r.noteKafkaWords(&e.Values, m.line, m.column)
	m.f, m.partition = uint8(e.Function), e.Op.Partition
	for len(r.unanswered) <= m.process {
		r.unanswered = append(r.unanswered, noItem)
	}
	latest := &r.unanswered[m.process]
	if m.kind == history.Invoke || *latest == noItem {
		*latest = r.addOp()
	}
	m.item = *latest
	o := &r.ops[m.item]
	if m.kind == history.Invoke {
		*o = e.Op
		o.Return, o.Line, o.Column, m.request = operation.Never, m.line, m.column, e.Written
		return nil
	}
	m.request, m.intent, m.accepted, m.again = e.Echoed, e.Op.Ask.Intent, e.Accepted, e.Op.Again
	o.Answer, *latest = e.Op.Answer, noItem
	if failure := failureOf(&e.Values); failure.text != "" {
		if r.failures == nil {
			r.failures = map[int]loggedError{}
		}
		failure.column = m.column
		r.failures[m.line] = failure
	}
	return nil
}

// eventLabels returns the labels of the JSON or EDN event that was just decoded, except under some of its keys. Only
// an event with a field that the decoder has skipped can have any.
func (r *Reader) eventLabels(event *form.Value, except ...string) labelSet {
	if r.notes.skipped {
		r.notes.skipped = false
		r.topics.addNested(event, true, except...)
	}
	return r.topics.endEvent()
}

// noItem stands for "no operation" where an index into the list of parsed operations is expected.
const noItem = -1

// addOp appends a zero operation and returns its index. It grows the list itself, in fewer steps than
// append would, which saves memory: fewer old copies are left behind, and unused capacity is never
// written and so never becomes resident.
func (r *Reader) addOp() int {
	if len(r.ops) == cap(r.ops) {
		r.ops = append(make([]operation.Op, 0, r.nextCapacity()), r.ops...)
	}
	r.ops = r.ops[:len(r.ops)+1]
	return len(r.ops) - 1
}

// addMark records the process, type, timestamp and file position of a call or return event in a
// JSON-lines or Jepsen history. These records are later used to sort the events and to match each
// call with its return. The time argument may be nil.
func (r *Reader) addMark(event, process *form.Value, kind history.Type, time *form.Value) (m *mark, err error) {
	m = r.marks.add()
	m.line, m.column, m.kind = r.line(event.Line), event.Column, kind
	if m.process, err = r.process(process); err != nil {
		return nil, err
	}
	if time != nil {
		m.time, err = r.clock.parse(time)
	}
	return m, fields.About("time", err)
}

func (r *Reader) finishLines() ([]operation.Op, error) {
	marks := r.marks.pointers()
	slices.SortFunc(marks, byTime)
	if !useTimesAsInstants(marks) {
		r.rank(marks, true)
	}
	spans, err := r.pair(marks, func(m *mark) string { return jsonl.Functions[m.f] })
	if err != nil {
		return nil, err
	}
	ops, inPlace := r.ops, len(spans) == len(r.ops)
	for i, s := range spans {
		inPlace = inPlace && s.call.item == i && (s.end == nil || s.end.item == i)
	}
	if !inPlace {
		ops = make([]operation.Op, len(spans))
	}
	for i, s := range spans {
		o := &ops[i]
		if !inPlace {
			*o = r.ops[s.call.item]
		}
		o.Process, o.Call = r.processes.number(s.call.process), s.call.instant
		r.topics.assign(i, r.topics.ofSpan(s))
		if s.end == nil {
			o.Answer = operation.Answer{}
		} else if err := r.join(o, s.call, s.end); err != nil {
			return nil, r.errorAt(s.end.line, s.end.column, "%w", err)
		}
	}
	return ops, nil
}

// join merges a completion event into the operation of its invocation.
func (r *Reader) join(o *operation.Op, call, end *mark) error {
	switch misplaced := end.request &^ call.request; {
	case end.partition != o.Partition:
		return fmt.Errorf("partition: expected %d as invoked at line %d, got %d", o.Partition, r.fileLine(o.Line), end.partition)
	case end.intent != 0 && o.Ask.Intent != 0 && end.intent != o.Ask.Intent:
		return fmt.Errorf("intent: expected %d as invoked at line %d, got %d", o.Ask.Intent, r.fileLine(o.Line), end.intent)
	case misplaced != 0:
		return fmt.Errorf("%s: belongs on the invoke, but is only on the completion", misplaced)
	}
	o.Answer, o.Again, o.Ask.Intent = r.ops[end.item].Answer, end.again, cmp.Or(o.Ask.Intent, end.intent)
	if end.returns() {
		o.Return = end.instant
	} else {
		r.timeouts = append(r.timeouts, timeout{o.Line, end.time})
	}
	err := r.complete(o, end.kind, end.accepted)
	if failure, ok := r.failures[end.line]; ok && failure.column != end.column && o.HasAnswer() {
		return errors.New("this event shares its line with an error; write each event on a line of its own")
	} else if ok && err == nil {
		failure.time = new(end.time)
		err = r.addErrorReply(o, end.kind, failure)
	}
	return err
}
