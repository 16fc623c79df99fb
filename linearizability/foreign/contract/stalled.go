package contract

import (
	"cmp"
	"fmt"
	"slices"

	"purgelab/model/operation"
)

// This file explains the failures at the end of a history that prove no violation, but rule out a pass.

// quote names a request and its place in the input.
func (h *History) quote(o *operation.Op) string {
	file, line := h.Locate(o.Line)
	return fmt.Sprintf("%q (%s:%d)", o.DescribeRequest(), file, line)
}

// describeStall describes a streak that lasts until the history ends. It returns "" for nil.
func (x *outages) describeStall(h *History, s *streak) string {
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
