package contract

import (
	"slices"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker/problem"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/undecided"
)

// A request that fails constrains no linearization, so a broker that stops working stays linearizable. The rules in this
// file find such a broker: once no fault is active, it must serve each valid request.
//
//	progress.go  says which requests must be served, and who is responsible for a failure
//	streak.go    collects the requests that fail in a row
//	unserved.go  finds a log that serves none of its messages
//	creation.go  finds a creation that may have had no effect
//	outage.go    puts a finding into words

// AvailabilityProperty is the property that a broker violates if it keeps failing a valid request.
const AvailabilityProperty = "Available"

// repeatedFailures is the number of consecutive failures that count as repeated. For an undecided
// verdict, only minFaultFree of them need to be in the fault-free period.
const repeatedFailures, minFaultFree = 3, 2

// rule is one way in which a streak shows that the broker makes no progress.
type rule struct {
	verdict verdict.Verdict
	// name is that of the reason, if the verdict is Undecided.
	name   undecided.Name
	scopes []scope
	// find returns nil if the rule does not apply.
	find func(*progress, *streak) *finding
	word func(*progress, *finding) string
}

// availabilityRules lists the rules, the strictest first. The comment of each function gives the reason for its rule.
var availabilityRules = []rule{
	{verdict.Fail, "", []scope{ofShape}, (*progress).removalsFailBetweenAppends, (*progress).wordFailedRemovals},
	{verdict.Fail, "", []scope{ofShape, ofSession, ofRequest}, (*progress).errorsLastToTheEnd, (*progress).wordLastingErrors},
	{verdict.Undecided, undecided.FinalReadFailed, []scope{ofShape, ofSession, ofPartition}, (*progress).finalContentsUnknown, (*progress).wordUnknownContents},
	{verdict.Undecided, undecided.MessageNotServed, []scope{ofShape, ofSession, ofPartition}, (*progress).lastAppendUnread, (*progress).wordUnreadAppend},
	{verdict.Undecided, undecided.FailuresLast, []scope{ofShape, ofSession, ofPartition}, (*progress).failuresLastToTheEnd, (*progress).wordLastingFailures},
	{verdict.Undecided, undecided.NeverReturned, []scope{ofSession, ofPartition}, (*progress).requestNeverReturns, (*progress).wordPendingRequest},
	{verdict.Undecided, undecided.MessageNotServed, []scope{ofOffset}, (*progress).recordUnreadable, (*progress).wordUnreadableRecord},
	{verdict.Undecided, undecided.FailuresLast, []scope{ofRequest}, (*progress).oneRequestKeepsFailing, (*progress).wordLastingFailures},
	{verdict.Undecided, undecided.FailuresLast, []scope{ofShape, ofRequest}, (*progress).errorsLastToTheDeletion, (*progress).wordErrorsBeforeDeletion},
	{verdict.Pass, "", []scope{ofShape, ofSession, ofPartition, ofRequest}, (*progress).staysUnserved, (*progress).wordUnserved},
}

// finding is what a rule has found in a streak.
type finding struct {
	rule   *rule
	streak *streak
	// failures are those of the streak that count, and faultFree is set if no fault was active during any of them.
	failures  []*operation.Op
	faultFree bool
	// cited holds the operations that prove a violation. The decisive error is last.
	cited []*operation.Op
	// payload is the message that stays unread, if the rule concerns one.
	payload op.Payload
}

// worstFinding returns the first finding with the worst verdict, or nil.
func (x *progress) worstFinding() (worst *finding) {
	streaks := x.streaks()
	for of := range scopes {
		for _, s := range streaks[of] {
			for n := range availabilityRules {
				r := &availabilityRules[n]
				if !slices.Contains(r.scopes, of) || worst != nil && verdict.Worst(worst.rule.verdict, r.verdict) == worst.rule.verdict {
					continue
				}
				if f := r.find(x, s); f != nil {
					f.rule, f.streak = r, s
					worst = f
				}
			}
		}
	}
	return worst
}

