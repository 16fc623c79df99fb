package problem

import (
	"fmt"
	"slices"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/undecided"
)

// Blank explains why a partition's replies record too little to reveal any purge violation. It
// returns nil if they record enough.
func (p *Partition) Blank() *undecided.Reason {
	isPoll := func(o *operation.Op) bool { return o.F == operation.Poll }
	isQuery := func(o *operation.Op) bool { return o.F == operation.GetBookmark }
	isOwnAppend := func(o *operation.Op) bool { // an earlier one may have been meant for the deleted topic
		return o.F == operation.Append && (p.Creation == machine.NoOp || o.Call > p.Ops[p.Creation].Return)
	}
	switch {
	case p.recordsNone(isPoll):
		return undecided.ResultNotRecorded.Because("no poll recorded its result; a poll's reply needs the field records")
	case p.recordsNone(func(o *operation.Op) bool { return isPoll(o) || request.IsRead(o) }):
		return undecided.ResultNotRecorded.Because("no read recorded its result; a reply needs the field position, found or count")
	case p.recordsNone(isQuery) && p.Has(operation.StoreBookmark):
		return undecided.ResultNotRecorded.Because("no get-bookmark recorded its result; its reply needs the field position or found")
	case !p.MayLackAppends && p.Any(isOwnAppend) && !slices.ContainsFunc(p.Messages, p.exists):
		return undecided.NothingStored.Because("no append was acknowledged, and no message was read")
	}
	if m := p.missedByUnplacedPoll(); m != nil {
		return undecided.MessageMissed.Because("a poll missed the acknowledged message %s, and no poll returned it; poll until every message has been read", m)
	}
	if m := p.missedWithoutPosition(); m != nil {
		return undecided.PositionNotRecorded.Because("a poll by offset returned nothing, and may have missed %s; an append's reply needs the field position", m)
	}
	if m := p.heldUp(); m != nil && !p.MayLackReads {
		return undecided.MarkerNotSeen.Because("read_committed never got %s, and only a transaction that may not have closed explains that; record a settled event, and poll after it", m)
	}
	if o := p.heldUpBookmark(); o != nil && !p.MayLackReads {
		return undecided.MarkerNotSeen.Because("no read showed the bookmark of %s that a transaction committed, and only a late marker explains that; record a settled event, and read after it", operation.Printable(o.Ask.Key))
	}
	mayBeGet := func(o *operation.Op) bool {
		return p.Kind == broker.Stream && !p.Cursors && !p.Opaque && o.Ask.Strategy == op.AtOffset && o.Ask.Max == nil && request.IsEmptyPoll(o)
	}
	if m := p.unreturned(p.EffectiveByCall(mayBeGet), anyMessage); m != nil {
		return undecided.MaxNotRecorded.Because("a poll by offset returned nothing, and may have missed %s; a poll needs the field max", m)
	}
	return nil
}

// recordsNone reports whether some of the selected reads succeeded, and the history records the result of none.
func (p *Partition) recordsNone(selects func(*operation.Op) bool) bool {
	recorded := func(o *operation.Op) bool {
		if o.F == operation.Poll {
			return !o.Unread()
		}
		return o.Answer.Position != nil || o.Answer.Found != nil || o.Answer.Count != nil
	}
	return p.Any(func(o *operation.Op) bool { return selects(o) && request.Granted(o) }) &&
		!p.Any(func(o *operation.Op) bool {
			return selects(o) && request.Answered(o) && (request.Granted(o) && recorded(o) || !request.Granted(o) && o.F != operation.Poll)
		})
}

// missedByUnplacedPoll returns a message that no poll returned, and whose append is marked as missed, or nil. Retention
// explains that only if some other message was read.
func (p *Partition) missedByUnplacedPoll() *machine.Message {
	if !p.Any(func(o *operation.Op) bool { return o.Missed }) || p.RemovesUnasked() && p.HighestRead() != nil {
		return nil
	}
	for _, m := range p.retained() {
		if p.Ops[m.AppendedBy].Missed && len(m.Readers) == 0 {
			return m
		}
	}
	return nil
}

