// Package baseline tells the failures that a change has caused from those that an older build has too.
//
// A failure is old only if the baseline fails the same script at the same reads, with the same replies up to
// times and identifiers. The checker reports one wrong reply of each kind, so this package finds the others: it
// erases each reported reply from the history, and checks the rest again. An old failure therefore hides no later read.
package baseline

import (
	"context"
	"slices"

	"purgelab/linearizability/check"
	"purgelab/linearizability/foreign"
	"purgelab/linearizability/probe/internal/judging"
	"purgelab/linearizability/probe/internal/run"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/linearizability/verdict"
	"purgelab/model/operation"
)

// maxChecks bounds how often one history is checked again.
const maxChecks = 200

// Record holds what the baseline has done with one script, in any number of runs. The zero value has no run.
type Record struct {
	// failures holds the runs that failed. wrong has the wrong replies of the first searched of them.
	failures []*transcript
	searched int
	wrong    map[exchange]bool
}

// Add adds a run of the script on the baseline.
func (r *Record) Add(old *run.Probe) {
	if old.Result.Verdict == verdict.Fail {
		r.failures = append(r.failures, newTranscript(old))
	}
}

// Regressions returns the violations of a run on the new build that no run on the baseline has.
func (r *Record) Regressions(ctx context.Context, p *run.Probe) (regressions []check.Violation) {
	if len(r.failures) == 0 || len(p.Result.Violations) == 0 {
		return p.Result.Violations
	}
	own := newTranscript(p)
	if slices.ContainsFunc(r.failures, own.isPartOf) {
		return nil
	}
	for _, reply := range own.wrongReplies(ctx) {
		alike := func(v check.Violation) bool { return v.Class == reply.Class }
		if !r.has(ctx, reply.exchange) && !slices.ContainsFunc(regressions, alike) {
			regressions = append(regressions, reply.Violation)
		}
	}
	return regressions
}

// has reports whether a run on the baseline has given a wrong reply.
func (r *Record) has(ctx context.Context, e exchange) bool {
	if r.wrong == nil {
		r.wrong = map[exchange]bool{}
	}
	for ; !r.wrong[e] && r.searched < len(r.failures); r.searched++ {
		t := r.failures[r.searched]
		// Under a limit of age, a quick run has wrong replies that are right in a slow one.
		if !t.Topic.Contract.IsTimed() && slices.ContainsFunc(r.failures[:r.searched], t.isPartOf) {
			continue
		}
		for _, reply := range t.wrongReplies(ctx) {
			r.wrong[reply.exchange] = true
		}
	}
	return r.wrong[e]
}

// isPartOf reports whether another run has all replies and violations of t. It may have more, because the time
// limit of a search can end a script early.
func (t *transcript) isPartOf(other *transcript) bool {
	for _, v := range t.Result.Violations {
		same := func(w check.Violation) bool { return v.Class == w.Class && t.exchangeOf(v) == other.exchangeOf(w) }
		if !slices.ContainsFunc(other.Result.Violations, same) {
			return false
		}
	}
	exchanges := other.exchanges()
	for e := range t.exchanges() {
		if !exchanges[e] {
			return false
		}
	}
	return true
}

// exchanges leaves out the requests that had no effect, because the probe repeats those until the broker is back.
func (t *transcript) exchanges() map[exchange]bool {
	set := map[exchange]bool{}
	for i := 0; t.History != nil && i < len(t.History.Foreign); i++ {
		if o := &t.History.Foreign[i]; o.Outcome != operation.NoEffect {
			set[t.byLine[o.Line]] = true
		}
	}
	return set
}

// wrongReply is an exchange that breaks the contract.
type wrongReply struct {
	exchange
	check.Violation
}

// wrongReplies returns every wrong reply of a run.
//
// The checker cannot judge what follows a wrong reply that has changed the broker's state, so those later
// replies count as wrong too. Two builds then match only if they agree on them.
func (t *transcript) wrongReplies(ctx context.Context) (wrong []wrongReply) {
	violations := t.Result.Violations
	if t.History == nil {
		return []wrongReply{{t.exchangeOf(violations[0]), violations[0]}}
	}
	h := *t.History
	h.Foreign, h.Availability = slices.Clone(h.Foreign), foreign.Availability{}
	var unjudged []wrongReply
	for checks := 0; len(violations) > 0; checks++ {
		erased := false
		for _, v := range violations {
			e := t.exchangeOf(v)
			wrong = append(wrong, wrongReply{e, v})
			for i := range h.Foreign {
				if o := &h.Foreign[i]; t.byLine[o.Line] == e && o.HasAnswer() {
					if erased = true; !erase(o) {
						unjudged = append(unjudged, t.repliesAfter(v, o.Ask.Key)...)
					}
				}
			}
		}
		rest := judging.Judge(context.WithoutCancel(ctx), judging.Recording{Contract: &t.Topic.Contract, History: &h})
		if rest.Verdict == verdict.Fail && (!erased && checks > 0 || checks == maxChecks) || rest.Report.Partitions == nil {
			return slices.Concat(wrong, unjudged, t.repliesAfter(triage.Harms(violations)[0], ""))
		}
		violations = rest.Violations
	}
	return append(wrong, unjudged...)
}

// erase removes a reply from the history. It returns false if the effect of its request is then unknown.
func erase(o *operation.Op) (exact bool) {
	switch {
	case !o.Writes():
		o.Outcome, o.Answer = operation.NoEffect, operation.Answer{}
	case o.Removes() && o.Answer.Count != nil:
		o.Answer.Count = nil
	default:
		o.Outcome, o.Answer, o.Return = operation.Unknown, operation.Answer{}, operation.Never
		return false
	}
	return true
}

// repliesAfter returns the replies that follow a violation: those to one consumer or, if key is empty, all.
func (t *transcript) repliesAfter(v check.Violation, key string) (replies []wrongReply) {
	for i := 0; len(v.Shown) > 0 && i < len(t.History.Foreign); i++ {
		o := &t.History.Foreign[i]
		if o.Line > v.Shown[len(v.Shown)-1].Line && o.HasAnswer() && (key == "" || o.Ask.Key == key) {
			later := v
			later.Reason += "; the builds differ in the later reply to " + o.DescribeRequest() + ", which is " + o.DescribeAnswer()
			later.Shown = append(slices.Clip(v.Shown), check.Show(o))
			replies = append(replies, wrongReply{t.byLine[o.Line], later})
		}
	}
	return replies
}
