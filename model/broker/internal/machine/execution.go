package machine

import (
	"fmt"
	"slices"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// Execution describes one attempt by the linearizability checker to apply an operation, or one phase
// of it, to the model of a broker. It holds the operation, the outcome being tried, and a place to
// record why the model rejects it.
type Execution struct {
	*operation.Op
	Index int32
	Part
	// Variant selects one of the step's possible outcomes.
	Variant int
	// Violation receives the first reason for a rejection. It is nil during a search.
	Violation *explanation
}

// explanation is the reason for the rejection of a step.
type explanation struct {
	broker.Violation
	order *search.Order // the order that led to the state, or nil
}

// IsCopy reports whether x executes a duplicate of a request, whose reply no client saw. The
// duplicate is a retry by the client or, for a purge, by the metadata plane.
func (x *Execution) IsCopy() bool { return x.Role == Retry || x.Role == Intent }

// Reject returns false. If an explanation is wanted, it first records why the model rejects the step.
func (x *Execution) Reject(class broker.Class, others Citation, format string, args ...any) bool {
	if x.Violation != nil && x.Violation.Class == "" {
		x.Violation.Violation = newViolation(class, x.Index, others, format, args...)
	}
	return false
}

// NoOp is the operation index that means "no operation".
const NoOp = -1

// Citation lists the operations that help to show a violation, besides the one whose reply is rejected.
type Citation [4]int32

// By cites up to four operations.
func By(ops ...int32) Citation {
	c := Citation{NoOp, NoOp, NoOp, NoOp}
	copy(c[:], ops)
	return c
}

func newViolation(class broker.Class, decisive int32, others Citation, format string, args ...any) broker.Violation {
	ops := slices.DeleteFunc(others[:], func(i int32) bool { return i == NoOp || i == decisive })
	slices.Sort(ops)
	v := broker.Violation{Class: class, Note: fmt.Sprintf(format, args...), Ops: append(slices.Compact(ops), decisive)}
	for _, arg := range args {
		if m, ok := arg.(*Message); ok {
			v.Names = append(v.Names, m.Payload)
		}
	}
	return v
}

// Delivery returns the index of the latest poll, apart from the current operation, that delivered
// message m to the same consumer. It returns NoOp if there is none.
func (x *Execution) Delivery(p *History, m *Message) int32 {
	for _, i := range slices.Backward(m.Readers) {
		if poll := &p.Ops[i]; i != x.Index && poll.Ask.Key == x.Ask.Key && poll.Call < x.Return {
			return i
		}
	}
	return NoOp
}

// CountIn checks that the reply's count, if it has one, is within a range.
func (x *Execution) CountIn(valid offsets.Span, what string, causes Citation) bool {
	if x.Answer.Count == nil {
		return true
	}
	count, bound, n := int64(*x.Answer.Count), "", valid.Lo
	switch {
	case valid.Lo <= count && count <= valid.Hi:
		return true
	case valid.Lo < valid.Hi && count < valid.Lo:
		bound = "at least "
	case valid.Lo < valid.Hi:
		bound, n = "at most ", valid.Hi
	}
	return x.Reject(broker.WrongCounter, causes, "the count is %d, but %s %s%d", count, what, bound, n)
}

// GaugeIn checks that a gauge, if the reply has it, is within a range.
func (x *Execution) GaugeIn(g operation.Gauge, valid offsets.Span, class broker.Class, causes Citation) bool {
	n, ok := x.Answer.Gauges[g]
	return !ok || valid.Lo <= n && n <= valid.Hi || x.Reject(class, causes, "%s is %d, but must be %s", g.Name(), n, valid)
}
