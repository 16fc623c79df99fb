package history

import (
	"cmp"
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// Outcome is what the client knows about the effect of an operation.
//
// Deprecated: Use operation.Outcome.
type Outcome = operation.Outcome

// Deprecated: Use the constants of package operation.
const (
	Unknown  = operation.Unknown
	Answered = operation.Answered
	NoEffect = operation.NoEffect
	Accepted = operation.Accepted
	Never    = operation.Never
)

// Op is one operation of a replica's client: an invocation paired with its completion.
//
// Deprecated: Use operation.Op.
type Op struct {
	Process int
	Request *op.Request
	Reply   *op.Reply // nil unless Answered or Accepted
	Outcome Outcome
	Again   bool // the request was sent more than once
	Partial bool // see Event.Partial
	Call    int64
	Return  int64 // Never if the outcome is Unknown
	Line    int   // line of the invocation, or its event number; counted from 1
}

// Operation converts o. The result shares memory with it.
func (o *Op) Operation() operation.Op {
	out := operation.Op{Process: o.Process, Outcome: o.Outcome, Again: o.Again, Call: o.Call, Return: o.Return, Line: o.Line, Column: 1}
	if out.SetRequest(o.Request); o.Reply != nil {
		out.SetReply(o.Reply, o.Partial || o.Outcome != Answered)
		out.Normalize()
	}
	for i := range out.Answer.Records {
		if r := &out.Answer.Records[i]; *r.Timestamp == 0 {
			r.Timestamp = nil // an Op cannot tell 0 from a timestamp that was not recorded
		}
	}
	return out
}

// Ops returns the operations recorded so far.
//
// Deprecated: Use Operations.
func (r *Recorder) Ops() ([]Op, error) { return Pair("history", r.events) }

// Pair matches every invocation with its completion and returns the operations in call
// order. The file name appears in errors.
//
// Deprecated: Use Operations.
func Pair(file string, events []Event) (ops []Op, err error) {
	spans, err := pair(file, events)
	for _, s := range spans {
		o := Op{Process: s.call.Process, Request: s.call.Request, Call: s.call.Time, Return: Never, Line: s.line}
		if s.end != nil {
			o.setCompletion(s.end)
		}
		ops = append(ops, o)
	}
	return ops, err
}

func (o *Op) setCompletion(e *Event) {
	if e.Intent != 0 && o.Request.Intent == 0 {
		o.Request = new(*o.Request)
		o.Request.Intent = e.Intent
	}
	if o.Outcome, o.Again, o.Partial = e.outcome(), e.Again, e.Partial; o.Outcome != Unknown {
		o.Return = e.Time
	}
	if o.Outcome == Answered || o.Outcome == Accepted {
		o.Reply = e.Reply
	}
}

// Unpair is the inverse of Pair. An operation of unknown outcome gets an info event directly
// after its invoke, and times are renumbered from 1. An operation that overlaps an earlier
// one of the same process is moved to a new process.
//
// Deprecated: Use foreign.Write, which writes operations.
func Unpair(ops []Op) []Event {
	events := make([]Event, 0, 2*len(ops))
	unused := 0
	for i := range ops {
		unused = max(unused, ops[i].Process+1)
	}
	busyUntil := map[int]int64{}
	for _, o := range ops {
		if o.Call < busyUntil[o.Process] {
			o.Process = unused
			unused++
		}
		call := Event{Process: o.Process, Kind: o.Request.Kind, Partition: o.Request.Partition, Time: o.Call, Line: o.Line}
		end := call
		call.Request = o.Request
		end.Reply, end.Again, end.Partial, end.Accepted = o.Reply, o.Again, o.Partial, o.Outcome == Accepted
		switch o.Outcome {
		case Unknown:
			end.Type = Info
		case NoEffect:
			end.Type, end.Time = Fail, o.Return
		default:
			end.Type, end.Time = OK, o.Return
		}
		busyUntil[o.Process] = end.Time
		events = append(events, call, end)
	}
	slices.SortStableFunc(events, func(a, b Event) int { return cmp.Compare(a.Time, b.Time) })
	for i := range events {
		events[i].Time = int64(i + 1)
	}
	return events
}

// Partitions returns the partitions that the operations address, sorted.
//
// Deprecated: Use operation.ByPartition.
func Partitions(ops []Op) []op.Partition {
	var out []op.Partition
	for i := range ops {
		if p := ops[i].Request.Partition; !slices.Contains(out, p) {
			out = append(out, p)
		}
	}
	slices.Sort(out)
	return out
}

// HasPosition reports whether reply p, to a request of the given kind, should carry a position.
//
// Deprecated: Use op.Kind.HasPosition.
func HasPosition(kind op.Kind, p *op.Reply) bool { return kind.HasPosition(p.Code, p.Found) }

// HasBounds reports whether an error reply with this code carries the log's start and end.
//
// Deprecated: Use op.Code.HasBounds.
func HasBounds(c op.Code) bool { return c.HasBounds() }
