package stream

import (
	"slices"

	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// An append to a stream with size limits has two steps. The first stores the message; from then on,
// the messages over the limit may be removed. The second removes any of them that remain. An append
// of unknown outcome has one step that does both. With Rules.LateLimits there is no second step, and a
// message may go only once the newer ones reach the limit.

func (m *Model) addAppend(s search.Step) {
	stored := m.Push(s, machine.Part{})
	if m.Ops[s.Op].Ask.Rollup != operation.NoRollup {
		m.addRollup(s.Op, stored)
	}
	if m.Limits.BySize() && !m.LateLimits && !s.Is(search.Optional) {
		s = m.NewStep(s.Op)
		s.After, s.Flags = stored, search.Observes // each append has its own removal step
		m.Push(s, machine.Part{Phase: machine.Secondary})
	}
}

// excess returns the position below which messages must be removed to satisfy the stream's retention
// limits, or 0 if they are satisfied. The argument lists the messages that the per-subject limit
// already removes; they do not count towards the other limits.
func (x *streamStep) excess(superseded []machine.Entry) int64 {
	var newer machine.Volume
	for _, e := range slices.Backward(x.live) {
		if len(superseded) > 0 && superseded[0] == e {
			superseded = superseded[1:]
			continue
		}
		with := newer.Plus(machine.VolumeOf(e.Message))
		if x.model.LateLimits && newer.Reaches(&x.model.Limits) || !x.model.LateLimits && with.Exceeds(&x.model.Limits) {
			return e.Offset + 1
		}
		newer = with
	}
	return 0
}

// exceedLimits applies the stream's retention limits after an append is stored.
func (x *streamStep) exceedLimits() {
	if !x.model.Limits.BySize() {
		return
	}
	if x.model.Deadline(x.Index) == search.Forever && !x.model.LateLimits {
		x.enforceLimits()
	} else {
		x.expirable = max(x.expirable, x.excess(x.model.Superseded(x.live)))
	}
}

func (x *streamStep) enforceLimits() {
	for _, e := range x.model.Superseded(x.live) {
		x.remove(e.Offset+1, e.Subject)
	}
	if below := x.excess(nil); below > 0 {
		x.remove(below, "")
	}
}

// mayExpire reports whether a message may be removed without a request.
func (x *streamStep) mayExpire(e machine.Entry) bool { return e.Offset < x.removable() }

// removable returns the position below which a limit or a gradual purge may have removed messages.
func (s *streamState) removable() int64 { return max(s.expirable, s.aged, s.trimming.below) }

// readWithout returns an earlier read of the log which shows that message m, at a position, had been removed.
// It returns NoOp if there is none. Only violation reports use the result.
func (x *streamStep) readWithout(m *machine.Message, at int64) int32 {
	if x.Violation == nil || m.AppendedBy == machine.NoOp || x.model.StaleReads || x.model.ShortPolls {
		return machine.NoOp
	}
	for i := int32(len(x.model.Ops)) - 1; i >= 0; i-- {
		o := &x.model.Ops[i]
		if o.F != operation.Poll || !request.Granted(o) || o.Return >= x.Call || o.Call <= x.model.Ops[m.AppendedBy].Return || o.Ask.Subject != "" {
			continue
		}
		asked := o.Ask.Strategy == op.First || o.Ask.Strategy == op.AtOffset && offsets.Of(o.Ask.At) == at
		if records := o.Answer.Records; asked && (len(records) == 0 || offsets.Of(records[0].At) > at) {
			return i
		}
	}
	return machine.NoOp
}

// isPlainAppend reports whether o is an append that can remove messages only through a limit.
func isPlainAppend(o *operation.Op) bool { return o.F == operation.Append && !o.Removes() }
