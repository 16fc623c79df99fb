package broker

import (
	"fmt"
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// Blank explains why a partition's replies record too little to reveal any purge violation. It
// returns "" if they record enough.
func (p *Partition) Blank() string {
	isPoll := func(o *operation.Op) bool { return o.F == operation.Poll }
	isQuery := func(o *operation.Op) bool { return o.F == operation.GetBookmark }
	isOwnAppend := func(o *operation.Op) bool { // an earlier one may have been meant for the deleted topic
		return o.F == operation.Append && (p.creation == noOp || o.Call > p.Ops[p.creation].Return)
	}
	switch {
	case p.recordsNone(isPoll):
		return "no poll recorded its result; a poll's reply needs the field records"
	case p.recordsNone(func(o *operation.Op) bool { return isPoll(o) || isRead(o) }):
		return "no read recorded its result; a reply needs the field position, found or count"
	case p.recordsNone(isQuery) && p.has(operation.StoreBookmark):
		return "no get-bookmark recorded its result; its reply needs the field position or found"
	case !p.MayLackAppends && p.any(isOwnAppend) && !slices.ContainsFunc(p.all, p.exists):
		return "no append was acknowledged, and no message was read"
	}
	if m := p.missedByUnplacedPoll(); m != nil {
		return fmt.Sprintf("a poll missed the acknowledged message %s, and no poll returned it; poll until every message has been read", m)
	}
	if m := p.missedWithoutPosition(); m != nil {
		return fmt.Sprintf("a poll by offset returned nothing, and may have missed %s; an append's reply needs the field position", m)
	}
	mayBeGet := func(o *operation.Op) bool {
		return p.Kind == Stream && !p.Cursors && !p.Opaque && o.Ask.Strategy == op.AtOffset && o.Ask.Max == nil && isEmptyPoll(o)
	}
	if m := p.unreturned(p.effectiveByCall(mayBeGet), anyMessage); m != nil {
		return fmt.Sprintf("a poll by offset returned nothing, and may have missed %s; a poll needs the field max", m)
	}
	return ""
}

// recordsNone reports whether some of the selected reads succeeded, and the history records the result of none.
func (p *Partition) recordsNone(selects func(*operation.Op) bool) bool {
	recorded := func(o *operation.Op) bool {
		if o.F == operation.Poll {
			return !o.Unread()
		}
		return o.Answer.Position != nil || o.Answer.Found != nil || o.Answer.Count != nil
	}
	return p.any(func(o *operation.Op) bool { return selects(o) && granted(o) }) &&
		!p.any(func(o *operation.Op) bool {
			return selects(o) && answered(o) && (granted(o) && recorded(o) || !granted(o) && o.F != operation.Poll)
		})
}

// missedByUnplacedPoll returns a message that no poll returned, and whose append is marked as missed, or nil. Retention
// explains that only if some other message was read.
func (p *Partition) missedByUnplacedPoll() *message {
	if !p.any(func(o *operation.Op) bool { return o.Missed }) || p.RemovesUnasked() && p.highestRead() != nil {
		return nil
	}
	for _, m := range p.retained() {
		if p.Ops[m.append].Missed && len(m.readers) == 0 {
			return m
		}
	}
	return nil
}

// missedWithoutPosition returns a message that an empty poll by offset may have missed, and whose position the history lacks.
// A log's offsets follow from any such poll that returned a message, if the outcome of every append is known.
func (p *Partition) missedWithoutPosition() *message {
	unplaced := func(m *message) bool {
		return m.at == unknown && m.append != noOp && granted(&p.Ops[m.append]) && p.Ops[m.append].Answer.Position == nil
	}
	if p.Kind == Queue || !slices.ContainsFunc(p.all, unplaced) {
		return nil
	}
	polls := p.effectiveByCall(func(o *operation.Op) bool {
		return o.Ask.Strategy == op.AtOffset && returnsNothing(o)
	})
	counted := p.Kind == Log && !p.Holes && !p.any(func(o *operation.Op) bool { return o.F == operation.Append && o.Outcome == operation.Unknown })
	if counted && p.any(func(o *operation.Op) bool { return o.Ask.Strategy == op.AtOffset && len(o.Answer.Records) > 0 }) {
		return nil
	}
	return p.withheld(polls, unplaced)
}

func (p *Partition) exists(m *message) bool {
	return len(m.readers) > 0 || m.recurs || m.append != noOp && granted(&p.Ops[m.append])
}

// Unplaced explains why a passing history proves nothing without the positions of its messages, or returns "". A removal
// or a commit that was ignored looks like one whose position precedes the recorded messages.
func (p *Partition) Unplaced(e Evidence) string {
	const remedy = "an append's reply needs the field position"
	if len(p.placed) > 0 {
		return ""
	}
	polls := p.effectiveByCall(func(o *operation.Op) bool { return o.F == operation.Poll })
	firstStored := int64(operation.Never)
	for _, m := range p.all {
		firstStored = min(firstStored, m.stored)
	}
	sparesOldest := func(removal *operation.Op, m *message) bool {
		return offsetOf(removal.Ask.At) > 0 && m.append != noOp && p.of[m.append][0] == m && p.Ops[m.append].Call <= firstStored
	}
	// Where a log may skip offsets, the order that was found has chosen them, so no reply shows a removal for certain.
	if (len(e.Seen) == 0 || p.Kind == Log && p.Holes) && p.readsAcross(polls, 1, sparesOldest) {
		return "no acknowledged removal is seen to take effect, and the oldest message is read after one; " + remedy
	}
	if m := p.readAcrossCommit(); m != nil {
		return fmt.Sprintf("a consumer got %s both before and after its commit, which may have been ignored; %s", m, remedy)
	}
	return ""
}

// readAcrossCommit returns a message with which two polls of a consumer begin, although it has committed in between, or nil.
func (p *Partition) readAcrossCommit() *message {
	if !p.has(operation.StoreBookmark) {
		return nil
	}
	last, committed := map[string]*message{}, map[string]int64{}
	for _, i := range p.effectiveByCall(granted) {
		switch o := &p.Ops[i]; {
		case o.F == operation.StoreBookmark:
			committed[o.Ask.Key] = o.Return
		case o.F != operation.Poll || o.Ask.Strategy != op.Next || len(p.of[i]) == 0:
		case last[o.Ask.Key] == p.of[i][0] && committed[o.Ask.Key] != 0 && committed[o.Ask.Key] < o.Call:
			return p.of[i][0]
		default:
			last[o.Ask.Key], committed[o.Ask.Key] = p.of[i][0], 0
		}
	}
	return nil
}

// Hollow is a warning that a passing check may be vacuous. It names a waived guarantee, such as the
// freshness of reads, whose waiver left the check with almost nothing to verify.
type Hollow struct {
	Allowance Allowance
	Reason    string
}

// Hollow lists the waived guarantees that may have made a passing check vacuous. There are three cases: no
// poll returned a message although some should have, polls missed a message for good, or no acknowledged purge had a
// visible effect.
//
// The first case is tested once for reads by position and once for consumers' polls. The last is
// tested once for purges and once for deletions.
func (p *Partition) Hollow(e Evidence) []Hollow {
	const remedy = "record a settled event, and poll after it"
	var out []Hollow
	for _, consumer := range []bool{false, true} {
		alike := func(o *operation.Op) bool { return o.F == operation.Poll && consumes(o) == consumer }
		if p.MayLackReads || p.any(func(o *operation.Op) bool { return alike(o) && len(o.Answer.Records) > 0 }) {
			continue
		}
		polls := "read by position"
		if consumer {
			polls = "poll of a consumer"
		}
		for _, a := range []Allowance{ShortPolls, LaggingConsumers, StaleReads, Prefetch, Retention} {
			if slices.ContainsFunc(e.Excused[a], func(i int32) bool { return alike(&p.Ops[i]) }) {
				reason := fmt.Sprintf("no %s returned a message, and %s excuses every one that should have", polls, a)
				if a != Prefetch && a != Retention {
					reason += "; " + remedy
				}
				out = append(out, Hollow{a, reason})
			}
		}
	}
	for _, a := range []Allowance{ShortPolls, LaggingConsumers, StaleReads, Prefetch} {
		if m := p.withheldUnder(e.Excused[a]); m != nil {
			reason := fmt.Sprintf("a poll missed the acknowledged message %s, no later poll returned it, and only %s excuses that", m, a)
			if p.AcceptedPurges {
				reason += "; record a settled event after each purge and at the end, and poll after it"
			} else if a != Prefetch {
				reason += "; " + remedy
			}
			out = append(out, Hollow{a, reason})
		}
	}
	for _, f := range []string{operation.Purge, operation.DeleteRecords} {
		late := p.any(func(o *operation.Op) bool { return o.F == f && acknowledgedRemoval(o) && p.late(o) })
		if late && len(e.Excused[AcceptedPurges]) > 0 && !slices.ContainsFunc(e.Seen, func(i int32) bool { return p.Ops[i].F == f }) {
			reason := fmt.Sprintf("no acknowledged %s is seen to take effect, and each is excused as not yet applied; record a settled event or set --max-purge-delay", f)
			out = append(out, Hollow{AcceptedPurges, reason})
		}
	}
	for _, a := range []Allowance{StaleReads, LaggingConsumers} {
		// One such read is not enough, because a healthy cluster delivers the message that it had in flight.
		excused := e.Excused[a]
		if a == StaleReads && p.StaleReads { // a read that needs both allowances is listed under one
			excused = slices.Concat(excused, e.Excused[Holes])
		}
		if len(e.Seen) == 0 && p.readsAcross(excused, 2, func(*operation.Op, *message) bool { return true }) {
			out = append(out, Hollow{a, fmt.Sprintf("no acknowledged purge is seen to take effect, and %s excuses reading older messages after one; %s", a, remedy)})
		}
	}
	return out
}

// readsAcross reports whether the given polls begin, at least so many times, with a message that an earlier acknowledged
// removal may have selected.
func (p *Partition) readsAcross(polls []int32, times int, selects func(removal *operation.Op, m *message) bool) bool {
	return len(polls) > 0 && p.any(func(removal *operation.Op) bool {
		return acknowledgedRemoval(removal) && slices.ContainsFunc(polls, func(i int32) bool {
			if p.Ops[i].F != operation.Poll || len(p.of[i]) == 0 || p.Ops[i].Call <= removal.Return {
				return false
			}
			if m := p.of[i][0]; m.stored < removal.Call && (m.append == noOp || p.mayRemove(removal, m)) && selects(removal, m) {
				times--
			}
			return times == 0
		})
	})
}
