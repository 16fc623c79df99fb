package crashstate

import (
	"slices"
	"time"

	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/script"
)

const (
	// retryPause is how long a trial waits for a broker to repeat work that has failed.
	retryPause = 2 * time.Second
	// applyPause lets a retried purge apply, so that a read can show its effect.
	applyPause = 300 * time.Millisecond
)

// ending holds the steps after the request in which a call has failed. A higher delay puts its trials later in the search.
type ending struct {
	steps []script.Step
	delay int
}

// endings lists the steps to run after the request with the failed call. Each list exposes another kind of harm.
func (s *site) endings() []ending {
	fresh, wait := s.Append(s.appends), func(d time.Duration) script.Step { return script.Step{Verb: script.Wait, Delay: d} }
	switch {
	case s.variant == readVariant:
		return []ending{{[]script.Step{fresh, read}, 0}}
	case s.variant == recreationVariant: // the node may have been restarted before the new topic existed
		return []ending{{[]script.Step{fresh, read, heal, killAll, heal}, 0}}
	case s.store: // later appends show whether the broker's cache and its store still agree
		endings := []ending{{[]script.Step{fresh, s.Append(s.appends + 1), read}, 0}}
		if !s.request.Removes() {
			return endings
		}
		return append(endings, ending{[]script.Step{read, s.retry(), fresh, read}, delayVariation})
	}
	endings := []ending{
		// What the broker has acknowledged may not be durable, and a later write may repair that.
		{[]script.Step{dropAll}, 0},
		// The broker may go on from a state that its disk does not have.
		{[]script.Step{fresh, read, dropAll}, 0},
	}
	if !s.request.Removes() {
		return endings
	}
	// The broker, or else the client, may repeat the purge.
	return append(endings,
		ending{[]script.Step{fresh, wait(retryPause), read}, delayPause},
		ending{[]script.Step{read, s.retry(), wait(applyPause), read, fresh, read, dropAll}, delayVariation},
	)
}

// addFailedCalls adds a trial for each call of a site, each error that the call can have, and each ending. Trials that end
// with a power loss run only after a control has passed, which is the same script without the failed call. If the power loss
// alone breaks the broker, they would all report that bug again.
func (p *Plan) addFailedCalls(s *site, r *recording) {
	own := map[string]bool{}
	ranks := make([]int, len(r.calls))
	for i := range r.calls {
		ranks[i] = s.rank + p.novelty(s, own, fault.ErrorCall.Name, r.around(i)).delay()
	}
	for _, then := range s.endings() {
		losesPower := then.steps[len(then.steps)-1].IsFault()
		if !losesPower && s.variant == unsyncedVariant {
			continue
		}
		var cases []*exhaustive.Case
		for i, call := range r.calls {
			for k, failure := range r.Calls[i].Failures() {
				t := &trial{site: s, rank: ranks[i] + max(then.delay, min(k, 1)*delayVariation), fault: fault.ErrorCall, calls: r.calls[i : i+1], place: i}
				t.required = s.requiresFailure(k, then)
				cases = append(cases, p.newCase(t, slices.Concat(s.withFault(fault.ErrorCall, fault.Target{Selector: call, Failure: failure}), then.steps)))
			}
		}
		if !losesPower {
			p.release(cases)
			continue
		}
		control := &trial{site: s, rank: slices.Min(ranks) + then.delay, guarded: cases, required: s.requiresFailure(0, then)}
		p.enqueue(p.newCase(control, slices.Concat(s.completed(), then.steps)))
	}
}

func (p *Plan) release(cases []*exhaustive.Case) {
	for _, c := range cases {
		p.enqueue(c)
	}
}
