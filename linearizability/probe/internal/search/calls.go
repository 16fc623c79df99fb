package search

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/run"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/search/exhaustive"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/linearizability/verdict"
)

const (
	// callJobs is the number of trials at a time for each core. A trial mostly waits.
	callJobs = 4
	// maxGuesses bounds the earlier scripts that a failure at another call is tried with.
	maxGuesses = 3
)

// checkCallFaults refuses faults at a call beside others.
func checkCallFaults(names []string) error {
	atCall, other := fault.Needing(names, fault.Script), fault.First(names, func(f *fault.Fault) bool { return !f.AtCall })
	if f := fault.First(names, func(f *fault.Fault) bool { return f.Traces }); f != nil {
		return fmt.Errorf("%s is a step of a script, and breaks nothing", f.Name)
	} else if atCall != nil && other != nil {
		return fmt.Errorf("%s and %s need separate runs of --exhaustive, because faults at calls have scripts of their own", atCall.Name, other.Name)
	}
	return nil
}

// atCalls reports whether the probe puts its faults at file system calls.
func (e *exploring) atCalls() bool { return e.root.Needs(fault.Script) }

// playAlone plays each script of a batch on a new broker.
func (e *exploring) playAlone(ctx context.Context, b *sharedRun) error {
	for i, c := range b.cases {
		p := e.replays.Prepare(c.Script)
		if p == nil {
			return errors.New("could not prepare the script")
		}
		err := p.Check(ctx)
		o, r := &b.outcomes[i], p.Result
		if o.probe = p; err == nil && r.Verdict == verdict.Fail {
			o.history, err = os.ReadFile(p.Path(result.HistoryFile))
		}
		if e.root.RemoveTemporary(p.Out); err != nil {
			return err
		}
		o.Verdict, o.Violations, o.Played = r.Verdict, r.Violations, p.Played
		if r.Evidence != nil {
			o.Evidence = *r.Evidence
		} else if r.Verdict == verdict.Undecided {
			o.Err = cmp.Or(p.Incomplete, errors.New(r.Reason))
		}
	}
	return nil
}

// addBystander creates a topic without a script. It shows whether the faults at the calls of other topics
// have stopped the whole broker.
func (e *exploring) addBystander(
	ctx context.Context, p *run.Probe, nodes *run.Deployment, group *fault.Group, open func(adapter.Config) (adapter.Broker, error),
) error {
	group.ShareCalls(func(ctx context.Context) bool {
		ctx, cancel := context.WithTimeout(ctx, p.Timeout)
		defer cancel()
		_, acknowledged := tryAppend(ctx, &p.Topic)
		return acknowledged
	})
	if err := p.Topic.Open(open, nodes, e.root.WarnNow); err != nil {
		return err
	}
	return p.Topic.Create(ctx, nodes.Processes())
}

// collectCalls takes a batch with faults at calls, and passes the calls of its traces to the plan. It returns
// false for a script that was undecided alone, which needs examine.
//
// A trial whose call did not come runs once more, and is then only counted, because a broker's background
// work differs between runs.
func (e *exploring) collectCalls(b *sharedRun) bool {
	shared := len(b.cases) > 1
	if shared && !b.isolated {
		e.plan.Separate(b.cases)
		return true
	}
	for i, c := range b.cases {
		o := &b.outcomes[i]
		if o.probe != nil && (!shared || o.Verdict != verdict.Undecided) {
			e.plan.Traced(c, o.probe.Result.Faults, o.probe.Result.Topic, o.Verdict != verdict.Pass)
		}
		switch missed := script.MissedCall(o.Played); {
		case o.Verdict == verdict.Pass:
			e.pass(c, &o.Evidence)
		case o.Verdict == verdict.Fail:
			f := newFailure(c, *o, b)
			f.unconfirmed = shared && fault.First(c.Faults(), (*fault.Fault).KillsAtCall) != nil
			e.queue.add(f)
		case missed && b.repeated:
			e.plan.Missed(c)
		case missed || shared:
			e.retries = append(e.retries, &sharedRun{cases: []*exhaustive.Case{c}, repeated: missed})
		default:
			return false
		}
	}
	b.outcomes = nil // a queued failure would keep all their histories
	return true
}

// whyNoTrials says why a search with faults at calls has tested nothing, or returns "".
func (e *exploring) whyNoTrials() string {
	switch calls := e.plan.Scopes()[0].Calls; {
	case calls == nil || calls.Hit > 0:
		return ""
	case calls.Seen == 0:
		return "no purge made a call in the data directory; the broker may keep its data elsewhere, or write it later"
	}
	return "no fault has hit its call"
}

// guesses returns the trimmed scripts of earlier findings, moved to the call of a suspect that contains
// them. Neighbouring calls often do the same harm, and one replay then saves the trimming.
func (e *exploring) guesses(s *suspect) (scripts []*script.Script) {
	for _, own := range []*script.Script{s.WithSimplerFaults(), s.Script} {
		whole := *s.Failure
		whole.Script = own
		for _, f := range slices.Backward(e.findings) {
			guess := f.Failure
			if guess.Script = f.WithTargetOf(own); guess.Script == nil || !f.Reproduced() || triage.Compare(&guess, &whole) < triage.Contains {
				continue
			}
			if !slices.ContainsFunc(scripts, func(other *script.Script) bool { return other.Key() == guess.Key() }) {
				scripts = append(scripts, guess.Script)
			}
		}
	}
	return scripts[:min(len(scripts), maxGuesses)]
}