// removalsFailBetweenAppends finds the broker's errors for a kind of removal that has worked before. It applies even if the
// broker recovers: the acknowledged appends between the errors show that it was neither down nor electing a leader.
func (x *progress) removalsFailBetweenAppends(s *streak) *finding {
	if len(s.failures) < repeatedFailures || s.success == nil || !s.failures[0].Removes() {
		return nil
	}
	appended := func(o *operation.Op) bool {
		return o.F == operation.Append && o.Answer.Code == op.OK && o.Partition == x.number
	}
	for _, period := range x.FaultFree {
		failures := x.during(period, s.failures)
		if cited := x.alternating(x.brokerErrors(s, failures), appended); cited != nil {
			return &finding{failures: failures, faultFree: true, cited: cited}
		}
	}
	return nil
}

// errorsLastToTheEnd finds the broker's errors from which it never recovers. It must serve another request meanwhile, or
// else it may be down.
func (x *progress) errorsLastToTheEnd(s *streak) *finding {
	period, declared := x.finalPeriod()
	if !declared || len(s.final) < repeatedFailures {
		return nil
	}
	alike := func(o *operation.Op) bool {
		return o.Partition == x.number && x.groupOf(ofShape, o) == x.groupOf(ofShape, s.failures[0])
	}
	f := &finding{failures: x.during(period, s.final), faultFree: true}
	switch errors := x.brokerErrors(s, f.failures); {
	case s.scope == ofShape:
		f.cited = x.outlasted(errors, anyRequest)
	case s.scope == ofSession && s.success != nil: // the broker treats this session unlike the others
		f.cited = x.outlasted(errors, alike)
	case s.scope == ofRequest: // a later success may mean that the broker recovered after the client had given up
		f.cited = x.alternating(errors, alike)
	}
	if f.cited == nil {
		return nil
	}
	return f
}

// finalContentsUnknown finds a failed poll that was the only one since the broker had recovered. Nothing then shows what
// the faults have left.
func (x *progress) finalContentsUnknown(s *streak) *finding {
	poll, lastRead := x.finalPoll(s), x.lastServed[operation.Poll]
	if poll == nil {
		return nil
	}
	period, declared := x.finalPeriod()
	unreadSinceSettled := poll.Settled() && lastRead <= poll.Under().Settled
	unreadSinceFault := declared && lastRead <= period.From && x.end(poll) != operation.Never
	if !unreadSinceSettled && !unreadSinceFault {
		return nil
	}
	return &finding{failures: []*operation.Op{poll}}
}

// lastAppendUnread finds a failed poll that was the only one to ask for an acknowledged message, which may thus be lost.
func (x *progress) lastAppendUnread(s *streak) *finding {
	poll := x.finalPoll(s)
	if poll == nil {
		return nil
	}
	for _, m := range x.AwaitedBy(poll) {
		if m.LastRead == 0 && m.Stored > x.lastServed[operation.Poll] {
			return &finding{failures: []*operation.Op{poll}, payload: m.Payload}
		}
	}
	return nil
}

// finalPoll returns the last failure of a streak if no fault excuses it, and it is a poll after which none was served.
func (x *progress) finalPoll(s *streak) *operation.Op {
	failures, _ := x.unexcused(s)
	if len(failures) == 0 || x.simulated() || lastOf(failures).F != operation.Poll || x.othersServed(s) {
		return nil
	}
	return lastOf(failures)
}

// failuresLastToTheEnd finds repeated failures of any kind. They prove nothing, because a correct broker may be slow or
// electing a leader, but the history does not show that they end.
func (x *progress) failuresLastToTheEnd(s *streak) *finding {
	failures, judged := x.unexcused(s)
	if !judged {
		return nil
	}
	f, needed := &finding{failures: failures, faultFree: !x.Undeclared}, repeatedFailures
	switch duringFaults := len(s.final) - len(failures); {
	case duringFaults == 0:
	case s.scope == ofPartition: // nothing shows that the broker has recovered from the fault
		f.failures, f.faultFree = s.final, false
	case s.scope == ofShape: // the failures have outlasted the fault
		needed = max(repeatedFailures-duringFaults, minFaultFree)
	}
	if x.inARow(f.failures) < needed {
		return nil
	}
	// A broker must keep refusing a faulty client, but the history must show that it serves someone.
	if len(x.withoutClientErrors(s, f.failures)) == 0 && x.servedBetween(f.failures[0].Call, operation.Never, anyRequest) != nil {
		return nil
	}
	return f
}

