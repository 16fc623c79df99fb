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
)

// Reclassify corrects a violation whose class claims more than the history shows. A model names a
// violation by the state that one reply contradicts, but only the other replies show whether a
// consumer went on to skip a message, whether a message ever left the log, and whether it is lost.
func (p *Partition) Reclassify(v *broker.Violation) {
	if p.Protocol {
		return
	}
	if v.Class == broker.StartBack || v.Class == broker.IgnoredDeletion {
		p.reclassifyLookup(v)
	}
	if v.Class == broker.IgnoredDeletion {
		p.reclassifyIgnored(v)
	}
	if len(v.Names) == 0 {
		return
	}
	if m := p.named(v.Names[0]); m != nil {
		if len(v.Names) == 1 && p.Kind != broker.Queue {
			p.reclassifyMessage(v, m)
		}
		p.reclassifyReturned(v, m)
	}
}

// reclassifyMessage handles a violation of a log or a stream whose note names only message m.
func (p *Partition) reclassifyMessage(v *broker.Violation, m *machine.Message) {
	wrong := &p.Ops[v.Decisive()]
	switch {
	case v.Class == broker.FreshSkipped && request.Consumes(wrong) && !p.deliversBeyond(wrong, m):
		v.Class = broker.ConsumerStuck
	case v.Class == broker.PurgedReturned:
		p.reclassifySpared(v, m)
	case v.Class == broker.LostAppend && wrong.F == operation.Poll && wrong.Ask.Strategy == op.Last && len(wrong.Answer.Records) > 0:
		if wrong.Ask.Key == operation.NewConsumer || m.Needed > wrong.Return {
			p.reclassifyNewest(v, m)
		}
	case v.Class == broker.LostAppend && wrong.F == operation.Poll && wrong.Ask.Strategy == op.Last && p.stillReadable(m, wrong):
		v.Class, v.Note = broker.WrongStart, fmt.Sprintf("the poll for the newest messages returned nothing, although %s can still be read", m)
	case v.Class == broker.LostAppend && asksEarliest(wrong) && p.stillReadable(m, wrong):
		v.Class, v.Note = broker.WrongEarliest, fmt.Sprintf("the reply shows the start at %s, although the older message %s can still be read", wrong.Answer.Position, m)
	}
}

// reclassifyNewest handles a poll for the newest messages that lacks message m, although the log has not lost it.
func (p *Partition) reclassifyNewest(v *broker.Violation, m *machine.Message) {
	first := p.Ops[v.Decisive()].Answer.Records[0].Payload
	format := "the poll for the newest messages began at %s, as if %s had been removed"
	if began := p.named(first); began != nil {
		v.Cite(began.AppendedBy)
		if p.surelyNewer(m, began) {
			format = "the poll for the newest messages began at %s, and left out the newer message %s"
		}
	}
	v.Class, v.Note = broker.WrongStart, fmt.Sprintf(format, operation.Printable(first), m)
}

// surelyNewer reports whether the positions or the times of two appended messages show that m follows the other.
func (p *Partition) surelyNewer(m, other *machine.Message) bool {
	if m.At != offsets.Unknown && other.At != offsets.Unknown && !p.ReusesOffsets() {
		return m.At > other.At
	}
	return p.Ops[m.AppendedBy].Call > other.Stored
}

func asksEarliest(o *operation.Op) bool {
	return o.F == operation.ListOffsets && o.Ask.Which == op.EarliestOffset
}

// stillReadable reports whether a poll returned message m after a reply had denied it. An earlier poll of the same
// settled period counts too, if no write and no other poll followed it.
func (p *Partition) stillReadable(m *machine.Message, denial *operation.Op) bool {
	return m.Needed > denial.Return || denial.Settled() && slices.ContainsFunc(m.Readers, func(i int32) bool {
		read := &p.Ops[i]
		return read.Under().Settled == denial.Under().Settled && !p.Any(func(o *operation.Op) bool {
			return o != denial && o.Call > read.Call && (o.Writes() || o.F == operation.Poll)
		})
	})
}

// reclassifyLookup handles a look-up by time that found a deleted message. The start itself is wrong only if
// another kind of read shows that too.
func (p *Partition) reclassifyLookup(v *broker.Violation) {
	lookup := &p.Ops[v.Ops[len(v.Ops)-1]]
	if lookup.F != operation.ListOffsets || lookup.Ask.Which != op.OffsetForTimestamp {
		return
	}
	confirms := func(o *operation.Op) bool {
		at := int64(offsets.Unknown)
		if asksEarliest(o) {
			at = offsets.Of(o.Answer.Position)
		} else if len(o.Answer.Records) > 0 {
			at = p.RecordOffset(o, 0)
		}
		return o.Call > p.Ops[v.Ops[0]].Return && at != offsets.Unknown && at <= offsets.Of(lookup.Answer.Position)
	}
	if !p.Any(confirms) {
		v.Class, v.Note = broker.WrongLookup, fmt.Sprintf("the look-up by time found offset %s, which is below the start of the log", lookup.Answer.Position)
	}
}

// deliversBeyond reports whether the given poll, or a later one of its consumer, shows that the consumer
// has moved past message m.
func (p *Partition) deliversBeyond(poll *operation.Op, m *machine.Message) bool {
	newer := func(other *machine.Message) bool {
		if other.At != offsets.Unknown && m.At != offsets.Unknown && !p.ReusesOffsets() {
			return other.At > m.At
		}
		return other.ID > m.ID
	}
	for i := range p.Ops {
		o := &p.Ops[i]
		if request.Consumes(o) && o.Ask.Key == poll.Ask.Key && o.Return >= poll.Call && slices.ContainsFunc(p.MessagesOf[i], newer) {
			return true
		}
	}
	return m.At != offsets.Unknown && offsets.Of(poll.Answer.Position) > m.At
}

