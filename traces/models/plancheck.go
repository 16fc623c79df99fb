package models

import (
	"context"
	"slices"
	"sync"
	"time"

	"purgelab/traces/tlc"
)

// firstAttempt limits the first run of a model of unknown size. A model that needs longer lets the next
// ones run for about as long, and then gets attemptGrowth times as much.
const firstAttempt, attemptGrowth = 20 * time.Second, 4

// headStart is the time for which Plan.Check runs one model at a time. Most wrong rules fail one of the first
// models within it, and any that ran beside that one would have wasted their time.
const headStart = 30 * time.Second

// Check runs the plan's models, and calls done with each outcome in that order. It stops at the first
// model that fails. After an error of TLC no pass is possible, so it then runs only the quick models that
// can still give a counterexample.
func (p *Plan) Check(ctx context.Context, tool tlc.Tool, o Options, done func(Outcome)) []Outcome {
	tool, release := tool.Shared()
	defer release()
	var started sync.WaitGroup
	defer started.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	o.Dir = p.edit.after.dir
	if o.Jobs <= 0 {
		o.Jobs = defaultJobs(o.Workers)
	}
	if failed, ok := p.runPreview(ctx, tool, o); ok {
		done(failed)
		return []Outcome{failed}
	}
	jobs, parallel := 1, time.After(headStart)
	limits := map[string]time.Duration{} // of the next attempt, for the models of unknown size
	for _, m := range p.Models {
		if m.Seconds == 0 && len(p.Models) > 1 {
			limits[m.Name] = firstAttempt
		}
	}
	limited := func(m Model) bool { return limits[m.Name] > 0 && (o.Timeout == 0 || o.Timeout > limits[m.Name]) }
	var outcomes []Outcome
	var running []chan Outcome
	for queue := slices.Clone(p.Models); len(queue)+len(running) > 0; {
		if len(queue) > 0 && len(running) < jobs {
			m, own, result := queue[0], o, make(chan Outcome, 1)
			if limited(m) {
				own.Timeout = limits[m.Name]
			}
			own.Coverage = m.counted() && (m.quick() || p.lacksSteps(m, outcomes))
			started.Go(func() { result <- checkOne(ctx, tool, m.Uncounted(), own) })
			queue, running = queue[1:], append(running, result)
			continue
		}
		var next Outcome
		select {
		case next = <-running[0]:
		case <-parallel:
			jobs = o.Jobs
			continue
		}
		running = running[1:]
		switch {
		case next.Verdict == tlc.Pass:
		case next.Verdict == tlc.Fail || ctx.Err() != nil:
			queue, running = nil, nil
		case next.Result != nil && len(next.Result.Errors) > 0:
			queue = slices.DeleteFunc(queue, func(m Model) bool { return !m.quick() || m.Expect != ExpectPass })
		case limited(next.Model):
			m := next.Model
			at := placeAfter(queue, limits[m.Name])
			if limits[m.Name] *= attemptGrowth; at == len(queue) { // it delays no other model
				delete(limits, m.Name)
			}
			queue = slices.Insert(queue, at, m)
			continue
		}
		outcomes = append(outcomes, next)
		done(next)
	}
	return outcomes
}

// runPreview checks the first behaviours of the plan's first sample, and reports whether they fail. The whole
// sample would fail with the same counterexample.
func (p *Plan) runPreview(ctx context.Context, tool tlc.Tool, o Options) (Outcome, bool) {
	i := slices.IndexFunc(p.Models, func(m Model) bool { return m.Name == p.preview })
	if i < 0 {
		return Outcome{}, false
	}
	m := p.Models[i]
	m.Count /= previewShare
	outcome := checkOne(ctx, tool, m, o)
	return outcome, outcome.Verdict == tlc.Fail
}

// placeAfter returns the number of models at the front of a queue that are expected to begin within d.
func placeAfter(queue []Model, d time.Duration) (n int) {
	for left := d.Seconds(); n < len(queue) && left > 0; n++ {
		left -= queue[n].Seconds
	}
	return n
}

// lacksSteps reports whether model m has a changed action that no model has taken yet.
func (p *Plan) lacksSteps(m Model, outcomes []Outcome) bool {
	steps := p.edit.after.behaviourOf(m)
	return slices.ContainsFunc(p.Changes, func(c Change) bool {
		u := p.edit.after.outline.Units[c.Name]
		return steps[c.Name] && isAction(u) && p.taken(u, outcomes).Steps == 0
	})
}
