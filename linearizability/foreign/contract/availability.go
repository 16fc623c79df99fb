package contract

import (
	"cmp"
	"fmt"
	"slices"
	"sort"

	"purgelab/linearizability/check"
	"purgelab/linearizability/foreign"
	"purgelab/linearizability/internal/decide"
	"purgelab/linearizability/judge"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
	"purgelab/model/excerpt"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// A request that fails constrains no linearization, so a broker that stops working stays linearizable. This file and
// stalled.go find such a broker by one rule: once no fault is active, the broker must serve each kind of request, for
// each session. The history violates that rule if
//
//   - the broker itself answers with errors, repeatedly, and
//   - it serves other requests in between or afterwards, so that it is neither down nor slow, and
//   - no election explains the errors: they last until the history ends, or they are those of removals between
//     acknowledged appends. One session's errors must last, and alternate with the same request of other sessions.
//
// If requests only time out or never return, a slow machine may be to blame, and the history is undecided.
//
// The rule covers the requests that are valid in every state (see mustServe). A history does not record a limit, a
// missing permission or a request that the release lacks as an error reply. The reply bad-request counts only if such a
// request has succeeded before.

// AvailabilityProperty is the property that a broker violates if it keeps failing a valid request.
const AvailabilityProperty = "Available"

// repeatedFailures is the number of consecutive failures that count as repeated. For an undecided
// verdict, only minFaultFree of them need to be in the fault-free period.
const repeatedFailures, minFaultFree = 3, 2

// requestShape groups the requests that differ only in their payloads, positions and amounts.
type requestShape struct {
	f, key    string
	strategy  op.Strategy
	which     op.Which
	arguments operation.Fields
}

// session identifies the sender of a request: its producer if the history names one, and otherwise its process.
type session struct {
	producer bool
	id       int64
}

func sessionOf(o *operation.Op) session {
	if o.Ask.Session != 0 || o.Ask.Sequence != nil {
		return session{true, int64(o.Ask.Session)}
	}
	return session{false, int64(o.Process)}
}

// sessionRequest groups the requests of one session that have the same name.
type sessionRequest struct {
	session
	f string
}

func sessionRequestOf(o *operation.Op) sessionRequest { return sessionRequest{sessionOf(o), o.F} }

// streak holds the failures of one group of requests, in one fault-free period, since its last success.
type streak struct {
	failures []*operation.Op
	period   foreign.Period
	// success is the latest success before the failures with the same f, or nil.
	success *operation.Op
	// servedUntil is the latest return of a success in the group.
	servedUntil int64
	// earlier counts the failures since that success that precede the period.
	earlier int
}

// outages examines the failed requests of one partition.
type outages struct {
	foreign.Availability
	rules *broker.Rules
	ops   []*operation.Op // by call
	// witnesses holds, by call, the operations that can show that the broker serves other requests.
	witnesses []*operation.Op
	// lastCreation is the return of the topic's last recreate-topic, or 0.
	lastCreation int64
	// managed holds the consumers that are deleted, created or moved.
	managed map[string]bool
}

// outage returns the verdict on a partition whose broker keeps failing a valid request, and the
// violation if that verdict is a failure. It returns a pass for any other partition.
func (h *History) outage(rules *broker.Rules, part []operation.Op) (verdict.Result, *check.Violation) {
	if h.Excerpt != broker.Whole || !h.failsWithoutFault(rules, part) {
		return verdict.Result{Verdict: verdict.Pass}, nil
	}
	x := &outages{Availability: h.Availability, rules: rules, managed: map[string]bool{}}
	partitions, deleted := map[op.Partition]bool{}, 0
	for i := range h.Foreign {
		o := &h.Foreign[i]
		if o.F == operation.RecreateTopic && o.Outcome != operation.NoEffect {
			if deleted++; h.source.TopicName(o.Partition) == h.source.TopicName(part[0].Partition) {
				x.lastCreation = max(x.lastCreation, o.Return)
			}
		}
		if o.Outcome != operation.NoEffect {
			partitions[o.Partition], x.witnesses = true, append(x.witnesses, o)
		}
	}
	for i := range part {
		if x.ops = append(x.ops, &part[i]); part[i].Repositions() {
			x.managed[part[i].Ask.Key] = true
		}
	}
	if len(partitions)-deleted <= 1 { // the others are earlier or later creations of the same topic
		x.witnesses = x.ops
	}
	byCall := func(a, b *operation.Op) int { return cmp.Compare(a.Call, b.Call) }
	slices.SortStableFunc(x.ops, byCall)
	slices.SortStableFunc(x.witnesses, byCall)
	ofAll, ofSessions := streaks(x, x.shapeOf), streaks(x, sessionRequestOf)
	if v := x.firstViolation(ofAll, ofSessions); v != nil {
		return verdict.Result{Verdict: verdict.Fail, Property: AvailabilityProperty}, v
	}
	reason := cmp.Or(x.describeStall(h, ofAll), x.describeUnservedSession(h, ofSessions), x.describeUnreadEnd(h), x.describePending(h))
	if reason != "" {
		return verdict.Result{Verdict: verdict.Undecided, Property: AvailabilityProperty, Reason: reason}, nil
	}
	return verdict.Result{Verdict: verdict.Pass}, nil
}

// failsWithoutFault reports whether a request failed in a fault-free period.
func (h *History) failsWithoutFault(rules *broker.Rules, part []operation.Op) bool {
	periods := h.Availability.FaultFree
	for i := 0; i < len(part) && len(periods) > 0; i++ {
		if o := &part[i]; !served(rules, o) {
			n := sort.Search(len(periods), func(n int) bool { return periods[n].To >= o.Call })
			if n < len(periods) && periods[n].From < o.Call {
				return true
			}
		}
	}
	return false
}

// served reports whether o got a reply that the model judges. It does not judge the claim that a
// request is invalid, nor any refusal of a stream's or a queue's append or unconditional purge.
func served(rules *broker.Rules, o *operation.Op) bool {
	switch code := o.Answer.Code; {
	case !o.HasAnswer():
		return false
	case code == op.OK || rules.Protocol:
		return true
	case rules.Kind != broker.Log && (o.F == operation.Append || o.F == operation.Purge && o.Ask.Expected == nil):
		return false
	default:
		return code != op.BadRequest
	}
}

// errorOf returns the error with which the broker answered o, or "".
func (x *outages) errorOf(o *operation.Op) string {
	if o.HasAnswer() && !served(x.rules, o) {
		return o.Answer.Code.String()
	}
	return excerpt.Message(x.ErrorReplies[o.Line].Text)
}

// mustServe reports whether the contract has a reply to o in every state.
func (x *outages) mustServe(o *operation.Op) bool {
	a := &o.Ask
	switch o.F {
	case operation.Append:
		return len(a.Payloads) > 0
	case operation.Purge, operation.ListOffsets, operation.DeleteMessage, operation.EraseMessage:
		return true
	case operation.Count:
		return !x.managed[a.Key]
	case operation.DeleteRecords:
		return !x.rules.LateDeletions // Iggy deletes only sealed segments
	case operation.Poll:
		// A stream's first position is 1, and it may refuse to read below that.
		return !x.managed[a.Key] && (a.Max == nil || *a.Max > 0) && (x.rules.Kind == broker.Log || a.At == nil || a.At.Offset > 0 || x.rules.Holes)
	case operation.StoreBookmark, operation.GetBookmark, operation.DeleteBookmark:
		return x.rules.Kind == broker.Log
	}
	return false
}

func (x *outages) shapeOf(o *operation.Op) requestShape {
	shape := requestShape{f: o.F, strategy: o.Ask.Strategy, which: o.Ask.Which, arguments: o.Ask.Arguments()}
	if x.rules.Kind != broker.Queue { // a queue's key is a channel, which an error closes
		shape.key = o.Ask.Key
	}
	return shape
}

// end returns the time at which the client learned that o had failed, or operation.Never.
func (x *outages) end(o *operation.Op) int64 {
	if reply, ok := x.ErrorReplies[o.Line]; ok {
		return min(o.Return, reply.Returned)
	}
	return o.Return
}

// lasts reports whether neither a success nor a fault has ended the streak.
func (s *streak) lasts() bool {
	return s.period.To == operation.Never && s.servedUntil < s.failures[0].Call
}

// streaks returns the streaks of at least minFaultFree failures in each group of requests.
func streaks[Group comparable](x *outages, groupOf func(*operation.Op) Group) (all []*streak) {
	current, successes := map[Group]*streak{}, map[string]*operation.Op{}
	periods := x.FaultFree
	for _, o := range x.ops {
		if !x.mustServe(o) {
			continue
		}
		for len(periods) > 0 && periods[0].To < o.Call {
			periods = periods[1:]
		}
		group := groupOf(o)
		s := current[group]
		if s == nil {
			s = &streak{}
			current[group] = s
		}
		if served(x.rules, o) {
			if s.servedUntil = max(s.servedUntil, o.Return); o.Answer.Code == op.OK {
				successes[o.F] = o
			}
			if len(s.failures) < minFaultFree {
				s.failures, s.earlier = nil, 0
			}
			continue
		}
		if o.Call <= s.servedUntil {
			continue
		}
		faultFree := len(periods) > 0 && periods[0].From < o.Call && x.end(o) <= periods[0].To
		if len(s.failures) > 0 && (s.servedUntil > s.failures[0].Call || s.period.To < o.Call) {
			next := &streak{servedUntil: s.servedUntil}
			if s.servedUntil < s.failures[0].Call {
				next.earlier = s.earlier + len(s.failures)
			}
			s, current[group] = next, next
		}
		if !faultFree {
			s.earlier++
			continue
		}
		if len(s.failures) == 0 {
			s.period, s.success = periods[0], successes[o.F]
		}
		if s.failures = append(s.failures, o); len(s.failures) == minFaultFree {
			all = append(all, s)
		}
	}
	return slices.DeleteFunc(all, func(s *streak) bool { // Kafka refuses deletions in a topic that is only compacted
		return s.success == nil && s.failures[0].Removes() && x.rules.Kind == broker.Log && x.rules.Limits.PerSubject > 0
	})
}

// servedBetween returns a selected operation that was called and answered between two times, or nil.
func (x *outages) servedBetween(from, to int64, selects func(*operation.Op) bool) *operation.Op {
	for _, o := range x.witnesses[sort.Search(len(x.witnesses), func(n int) bool { return x.witnesses[n].Call > from }):] {
		if o.Call >= to {
			break
		}
		if served(x.rules, o) && o.Return < to && selects(o) {
			return o
		}
	}
	return nil
}

// repeats reports whether enough failures follow each other. Requests that were sent at the same time do not.
func (x *outages) repeats(failures []*operation.Op, enough int) bool {
	count, last, byProcess := 0, int64(0), map[int]int{}
	for _, o := range failures {
		if o.Call <= x.lastCreation {
			continue
		}
		if end := cmp.Or(x.GaveUp[o.Line], x.end(o)); last < o.Call && end != operation.Never {
			count, last = count+1, end
		}
		if byProcess[o.Process]++; byProcess[o.Process] == enough {
			return true
		}
	}
	return count >= enough
}

// firstViolation returns the violation that a streak of all sessions shows, or else a streak of one. It may return nil.
func (x *outages) firstViolation(ofAll, ofSessions []*streak) *check.Violation {
	for _, s := range ofAll {
		if v := x.violation(s); v != nil {
			return v
		}
	}
	for _, s := range ofSessions {
		if first := s.failures[0]; s.lasts() && s.success != nil && first.Call > x.lastCreation {
			alike := func(o *operation.Op) bool { return o.Partition == first.Partition && x.shapeOf(o) == x.shapeOf(first) }
			if cited := x.errorsBetween(s.failures, alike); cited != nil {
				return x.describeViolation(s, cited, "the broker never served that session again, although it served such requests of others in between")
			}
		}
	}
	return nil
}

// violation returns the violation that a streak of all sessions shows, or nil.
func (x *outages) violation(s *streak) *check.Violation {
	failures := s.failures
	if s.success == nil {
		failures = slices.DeleteFunc(slices.Clone(failures), (*operation.Op).HasAnswer)
	}
	var cited []*operation.Op
	suffix := "the broker acknowledged appends in between"
	if s.success != nil && failures[0].Removes() {
		cited = x.errorsBetween(failures, func(o *operation.Op) bool {
			return o.F == operation.Append && o.Answer.Code == op.OK && o.Partition == s.success.Partition
		})
	}
	if cited == nil && s.lasts() && s.failures[0].Call > x.lastCreation {
		suffix = "it never succeeded again, although the broker served other requests"
		if s.success == nil {
			suffix = "it never succeeded, although the broker served other requests"
		}
		if cited = x.errorsBetween(failures, anyRequest); cited == nil {
			cited = x.errorsBefore(failures)
		}
	}
	if cited == nil {
		return nil
	}
	return x.describeViolation(s, cited, suffix)
}

// describeViolation words the violation of a streak. The cited operations end with the decisive error.
func (x *outages) describeViolation(s *streak, cited []*operation.Op, suffix string) *check.Violation {
	last := cited[len(cited)-1]
	if removal := x.removalBefore(s); removal != nil {
		cited = slices.Insert(cited, 0, removal)
	}
	if s.success != nil {
		cited = slices.Insert(cited, 0, s.success)
	}
	v := &check.Violation{
		Class: judge.Class(broker.KeepsFailing), Promise: (&broker.Violation{Class: broker.KeepsFailing}).Promise(),
		Reason: fmt.Sprintf("%s: with no fault active, %d requests like %q failed in a row, the last one cited with %q; %s",
			broker.KeepsFailing, len(s.failures), last.DescribeRequest(), x.errorOf(last), suffix),
	}
	for _, o := range cited {
		shown := check.Show(o)
		if text := x.errorOf(o); text != "" {
			shown.Answer = "error: " + text
		}
		v.Shown = append(v.Shown, shown)
	}
	return v
}

// removalBefore returns the last removal between a streak's success and its first failure, or nil.
func (x *outages) removalBefore(s *streak) *operation.Op {
	for _, o := range slices.Backward(x.ops) {
		if o == s.success {
			break
		}
		if o.Call < s.failures[0].Call && o.Removes() && o.Outcome != operation.NoEffect && o.Answer.Code == op.OK {
			return o
		}
	}
	return nil
}

// errorsBetween returns the first repeatedFailures error replies that alternate with selected
// successes, together with those successes. It returns nil if there are fewer.
func (x *outages) errorsBetween(failures []*operation.Op, selects func(*operation.Op) bool) (cited []*operation.Op) {
	for _, o := range failures {
		if x.errorOf(o) == "" {
			continue
		}
		if len(cited) == 0 {
			cited = append(cited, o)
		} else if between := x.servedBetween(x.end(cited[len(cited)-1]), o.Call, selects); between != nil {
			cited = append(cited, between, o)
		}
		if len(cited) == 2*repeatedFailures-1 {
			return cited
		}
	}
	return nil
}

// errorsBefore returns a request that the broker served after repeatedFailures error replies, followed
// by those errors. Each was requested after the previous one. It returns nil if there are none.
func (x *outages) errorsBefore(failures []*operation.Op) (cited []*operation.Op) {
	var end int64
	for _, o := range failures {
		if x.errorOf(o) != "" && o.Call > end && len(cited) < repeatedFailures {
			cited, end = append(cited, o), x.end(o)
		}
	}
	if later := x.servedBetween(end, operation.Never, anyRequest); later != nil && len(cited) == repeatedFailures {
		return slices.Insert(cited, 0, later)
	}
	return nil
}

func anyRequest(*operation.Op) bool { return true }

// uncheckedOutage returns a note if the last appends or the last purges of a history all failed, and
// the history does not say whether a fault explains that.
func (h *History) uncheckedOutage(ops []operation.Op) []NotJudged {
	if periods := h.Availability.FaultFree; len(periods) > 0 && periods[len(periods)-1].To == operation.Never {
		return nil
	}
	for _, f := range []string{operation.Append, operation.Purge} {
		failed := 0
		for i := len(ops) - 1; i >= 0 && (ops[i].F != f || !ops[i].HasAnswer()); i-- {
			if ops[i].F == f && ops[i].Outcome == operation.NoEffect {
				failed++
			}
		}
		if failed >= repeatedFailures {
			return []NotJudged{{"availability", fmt.Sprintf("the last %d %s requests failed, and no event says that no fault was active", failed, f)}}
		}
	}
	return nil
}

// addOutage makes the result of a partition fail, or its pass undecided, if the broker keeps failing
// a valid request. A violation of linearizability takes precedence.
func (h *History) addOutage(r *check.Result, rules *broker.Rules, part []operation.Op) {
	if r.Verdict == verdict.Fail {
		return
	}
	switch result, v := h.outage(rules, part); {
	case v != nil:
		r.Result, r.Checker, r.Evidence, r.Order = result, decide.Rules, nil, nil
		r.Add(*v)
	case result.Verdict == verdict.Undecided && r.Verdict == verdict.Pass:
		r.Result, r.Checker, r.Evidence, r.Order = result, "", nil, nil
	}
}
