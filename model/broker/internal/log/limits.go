package log

import (
	"slices"

	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/request"
)

// Where offsets never fall, the history says in advance when a limit may remove each of them (machine.History.Expiry).
// Where a purge restarts them, each step derives that from the messages of its state.

// limitsDependOnState reports whether the steps must do so.
func (m *Model) limitsDependOnState() bool {
	return !m.monotone && (m.Limits.Messages > 0 || m.Limits.Bytes > 0 || m.Limits.Aged != nil)
}

// runWithinLimits is run, during which the start may move as far as the limits allow. The state keeps only what the
// reply has shown, so that a read enables no other step.
func (x *logStep) runWithinLimits() bool {
	if !x.model.limitsDependOnState() {
		return x.run()
	}
	x.expirable = x.beyondLimits()
	x.start.Hi = max(x.start.Hi, x.expirable)
	ok := x.run()
	x.expirable, x.start.Hi = x.from.expirable, max(x.start.Lo, min(x.start.Hi, x.from.start.Hi))
	return ok
}

// beyondLimits returns the offset below which the limits allow the removal of every message. One from before the
// history may have any age.
func (x *logStep) beyondLimits() int64 {
	var newer machine.Volume
	limits := &x.model.Limits
	for _, e := range slices.Backward(x.entries) {
		if x.compacted.Has(e.Offset) {
			continue
		}
		if e.AppendedBy == machine.NoOp || newer.Reaches(limits) {
			return e.Offset + 1
		}
		if o := &x.model.Ops[e.AppendedBy]; limits.Aged != nil && (request.Answered(o) || e.Identified()) && limits.Aged(o.Call) < x.Return {
			return x.nextAnswered(e.Offset)
		}
		newer = newer.Plus(machine.VolumeOf(e.Message))
	}
	if limits.Aged != nil {
		return x.nextAnswered(-1)
	}
	if len(x.entries) > 0 {
		return x.entries[0].Offset
	}
	return x.end
}

// nextAnswered returns the offset of the first message after another whose age the state determines, or else the end.
func (x *logStep) nextAnswered(after int64) int64 {
	for _, e := range x.entries[machine.Seek(x.entries, after+1):] {
		if request.Answered(&x.model.Ops[e.AppendedBy]) || e.Identified() {
			return e.Offset
		}
	}
	return x.end
}
