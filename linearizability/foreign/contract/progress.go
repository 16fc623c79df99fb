package contract

import (
	"cmp"
	"slices"

	"purgelab/internal/excerpt"
	"purgelab/linearizability/foreign"
	"purgelab/linearizability/internal/lifecycle"
	"purgelab/model/broker"
	"purgelab/model/broker/problem"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// progress holds the requests of one partition for the rules in availability.go.
type progress struct {
	*topology
	*problem.Partition
	foreign.Availability
	number op.Partition
	// life is nil unless the partition is a result of package lifecycle.
	life *lifecycle.Life
	ops  []*operation.Op // by call
	// lastServed holds, by name, the call of the last request that was served.
	lastServed map[string]int64
	// managed holds the consumers that are deleted, created or moved.
	managed map[string]bool
	// outOfSequence is the result of findSequenceGaps, and outdated that of findOutdatedClients.
	outOfSequence, outdated map[*operation.Op]bool
}

// newProgress returns nil if the broker served every request, or if the history is an excerpt. The operations of part are
// those from which p was made.
func newProgress(t *topology, p *problem.Partition, part []operation.Op) *progress {
	x := &progress{topology: t, Partition: p, Availability: t.Availability, number: part[0].Partition, life: t.lives[part[0].Partition]}
	x.lastServed, x.managed = map[string]int64{}, map[string]bool{}
	if x.life != nil {
		x.ops = slices.Clone(x.life.Requests)
	} else {
		x.ops = make([]*operation.Op, len(part))
		for i := range part {
			x.ops[i] = &part[i]
		}
	}
	x.ops = slices.DeleteFunc(x.ops, func(o *operation.Op) bool { return o.Ask.OfPoll })
	if t.Excerpt != broker.Whole || !slices.ContainsFunc(x.ops, func(o *operation.Op) bool { return !x.served(o) || x.mayWithhold(o) || o.Unread() }) {
		return nil
	}
	for _, o := range sortedByCall(x.ops) {
		if o.Repositions() {
			x.managed[o.Ask.Key] = true
		} else if x.served(o) {
			x.lastServed[o.F] = o.Call
		}
	}
	x.outOfSequence = x.findSequenceGaps()
	x.outdated = x.findOutdatedClients()
	return x
}

// findOutdatedClients returns the requests that may be refused because their process still means a deleted topic. It was
// active before the deletion, and the new topic has served no such request of it.
func (x *progress) findOutdatedClients() map[*operation.Op]bool {
	if x.life == nil || x.life.Previous == nil {
		return nil
	}
	outdated, updated := map[*operation.Op]bool{}, map[group]bool{}
	for _, o := range x.ops {
		if session := x.groupOf(ofSession, o); x.served(o) {
			updated[session] = true
		} else if x.ErrorReplies[o.Line].MayBeOutdated() && !updated[session] && x.firstCalls()[o.Process] < x.life.Exists {
			outdated[o] = true
		}
	}
	return outdated
}

// mayLackTopic reports whether a request may have failed because the topic was absent, or was later deleted.
func (x *progress) mayLackTopic(o *operation.Op) bool {
	switch reply := x.ErrorReplies[o.Line]; {
	case o.ManagesTopic():
		return false
	case o.Call <= x.RemovedBefore:
		return true
	case x.life == nil:
		return false
	case reply.OfKafka() && reply.Cause == foreign.CauseBroker && !reply.TopicMissing(): // no way to say that a topic is absent
		return false
	}
	return o.Call <= x.life.Exists || o.Call > x.life.MayBeDeleted && !x.showsTopicAfter(x.end(o))
}

// showsTopicAfter reports whether the partition served an append or a read that was sent after a time.
func (x *progress) showsTopicAfter(time int64) bool {
	return max(x.lastServed[operation.Append], x.lastServed[operation.Poll], x.lastServed[operation.ListOffsets]) > time
}

// mayWithhold reports whether o is an empty poll that an allowance would excuse, in a log where only requests remove messages.
func (x *progress) mayWithhold(o *operation.Op) bool {
	empty := o.F == operation.Poll && o.HasAnswer() && o.Answer.Code == op.OK && !o.Unread() && len(o.Answer.Records) == 0
	return empty && x.Kind == broker.Log && (x.ShortPolls || x.StaleReads) && !x.RemovesUnasked()
}

// servedBetween returns a selected operation that was called and answered between two times, or nil. Another creation of
// the same topic does not count.
func (x *progress) servedBetween(from, to int64, selects func(*operation.Op) bool) *operation.Op {
	witnesses := x.ops
	if !x.single {
		witnesses = x.all()
	}
	for _, o := range calledAfter(witnesses, from) {
		if o.Call >= to {
			break
		}
		if x.served(o) && o.Return < to && !o.Ask.OfPoll && selects(o) {
			return o
		}
	}
	return nil
}

// findSequenceGaps returns the appends that failed before the broker had refused their producer's next sequence number.
// A producer whose request timed out, or that skipped a number, is rightly refused until it sends that number.
func (x *progress) findSequenceGaps() map[*operation.Op]bool {
	gaps, next := map[*operation.Op]bool{}, map[op.Session]op.Sequence{}
	for _, o := range x.ops {
		switch expected, known := next[o.Ask.Session]; {
		case o.F != operation.Append || o.Ask.Sequence == nil:
		case x.served(o):
			next[o.Ask.Session] = max(expected, *o.Ask.Sequence+op.Sequence(len(o.Ask.Payloads)))
		case known && *o.Ask.Sequence > expected:
			gaps[o] = true
		case x.errorOf(o) != "" && x.ErrorReplies[o.Line].Cause == foreign.CauseBroker:
			delete(next, o.Ask.Session)
		}
	}
	return gaps
}

// mustServe reports whether the contract has a reply to o in every state.
func (x *progress) mustServe(o *operation.Op) bool {
	a := &o.Ask
	if a.NoReply {
		return false
	}
	switch o.F {
	case operation.Append:
		return len(a.Payloads) > 0
	case operation.Purge, operation.ListOffsets, operation.DeleteMessage, operation.EraseMessage:
		return true
	case operation.Count:
		return !x.managed[a.Key]
	case operation.DeleteRecords:
		return !x.LateDeletions // Iggy deletes only sealed segments
	case operation.Poll:
		if x.Prefetch && o.Outcome == operation.Unknown && x.errorOf(o) == "" && (x.Undeclared || x.end(o) == operation.Never) {
			return false // it stands for the deliveries that a consumer has not taken
		}
		// A stream's first position is 1, and it may refuse to read below that.
		return !x.managed[a.Key] && (a.Max == nil || *a.Max > 0) && (x.Kind == broker.Log || a.At == nil || a.At.Offset > 0 || x.Holes)
	case operation.StoreBookmark, operation.GetBookmark, operation.DeleteBookmark:
		return x.Kind == broker.Log
	}
	return o.ManagesTopic() && x.mustManage(o)
}

// mustManage is mustServe for the deletion or the creation of the topic.
func (x *progress) mustManage(o *operation.Op) bool {
	switch reply := x.ErrorReplies[o.Line]; {
	case reply.Cause == foreign.CauseClient: // a cluster may forbid it
		return false
	case o.F == operation.CreateTopic: // only Kafka's errors tell a failure from the refusal to create an existing topic
		return o.Ask.Exclusive || reply.OfKafka() || x.life != nil && o.Call < x.life.Exists
	case o.F == operation.RecreateTopic: // a probe repeats its own, and reports their failure
		return x.life != nil
	case reply.TopicMissing(): // that is right unless the topic exists before and after
		return (x.life == nil || o.Call > x.life.Exists) && x.showsTopicAfter(x.end(o))
	case !reply.OfKafka() && x.life != nil && x.life.Previous != nil: // any error may mean that the topic is already gone
		return o.Call < x.life.Previous.Return || o.Call > x.life.Exists
	}
	return true
}

// served reports whether o got a reply that the model judges. It does not judge the claim that a
// request is invalid, nor any refusal of a stream's or a queue's append or unconditional purge.
func (x *progress) served(o *operation.Op) bool {
	switch code := o.Answer.Code; {
	case !o.HasAnswer():
		return o.F == operation.CreateTopic && x.ErrorReplies[o.Line].TopicExists()
	case code == op.OK || x.Protocol:
		return true
	case x.Kind != broker.Log && (o.F == operation.Append || o.F == operation.Purge && o.Ask.Expected == nil):
		return false
	default:
		return code != op.BadRequest
	}
}

// errorOf returns the error with which the broker answered o, or "".
func (x *progress) errorOf(o *operation.Op) string {
	if o.HasAnswer() && !x.served(o) {
		return o.Answer.Code.String()
	}
	return x.errorText(o)
}

// errorText returns the error that the history records for a failed request, or "".
func (h *History) errorText(o *operation.Op) string {
	return excerpt.Message(h.Availability.ErrorReplies[o.Line].Text)
}

// causeOf returns who is responsible for a failure of a streak.
func (x *progress) causeOf(s *streak, o *operation.Op) foreign.Cause {
	switch reply := x.ErrorReplies[o.Line]; {
	case x.outdated[o] && reply.TopicMissing() && o.F != operation.Poll: // a Fetch also depends on the broker's session
		return foreign.CauseClient
	case reply.Cause != foreign.CauseBroker:
		return reply.Cause
	case x.errorOf(o) == "": // a timeout, or a lost connection
		return foreign.CauseUnclear
	case o.HasAnswer() && s.success == nil: // the broker may call a request invalid that it has never served
		return foreign.CauseUnclear
	case x.outOfSequence[o], x.outdated[o]: // the producer may have the wrong sequence number
		return foreign.CauseUnclear
	}
	return foreign.CauseBroker
}

// end returns the time at which the client learned that o had failed, or stopped waiting, or else operation.Never.
func (x *progress) end(o *operation.Op) int64 {
	if o.Return != operation.Never {
		return o.Return
	}
	return cmp.Or(x.GaveUp[o.Line], x.ErrorReplies[o.Line].Returned, operation.Never)
}
