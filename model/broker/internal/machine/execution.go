package broker

import (
	"fmt"
	"slices"

	"purgelab/model/operation"
	"purgelab/model/search"
)

// execution describes one attempt by the linearizability checker to apply an operation, or one phase
// of it, to the model of a broker. It holds the operation, the outcome being tried, and a place to
// record why the model rejects it.
type execution struct {
	*operation.Op
	index int32
	part
	// variant selects one of the step's possible outcomes.
	variant int
	// violation receives the first reason for a rejection. It is nil during a search.
	violation *explanation
}

// explanation is the reason for the rejection of a step.
type explanation struct {
	Violation
	order *search.Order // the order that led to the state, or nil
}

// isCopy reports whether x executes a duplicate of a request, whose reply no client saw. The
// duplicate is a retry by the client or, for a purge, by the metadata plane.
func (x *execution) isCopy() bool { return x.role == retry || x.role == intent }

// reject returns false. If an explanation is wanted, it first records why the model rejects the step.
func (x *execution) reject(class Class, others cite, format string, args ...any) bool {
	if x.violation != nil && x.violation.Class == "" {
		x.violation.Violation = newViolation(class, x.index, others, format, args...)
	}
	return false
}

// noOp is the operation index that means "no operation".
const noOp = -1

// cite lists the operations that help to show a violation, besides the one whose reply is rejected.
type cite [4]int32

func by(ops ...int32) cite {
	c := cite{noOp, noOp, noOp, noOp}
	copy(c[:], ops)
	return c
}

func newViolation(class Class, decisive int32, others cite, format string, args ...any) Violation {
	ops := slices.DeleteFunc(others[:], func(i int32) bool { return i == noOp || i == decisive })
	slices.Sort(ops)
	v := Violation{Class: class, Note: fmt.Sprintf(format, args...), Ops: append(slices.Compact(ops), decisive)}
	for _, arg := range args {
		if m, ok := arg.(*message); ok {
			v.names = append(v.names, m.payload)
		}
	}
	return v
}

// delivery returns the index of the latest poll, apart from the current operation, that delivered
// message m to the same consumer. It returns noOp if there is none.
func (x *execution) delivery(p *History, m *message) int32 {
	for _, i := range slices.Backward(m.readers) {
		if poll := &p.Ops[i]; i != x.index && poll.Ask.Key == x.Ask.Key && poll.Call < x.Return {
			return i
		}
	}
	return noOp
}

// countIn checks that the reply's count, if it has one, is within a range.
func (x *execution) countIn(valid span, what string, causes cite) bool {
	if x.Answer.Count == nil {
		return true
	}
	count, bound, n := int64(*x.Answer.Count), "", valid.lo
	switch {
	case valid.lo <= count && count <= valid.hi:
		return true
	case valid.lo < valid.hi && count < valid.lo:
		bound = "at least "
	case valid.lo < valid.hi:
		bound, n = "at most ", valid.hi
	}
	return x.reject(WrongCounter, causes, "the count is %d, but %s %s%d", count, what, bound, n)
}

// gaugeIn checks that a gauge, if the reply has it, is within a range.
func (x *execution) gaugeIn(g operation.Gauge, valid span, class Class, causes cite) bool {
	n, ok := x.Answer.Gauges[g]
	return !ok || valid.lo <= n && n <= valid.hi || x.reject(class, causes, "%s is %d, but must be %s", g.Name(), n, valid)
}
