package contract

import (
	"cmp"
	"fmt"
	"slices"

	"purgelab/model/excerpt"
	"purgelab/model/operation"
)

// This file explains the failures at the end of a history that prove no violation, but rule out a pass.

// quote names a request and its place in the input.
func (h *History) quote(o *operation.Op) string {
	file, line := h.Locate(o.Line)
	return fmt.Sprintf("%q (%s:%d)", o.DescribeRequest(), file, line)
}

// earliestLasting returns the streak that began first among the selected ones that last, or nil.
func earliestLasting(all []*streak, selects func(*streak) bool) (first *streak) {
	for _, s := range all {
		if s.lasts() && (first == nil || s.failures[0].Call < first.failures[0].Call) && selects(s) {
			first = s
		}
	}
	return first
}

// describeStall describes a kind of request that fails for all sessions until the history ends, or returns "".
func (x *outages) describeStall(h *History, all []*streak) string {
	s := earliestLasting(all, func(s *streak) bool { return x.repeats(s.failures, max(repeatedFailures-s.earlier, minFaultFree)) })
	if s == nil {
		return ""
	}
	conclusion := "so the broker may have stopped working"
	if x.servedBetween(s.failures[len(s.failures)-1].Call, operation.Never, anyRequest) != nil {
		conclusion = "although the broker still served others"
	}
	if hung := x.hungBefore(s); hung != nil {
		conclusion += "; the first request that hung was " + h.quote(hung)
	}
	return fmt.Sprintf("with no fault active, the last %d requests like %s failed or timed out, %s", s.earlier+len(s.failures), h.quote(s.failures[0]), conclusion)
}

// describeUnservedSession describes a session whose requests fail until the history ends, or returns "". A client may
// have stopped right after a fault, so only its failures in the fault-free period count.
func (x *outages) describeUnservedSession(h *History, all []*streak) string {
	s := earliestLasting(all, func(s *streak) bool { return x.repeats(s.failures, repeatedFailures) })
	if s == nil {
		return ""
	}
	first := s.failures[0]
	who := "process " + excerpt.Name(h.ProcessName(first.Process))
	if sessionOf(first).producer {
		who = fmt.Sprint("session ", first.Ask.Session)
	}
	return fmt.Sprintf("with no fault active, the last %d %s requests of %s failed or timed out, beginning with %s, although the broker served other sessions",
		len(s.failures), first.F, who, h.quote(first))
}

// describePending describes the requests that began after the last fault and never returned, or returns "". A session
// that is served such a request later has only stopped waiting, and the history does not say when.
func (x *outages) describePending(h *History) string {
	var first *operation.Op
	final, pending, servedLater := x.FaultFree[len(x.FaultFree)-1], 0, map[sessionRequest]bool{}
	for _, o := range slices.Backward(x.ops) {
		_, gaveUp := x.GaveUp[o.Line]
		switch {
		case final.To != operation.Never || o.Call <= max(final.From, x.lastCreation) || !x.mustServe(o):
		case served(x.rules, o):
			servedLater[sessionRequestOf(o)] = true
		case o.F == operation.Poll && x.rules.Prefetch: // it stands for the deliveries that a consumer has not taken
		case o.Outcome == operation.Unknown && !gaveUp && x.errorOf(o) == "" && !servedLater[sessionRequestOf(o)]:
			first, pending = o, pending+1
		}
	}
	if first == nil {
		return ""
	}
	others := ""
	if pending > 1 {
		others = fmt.Sprintf(", nor did %d more", pending-1)
	}
	return fmt.Sprintf("with no fault active, %s never returned%s; the broker hangs, or the recording ended too early", h.quote(first), others)
}

// hungBefore returns the first request before a streak, and in its period, that got no reply and whose shape was never
// served again. It may return nil. Such a request, often a single purge, is the likely cause of the streak.
func (x *outages) hungBefore(s *streak) (first *operation.Op) {
	servedLater := map[requestShape]bool{}
	for _, o := range slices.Backward(x.ops) {
		switch shape := x.shapeOf(o); {
		case o.Call <= s.period.From:
		case served(x.rules, o):
			servedLater[shape] = true
		case o.Call < s.failures[0].Call && o.Outcome == operation.Unknown && x.errorOf(o) == "" && !servedLater[shape]:
			first = o
		}
	}
	return first
}

// describeUnreadEnd returns "" unless the test polled the broker after it had settled for the last time, and all those
// polls failed. One failure is no outage, but the broker could have lost everything.
func (x *outages) describeUnreadEnd(h *History) string {
	var failed *operation.Op
	final := x.FaultFree[len(x.FaultFree)-1]
	for _, o := range slices.Backward(x.ops) {
		switch {
		case o.F != operation.Poll || final.To != operation.Never || o.Call <= max(final.From, x.lastCreation):
		case failed != nil && o.Call <= failed.Under().Settled:
		case served(x.rules, o):
			return ""
		case o.Settled() && x.mustServe(o) && cmp.Or(x.GaveUp[o.Line], x.end(o)) != operation.Never:
			failed = o
		}
	}
	if failed == nil {
		return ""
	}
	outcome := "failed or timed out"
	if text := x.errorOf(failed); text != "" {
		outcome = fmt.Sprintf("was refused with %q", text)
	}
	return fmt.Sprintf("no poll succeeded after the broker had settled, so its final contents are unknown: %s %s", h.quote(failed), outcome)
}