// requestNeverReturns finds a client that is still waiting when the recording ends, and so cannot repeat its request.
func (x *progress) requestNeverReturns(s *streak) *finding {
	failures, judged := x.unexcused(s)
	faultFree := !x.Undeclared
	switch {
	case !judged:
		return nil
	case s.scope == ofSession && x.Undeclared: // an unrecorded fault may have ended this one session
		return nil
	case s.scope == ofPartition && len(s.final) < repeatedFailures:
		return nil
	case s.scope == ofPartition && len(failures) < len(s.final): // nothing shows that the broker has recovered from the fault
		failures, faultFree = s.final, false
	}
	for _, o := range failures {
		if x.end(o) == operation.Never && x.errorOf(o) == "" {
			return &finding{failures: []*operation.Op{o}, faultFree: faultFree}
		}
	}
	return nil
}

// recordUnreadable finds an acknowledged message that polls keep asking for, and that nobody gets afterwards. It is as good
// as lost, whatever the errors are, and whatever the broker serves at other offsets.
func (x *progress) recordUnreadable(s *streak) *finding {
	failures := x.withoutClientErrors(s, x.outsideFaults(s.final))
	if len(failures) < repeatedFailures {
		return nil
	}
	awaited := x.AwaitedBy(lastOf(failures))
	// A message without a position may precede the offset, so it counts only if no poll ever returned it.
	n := slices.IndexFunc(awaited, func(m problem.Awaited) bool { return m.HasPosition || m.LastRead == 0 })
	if n < 0 {
		return nil
	}
	failures = calledAfter(failures, max(awaited[n].Stored, awaited[n].LastRead))
	if x.inARow(failures) < repeatedFailures {
		return nil
	}
	return &finding{failures: failures, faultFree: !x.Undeclared, payload: awaited[n].Payload}
}

// oneRequestKeepsFailing finds a request that a client has repeated and given up. An election explains that, unless the
// errors are the broker's, or it served the same request with other arguments between them.
func (x *progress) oneRequestKeepsFailing(s *streak) *finding {
	period, declared := x.finalPeriod()
	if !declared && !x.Undeclared || x.simulated() {
		return nil
	}
	failures := x.withoutClientErrors(s, calledAfter(s.final, period.From))
	if len(failures) < repeatedFailures {
		return nil
	}
	f := &finding{failures: failures, faultFree: !x.Undeclared}
	if x.inARow(x.brokerErrors(s, failures)) >= repeatedFailures {
		return f
	}
	alike := func(o *operation.Op) bool { return o.Partition == x.number && o.F == failures[0].F }
	if declared && x.alternating(failures, alike) != nil {
		return f
	}
	return nil
}

// errorsLastToTheDeletion finds the broker's errors that only the deletion of the topic ends. Many tests delete their
// topic at the end, and that is no recovery.
func (x *progress) errorsLastToTheDeletion(s *streak) *finding {
	if !s.lasts || x.life == nil || x.life.Next == nil || x.life.Next.F != operation.DeleteTopic {
		return nil
	}
	existed := foreign.Period{From: x.life.Exists, To: x.life.Next.Call}
	errors := x.brokerErrors(s, x.outsideFaults(x.during(existed, s.failures)))
	if x.inARow(errors) < repeatedFailures {
		return nil
	}
	return &finding{failures: errors, faultFree: !x.Undeclared}
}

// staysUnserved finds the other requests that were not repeated with success, so that a pass can mention them. It skips an
// occasional timeout after which the broker served such a request.
func (x *progress) staysUnserved(s *streak) *finding {
	switch {
	case len(s.final) >= repeatedFailures:
	case len(s.final) == 0, s.scope == ofRequest:
		return nil
	case x.othersServed(s) && x.errorOf(lastOf(s.final)) == "":
		return nil
	}
	return &finding{failures: s.final}
}