// reclassifySpared handles a message that was read after a purge had to remove it. If that purge itself
// reported too few removals, nothing shows that the message ever left.
func (p *Partition) reclassifySpared(v *broker.Violation, m *machine.Message) {
	for _, i := range v.Ops {
		purge := &p.Ops[i]
		if purge.F != operation.Purge || !request.Granted(purge) || purge.Answer.Count == nil || !machine.PurgeSelects(purge, m) {
			continue
		}
		if count := int(*purge.Answer.Count); count < p.leastRemoved(i) && p.readOfEffect(i, &p.Ops[v.Decisive()], m.At) == machine.NoOp {
			v.Class, v.Note = broker.NotPurged, fmt.Sprintf("%s was read although the purge had to remove it; the purge counted only %d", m, count)
		}
		return
	}
}

// leastRemoved returns a lower bound on the number of messages that purge i had to remove.
func (p *Partition) leastRemoved(i int32) (n int) {
	purge := &p.Ops[i]
	earlier := p.EffectiveByCall(func(o *operation.Op) bool {
		return o != purge && o.Removes() && !request.Refused(o) && o.Call <= purge.Return
	})
	for _, m := range p.Messages {
		mayBeGone := p.RemovesByItself() && m.Needed < purge.Call || slices.ContainsFunc(earlier, func(j int32) bool {
			o := &p.Ops[j]
			return m.AppendedBy == machine.NoOp || o.Return >= p.Ops[m.AppendedBy].Call && (o.F != operation.Purge || m.At == offsets.Unknown || machine.PurgeSelects(o, m))
		})
		if m.Stored < purge.Call && machine.PurgeSelects(purge, m) && !mayBeGone {
			n++
		}
	}
	return n - request.Keep(purge)
}

// PromiseOf returns the guarantee that v breaks, as the partition's rules give it.
func (p *Partition) PromiseOf(v *broker.Violation) string {
	cites := func(f string) bool {
		return slices.ContainsFunc(v.Ops, func(i int32) bool { return p.Ops[i].F == f })
	}
	switch c := v.Class; {
	case c == broker.OldBookmark && cites(operation.DeleteTopic):
		return "the deletion of a topic deletes its bookmarks"
	case c == broker.OldBookmark && (cites(operation.RecreateTopic) || !p.Restarts):
		return "a topic that is deleted and created again has no bookmarks"
	case c == broker.RetriedTwice && slices.ContainsFunc(v.Ops, func(i int32) bool { return request.HasDedupID(&p.Ops[i]) }):
		return "a retry stores nothing and gets the first position, unless its message was removed and a fault has occurred"
	case c == broker.LostAppend && p.Kind == broker.Queue:
		return "an acknowledged message stays ready until it is delivered or removed"
	case c == broker.LostAppend && p.Retention:
		return "an acknowledged message stays readable until a request removes it, or retention removes it with all older ones"
	case c == broker.LostAppend && p.Kind == broker.Log && p.Compacts():
		return "an acknowledged message stays readable until a request or a limit removes it; compaction removes only one that is superseded, aborted or an expired tombstone"
	case c == broker.LostAppend && p.Limits.IsSet():
		return "an acknowledged message stays readable until a request or a limit of the topic removes it"
	case c == broker.PurgedReturned && p.Cursors:
		return "a subscription never gets a message that was cleared from its backlog, and a removed message is never read again"
	case c == broker.PurgedReturned && p.Kind == broker.Queue:
		return "a message that was ready during a purge is never delivered"
	case c == broker.PurgedReturned && (p.Retention || p.Limits.IsSet()):
		return "a message that a request or retention removed is never read again"
	case c == broker.Gap && p.Holes:
		return "positions rise, and an append wrote each message"
	case c == broker.StartBack && p.Restarts:
		return "the start of the log falls only through a purge"
	case c == broker.LatestRegressed && p.Restarts:
		return "the end of the log falls only through a purge"
	case c == broker.WrongTimestamp && p.ProducerTime:
		return "a message keeps its timestamp"
	case c == broker.Redelivered && p.AlwaysAdvances:
		return "a consumer gets each message once"
	case c == broker.Redelivered && p.Kind == broker.Queue:
		return "a message is delivered again only after it was returned"
	case c == broker.Redelivered && p.Limits.AckDeadline != nil:
		return "a message is delivered again only after it was returned, or left unacknowledged for its ack wait"
	case c == broker.IgnoredDeletion && p.Kind == broker.Stream:
		return "the stream starts at its oldest message that was not removed"
	case c == broker.UnrequestedPurge && !p.Restarts:
		return "the generation never changes"
	}
	return v.Promise()
}

// WasBeingPurged reports whether v is the loss of a stream's message that an unanswered request was to remove.
func (p *Partition) WasBeingPurged(v *broker.Violation) bool {
	read, found := v.Ops[len(v.Ops)-1], false
	for _, i := range v.Ops {
		for _, m := range p.MessagesOf[i] {
			if m.AppendedBy == i && p.InterruptedPurge(m, read) == machine.NoOp {
				return false
			}
			found = found || m.AppendedBy == i
		}
	}
	return found && p.Kind == broker.Stream && v.Class == broker.LostAppend
}
