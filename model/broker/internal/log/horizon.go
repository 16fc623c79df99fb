package log

import (
	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// applyHorizon is Apply for the steps that bound the lag of a read.
func (m *Model) applyHorizon(s *logState, e machine.Execution, out []search.State) []search.State {
	var x logStep
	x.begin(s, e)
	if m.limitsDependOnState() {
		x.start.Hi = max(x.start.Hi, x.beyondLimits())
	}
	if e.Phase == machine.Recent && x.recent() || e.Phase == machine.Complete && x.complete() {
		return append(out, s)
	}
	return out
}

// recent executes the phase machine.Recent.
func (x *logStep) recent() bool {
	if x.F == operation.ListOffsets {
		at := offsets.Of(x.Answer.Position)
		return !x.model.monotone || !request.Granted(x.Op) || request.NotFound(x.Op) || at == offsets.Unknown || at >= x.start.Lo ||
			x.Reject(broker.IgnoredDeletion, machine.By(x.startBy, x.endBy), "the reply shows offset %d later than a reader may lag, but the start had reached %d", at, x.start.Lo)
	}
	if len(x.model.MessagesOf[x.Index]) == 0 {
		return true
	}
	m := x.model.MessagesOf[x.Index][0]
	if m.Shared || !m.Predates(x.model.HorizonOf(x.Op)) {
		return true
	}
	i := x.locate(0)
	return i >= 0 && x.entries[i].Offset >= x.start.Lo ||
		x.Reject(broker.PurgedReturned, machine.By(m.AppendedBy, x.startBy), "%s was read after it had been removed, and later than a reader may lag", m)
}

// complete executes the phase machine.Complete. Under read_committed, an open transaction may hide the rest of the log.
func (x *logStep) complete() bool {
	end := x.claimedEnd()
	if end == offsets.Unknown || x.Ask.ReadCommitted {
		return true
	}
	horizon := x.model.HorizonOf(x.Op)
	for i := machine.Seek(x.entries, max(end, x.start.Hi, x.unsure)); i < len(x.entries) && x.entries[i].Predates(horizon); i++ {
		if e := x.entries[i]; x.F == operation.ListOffsets || x.absence(x.entries, i) == noReason {
			return x.Reject(broker.LostAppend, machine.By(e.AppendedBy, x.startBy), "%s at offset %d is missing later than a reader may lag", e.Message, e.Offset)
		}
	}
	return true
}

// claimedEnd returns the offset from which a read says that its replica had no message, or offsets.Unknown.
func (x *logStep) claimedEnd() int64 {
	switch {
	case x.F == operation.ListOffsets && x.Ask.Which == op.LatestOffset && request.Granted(x.Op) && !x.Ask.OfPoll:
		return offsets.Of(x.Answer.Position)
	case x.F != operation.Poll:
	case x.Answer.Code == op.OffsetOutOfRange && x.Ask.Strategy == op.AtOffset && x.Ask.At.Offset >= max(x.start.Hi, x.unsure):
		return x.Ask.At.Offset
	case !x.model.ClaimsEnd(x.Op):
	case x.reach() > 0:
		return x.reach()
	case len(x.Answer.Records) > 0:
	case x.Ask.Strategy == op.AtOffset:
		return x.Ask.At.Offset
	case x.Ask.Strategy == op.First, x.Ask.Strategy == op.Last:
		return 0
	}
	return offsets.Unknown
}

// checkLastingCuts reports a deletion of unknown outcome that is undone after readers have seen it for longer than a
// replica may lag. One reply proves nothing, because the deletion may have been undone directly after it.
func (m *Model) checkLastingCuts() {
	if !m.UndoneCuts || m.Horizon == nil || !m.monotone || m.RemovesByItself() {
		return
	}
	// first is the first reply to show the highest start since the last deletion, and lasting one that shows it long after.
	first, lasting := int32(machine.NoOp), int32(machine.NoOp)
	var cut, lastingCut int64
	for _, i := range m.EffectiveByCall(func(*operation.Op) bool { return true }) {
		o, start := &m.Ops[i], m.neededStart(i)
		switch {
		case o.Removes():
			first, cut = machine.NoOp, 0
		case lasting != machine.NoOp && start.Hi < lastingCut && m.Ops[lasting].Return < o.Call:
			m.Report(broker.StartBack, i, machine.By(lasting), "the reply needs a start of %s, but the start had been at %d for longer than a replica may lag", start, lastingCut)
			return
		case start.Lo > cut, start.Hi < cut:
			first, cut = i, start.Lo
		case first != machine.NoOp && start.Lo == cut && cut > lastingCut && m.Ops[first].Return < m.HorizonOf(o):
			lasting, lastingCut = i, cut
		}
	}
}
