package history

import (
	"cmp"
	"fmt"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// Operations matches every invocation with its completion and returns the operations in call order.
// They are those that a reader of the written history gets, and share memory with the events. The
// file name appears in errors, each of which is a *ParseError.
func Operations(file string, events []Event) ([]operation.Op, error) {
	spans, err := pair(file, events)
	if err != nil {
		return nil, err
	}
	ops := make([]operation.Op, len(spans))
	for i, s := range spans {
		o := &ops[i]
		*o = operation.Op{Process: s.call.Process, Call: s.call.Time, Return: operation.Never, Line: s.line, Column: 1}
		o.SetRequest(s.call.Request)
		if s.end == nil {
			continue
		}
		o.Outcome, o.Again, o.Ask.Intent = s.end.outcome(), s.end.Again, cmp.Or(o.Ask.Intent, s.end.Intent)
		if o.Outcome != operation.Unknown {
			o.Return = s.end.Time
		}
		if o.HasAnswer() {
			o.SetReply(s.end.Reply, s.end.Partial)
			o.Normalize()
		}
	}
	return ops, nil
}

// span pairs an invocation with its completion. end is nil if there is no completion.
type span struct {
	call, end *Event
	line      int // of the invocation, or its event number
}

// pair matches invocations with completions, and returns them in call order.
func pair(file string, events []Event) ([]span, error) {
	spans, open := make([]span, 0, len(events)/2), map[int]int{} // process → index in spans
	for i := range events {
		e, line := &events[i], cmp.Or(events[i].Line, i+1)
		var err error
		switch at, busy := open[e.Process]; {
		case e.Type == Invoke && busy:
			err = fmt.Errorf("process %d invokes again before its %s of line %d has completed", e.Process, spans[at].call.Request.Kind, spans[at].line)
		case e.Type == Invoke:
			open[e.Process], spans = len(spans), append(spans, span{call: e, line: line})
		case !busy:
			err = fmt.Errorf("process %d: the %s event of %s has no matching invoke", e.Process, e.Type, e.Kind)
		default:
			err = spans[at].complete(e)
			delete(open, e.Process)
		}
		if err != nil {
			return nil, &ParseError{file, line, 1, err}
		}
	}
	return spans, nil
}

// complete sets the span's completion, or returns an error if e contradicts its invocation.
func (s *span) complete(e *Event) error {
	switch r := s.call.Request; {
	case e.Kind != r.Kind:
		return fmt.Errorf("f: expected %s as invoked at line %d, got %s", r.Kind, s.line, e.Kind)
	case e.Partition != r.Partition:
		return fmt.Errorf("partition: expected %d as invoked at line %d, got %d", r.Partition, s.line, e.Partition)
	case e.Intent != 0 && r.Intent != 0 && e.Intent != r.Intent:
		return fmt.Errorf("intent: expected %d as invoked at line %d, got %d", r.Intent, s.line, e.Intent)
	case e.Type == OK && !Judged(e.Reply.Code):
		return fmt.Errorf("code: %s means that the request had no effect; record it as fail, not ok", e.Reply.Code)
	}
	s.end = e
	return nil
}

// outcome returns what a completion says about the effect of its operation.
func (e *Event) outcome() operation.Outcome {
	switch {
	case e.Type == Info:
		return operation.Unknown
	case e.Reply == nil || !Judged(e.Reply.Code):
		return operation.NoEffect
	case e.Type == Fail && e.Reply.Code == op.OK: // only an error of the contract makes a fail an answer
		return operation.NoEffect
	case e.Accepted:
		return operation.Accepted
	}
	return operation.Answered
}
