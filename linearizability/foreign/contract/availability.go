package contract

import (
	"fmt"
	"slices"
	"sort"

	"purgelab/linearizability/check"
	"purgelab/linearizability/foreign"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// A request that fails constrains no linearization, so a broker that stops working stays linearizable. One rule finds
// such a broker: once no fault is active, it must serve each valid request. The rule looks at streaks, which are the
// requests of one group that fail in a row:
//
//   - A streak violates it if the broker is to blame for the errors, and is neither down nor electing a leader (proof).
//   - Otherwise one that lasts to the end leaves the history undecided (doubt), or is at least mentioned.

// AvailabilityProperty is the property that a broker violates if it keeps failing a valid request.
const AvailabilityProperty = "Available"

// repeatedFailures is the number of consecutive failures that count as repeated. For an undecided
// verdict, only minFaultFree of them need to be in the fault-free period.
const repeatedFailures, minFaultFree = 3, 2

// outage is the result of the rule. Unless it is a failure, its Reason describes requests that stay unserved, or is "".
type outage struct {
	verdict.Result
	violation *check.Violation
}

// outage applies the rule to a partition. The operations of part are those from which p was made.
func (t *topology) outage(p *broker.Partition, part []operation.Op) outage {
	result := outage{Result: verdict.Result{Verdict: verdict.Pass, Property: AvailabilityProperty}}
	x := newProgress(t, p, part)
	if x == nil {
		return result
	}
	for _, s := range slices.Concat(x.streaks(ofShape), x.streaks(ofSession), x.streaks(ofPartition)) {
		if result.violation = x.proof(s); result.violation != nil {
			result.Verdict, result.Reason = verdict.Fail, ""
			break
		}
		s.failures = calledAfter(s.failures, t.lastCreation(part))
		if !s.lasts || len(s.failures) == 0 || result.Verdict == verdict.Undecided {
			continue
		}
		unserved := !x.othersServed(s) || x.errorOf(s.last()) != "" || len(s.failures) >= repeatedFailures
		if doubt := x.doubt(s); doubt != "" {
			result.Verdict, result.Reason = verdict.Undecided, doubt
		} else if unserved && result.Reason == "" {
			result.Reason = x.describe(s)
		}
	}
	return result
}

// proof returns the violation that a streak shows within one fault-free period, or nil. No election explains errors that
// last to the end, or those of removals between acknowledged appends.
func (x *progress) proof(s *streak) *check.Violation {
	if len(s.failures) < repeatedFailures || s.scope == ofPartition || s.scope == ofSession && s.success == nil {
		return nil
	}
	first := s.failures[0]
	appended := func(o *operation.Op) bool {
		return o.F == operation.Append && o.Answer.Code == op.OK && o.Partition == first.Partition
	}
	other := func(o *operation.Op) bool {
		return s.scope == ofShape || o.Partition == first.Partition && x.groupOf(ofShape, o) == x.groupOf(ofShape, first)
	}
	for _, period := range x.FaultFree {
		failures := calledAfter(s.failures, period.From)
		failures = failures[:len(failures)-len(calledAfter(failures, period.To))]
		errors := slices.DeleteFunc(slices.Clone(failures), func(o *operation.Op) bool {
			return x.end(o) > period.To || x.causeOf(s, o) != foreign.CauseBroker
		})
		if s.scope == ofShape && s.success != nil && first.Removes() {
			if cited := x.cite(errors, appended, true); cited != nil {
				return x.violation(s, len(failures), cited, "the broker acknowledged appends in between")
			}
		}
		if s.lasts && period.To == operation.Never {
			if cited := x.cite(calledAfter(errors, x.lastCreation(x.part)), other, false); cited != nil {
				return x.violation(s, len(failures), cited, s.ending())
			}
		}
	}
	return nil
}

// cite returns repeatedFailures errors that follow each other, and the selected requests that the broker served between them.
// One must be served after the second error, and with alternating, between each two. Otherwise the result is nil. It always
// ends with an error.
func (x *progress) cite(errors []*operation.Op, selects func(*operation.Op) bool, alternating bool) (cited []*operation.Op) {
	count, end := 0, int64(0)
	for _, o := range errors {
		var between *operation.Op
		if count > 0 {
			between = x.servedBetween(end, o.Call, selects)
		}
		if between != nil {
			cited = append(cited, between)
		} else if o.Call <= end || count > 0 && alternating {
			continue
		}
		if cited, count, end = append(cited, o), count+1, x.end(o); count < repeatedFailures {
			continue
		}
		if between != nil {
			return cited
		}
		if later := x.servedBetween(end, operation.Never, selects); later != nil {
			return slices.Insert(cited, 0, later)
		}
		break
	}
	return nil
}

// doubt returns why a streak that lasts to the end rules out a pass, or "". It must repeat, unless a request never returns
// or the final read fails. A fault that is still active excuses it, and so do errors for which the client is responsible.
func (x *progress) doubt(s *streak) string {
	since, prefix, remedy := int64(0), "", "; record a fault-free event, so that the check can tell whether a fault explains that"
	if n := len(x.FaultFree) - 1; n >= 0 && x.FaultFree[n].To == operation.Never {
		if since, prefix, remedy = x.FaultFree[n].From, "with no fault active, ", ""; x.errorOf(s.last()) == "" && s.last().Outcome == operation.NoEffect {
			remedy = "; if the broker answered with an error, record it as code or error_reply"
		}
	} else if !x.Undeclared || s.scope != ofPartition && (x.othersServed(s) || x.Protocol) {
		// A fault may have ended a session, or hit a rare request. The simulator records no faults, and checks progress itself.
		return ""
	}
	failures := calledAfter(s.failures, since)
	if unread := x.unread(s.last(), since); unread != "" && !(x.Undeclared && x.Protocol) {
		return fmt.Sprintf("%s: %s %s%s", unread, x.quote(s.last()), x.outcomeOf(s.last()), remedy)
	}
	needed := repeatedFailures
	switch {
	case s.scope == ofPartition && len(failures) < len(s.failures): // nothing shows that the broker has recovered
		failures, prefix = s.failures, ""
	case s.scope == ofShape:
		needed = max(needed-len(s.failures)+len(failures), minFaultFree)
	}
	blamesClient := !slices.ContainsFunc(failures, func(o *operation.Op) bool { return x.causeOf(s, o) != foreign.CauseClient })
	if x.inARow(failures) >= needed && !(blamesClient && x.servedBetween(failures[0].Call, operation.Never, anyRequest) != nil) {
		return prefix + x.describe(s) + x.hungBefore(failures[0], since) + remedy
	}
	pending := slices.IndexFunc(failures, func(o *operation.Op) bool { return x.end(o) == operation.Never && x.errorOf(o) == "" })
	if pending >= 0 && (s.scope == ofSession && !x.Undeclared || s.scope == ofPartition && len(failures) >= repeatedFailures) {
		return fmt.Sprintf("%s%s never returned; the broker hangs, or the recording ended too early%s", prefix, x.quote(failures[pending]), remedy)
	}
	return ""
}

// unread says what a failed poll after a time leaves unknown if no later poll was served. It returns "" for any other request.
func (x *progress) unread(o *operation.Op, since int64) string {
	lastRead := x.lastServed[operation.Poll]
	if o.F != operation.Poll || o.Call <= max(lastRead, since) {
		return ""
	}
	if o.Settled() && lastRead <= o.Under().Settled || !x.Undeclared && lastRead <= since && x.end(o) != operation.Never {
		return "no poll succeeded after the last settled or fault-free event, so the broker's final contents are unknown"
	}
	if payload, ok := x.Unreturned(x.failedPolls[o], lastRead); ok {
		return fmt.Sprintf("no poll succeeded after %s had been acknowledged, so it may be lost", operation.Printable(payload))
	}
	return ""
}

// calledAfter returns the operations that were called after a time. They must be sorted by call.
func calledAfter(ops []*operation.Op, time int64) []*operation.Op {
	return ops[sort.Search(len(ops), func(n int) bool { return ops[n].Call > time }):]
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
		if x.served(o) && o.Return < to && selects(o) {
			return o
		}
	}
	return nil
}

func anyRequest(*operation.Op) bool { return true }
