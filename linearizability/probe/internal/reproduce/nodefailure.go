package reproduce

import (
	"cmp"
	"context"
	"fmt"

	"purgelab/linearizability/probe/internal/play/live"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/verdict"
)

// failureReplays is how often a node's failure may miss on new servers before it counts as not repeated.
const failureReplays = 3

// Blamed returns a copy of a probe in which its node's failure is a violation, or p if there is none. When two
// builds are compared, that includes a refusal to start which a fault would otherwise excuse.
func (r *Replayer) Blamed(p *live.Probe) *live.Probe {
	v := p.NodeFailure()
	if r.compares {
		v = cmp.Or(v, p.Refusal())
	}
	if v != nil {
		p = p.Copy()
		p.Blame(*v)
	}
	return p
}

// DoubtNodeFailure returns "" if the failure of a probe's node repeats on new servers, while the same faults
// without any request do no harm. Otherwise it says why the broker may not be to blame. repeated is set if
// the probe is itself a repetition.
func (r *Replayer) DoubtNodeFailure(ctx context.Context, p *live.Probe, repeated bool) string {
	v, s := p.NodeFailure(), p.Script
	if v == nil {
		return "a fault may excuse that"
	} else if s == nil {
		s, _ = Transcript(p, *v)
	}
	r.owner.Say("%s; replaying that on new servers", v.Reason)
	empty := s.Keep(func(i int) bool { return !s.Steps[i].IsRequest() })
	empty.Others, empty.Order = nil, ""
	control := r.Alone(ctx, empty)
	works := control.Incomplete == nil && control.NodeFailure() == nil
	for n := 0; works && !repeated && n < failureReplays; n++ {
		repeated = r.Alone(ctx, s).NodeFailure() != nil
	}
	switch {
	case ctx.Err() != nil:
		return "the probe ended before it could replay the node's failure"
	case !works:
		return "the broker also fails without the script's requests, so its command or the machine may be to blame"
	case !repeated:
		return fmt.Sprintf("the node's failure did not repeat in %d replays on new servers", failureReplays)
	}
	return ""
}

// Judge completes the verdict of a probe that is no part of an exhaustive one: it confirms a node's failure, and compares any failure with
// the baseline.
func (r *Replayer) Judge(ctx context.Context, p *live.Probe) {
	judged, doubt := r.Blamed(p), ""
	if judged != p {
		doubt = r.DoubtNodeFailure(ctx, p, false)
	}
	if r.old != nil && judged.Result.Verdict == verdict.Fail {
		p.Say("the script failed; replaying it on the baseline")
		if judged = r.Regressions(ctx, judged); judged.Result.Verdict == verdict.Pass && doubt != "" {
			judged.Result.Verdict, judged.Result.Reason = verdict.Undecided, p.Result.Reason+"; the baseline does that too, and "+doubt
		}
	} else if doubt != "" {
		p.Warn("%s", doubt)
		return
	}
	own, final := p.Result, judged.Result
	p.Old, own.Baseline, own.Evidence = judged.Old, final.Baseline, final.Evidence
	own.Verdict, own.Reason, own.Violations = final.Verdict, final.Reason, final.Violations
}

// LocateNodeFailure takes scripts during which a node has failed, and returns a run of as few of them as make
// it fail again. It returns nil if the failure does not repeat.
func (r *Replayer) LocateNodeFailure(ctx context.Context, scripts []*script.Script) *live.Probe {
	k := &script.Shrinker{Jobs: r.jobs(), Fails: func(ctx context.Context, s *script.Script) bool {
		// On a used broker, one topic would seem enough for a failure that needs two.
		return r.alone(ctx, s, conditions{quick: true, fresh: true}).NodeFailure() != nil
	}}
	if s := k.FewestTopics(ctx, scripts, 0, batchRounds); s != nil {
		if p := r.Alone(ctx, s); p.NodeFailure() != nil {
			return p
		}
	}
	return nil
}
