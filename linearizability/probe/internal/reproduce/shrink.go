package reproduce

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/decide/triage"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/play/live"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/model/operation"
)

const (
	// searchRounds is how often the search for a failing part of a workload tries each candidate, and
	// trimRounds how often a script that failed among others is replayed alone.
	searchRounds, trimRounds = 12, 3
	// batchRounds is how often a batch is replayed in each order of its topics, if its script passes alone.
	batchRounds = 2
	// A script is confirmed by this many replays on new brokers, or by fewer if a start is slow. A trimmed
	// script needs fewer, because it has no races.
	confirmations, slowConfirmations = 5, 3
	trimConfirmations                = 2
)

// Transcript converts a probe's history up to violation v into a script. It also returns the numbers of
// the history lines that v cites.
func Transcript(p *live.Probe, v check.Violation) (_ *script.Script, cited []int) {
	if p.Script != nil && (p.Script.NamesFault() || p.Script.Others != nil) { // a history shows neither
		return p.Script, nil
	}
	ops, end := p.History.Foreign, int64(math.MaxInt64)
	if len(v.Shown) > 0 {
		end = 0
		for _, s := range v.Shown {
			cited, end = append(cited, s.Line), max(end, s.Call, s.Return)
		}
		decisive := ops[slices.IndexFunc(ops, func(o operation.Op) bool { return o.Line == cited[len(cited)-1] })]
		first := decisive.Partition
		if slices.ContainsFunc(ops, func(o operation.Op) bool { return o.F == operation.RecreateTopic && o.Partition == first }) {
			first-- // the deleted topic may have left something behind
		}
		ops = slices.DeleteFunc(slices.Clone(ops), func(o operation.Op) bool { return o.Partition < first || o.Partition > decisive.Partition })
		for i := range ops {
			if o := &ops[i]; o.Outcome == operation.NoEffect && slices.Contains(cited, o.Line) {
				o.Outcome = operation.Unknown // keeps its step, because the violation is that it fails
			}
		}
	}
	faults := slices.DeleteFunc(slices.Clone(p.Result.Faults), func(f fault.Event) bool { return f.From < ops[0].Call })
	return &script.Script{
		Target: p.Target, Nodes: p.Nodes, Settings: maps.Clone(p.Settings), Without: p.Result.Without, Attempts: 1,
		Steps: script.Transcribe(ops, faults, end),
	}, cited
}

// Shrink shrinks a workload that showed violation v in probe p, and writes the script and the bug report.
// The slice cited holds the history lines of v's evidence.
func (r *Replayer) Shrink(ctx context.Context, p *live.Probe, whole *script.Script, cited []int, v check.Violation) (*triage.Finding, error) {
	p.Say("shrinking the workload by replaying it, for at most %s", p.ShrinkTimeout)
	limited, cancel := context.WithTimeout(ctx, p.ShrinkTimeout)
	defer cancel()
	shrinker := r.shrinker(triage.ClassOf(v), false)
	if whole.Others != nil {
		return r.Trim(ctx, p, Suspect{Script: whole, Violation: v, Probe: p})
	}
	s := shrinker.Reproduce(limited, whole, cited, searchRounds)
	if s == nil {
		p.Warn("%s, so %s holds the whole workload", whyNotReproduced(limited, p), result.ScriptFile)
		return write(p, whole, v, &confirmation{})
	}
	s = shrinker.Shrink(limited, s)
	// A read that the workload left out may show the violation in fewer steps.
	complete := *s
	if complete.Without = nil; len(s.Without) > 0 && shrinker.Fails(ctx, &complete) {
		s = shrinker.Shrink(limited, &complete)
	}
	s = r.endWithRead(limited, s.Renamed(), triage.ClassOf(v))
	r.Close()
	n := confirmations
	if p.Adapter.SlowStart {
		n = slowConfirmations
	}
	return write(p, s, v, r.confirm(ctx, limited, s, triage.ClassOf(v), n))
}

// Suspect is a violation of a short script.
type Suspect struct {
	// Script is that of Probe, up to the step that showed the violation.
	Script    *script.Script
	Violation check.Violation
	Probe     *live.Probe
	// Others holds the scripts that shared the probe's broker.
	Others []*script.Script
	// Guesses holds scripts that may be the result of trimming. The first that shows the violation counts as that.
	Guesses []*script.Script
}

// Trim is like Shrink for a short script. If the script passes alone, Trim replays it with the scripts that
// shared its broker, and keeps as few of them as it needs. The files go to the directory of p.
func (r *Replayer) Trim(ctx context.Context, p *live.Probe, s Suspect) (*triage.Finding, error) {
	limited, cancel := context.WithTimeout(ctx, p.ShrinkTimeout)
	defer cancel()
	class, n := triage.ClassOf(s.Violation), trimConfirmations
	if p.Adapter.SlowStart {
		n = 1
	}
	trimmed, c := s.Script, &confirmation{}
	finish := func(found *script.Script) {
		if found != nil && found.Others != nil {
			found = r.shrinker(class, true).TrimTopics(limited, found)
		}
		if found != nil {
			trimmed = r.endWithRead(limited, r.preferExt4(limited, found.Renamed(), class), class)
			c = r.confirm(ctx, limited, trimmed, class, n)
		}
	}
	shrinker := r.shrinker(class, false)
	if i := slices.IndexFunc(s.Guesses, func(guess *script.Script) bool { return shrinker.Fails(limited, guess) }); i >= 0 {
		finish(s.Guesses[i])
	} else if p.ShrinkTimeout > 0 && trimmed.Others == nil && trimmed.Case() == "" {
		finish(shrinker.Trim(limited, trimmed, trimRounds))
	} else {
		finish(trimmed)
	}
	if c.reproduced == 0 && len(s.Others) > 0 {
		finish(r.shrinker(class, true).FewestTopics(limited, append([]*script.Script{s.Probe.Script}, s.Others...), 1, batchRounds))
	}
	if c.reproduced == 0 {
		p.Warn("%s, neither alone nor with the scripts that shared its broker; %s and %s show the run that failed", whyNotReproduced(limited, p), result.HistoryFile, result.LogsDir)
		trimmed, c.run, c.failure = s.Script, s.Probe, FailureOf(s.Probe, s.Script, s.Violation)
	}
	return write(p, trimmed, s.Violation, c)
}

// whyNotReproduced says why the search for a script has ended without one.
func whyNotReproduced(limited context.Context, p *live.Probe) string {
	if errors.Is(limited.Err(), context.DeadlineExceeded) {
		return fmt.Sprintf("shrinking ran out of time after %s (--shrink-timeout) before a replay showed the violation", p.ShrinkTimeout)
	}
	return "no replay showed the violation again"
}
