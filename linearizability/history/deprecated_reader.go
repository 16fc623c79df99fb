package history

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"purgelab/linearizability/internal/fields"
	"purgelab/linearizability/internal/jsonl"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Reader streams the events of a replica's history. It rejects fields that an Event cannot
// represent and times that do not increase, and it skips nemesis events.
//
// Deprecated: Use contract.Load or foreign.Read, which read every format.
type Reader struct {
	file    string
	in      *jsonl.Reader
	started bool // an event was read
	last    int64
}

// NewReader reads JSON lines. The file name appears in errors.
//
// Deprecated: Use contract.Load or foreign.Read.
func NewReader(file string, r io.Reader) *Reader {
	return &Reader{file: file, in: jsonl.NewReader(r, new(fields.Decoder))}
}

// Next reads one event. The error is io.EOF at the end, and otherwise a *ParseError.
func (r *Reader) Next() (e Event, err error) {
	line, err := r.in.Next()
	for err == nil && line.OfNemesis {
		line, err = r.in.Next()
	}
	if err == nil {
		e, err = r.convert(line)
	}
	if err != nil {
		return Event{}, located(r.file, err)
	}
	return e, nil
}

func (r *Reader) convert(line *jsonl.Event) (e Event, err error) {
	e = Event{Type: Type(line.Type), Partition: line.Op.Partition, Line: line.Object.Line}
	if e.Process, e.Time, err = line.Numbers(); err != nil {
		return e, err
	}
	if r.started && e.Time <= r.last {
		return e, line.Time.Errorf("time: %d is not later than the previous event's time, %d", e.Time, r.last)
	}
	r.started, r.last = true, e.Time
	if e.Kind, err = op.ParseKind(line.Op.F); err != nil {
		return e, fields.Where(line.Object, "f").Errorf("f: %w", err)
	}
	if e.Type == Invoke {
		e.Request, err = requestOf(&line.Values)
	} else {
		err = e.setReply(&line.Values)
	}
	if err != nil {
		return e, fields.Where(line.Object, "value").Errorf("%w", err)
	}
	return e, nil
}

// setReply sets the event's reply from the decoded fields of an ok, fail or info event.
func (e *Event) setReply(v *fields.Values) error {
	a := &v.Op.Answer
	e.Intent, e.Again, e.Note, e.Accepted = v.Op.Ask.Intent, v.Op.Again, v.Note, v.Accepted
	replied := v.Written.Has(^(operation.FieldIntent | operation.FieldAgain | operation.FieldNote))
	switch {
	case e.Type == Info && replied:
		return errors.New("value: an info event has no reply and can hold only intent, again and note")
	case e.Type != OK && !replied:
		return nil
	case v.Accepted && (e.Type != OK || e.Kind != op.Purge || a.Code != op.OK):
		return fmt.Errorf("accepted: allowed only on the ok event of a purge without a code, not on the %s event of %s", e.Type, e.Kind)
	case e.Kind == op.NewIncarnation && !(a.Position.Tagged() && a.Agreed.Tagged()):
		return errors.New("position and agreed are required: the position of the new incarnation, and the last committed one of the previous")
	case a.Position != nil && a.Position.Entry():
		return errors.New("position: a replica's position has no ledger")
	case a.Count != nil && *a.Count != 0 && a.Code != op.Gone && int(*a.Count) != len(a.Records):
		return fmt.Errorf("count: %d differs from the number of records, %d", *a.Count, len(a.Records))
	case slices.ContainsFunc(a.Records, func(m operation.Record) bool { return m.At != nil }):
		return errors.New("records: a replica's record has no field at")
	}
	r := new(v.Op.ReplicaReply(nil))
	r.Count = max(r.Count, uint32(len(r.Records)))
	switch e.Reply = r; {
	case v.Accepted:
	case r.Code.HasBounds(): // with a full position, an omitted start or end means 0
		e.Partial = a.Position == nil || r.Position.Incarnation == 0 && r.Start == 0 && r.End == 0
	case a.Position == nil:
		looksUp := e.Kind == op.GetBookmark || e.Kind == op.ListOffsets
		e.Partial = looksUp && r.Code == op.OK && a.Found == nil || e.Kind.HasPosition(r.Code, r.Found)
	}
	return nil
}

// Parse reads all events of a history. Every error is a *ParseError.
//
// Deprecated: Use contract.Load or foreign.Read.
func Parse(file string, r io.Reader) (events []Event, err error) {
	for in := NewReader(file, r); ; {
		e, err := in.Next()
		if err == io.EOF {
			return events, nil
		} else if err != nil {
			return nil, err
		}
		events = append(events, e)
	}
}

// ReadOps reads a history and pairs its events. The file name appears in errors.
//
// Deprecated: Use contract.Load or foreign.Read.
func ReadOps(file string, r io.Reader) ([]Op, error) {
	events, err := Parse(file, r)
	if err != nil {
		return nil, err
	}
	return Pair(file, events)
}

// ReadFile opens a history with Open and reads it with ReadOps.
//
// Deprecated: Use contract.Load.
func ReadFile(path string) ([]Op, error) {
	f, err := Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return ReadOps(path, f)
}

// ReadCanonical reads a history whose replies omit no field. It returns false for any other input.
//
// Deprecated: Use contract.Load, which names the cause.
func ReadCanonical(r io.Reader) ([]Op, bool) {
	ops, err := ReadOps("history", r)
	if err != nil || slices.ContainsFunc(ops, func(o Op) bool { return o.Partial }) {
		return nil, false
	}
	return ops, true
}
