package contract

import (
	"cmp"
	"fmt"
	"slices"

	"purgelab/internal/excerpt"
	"purgelab/linearizability/check"
	"purgelab/linearizability/foreign"
	"purgelab/linearizability/internal/linearize"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
	"purgelab/model/broker/problem"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// This file words the findings of the rules in availability.go.

// addOutage makes the result of a partition fail, or its pass undecided. A violation of linearizability takes precedence. It
// returns a note on the unserved requests that the result does not mention.
func (t *topology) addOutage(r *check.Result, p *problem.Partition, part []operation.Op) []NotJudged {
	x := newProgress(t, p, part)
	if x == nil || r.Verdict == verdict.Fail {
		return nil
	}
	f := x.worstFinding()
	if r.Verdict == verdict.Pass && (f == nil || f.rule.verdict == verdict.Pass) {
		f = cmp.Or(x.servesNoRecord(), x.creationUnseen(), f)
	}
	switch {
	case f == nil:
	case f.rule.verdict == verdict.Fail:
		r.Property, r.Checker, r.Evidence, r.Order = AvailabilityProperty, linearize.Rules, nil, nil
		r.Add(x.violation(f))
	case f.rule.verdict == verdict.Pass:
		return []NotJudged{{"availability", x.sentence(f)}}
	case r.Verdict == verdict.Pass:
		leaveUndecided(r, AvailabilityProperty, f.rule.name.Because("%s", x.sentence(f)+x.remedy(f)))
	default:
		return []NotJudged{{"availability", x.sentence(f) + x.remedy(f)}}
	}
	return nil
}

func (x *progress) sentence(f *finding) string {
	if f.faultFree {
		return "with no fault active, " + f.rule.word(x, f)
	}
	return f.rule.word(x, f)
}

// remedy names what the history could record to decide a finding, or returns "".
func (x *progress) remedy(f *finding) string {
	switch last := lastOf(f.failures); {
	case f.rule == unservedLog:
		return "; poll until a message has been read"
	case f.rule == unprovenCreation:
		return "; repeat the request until it succeeds"
	case last.HasAnswer() && x.served(last):
		return "; record a settled event, and poll after it"
	case x.Undeclared:
		return "; record a fault-free event, so that the check can tell whether a fault explains that"
	case x.errorOf(last) == "" && last.Outcome == operation.NoEffect:
		return "; if the broker answered with an error, record it as code or error_reply"
	}
	return ""
}

func (x *progress) wordFailedRemovals(f *finding) string {
	return x.wordErrors(f) + "; the broker acknowledged appends in between"
}

func (x *progress) wordLastingErrors(f *finding) string {
	switch text := x.wordErrors(f); {
	case f.streak.scope == ofSession:
		return text + "; the broker never served that session again, although it served such requests of others"
	case f.streak.scope == ofRequest:
		return text + "; it never succeeded afterwards, although the broker served it with other arguments in between"
	case f.streak.success == nil:
		return text + "; it never succeeded, although the broker served other requests"
	default:
		return text + "; it never succeeded again, although the broker served other requests"
	}
}

func (x *progress) wordErrors(f *finding) string {
	last := lastOf(f.cited)
	return fmt.Sprintf("%d requests like %q failed in a row, the last one cited with %q", len(f.failures), last.DescribeRequest(), x.errorOf(last))
}

func (x *progress) wordUnknownContents(f *finding) string {
	return "no poll succeeded after the last settled or fault-free event, so the broker's final contents are unknown: " + x.wordFailure(f.failures[0])
}

func (x *progress) wordUnreadAppend(f *finding) string {
	return fmt.Sprintf("no poll succeeded after %s had been acknowledged, so it may be lost: %s", operation.Printable(f.payload), x.wordFailure(f.failures[0]))
}

func (x *progress) wordLastingFailures(f *finding) string {
	period, _ := x.finalPeriod()
	return x.wordUnserved(f) + x.hungBefore(f.failures[0], period.From)
}

func (x *progress) wordPendingRequest(f *finding) string {
	return x.quote(f.failures[0]) + " never returned; the broker hangs, or the recording ended too early"
}

func (x *progress) wordUnreadableRecord(f *finding) string {
	return fmt.Sprintf("%d polls asked for the acknowledged message %s, and neither they nor a later one returned it: %s",
		len(f.failures), operation.Printable(f.payload), x.wordFailure(lastOf(f.failures)))
}

func (x *progress) wordUnservedLog(f *finding) string {
	return fmt.Sprintf("no poll returned any of the acknowledged messages, such as %s, although clients asked: %s",
		operation.Printable(f.payload), x.wordFailure(lastOf(f.failures)))
}

func (x *progress) wordErrorsBeforeDeletion(f *finding) string {
	return fmt.Sprintf("%d requests like %s failed until the topic was deleted, the last one with %q",
		len(f.failures), x.quote(f.failures[0]), x.errorOf(lastOf(f.failures)))
}

// quote names a request and its place in the input.
func (h *History) quote(o *operation.Op) string {
	file, line := h.Locate(o.Line)
	return fmt.Sprintf("%q (%s:%d)", o.DescribeRequest(), file, line)
}

func (x *progress) wordFailure(o *operation.Op) string {
	switch text := x.errorOf(o); {
	case text != "":
		return fmt.Sprintf("%s was refused with %q", x.quote(o), text)
	case o.Unread():
		return x.quote(o) + " has no recorded result"
	case o.HasAnswer():
		return x.quote(o) + " returned nothing"
	}
	return x.quote(o) + " failed or timed out"
}

// wordUnserved words a streak that lasts to the end, and names its last error.
func (x *progress) wordUnserved(f *finding) string {
	s, first := f.streak, f.streak.final[0]
	text := fmt.Sprintf("the last %d requests like %s failed or timed out", len(s.final), x.quote(first))
	switch g := x.groupOf(s.scope, first); {
	case len(s.final) == 1:
		return x.wordFailure(first) + ", and was not repeated with success"
	case s.scope == ofPartition:
		text = fmt.Sprintf("the last %d requests failed or timed out, beginning with %s", len(s.final), x.quote(first))
	case s.scope == ofSession:
		who := "process " + excerpt.Name(x.ProcessName(first.Process))
		if g.producer {
			who = fmt.Sprint("session ", g.sender)
		}
		text = fmt.Sprintf("the last %d %s requests of %s failed or timed out, beginning with %s", len(s.final), first.F, who, x.quote(first))
	}
	if x.servedBetween(lastOf(s.final).Call, operation.Never, anyRequest) != nil {
		text += ", although the broker still served others"
	} else if s.scope != ofSession {
		text += ", so the broker may have stopped working"
	}
	for _, o := range slices.Backward(s.final) {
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
		case earlier.Call < o.Call && earlier.Outcome == operation.Unknown && !earlier.Ask.NoReply && x.errorOf(earlier) == "" && !servedLater[shape]:
			text = "; the first request that hung was " + x.quote(earlier)
		}
	}
	return text
}

// violation words a finding that fails the history. The last success and the removal that followed it come before the
// cited operations.
func (x *progress) violation(f *finding) check.Violation {
	s, cited := f.streak, slices.Clone(f.cited)
	since := s.failures[0].Call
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
	v := newViolation(broker.KeepsFailing, x.sentence(f))
	for _, o := range cited {
		v.Shown = append(v.Shown, showWithError(o, x.errorOf(o)))
	}
	return v
}

// showWithError describes a cited operation. The text of its error may be "".
func showWithError(o *operation.Op, text string) verdict.Shown {
	shown := check.Show(o)
	if text != "" {
		shown.Answer = "error: " + text
	}
	return shown
}
