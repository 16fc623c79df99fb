package contract

import (
	"cmp"
	"slices"

	"purgelab/linearizability/foreign"
	"purgelab/model/broker"
	"purgelab/model/excerpt"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// progress holds the requests of one partition for the rule in availability.go.
type progress struct {
	*topology
	*broker.Partition
	foreign.Availability
	part []operation.Op
	ops  []*operation.Op // by call
	// lastServed holds, by name, the call of the last request that was served.
	lastServed map[string]int64
	// failedPolls holds the index in part of each poll that was not.
	failedPolls map[*operation.Op]int32
	// managed holds the consumers that are deleted, created or moved.
	managed map[string]bool
	// outOfSequence is the result of findSequenceGaps.
	outOfSequence map[*operation.Op]bool
}

// newProgress returns nil if the broker served every request, or if the history is an excerpt.
func newProgress(t *topology, p *broker.Partition, part []operation.Op) *progress {
	x := &progress{topology: t, Partition: p, Availability: t.Availability, part: part}
	x.lastServed, x.failedPolls, x.managed = map[string]int64{}, map[*operation.Op]int32{}, map[string]bool{}
	failed := false
	for i := range part {
		o := &part[i]
		switch x.ops, failed = append(x.ops, o), failed || !x.served(o); {
		case o.Repositions():
			x.managed[o.Ask.Key] = true
		case x.served(o):
			x.lastServed[o.F] = max(x.lastServed[o.F], o.Call)
		case o.F == operation.Poll:
			x.failedPolls[o] = int32(i)
		}
	}
	if !failed || t.Excerpt != broker.Whole {
		return nil
	}
	x.ops = sortedByCall(x.ops)
	x.outOfSequence = x.findSequenceGaps()
	return x
}

// scope says which requests of a partition a streak follows.
type scope uint8

const (
	// ofShape follows the requests that differ only in their payloads, positions and amounts.
	ofShape scope = iota
	// ofSession follows the requests of one name that one producer sends, or one process if the history names no producer.
	ofSession
	// ofPartition follows all requests.
	ofPartition
)

// group identifies the requests that one streak follows.
type group struct {
	f, key    string
	strategy  op.Strategy
	which     op.Which
	arguments operation.Fields
	producer  bool
	sender    int64
}

// streak holds the requests of a group that failed in a row.
type streak struct {
	scope    scope
	failures []*operation.Op
	// success is the latest successful request of the same name before the failures, in any group, or nil.
	success *operation.Op
	// lasts is set if the broker never served the group again.
	lasts bool
}

func (s *streak) last() *operation.Op { return s.failures[len(s.failures)-1] }

// othersServed reports whether a request of the same name was served after the last failure of a streak.
func (x *progress) othersServed(s *streak) bool { return x.lastServed[s.last().F] > s.last().Call }

func (x *progress) groupOf(s scope, o *operation.Op) (g group) {
	switch {
	case s == ofSession && (o.Ask.Session != 0 || o.Ask.Sequence != nil):
		g = group{f: o.F, producer: true, sender: int64(o.Ask.Session)}
	case s == ofSession:
		g = group{f: o.F, sender: int64(o.Process)}
	case s == ofShape:
		g = group{f: o.F, strategy: o.Ask.Strategy, which: o.Ask.Which, arguments: o.Ask.Arguments()}
		if x.Kind != broker.Queue { // a queue's key is a channel, which an error closes
			g.key = o.Ask.Key
		}
	}
	return g
}

// streaks returns the streaks of one scope, in the order of their first failures.
func (x *progress) streaks(of scope) (all []*streak) {
	current, servedUntil, successes := map[group]*streak{}, map[group]int64{}, map[string]*operation.Op{}
	for _, o := range x.ops {
		if !x.mustServe(o) {
			continue
		}
		g := x.groupOf(of, o)
		switch s := current[g]; {
		case x.served(o):
			if servedUntil[g] = max(servedUntil[g], o.Return); o.Answer.Code == op.OK {
				successes[o.F] = o
			}
			if s != nil {
				s.lasts = false
				delete(current, g)
			}
		case o.Call <= servedUntil[g] && x.end(o) != operation.Never: // that success may be the later of the two
		case s != nil:
			s.failures = append(s.failures, o)
		default:
			current[g] = &streak{of, []*operation.Op{o}, successes[o.F], true}
			all = append(all, current[g])
		}
	}
	return slices.DeleteFunc(all, func(s *streak) bool { // Kafka refuses deletions in a topic that is only compacted
		return s.success == nil && s.failures[0].Removes() && x.Kind == broker.Log && x.Limits.PerSubject > 0
	})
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
	return false
}

// served reports whether o got a reply that the model judges. It does not judge the claim that a
// request is invalid, nor any refusal of a stream's or a queue's append or unconditional purge.
func (x *progress) served(o *operation.Op) bool {
	switch code := o.Answer.Code; {
	case !o.HasAnswer():
		return false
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
	return excerpt.Message(x.ErrorReplies[o.Line].Text)
}

// causeOf returns who is responsible for a failure of a streak. The broker may call a request invalid that it has never
// served, and refuse a producer that may have skipped a sequence number.
func (x *progress) causeOf(s *streak, o *operation.Op) foreign.Cause {
	cause := x.ErrorReplies[o.Line].Cause
	if cause == foreign.CauseBroker && (x.errorOf(o) == "" || o.HasAnswer() && s.success == nil || x.outOfSequence[o]) {
		return foreign.CauseUnclear
	}
	return cause
}

// end returns the time at which the client learned that o had failed, or stopped waiting, or else operation.Never.
func (x *progress) end(o *operation.Op) int64 {
	if o.Return != operation.Never {
		return o.Return
	}
	return cmp.Or(x.GaveUp[o.Line], x.ErrorReplies[o.Line].Returned, operation.Never)
}

// inARow counts the failures that follow each other. Requests that were sent at the same time by several processes do not.
func (x *progress) inARow(failures []*operation.Op) int {
	count, last, byProcess, most := 0, int64(0), map[int]int{}, 0
	for _, o := range failures {
		if end := x.end(o); last < o.Call && end != operation.Never {
			count, last = count+1, end
		}
		byProcess[o.Process]++
		most = max(most, byProcess[o.Process])
	}
	return max(count, most)
}