// missedWithoutPosition returns a message that an empty poll by offset may have missed, and whose position the history lacks.
// A log's offsets follow from any such poll that returned a message, if the outcome of every append is known.
func (p *Partition) missedWithoutPosition() *machine.Message {
	unplaced := func(m *machine.Message) bool {
		return m.At == offsets.Unknown && m.AppendedBy != machine.NoOp && request.Granted(&p.Ops[m.AppendedBy]) && p.Ops[m.AppendedBy].Answer.Position == nil
	}
	if p.Kind == broker.Queue || !slices.ContainsFunc(p.Messages, unplaced) {
		return nil
	}
	polls := p.EffectiveByCall(func(o *operation.Op) bool {
		return o.Ask.Strategy == op.AtOffset && returnsNothing(o)
	})
	counted := p.Kind == broker.Log && !p.Holes && !p.Any(func(o *operation.Op) bool { return o.F == operation.Append && o.Outcome == operation.Unknown })
	if counted && p.Any(func(o *operation.Op) bool { return o.Ask.Strategy == op.AtOffset && len(o.Answer.Records) > 0 }) {
		return nil
	}
	return p.withheld(polls, unplaced)
}

func (p *Partition) exists(m *machine.Message) bool {
	return len(m.Readers) > 0 || m.Recurs || m.AppendedBy != machine.NoOp && request.Granted(&p.Ops[m.AppendedBy])
}

// Unplaced explains why a passing history proves nothing without the positions of its messages, or returns nil. A removal
// or a commit that was ignored looks like one whose position precedes the recorded messages.
func (p *Partition) Unplaced(e Evidence) *undecided.Reason {
	const remedy = "an append's reply needs the field position"
	if len(p.ByPosition) > 0 {
		return nil
	}
	polls := p.EffectiveByCall(func(o *operation.Op) bool { return o.F == operation.Poll })
	firstStored := int64(operation.Never)
	for _, m := range p.Messages {
		firstStored = min(firstStored, m.Stored)
	}
	sparesOldest := func(removal *operation.Op, m *machine.Message) bool {
		return offsets.Of(removal.Ask.At) > 0 && m.AppendedBy != machine.NoOp && p.MessagesOf[m.AppendedBy][0] == m && p.Ops[m.AppendedBy].Call <= firstStored
	}
	// Where a log may skip offsets, the order that was found has chosen them, so no reply shows a removal for certain.
	if (len(e.Seen) == 0 || p.Kind == broker.Log && p.Holes) && p.readsAcross(polls, 1, sparesOldest) {
		return undecided.PositionNotRecorded.Because("no acknowledged removal is seen to take effect, and the oldest message is read after one; " + remedy)
	}
	if m := p.readAcrossCommit(); m != nil {
		return undecided.PositionNotRecorded.Because("a consumer got %s both before and after its commit, which may have been ignored; %s", m, remedy)
	}
	return nil
}

// readAcrossCommit returns a message with which two polls of a consumer begin, although it has committed in between, or nil.
func (p *Partition) readAcrossCommit() *machine.Message {
	if !p.Has(operation.StoreBookmark) {
		return nil
	}
	last, committed := map[string]*machine.Message{}, map[string]int64{}
	for _, i := range p.EffectiveByCall(request.Granted) {
		switch o := &p.Ops[i]; {
		case o.F == operation.StoreBookmark:
			committed[o.Ask.Key] = o.Return
		case o.F != operation.Poll || o.Ask.Strategy != op.Next || len(p.MessagesOf[i]) == 0:
		case last[o.Ask.Key] == p.MessagesOf[i][0] && committed[o.Ask.Key] != 0 && committed[o.Ask.Key] < o.Call:
			return p.MessagesOf[i][0]
		default:
			last[o.Ask.Key], committed[o.Ask.Key] = p.MessagesOf[i][0], 0
		}
	}
	return nil
}

// Hollow is a warning that a passing check may be vacuous. It names a waived guarantee, such as the
// freshness of reads, whose waiver left the check with almost nothing to verify.
type Hollow struct {
	Allowance broker.Allowance
	Reason    *undecided.Reason
}

