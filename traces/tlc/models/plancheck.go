package models

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"purgelab/traces/internal/config"
	"purgelab/traces/tlc"
)

// firstAttempt limits the first run of a model of unknown size. A model that needs longer lets the next
// ones run for about as long, and then gets attemptGrowth times as much.
const firstAttempt, attemptGrowth = 20 * time.Second, 4

// headStart is the time for which Plan.Check runs one model at a time. Most wrong rules fail one of the first
// models within it, and any that ran beside that one would have wasted their time.
const headStart = 30 * time.Second

// secondOpinion limits, in seconds of the manifest, the models that look for a violated guarantee after a
// refinement has failed.
const secondOpinion = 40

// Check runs the plan's models, and calls done with each outcome in that order. It stops at the first
// model that fails. After an error of TLC no pass is possible, so it then runs only the quick models that
// can still give a counterexample.
//
// A model of a refinement shows no harm to clients, so after its failure a few quick models look for a violated
// guarantee. The last outcome that fails is thus the most useful. A failed proof may start in an unreachable state, so
// it only moves such models to the front. An outcome with an Obstacle does not stop the check either.
func (p *Plan) Check(ctx context.Context, tool tlc.Tool, o Options, done func(Outcome)) []Outcome {
	tool, release := tool.Shared()
	defer release()
	var started sync.WaitGroup
	defer started.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	o.Dir, o.trees = p.edit.after.dir, p.trees
	if o.Jobs <= 0 {
		o.Jobs = defaultJobs(o.Workers)
	}
	jobs, parallel := 1, time.After(headStart)
	limits := map[string]time.Duration{} // of the next attempt, for the models of unknown size
	for _, m := range p.Models {
		if m.Seconds == 0 && len(p.Models) > 1 {
			limits[m.Name] = firstAttempt
		}
	}
	limited := func(m Model) bool { return limits[m.Name] > 0 && (o.Timeout == 0 || o.Timeout > limits[m.Name]) }
	type run struct {
		turn
		result chan Outcome
		cancel func()
	}
	var outcomes []Outcome
	var running []run
	for queue := slices.Clone(p.turns); len(queue)+len(running) > 0; {
		if len(queue) > 0 && queue[0].proof && len(running) == 0 {
			queue = queue[1:]
			if p.Prove != nil && !p.Prove() {
				front := p.forGuarantees(queue, config.File{})
				queue = append(front, slices.DeleteFunc(queue, func(t turn) bool { return slices.Contains(front, t) })...)
			}
			continue
		}
		if len(queue) > 0 && !queue[0].proof && len(running) < jobs {
			ctx, cancel := context.WithCancel(ctx)
			r, own := run{queue[0], make(chan Outcome, 1), cancel}, o
			if limited(r.Model) {
				own.Timeout = limits[r.Name]
			}
			own.Coverage = r.countsActions() || !r.preview && r.counted() && p.lacksSteps(r.Model, outcomes)
			started.Go(func() { r.result <- checkOne(ctx, tool, r.model(), own) })
			queue, running = queue[1:], append(running, r)
			continue
		}
		var next Outcome
		select {
		case next = <-running[0].result:
		case <-parallel:
			jobs = o.Jobs
			continue
		}
		t := running[0].turn
		running = running[1:]
		next = p.qualify(next)
		switch {
		case slices.ContainsFunc(outcomes, func(o Outcome) bool { return o.Model == t.Uncounted() }): // its preview has met an obstacle
			continue
		case next.Obstacle != "":
			next.Model = t.Uncounted()
			queue = slices.DeleteFunc(queue, func(later turn) bool { return later.Model == t.Model })
		case t.preview && next.Verdict != tlc.Fail && ctx.Err() == nil:
			continue
		case next.Verdict == tlc.Pass:
			if next.Got() == ExpectPass && slices.Contains(p.Configured, t.Name) {
				next.note(describeCheck(p.edit.after.config(t.Model)))
			}
		case next.violatesAuxiliary() && !p.checksGuarantees(t.Model):
			// The counterexample must not depend on which models have started meanwhile.
			for _, r := range slices.Backward(running) {
				r.cancel()
				queue = slices.Insert(queue, 0, r.turn)
			}
			queue, running = p.forGuarantees(queue, p.edit.after.config(t.Model)), nil
		case next.Verdict == tlc.Fail || ctx.Err() != nil:
			queue, running = nil, nil
		case next.Result != nil && len(next.Result.Errors) > 0:
			queue = slices.DeleteFunc(queue, func(t turn) bool { return !t.proof && (!t.quick() || t.Expect != ExpectPass) })
		case limited(t.Model) && next.Got() != ExpectPass:
			at := placeAfter(queue, limits[t.Name])
			limits[t.Name] *= attemptGrowth
			if at == len(queue) { // it delays no other model
				delete(limits, t.Name)
			}
			queue = slices.Insert(queue, at, t)
			continue
		}
		outcomes = append(outcomes, next)
		done(next)
	}
	return outcomes
}

func (p *Plan) checksGuarantees(m Model) bool { return len(guarantees(p.edit.after.config(m))) > 0 }

// forGuarantees returns the turns of a queue that give a second opinion on the failure of a model with the configuration
// cfg, or of a proof. It prefers the models with the same switches, which take the same branches, and then the cheap ones.
func (p *Plan) forGuarantees(queue []turn, cfg config.File) []turn {
	var chosen []turn
	distance := map[string]int{}
	for _, t := range queue {
		_, listed := distance[t.Name]
		if !listed && !t.proof && t.Expect == ExpectPass && t.quick() && (!t.preview || !t.Samples()) && p.checksGuarantees(t.Model) {
			chosen, distance[t.Name] = append(chosen, t), differentSwitches(cfg, p.edit.after.config(t.Model))
		}
	}
	slices.SortStableFunc(chosen, func(a, b turn) int {
		return cmp.Or(distance[a.Name]-distance[b.Name], cmp.Compare(a.seconds(), b.seconds()))
	})
	return chosen[:placeAfter(chosen, secondOpinion*time.Second)]
}

// differentSwitches counts the names that are TRUE in only one of two configurations.
func differentSwitches(a, b config.File) int {
	inOne := map[string]bool{}
	for _, x := range slices.Concat(a.Constants(), b.Constants()) {
		if x.Value == "TRUE" && inOne[x.Name] {
			delete(inOne, x.Name)
		} else if x.Value == "TRUE" {
			inOne[x.Name] = true
		}
	}
	return len(inOne)
}

// placeAfter returns the number of turns at the front of a queue that are expected to begin within d.
func placeAfter(queue []turn, d time.Duration) (n int) {
	for left := d.Seconds(); n < len(queue) && left > 0; n++ {
		left -= queue[n].seconds()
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
