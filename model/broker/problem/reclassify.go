package broker

import (
	"fmt"
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// Reclassify corrects a violation whose class claims more than the history shows. A model names a
// violation by the state that one reply contradicts, but only the other replies show whether a
// consumer went on to skip a message, whether a message ever left the log, and whether it is lost.
func (p *Partition) Reclassify(v *Violation) {
	if p.Protocol {
		return
	}
	if v.Class == StartBack || v.Class == IgnoredDeletion {
		p.reclassifyLookup(v)
	}
	if v.Class == IgnoredDeletion {
		p.reclassifyIgnored(v)
	}
	if len(v.names) == 0 {
		return
	}
	if m := p.named(v.names[0]); m != nil {
		if len(v.names) == 1 && p.Kind != Queue {
			p.reclassifyMessage(v, m)
		}
		p.reclassifyReturned(v, m)
	}
}

// reclassifyMessage handles a violation of a log or a stream whose note names only message m.
func (p *Partition) reclassifyMessage(v *Violation, m *message) {
	wrong := &p.Ops[v.decisive()]
	switch {
	case v.Class == FreshSkipped && consumes(wrong) && !p.deliversBeyond(wrong, m):
		v.Class = ConsumerStuck
	case v.Class == PurgedReturned:
		p.reclassifySpared(v, m)
	case v.Class == LostAppend && wrong.F == operation.Poll && wrong.Ask.Strategy == op.Last && len(wrong.Answer.Records) > 0:
		if wrong.Ask.Key == operation.NewConsumer || m.needed > wrong.Return {
			p.reclassifyNewest(v, m)
		}
	case v.Class == LostAppend && wrong.F == operation.Poll && wrong.Ask.Strategy == op.Last && p.stillReadable(m, wrong):
		v.Class, v.Note = WrongStart, fmt.Sprintf("the poll for the newest messages returned nothing, although %s can still be read", m)
	case v.Class == LostAppend && asksEarliest(wrong) && p.stillReadable(m, wrong):
		v.Class, v.Note = WrongEarliest, fmt.Sprintf("the reply shows the start at %s, although the older message %s can still be read", wrong.Answer.Position, m)
	}
}

// reclassifyNewest handles a poll for the newest messages that lacks message m, although the log has not lost it.
func (p *Partition) reclassifyNewest(v *Violation, m *message) {
	first := p.Ops[v.decisive()].Answer.Records[0].Payload
	format := "the poll for the newest messages began at %s, as if %s had been removed"
	if began := p.named(first); began != nil {
		v.cite(began.append)
		if p.surelyNewer(m, began) {
			format = "the poll for the newest messages began at %s, and left out the newer message %s"
		}
	}
	v.Class, v.Note = WrongStart, fmt.Sprintf(format, operation.Printable(first), m)
}

// surelyNewer reports whether the positions or the times of two appended messages show that m follows the other.
func (p *Partition) surelyNewer(m, other *message) bool {
	if m.at != unknown && other.at != unknown && !p.reusesOffsets() {
		return m.at > other.at
	}
	return p.Ops[m.append].Call > other.stored
}

func asksEarliest(o *operation.Op) bool {
	return o.F == operation.ListOffsets && o.Ask.Which == op.EarliestOffset
}

// stillReadable reports whether a poll returned message m after a reply had denied it. An earlier poll of the same
// settled period counts too, if no write and no other poll followed it.
func (p *Partition) stillReadable(m *message, denial *operation.Op) bool {
	return m.needed > denial.Return || denial.Settled() && slices.ContainsFunc(m.readers, func(i int32) bool {
		read := &p.Ops[i]
		return read.Under().Settled == denial.Under().Settled && !p.any(func(o *operation.Op) bool {
			return o != denial && o.Call > read.Call && (o.Writes() || o.F == operation.Poll)
		})
	})
}

// reclassifyLookup handles a look-up by time that found a deleted message. The start itself is wrong only if
// another kind of read shows that too.
func (p *Partition) reclassifyLookup(v *Violation) {
	lookup := &p.Ops[v.Ops[len(v.Ops)-1]]
	if lookup.F != operation.ListOffsets || lookup.Ask.Which != op.OffsetForTimestamp {
		return
	}
	confirms := func(o *operation.Op) bool {
		at := int64(unknown)
		if asksEarliest(o) {
			at = offsetOf(o.Answer.Position)
		} else if len(o.Answer.Records) > 0 {
			at = p.recordOffset(o, 0)
		}
		return o.Call > p.Ops[v.Ops[0]].Return && at != unknown && at <= offsetOf(lookup.Answer.Position)
	}
	if !p.any(confirms) {
		v.Class, v.Note = WrongLookup, fmt.Sprintf("the look-up by time found offset %s, which is below the start of the log", lookup.Answer.Position)
	}
}

// deliversBeyond reports whether the given poll, or a later one of its consumer, shows that the consumer
// has moved past message m.
func (p *Partition) deliversBeyond(poll *operation.Op, m *message) bool {
	newer := func(other *message) bool {
		if other.at != unknown && m.at != unknown && !p.reusesOffsets() {
			return other.at > m.at
		}
		return other.id > m.id
	}
	for i := range p.Ops {
		o := &p.Ops[i]
		if consumes(o) && o.Ask.Key == poll.Ask.Key && o.Return >= poll.Call && slices.ContainsFunc(p.of[i], newer) {
			return true
		}
	}
	return m.at != unknown && offsetOf(poll.Answer.Position) > m.at
}

// reclassifySpared handles a message that was read after a purge had to remove it. If that purge itself
// reported too few removals, nothing shows that the message ever left.
func (p *Partition) reclassifySpared(v *Violation, m *message) {
	for _, i := range v.Ops {
		purge := &p.Ops[i]
		if purge.F != operation.Purge || !granted(purge) || purge.Answer.Count == nil || !purgeSelects(purge, m) {
			continue
		}
		if count := int(*purge.Answer.Count); count < p.leastRemoved(i) && p.readOfEffect(i, &p.Ops[v.decisive()], m.at) == noOp {
			v.Class, v.Note = NotPurged, fmt.Sprintf("%s was read although the purge had to remove it; the purge counted only %d", m, count)
		}
		return
	}
}

// leastRemoved returns a lower bound on the number of messages that purge i had to remove.
func (p *Partition) leastRemoved(i int32) (n int) {
	purge := &p.Ops[i]
	earlier := p.effectiveByCall(func(o *operation.Op) bool { return o != purge && o.Removes() && !refused(o) && o.Call <= purge.Return })
	for _, m := range p.all {
		mayBeGone := p.RemovesByItself() && m.needed < purge.Call || slices.ContainsFunc(earlier, func(j int32) bool {
			o := &p.Ops[j]
			return m.append == noOp || o.Return >= p.Ops[m.append].Call && (o.F != operation.Purge || m.at == unknown || purgeSelects(o, m))
		})
		if m.stored < purge.Call && purgeSelects(purge, m) && !mayBeGone {
			n++
		}
	}
	return n - keep(purge)
}

// PromiseOf returns the guarantee that v breaks, as the partition's rules give it.
func (p *Partition) PromiseOf(v *Violation) string {
	cites := func(f string) bool {
		return slices.ContainsFunc(v.Ops, func(i int32) bool { return p.Ops[i].F == f })
	}
	switch c := v.Class; {
	case c == OldBookmark && cites(operation.DeleteTopic):
		return "the deletion of a topic deletes its bookmarks"
	case c == OldBookmark && (cites(operation.RecreateTopic) || !p.Restarts):
		return "a topic that is deleted and created again has no bookmarks"
	case c == RetriedTwice && slices.ContainsFunc(v.Ops, func(i int32) bool { return hasDedupID(&p.Ops[i]) }):
		return "a retry stores nothing and gets the first position, unless its message was removed and a fault has occurred"
	case c == LostAppend && p.Kind == Queue:
		return "an acknowledged message stays ready until it is delivered or removed"
	case c == LostAppend && p.Retention:
		return "an acknowledged message stays readable until a request removes it, or retention removes it with all older ones"
	case c == LostAppend && p.Limits.isSet():
		return "an acknowledged message stays readable until a request or a limit of the topic removes it"
	case c == PurgedReturned && p.Cursors:
		return "a subscription never gets a message that was cleared from its backlog, and a removed message is never read again"
	case c == PurgedReturned && p.Kind == Queue:
		return "a message that was ready during a purge is never delivered"
	case c == PurgedReturned && (p.Retention || p.Limits.isSet()):
		return "a message that a request or retention removed is never read again"
	case c == Gap && p.Holes:
		return "positions rise, and an append wrote each message"
	case c == StartBack && p.Restarts:
		return "the start of the log falls only through a purge"
	case c == LatestRegressed && p.Restarts:
		return "the end of the log falls only through a purge"
	case c == WrongTimestamp && p.ProducerTime:
		return "a message keeps its timestamp"
	case c == Redelivered && p.AlwaysAdvances:
		return "a consumer gets each message once"
	case c == Redelivered && p.Kind == Queue:
		return "a message is delivered again only after it was returned"
	case c == Redelivered && p.Limits.AckDeadline != nil:
		return "a message is delivered again only after it was returned, or left unacknowledged for its ack wait"
	case c == IgnoredDeletion && p.Kind == Stream:
		return "the stream starts at its oldest message that was not removed"
	case c == UnrequestedPurge && !p.Restarts:
		return "the generation never changes"
	}
	return v.Promise()
}

// WasBeingPurged reports whether v is the loss of a stream's message that an unanswered request was to remove.
func (p *Partition) WasBeingPurged(v *Violation) bool {
	read, found := v.Ops[len(v.Ops)-1], false
	for _, i := range v.Ops {
		for _, m := range p.of[i] {
			if m.append == i && p.interruptedPurge(m, read) == noOp {
				return false
			}
			found = found || m.append == i
		}
	}
	return found && p.Kind == Stream && v.Class == LostAppend
}
