package search

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/examine"
	"purgelab/linearizability/probe/internal/exhaustive"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/linearizability/probe/internal/reproduce"
	"purgelab/linearizability/probe/internal/run"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/verdict"
)

// sharedRun is one run of a batch of scripts, which share a broker and its faults.
type sharedRun struct {
	cases []*exhaustive.Case
	// attempt counts the earlier runs that left the scripts undecided. alone gives the only script a new broker.
	attempt int
	alone   bool
	// repeatsTrial is set if that script is a trial of faults at calls.
	repeatsTrial bool
	playing      atomic.Pointer[run.Batch]
	// played is set once only the replays of a shared batch's failures remain, which are few and mostly wait.
	played atomic.Bool

	// probes holds the result of each case, and failures has those that failed.
	probes   []*run.Probe
	failures map[*run.Probe]*examine.Failure
	// cutOff is set if the time limit or an interrupt has ended the batch.
	cutOff bool
	// explaining is the time that the replays of its failures have taken, on the baseline and as controls.
	explaining time.Duration
	// trials is set if the scripts had faults at calls.
	trials []reproduce.Trial
}

// failedScript is a script of the plan that has failed.
type failedScript struct {
	*examine.Failure
	planned *exhaustive.Case
	batch   *sharedRun
}

// waiting reports whether the batch leaves the processors idle. A crash state that runs again mostly waits for a recovery.
func (b *sharedRun) waiting() bool {
	playing := b.playing.Load()
	return b.repeatsTrial || b.played.Load() || playing != nil && playing.Waiting()
}

func (b *sharedRun) scripts() (scripts []*script.Script) {
	for _, c := range b.cases {
		scripts = append(scripts, c.Script)
	}
	return scripts
}

// play plays a batch until the context playing ends, and then looks for the causes of its failures.
func (e *exploring) play(ctx, playing context.Context, b *sharedRun) {
	scripts := b.scripts()
	if e.atCalls() {
		e.playCalls(ctx, playing, b)
	} else if b.alone {
		b.probes = []*run.Probe{e.replays.Alone(playing, scripts[0])}
	} else {
		shared := e.replays.NewBatch(scripts)
		b.playing.Store(shared)
		e.replays.Play(playing, shared)
		b.probes = shared.Probes
		b.played.Store(len(scripts) > 1)
	}
	b.cutOff = playing.Err() != nil
	played := time.Now()
	e.explain(ctx, b)
	b.explaining = time.Since(played)
}

// explain compares the failures of a batch with the baseline, and settles those that the findings so far explain.
func (e *exploring) explain(ctx context.Context, b *sharedRun) {
	e.replays.Subtract(ctx, b.probes)
	var failures []*examine.Failure
	b.failures = map[*run.Probe]*examine.Failure{}
	for i, p := range b.probes {
		if p.Result.Verdict != verdict.Fail {
			continue
		}
		number := uint64(b.cases[i].Number)
		f := &examine.Failure{Probe: p, Number: number, Dir: ScriptDir(e.Out, number), Replays: e.replays}
		if p.Script.CanShare() {
			f.Others = slices.Delete(b.scripts(), i, i+1)
		}
		failures, b.failures[p] = append(failures, f), f
	}
	e.examiner.Explain(ctx, failures...)
}

// collect counts the scripts of a batch that has ended, and queues the others.
func (e *exploring) collect(b *sharedRun) {
	if b.trials != nil {
		e.collectCalls(b)
		return
	}
	open := &sharedRun{attempt: b.attempt}
	for i, p := range b.probes {
		switch c := b.cases[i]; {
		case p.Result.Verdict == verdict.Pass:
			e.countPass(c, p)
		case p.Result.Verdict == verdict.Fail:
			if f := (&failedScript{b.failures[p], c, b}); !e.countIfSettled(f) {
				e.failures, e.postponed = append(e.failures, f), false
			}
		case errors.Is(p.Incomplete, run.ErrUsage) || errors.Is(p.Incomplete, adapter.ErrProtocol):
			e.err = run.Usage(p.Incomplete)
		case b.cutOff && !p.Unexplained && !nodeFailed(p): // the script is outside the scope
		default:
			open.cases, open.probes = append(open.cases, c), append(open.probes, p)
		}
	}
	b.probes, b.failures = nil, nil // a queued failure would keep all their histories
	b.playing.Store(nil)
	if slices.ContainsFunc(open.probes, nodeFailed) {
		e.crashes = append(e.crashes, open)
	} else {
		e.runAgain(open, b.alone)
	}
}

