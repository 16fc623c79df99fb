package reproduce

import (
	"context"
	"fmt"
	"slices"

	"purgelab/linearizability/batch"
	"purgelab/linearizability/probe/internal/play/live"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/verdict"
)

// A replayed script loads a broker as much as scriptWeight topics without consumers, and as one more for each
// bytesPerWeight of its messages.
const scriptWeight, bytesPerWeight = 3, 128 << 10

// NewBatch returns a batch of scripts that have the same faults, and need the same servers.
func (r *Replayer) NewBatch(scripts []*script.Script) *live.Batch {
	b := &live.Batch{Sharing: r.Sharing}
	for _, s := range scripts {
		p, _ := r.owner.Sibling(s) // the plan has validated the scripts' settings
		p.InSearch, b.Probes = true, append(b.Probes, p)
	}
	return b
}

// Play plays a batch, and decides its probes. Those that do not pass keep their history and the broker's logs in
// memory. If ctx ends, the scripts that have finished by then keep their verdicts.
func (r *Replayer) Play(ctx context.Context, b *live.Batch) {
	lead := b.Probes[0]
	host, err := r.prepare(ctx, lead.Script)
	var nodes *live.Deployment
	if err == nil {
		defer r.owner.RemoveTemporary(host.Out)
		if err = result.Claim(host.Out, false); err == nil && host.Local() {
			nodes, err = r.Acquire(ctx, host)
		}
	}
	for _, p := range b.Probes {
		if p.MoveTo(host.Out); lead.Adapter.SlowStart { // only such a broker is used again
			p.Shared = nodes
		}
		p.Seed, p.Incomplete = host.Seed, err
	}
	if err == nil {
		b.Play(ctx, nodes)
	}
	var logs live.Logs
	healthy := lead.Adapter.SlowStart && ctx.Err() == nil
	for _, p := range b.Probes {
		p.Decide(context.WithoutCancel(ctx))
		if healthy = healthy && reusable(p); p.Result.Verdict == verdict.Pass {
			continue
		} else if logs == nil {
			logs = host.ReadLogs(nodes)
		}
		p.Retain(logs)
	}
	if nodes != nil {
		r.Release(nodes, healthy)
	}
}

// PlayAll replays scripts in as few batches as it can, and returns a result for each. With a baseline, the results
// have only the violations that the baseline lacks.
func (r *Replayer) PlayAll(ctx context.Context, scripts []*script.Script) []*live.Probe {
	probes := r.playAll(ctx, r, scripts, conditions{})
	failed := slices.DeleteFunc(slices.Clone(probes), func(p *live.Probe) bool { return r.old == nil || p.Result.Verdict != verdict.Fail })
	for i, c := range r.Screen(ctx, failed, slices.Repeat([]int{1}, len(failed))) {
		probes[slices.Index(probes, failed[i])] = c.Probe
	}
	return probes
}

// playAll replays scripts on the build of the given replayer, in batches of the kind that r has.
func (r *Replayer) playAll(ctx context.Context, build *Replayer, scripts []*script.Script, c conditions) []*live.Probe {
	type open struct {
		*live.Batch
		weight int
	}
	probes, byKey := make([]*live.Probe, len(scripts)), map[string]*open{}
	var tasks []func(context.Context)
	for i, s := range scripts {
		p, err := build.owner.Sibling(s)
		if probes[i] = p; err != nil {
			p.Abandon(err)
			continue
		}
		if r.Topics == 0 || c.class != "" || !s.CanShare() {
			tasks = append(tasks, func(ctx context.Context) { probes[i] = build.alone(ctx, s, c) })
			continue
		}
		key := fmt.Sprint(p.DeploymentKey(), s.FaultSteps())
		if byKey[key] == nil || byKey[key].weight >= r.Topics {
			b := &live.Batch{Sharing: r.Sharing}
			byKey[key], tasks = &open{Batch: b}, append(tasks, func(ctx context.Context) { build.Play(ctx, b) })
		}
		b := byKey[key]
		p.InSearch, b.Probes = true, append(b.Probes, p)
		b.weight += scriptWeight + s.Messages()*p.PayloadBytes()/bytesPerWeight
	}
	work := func(ctx context.Context, task func(context.Context)) (struct{}, error) {
		task(ctx)
		return struct{}{}, nil
	}
	_ = batch.Run(ctx, r.jobs(), slices.Values(tasks), work, func(func(context.Context), struct{}) {}) // a script that has not run is undecided
	return probes
}
