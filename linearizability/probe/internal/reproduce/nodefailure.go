package reproduce

import (
	"context"

	"purgelab/linearizability/probe/internal/run"
	"purgelab/linearizability/probe/internal/script"
)

// failureReplays is how often a node's failure may miss on new servers before it counts as not repeated.
const failureReplays = 3

// ConfirmNodeFailure fails a probe whose node has failed, if that repeats on new servers, while the same
// faults without any request do no harm.
func ConfirmNodeFailure(ctx context.Context, p *run.Probe) {
	v := p.NodeFailure()
	if v == nil || ctx.Err() != nil {
		return
	}
	p.Say("%s; replaying that on new servers", v.Reason)
	s := p.Script
	if s == nil {
		s, _ = Transcript(p, *v)
	}
	r, works, repeats := NewReplayer(p), false, false
	empty := s.Keep(func(i int) bool { return !s.Steps[i].IsRequest() })
	empty.Others, empty.Order = nil, ""
	control := r.Alone(ctx, empty)
	works = control.Incomplete == nil && control.NodeFailure() == nil
	for n := 0; works && !repeats && n < failureReplays; n++ {
		repeats = r.Alone(ctx, s).NodeFailure() != nil
	}
	switch {
	case ctx.Err() != nil:
	case repeats:
		p.Blame(*v)
	case works:
		p.Warn("the node did not fail again in %d replays on new servers", failureReplays)
	default:
		p.Warn("the broker also fails without the script's requests, so its command or the machine may be to blame")
	}
}

// LocateNodeFailure takes scripts during which a node has failed, and returns a script of as few of them as make
// it fail again. It returns nil if the failure does not repeat.
func (r *Replayer) LocateNodeFailure(ctx context.Context, scripts []*script.Script) *script.Script {
	k := &script.Shrinker{Jobs: r.jobs(), Fails: func(ctx context.Context, s *script.Script) bool {
		// On a used broker, one topic would seem enough for a failure that needs two.
		return r.alone(ctx, s, conditions{quick: true, fresh: true}).NodeFailure() != nil
	}}
	return k.FewestTopics(ctx, scripts, 0, batchRounds)
}