// Hollow lists the waived guarantees that may have made a passing check vacuous. There are four cases: no
// poll returned a message although some should have, polls missed a message for good or for too long, or no acknowledged purge had a
// visible effect.
//
// The first case is tested once for reads by position and once for consumers' polls. The last is
// tested once for purges and once for deletions.
func (p *Partition) Hollow(e Evidence) []Hollow {
	const remedy = "record a settled event, and poll after it"
	var out []Hollow
	for _, consumer := range []bool{false, true} {
		alike := func(o *operation.Op) bool { return o.F == operation.Poll && request.Consumes(o) == consumer }
		if p.MayLackReads || p.Any(func(o *operation.Op) bool { return alike(o) && len(o.Answer.Records) > 0 }) {
			continue
		}
		polls := "read by position"
		if consumer {
			polls = "poll of a consumer"
		}
		for _, a := range []broker.Allowance{broker.ShortPolls, broker.LaggingConsumers, broker.StaleReads, broker.Prefetch, broker.Retention} {
			if slices.ContainsFunc(e.Excused[a], func(i int32) bool { return alike(&p.Ops[i]) }) {
				reason := fmt.Sprintf("no %s returned a message, and %s excuses every one that should have", polls, a)
				if a != broker.Prefetch && a != broker.Retention {
					reason += "; " + remedy
				}
				out = append(out, Hollow{a, undecided.OnlyEmptyPolls.Because("%s", reason)})
			}
		}
	}
	for _, a := range []broker.Allowance{broker.ShortPolls, broker.LaggingConsumers, broker.StaleReads, broker.Prefetch} {
		if m := p.withheldUnder(e.Excused[a]); m != nil {
			reason := fmt.Sprintf("a poll missed the acknowledged message %s, no later poll returned it, and only %s excuses that", m, a)
			if p.AcceptedPurges {
				reason += "; record a settled event after each purge and at the end, and poll after it"
			} else if a != broker.Prefetch {
				reason += "; " + remedy
			}
			out = append(out, Hollow{a, undecided.MessageMissed.Because("%s", reason)})
		}
	}
	out = append(out, p.longWaits(e)...)
	for _, f := range []string{operation.Purge, operation.DeleteRecords} {
		late := p.Any(func(o *operation.Op) bool { return o.F == f && request.AcknowledgedRemoval(o) && p.Late(o) })
		if late && len(e.Excused[broker.AcceptedPurges]) > 0 && !slices.ContainsFunc(e.Seen, func(i int32) bool { return p.Ops[i].F == f }) {
			reason := undecided.PurgeNotSeen.Because("no acknowledged %s is seen to take effect, and each is excused as not yet applied; record a settled event or set --max-purge-delay", f)
			out = append(out, Hollow{broker.AcceptedPurges, reason})
		}
	}
	for _, a := range []broker.Allowance{broker.StaleReads, broker.LaggingConsumers} {
		// One such read is not enough, because a healthy cluster delivers the message that it had in flight.
		excused := e.Excused[a]
		if a == broker.StaleReads && p.StaleReads { // a read that needs both allowances is listed under one
			excused = slices.Concat(excused, e.Excused[broker.Holes])
		}
		if len(e.Seen) == 0 && p.readsAcross(excused, 2, func(*operation.Op, *machine.Message) bool { return true }) {
			out = append(out, Hollow{a, undecided.PurgeNotSeen.Because("no acknowledged purge is seen to take effect, and %s excuses reading older messages after one; %s", a, remedy)})
		}
	}
	return out
}

// readsAcross reports whether the given polls begin, at least so many times, with a message that an earlier acknowledged
// removal may have selected.
func (p *Partition) readsAcross(polls []int32, times int, selects func(removal *operation.Op, m *machine.Message) bool) bool {
	return len(polls) > 0 && p.Any(func(removal *operation.Op) bool {
		return request.AcknowledgedRemoval(removal) && slices.ContainsFunc(polls, func(i int32) bool {
			if p.Ops[i].F != operation.Poll || len(p.MessagesOf[i]) == 0 || p.Ops[i].Call <= removal.Return {
				return false
			}
			if m := p.MessagesOf[i][0]; m.Stored < removal.Call && (m.AppendedBy == machine.NoOp || p.mayRemove(removal, m)) && selects(removal, m) {
				times--
			}
			return times == 0
		})
	})
}