// nodeFailed reports whether a node has exited or stayed down after a script had begun.
func nodeFailed(p *run.Probe) bool {
	return p.History != nil && errors.Is(p.Incomplete, cluster.ErrExited) || p.NodeFailure() != nil
}

// runAgain arranges another run for undecided scripts, if a fault or a busy broker may have kept them from
// running. They first share a broker again, and then run alone. An unexplained error stays undecided, even if
// it would not repeat.
func (e *exploring) runAgain(b *sharedRun, wereAlone bool) {
	again := &sharedRun{attempt: b.attempt + 1}
	for i, c := range b.cases {
		switch p := b.probes[i]; {
		case p.Unexplained || wereAlone:
			e.countUndecided(c, p, p.Result.Reason)
		case e.containsUndecided(c):
		case b.attempt < maxSharedAttempts && !e.atCalls():
			again.cases = append(again.cases, c)
		default:
			e.retries = append(e.retries, &sharedRun{cases: []*exhaustive.Case{c}, attempt: again.attempt, alone: true, repeatsTrial: e.atCalls()})
		}
	}
	if len(again.cases) > 0 {
		e.retries = append(e.retries, again)
	}
}

// maxSharedAttempts is how often an undecided script runs again in a batch.
const maxSharedAttempts = 2

// examineCrash finds the scripts that have made a node fail, and returns the function that takes the result.
// Their script fails if the node fails again on new servers. Otherwise the batch leaves one undecided script.
func (e *exploring) examineCrash(ctx context.Context, b *sharedRun) func() {
	before := len(b.cases)
	rest := slices.DeleteFunc(slices.Clone(b.cases), e.stopsNode)
	if len(rest) < before { // an earlier batch has shown the cause
		return func() { e.examining, e.retries = false, appendRetry(e.retries, rest, b) }
	}
	if e.examiner.SkipsCrash(before) {
		return func() { e.examining = false }
	}
	culprit := slices.IndexFunc(b.probes, nodeFailed)
	p := b.probes[culprit]
	if len(b.cases) > 1 {
		e.root.Say("%s; replaying the %d scripts of its batch", p.Result.Reason, len(b.cases))
		s, again := e.replays.LocateNodeFailure(ctx, b.scripts()), p
		if s != nil {
			again = e.replays.Alone(ctx, s)
		}
		if s != nil && nodeFailed(again) {
			p, culprit = again, slices.IndexFunc(b.cases, func(c *exhaustive.Case) bool { return c.Key() == s.Topics()[0].Key() })
			reproduce.ConfirmNodeFailure(ctx, p)
		} else {
			p.Script = script.Together(script.During, slices.Concat(b.scripts()[culprit:], b.scripts()[:culprit])...)
			p.Result.Reason += "; that did not repeat reliably in replays of the batch"
		}
	} else if reproduce.ConfirmNodeFailure(ctx, p); p.Result.Verdict == verdict.Undecided && p.NodeFailure() != nil {
		p.Result.Reason += "; that did not repeat on new servers, or needs none of the script's requests"
	}
	found := &sharedRun{cases: b.cases[culprit : culprit+1], probes: []*run.Probe{p}, alone: true}
	if p.Result.Verdict == verdict.Fail {
		if e.explain(ctx, found); found.failures[p] != nil {
			err := e.examiner.FollowUp(ctx, found.failures[p]) // the other scripts may contain its cause
			e.done <- func() { e.err = errors.Join(e.err, err) }
		}
	}
	return func() {
		e.examining, e.retries = false, appendRetry(e.retries, slices.Delete(rest, culprit, culprit+1), b)
		if p.Result.Verdict == verdict.Undecided {
			e.countUndecided(found.cases[0], p, p.Result.Reason)
		} else {
			e.collect(found)
		}
	}
}

func appendRetry(retries []*sharedRun, cases []*exhaustive.Case, of *sharedRun) []*sharedRun {
	if len(cases) == 0 {
		return retries
	}
	return append(retries, &sharedRun{cases: cases, attempt: max(of.attempt, 1)})
}

func (e *exploring) stopsNode(c *exhaustive.Case) bool {
	return e.examiner.StopsNode(c.Script, e.summary.Version)
}
