package contract

import (
	"fmt"
	"slices"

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

// This file words the results of the rule in availability.go.

// addTo makes the result of a partition fail, or its pass undecided. A violation of linearizability takes precedence. It
// returns a note on the unserved requests that the result does not mention.
func (o outage) addTo(r *check.Result) []NotJudged {
	switch {
	case r.Verdict == verdict.Fail:
	case o.violation != nil:
		r.Result, r.Checker, r.Evidence, r.Order = o.Result, decide.Rules, nil, nil
		r.Add(*o.violation)
	case o.Verdict == verdict.Undecided && r.Verdict == verdict.Pass:
		r.Result, r.Checker, r.Evidence, r.Order = o.Result, "", nil, nil
	case o.Reason != "":
		return []NotJudged{{"availability", o.Reason}}
	}
	return nil
}

// quote names a request and its place in the input.
func (h *History) quote(o *operation.Op) string {
	file, line := h.Locate(o.Line)
	return fmt.Sprintf("%q (%s:%d)", o.DescribeRequest(), file, line)
}

func (x *progress) outcomeOf(o *operation.Op) string {
	if text := x.errorOf(o); text != "" {
		return fmt.Sprintf("was refused with %q", text)
	}
	return "failed or timed out"
}

// describe words a streak that lasts to the end, and names its last error.
func (x *progress) describe(s *streak) string {
	first := s.failures[0]
	text := fmt.Sprintf("the last %d requests like %s failed or timed out", len(s.failures), x.quote(first))
	switch g := x.groupOf(s.scope, first); {
	case len(s.failures) == 1:
		return fmt.Sprintf("%s %s, and was not repeated with success", x.quote(first), x.outcomeOf(first))
	case s.scope == ofPartition:
		text = fmt.Sprintf("the last %d requests failed or timed out, beginning with %s", len(s.failures), x.quote(first))
	case s.scope == ofSession:
		who := "process " + excerpt.Name(x.ProcessName(first.Process))
		if g.producer {
			who = fmt.Sprint("session ", g.sender)
		}
		text = fmt.Sprintf("the last %d %s requests of %s failed or timed out, beginning with %s", len(s.failures), first.F, who, x.quote(first))
	}
	if x.servedBetween(s.last().Call, operation.Never, anyRequest) != nil {
		text += ", although the broker still served others"
	} else if s.scope != ofSession {
		text += ", so the broker may have stopped working"
	}
	for _, o := range slices.Backward(s.failures) {
		if x.errorOf(o) == "" {
			continue
		}
		return text + fmt.Sprintf("; the last error was %q", x.errorOf(o)) + map[foreign.Cause]string{
			foreign.CauseClient:  ", for which the client is responsible",
			foreign.CauseUnclear: ", which a correct broker may give too",
		}[x.causeOf(s, o)]
	}
	return text
}

// hungBefore names the first request between a time and o that got no reply and whose shape was never
// served again. It may return "". Such a request, often a single purge, is the likely cause of later failures.
func (x *progress) hungBefore(o *operation.Op, since int64) (text string) {
	servedLater := map[group]bool{}
	for _, earlier := range slices.Backward(calledAfter(x.ops, since)) {
		switch shape := x.groupOf(ofShape, earlier); {
		case x.served(earlier):
			servedLater[shape] = true
		case earlier.Call < o.Call && earlier.Outcome == operation.Unknown && x.errorOf(earlier) == "" && !servedLater[shape]:
			text = "; the first request that hung was " + x.quote(earlier)
		}
	}
	return text
}

// ending says why a streak that lasts to the end is a violation.
func (s *streak) ending() string {
	switch {
	case s.scope == ofSession:
		return "the broker never served that session again, although it served such requests of others"
	case s.success == nil:
		return "it never succeeded, although the broker served other requests"
	}
	return "it never succeeded again, although the broker served other requests"
}

// violation words the violation of a streak that has count failures in one fault-free period. The cited operations end
// with the decisive error. The last success and the removal that followed it come before them.
func (x *progress) violation(s *streak, count int, cited []*operation.Op, suffix string) *check.Violation {
	last, since := cited[len(cited)-1], s.failures[0].Call
	if n := slices.IndexFunc(cited, func(o *operation.Op) bool { return !x.served(o) }); n >= 0 {
		since = cited[n].Call
	}
	for _, o := range slices.Backward(x.ops) {
		if o == s.success {
			cited = slices.Insert(cited, 0, o)
			break
		}
		if o.Call < since && o.Removes() && o.Outcome != operation.NoEffect && o.Answer.Code == op.OK && !slices.Contains(s.failures, o) {
			cited, since = slices.Insert(cited, 0, o), 0
		}
	}
	v := &check.Violation{
		Class: judge.Class(broker.KeepsFailing), Promise: (&broker.Violation{Class: broker.KeepsFailing}).Promise(),
		Reason: fmt.Sprintf("%s: with no fault active, %d requests like %q failed in a row, the last one cited with %q; %s",
			broker.KeepsFailing, count, last.DescribeRequest(), x.errorOf(last), suffix),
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
