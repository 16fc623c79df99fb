package contract

import (
	"cmp"
	"math"
	"slices"

	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/undecided"
)

// A log that never returns one of its acknowledged messages may have lost them all. The rules for a streak can miss that:
// a deletion of the topic ends the streak, and so does a successful poll at the end of the log.

// unservedLog is the rule of servesNoRecord, which follows no streak.
var unservedLog = &rule{verdict: verdict.Undecided, name: undecided.MessageNotServed, word: (*progress).wordUnservedLog}

// onlyEmptyPolls reports whether no poll of a life returned a message, and one was empty between the first acknowledged
// append and the given time. The life then needs the same evidence as one that is never deleted.
func onlyEmptyPolls(part []operation.Op, deleted int64) bool {
	stored := int64(operation.Never)
	for i := range part {
		if len(part[i].Answer.Records) > 0 {
			return false
		} else if isAcknowledgedAppend(&part[i]) {
			stored = min(stored, part[i].Return)
		}
	}
	return slices.ContainsFunc(part, func(o operation.Op) bool {
		return o.F == operation.Poll && o.HasAnswer() && o.Call > stored && o.Return < deleted
	})
}

func isAcknowledgedAppend(o *operation.Op) bool {
	return o.F == operation.Append && o.HasAnswer() && o.Answer.Code == op.OK && len(o.Ask.Payloads) > 0
}

// servesNoRecord finds polls that asked for an acknowledged message in vain, if no poll returned any such message. One
// is enough, unless its client may still have meant a deleted topic, or a removal has kept it from asking again.
func (x *progress) servesNoRecord() *finding {
	appends := without(x.ops, func(o *operation.Op) bool { return !isAcknowledgedAppend(o) })
	if len(appends) == 0 || x.simulated() || x.returnsAny(appends) {
		return nil
	}
	deleted := x.deletedAfter(appends[0].Call)
	polls := without(x.ops, func(o *operation.Op) bool { return !x.getsNothing(o) || x.end(o) >= deleted })
	removals := without(x.ops, func(o *operation.Op) bool {
		return !o.Removes() || o.Outcome == operation.NoEffect || o.Answer.Code != op.OK
	})
	slices.SortStableFunc(appends, func(a, b *operation.Op) int { return cmp.Compare(a.Return, b.Return) })
	end := slices.MaxFunc(appends, func(a, b *operation.Op) int { return cmp.Compare(endOf(a), endOf(b)) })

	f := &finding{rule: unservedLog, faultFree: !x.Undeclared}
	var newest *operation.Op
	for _, poll := range x.outsideFaults(polls) {
		for ; len(appends) > 0 && appends[0].Return < poll.Call; appends = appends[1:] {
			if newest == nil || endOf(appends[0]) >= endOf(newest) {
				newest = appends[0]
			}
		}
		if newest == nil || slices.ContainsFunc(removals, func(o *operation.Op) bool { return o.Call <= x.end(poll) && mayRemoveAll(o, newest) }) {
			continue
		}
		at := offsetAsked(poll)
		beyond := x.followsDeletion() && at > endOf(end)
		if at >= endOf(newest) && !beyond || !broker.Matches(poll.Ask.Subject, newest.Ask.Subject) {
			continue
		}
		f.failures, f.payload = append(f.failures, poll), newest.Ask.Payloads[len(newest.Ask.Payloads)-1]
		outdated := x.followsDeletion() && (at > 0 || x.ErrorReplies[poll.Line].TopicMissing())
		removedLater := slices.ContainsFunc(removals, func(o *operation.Op) bool { return mayRemoveAll(o, newest) })
		if !outdated && !removedLater || len(f.failures) >= repeatedFailures {
			return f
		}
	}
	return nil
}

// returnsAny reports whether a client got a message of the given appends.
func (x *progress) returnsAny(appends []*operation.Op) bool {
	acknowledged := map[op.Payload]bool{}
	for _, o := range appends {
		for _, payload := range o.Ask.Payloads {
			acknowledged[payload] = true
		}
	}
	return slices.ContainsFunc(x.ops, func(o *operation.Op) bool {
		if o.F == operation.Settle || o.F == operation.Return { // a client acks or naks only what it has got
			return slices.ContainsFunc(o.Ask.Payloads, func(p op.Payload) bool { return acknowledged[p] })
		}
		return slices.ContainsFunc(o.Answer.Records, func(r operation.Record) bool { return acknowledged[r.Payload] })
	})
}

// getsNothing reports whether o is a poll that failed, or a read by offset that the model accepts although it shows no message.
func (x *progress) getsNothing(o *operation.Op) bool {
	if o.F != operation.Poll || !x.mustServe(o) {
		return false
	}
	return !x.served(o) || o.Ask.Strategy == op.AtOffset && !o.Ask.ReadCommitted && (o.Unread() || x.followsDeletion() && x.mayWithhold(o))
}

func (x *progress) followsDeletion() bool { return x.life != nil && x.life.Previous != nil }

// deletedAfter returns the call of the first request after a time that may have deleted the topic, or operation.Never.
func (x *progress) deletedAfter(time int64) int64 {
	deleted := int64(operation.Never)
	switch {
	case x.life != nil && x.life.Next != nil:
		deleted = x.life.Next.Call
	case x.life != nil:
		deleted = x.life.MayBeDeleted
	}
	for _, call := range x.recreations[x.topicName(x.number)] {
		if call > time {
			deleted = min(deleted, call)
		}
	}
	return deleted
}

// endOf returns the offset after the messages of an acknowledged append. If that is unknown, it is above every other.
func endOf(o *operation.Op) int64 {
	if at := o.Answer.Position; at != nil && at.Bare() {
		return at.Offset + int64(len(o.Ask.Payloads))
	}
	return math.MaxInt64
}

// offsetAsked returns the offset at which a poll begins, or 0 if it names none.
func offsetAsked(poll *operation.Op) int64 {
	if at := poll.Ask.At; poll.Ask.Strategy == op.AtOffset && at != nil && at.Bare() {
		return at.Offset
	}
	return 0
}

// mayRemoveAll reports whether a removal may have taken the last message of an acknowledged append.
func mayRemoveAll(removal, appended *operation.Op) bool {
	if removal == appended || removal.Outcome == operation.Answered && removal.Return < appended.Call {
		return false
	}
	at := removal.Ask.At
	partial := removal.F == operation.DeleteRecords && at != nil && at.Bare() && at.Offset >= 0 && endOf(appended) != math.MaxInt64
	return !partial || at.Offset >= endOf(appended)
}
