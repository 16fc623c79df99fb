package log

import (
	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// misdirected reports whether the request must be refused because it targets the wrong incarnation
// of the partition.
//
// A purge that the metadata plane has committed is valid in any incarnation. The model cannot see
// that commit, so for a purge it trusts the reply: op.StaleIncarnation means misdirected.
func (x *logStep) misdirected() bool {
	if x.Ask.Incarnation == 0 || x.Ask.Incarnation == x.incarnation() {
		return false
	}
	return x.F != operation.Purge || !x.model.Restarts || x.Answer.Code == op.StaleIncarnation
}

// admit validates a request, executes it on the model if it is valid, and reports whether the
// recorded reply is correct. A request must be refused if it targets another incarnation, is
// malformed, or has an invalid session; see docs/contract.md.
func (x *logStep) admit() bool {
	switch code := x.Answer.Code; {
	case x.misdirected():
		return request.Answered(x.Op) && (code == op.StaleIncarnation && x.boundsHold() || x.Reject(broker.StaleRead, machine.By(x.incarnationBy()),
			"a request for incarnation %d was answered in incarnation %d", x.Ask.Incarnation, x.incarnation()))
	case x.model.malformed(x.Op):
		return request.Answered(x.Op) && (code == op.BadRequest || x.Reject(broker.WrongAcceptance, machine.By(), "the request is malformed"))
	case x.model.Numbered(x.Op) && x.model.sessions.kept[x.Ask.Session]:
		return x.inSession()
	}
	return x.execute()
}

// boundsHold checks the start and end offsets that an error reply reports.
func (x *logStep) boundsHold() bool {
	a := &x.Answer
	return x.inIncarnation(a.Position) && x.inGeneration(a.Position) && (a.End == nil || x.endIs(*a.End)) && (a.Start == nil || x.startIn(offsets.Exactly(*a.Start)))
}

// refusal reports whether the model's state justifies the error that the broker returned. It also
// checks the log's start and end offsets, if the reply includes them.
func (x *logStep) refusal() bool {
	a := &x.Answer
	// A purge's Mismatch reply reports the bounds at a later instant, so they are not checked.
	if request.HasBounds(x.Op) && (x.F != operation.Purge || x.model.Protocol && a.Code != op.Mismatch) && !x.boundsHold() {
		return false
	}
	if a.Code == op.NotFound && (x.F == operation.DeleteBookmark || x.F == operation.GetBookmark && !x.model.Complete) {
		return x.bookmarkIn(offsets.Exactly(absent))
	}
	return x.refusalHolds() ||
		x.Reject(broker.WrongRefusal, machine.By(x.startBy, x.endBy), "the reply is %s, but the start is %s and the end is %d", a.Code, x.start, x.end)
}

func (x *logStep) otherGeneration(at *operation.Position) bool {
	return offsets.IsTagged(at) && x.generation != offsets.Exactly(int64(at.Generation))
}

// unexpected reports whether the precondition of a purge or a deletion can fail in this state. The
// precondition is optional, and names the position at which the client expects the log to end.
func (x *logStep) unexpected() bool {
	at := x.Ask.Expected
	return at != nil && (x.otherGeneration(at) || at.Offset != x.end || x.model.Protocol && offsets.IsTagged(at) && at.Incarnation != x.incarnation())
}

// expectationHolds checks the precondition of a successful purge or deletion: if the request names
// an expected end position, the log must end there.
func (x *logStep) expectationHolds() bool {
	at := x.Ask.Expected
	return at == nil || x.inIncarnation(at) && x.inGeneration(at) && x.reaches(at.Offset) && at.Offset == x.end ||
		x.Reject(broker.WrongAcceptance, machine.By(x.endBy), "the request expects the end at %s, but it is at %d", at, x.end)
}

func (x *logStep) refusalHolds() bool {
	at, exact := offsets.Of(x.Ask.At), x.model.Protocol
	foreignPosition := exact && offsets.IsTagged(x.Ask.At) && x.Ask.At.Incarnation != x.incarnation()
	switch code := x.Answer.Code; {
	case code == op.StaleIncarnation:
		return foreignPosition && (x.otherGeneration(x.Ask.At) || !x.survives(x.Ask.At) || !x.model.BeginsEmpty)
	case code == op.StaleGeneration:
		return !foreignPosition && x.otherGeneration(x.Ask.At)
	case exact && !x.names(x.Ask.At):
	case code == op.Mismatch && exact && x.F == operation.Purge && x.model.Restarts:
		return x.refusedIntent()
	case code == op.Mismatch:
		return x.Ask.Intent != 0 && !exact || x.Removes() && x.unexpected()
	case code == op.InvalidOffset && x.F == operation.StoreBookmark:
		return at < 0 || x.model.lastRead(x.Op, at) >= x.end && !x.model.UncheckedCommits
	case code != op.OffsetOutOfRange:
	case x.F == operation.DeleteRecords:
		return (at < -1 || at > x.end) && (!exact || x.expectationHolds())
	case x.F == operation.Poll && x.Ask.Strategy == op.AtOffset:
		return at > x.end || x.startFits(offsets.AtLeast(at+1))
	case x.F == operation.Poll && x.Ask.Strategy == op.Next:
		return x.Ask.Reset == op.Fail && x.bookmarkOutOfRange()
	}
	return false
}

// checkReplies records a violation for replies that no order of the operations could explain, such as
// one whose fields do not fit its request. It applies only to histories of purgelab's own replicas.
func (m *Model) checkReplies() {
	removals := m.ActivityOf(func(o *operation.Op) bool { return o.Removes() || o.F == operation.NewIncarnation })
	for i := range int32(len(m.Ops)) {
		o := &m.Ops[i]
		if !o.HasAnswer() {
			continue
		}
		if o.Answer.Code == op.Gone && !m.RemovesByItself() && !m.sequenced(o) && !removals.Overlaps(o) {
			m.Report(broker.WrongRefusal, i, machine.By(), "the reply is gone, but no purge or delete-records can have removed the range")
		}
		if m.Complete && !m.wellFormed(o) {
			m.Report(broker.MalformedReply, i, machine.By(), "the reply's fields do not fit its request and its code")
		}
	}
}

// wellFormed reports whether the fields of o's reply fit its request and its reply code, whatever
// the log's state.
func (m *Model) wellFormed(o *operation.Op) bool {
	a := &o.Answer
	switch at := offsets.Of(a.Position); {
	case o.F == operation.Purge && a.Code == op.Mismatch:
	case o.F == operation.NewIncarnation && request.Refused(o), m.tagged && request.ShowsPosition(o) && !offsets.IsTagged(a.Position):
		return false
	case o.F == operation.NewIncarnation && a.Position.Incarnation <= a.Agreed.Incarnation:
		return false
	case a.Code.HasBounds(), o.F == operation.NewIncarnation:
		return at == -1 || !m.tagged
	case a.Code == op.Gone:
		return o.F == operation.Poll && o.Ask.AutoCommit && m.ranged(o) && len(a.Records) == 0
	case request.Refused(o):
		return at == -1 || o.F != operation.DeleteRecords
	case o.F == operation.Purge && m.Restarts && offsets.IsTagged(a.Position):
		return at == 0 && a.Position.Generation > 0 && (o.Ask.Intent == 0 || o.Ask.Intent == a.Position.Generation)
	}
	return true
}

// malformed reports whether the contract refuses a request in every state, such as an empty append.
func (m *Model) malformed(o *operation.Op) bool {
	return o.F == operation.Append && len(o.Ask.Payloads) == 0 || o.F == operation.Poll && request.Limit(o) == 0 ||
		m.TakesNumber(o) && (o.Ask.Session == 0) != (request.Sequence(o) == 0)
}
