package search

import (
	"cmp"
	"context"
	"time"

	"purgelab/linearizability/batch"
	"purgelab/linearizability/probe/internal/decide/triage"
	"purgelab/linearizability/probe/internal/decision"
	"purgelab/linearizability/probe/internal/examine"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/model/broker"
)

const (
	// tick is how often the driver tells the machine the time, and updateInterval how often it at least writes the result.
	tick, updateInterval = 100 * time.Millisecond, 5 * time.Second
	// callJobs is the number of trials of faults at calls at a time for each core. A trial mostly waits.
	callJobs = 4
	// clusterExaminations is the number of examinations at a time on a cluster, whose replays mostly wait for elections.
	clusterExaminations = 3
)

type (
	work      = decision.Work[*exhaustive.Case, *recording]
	answer    = decision.Result[*exhaustive.Case, *recording]
	scriptRun = decision.Run[*exhaustive.Case, *recording]
	outcome   = decision.Outcome[*exhaustive.Case, *recording]
	judgement = decision.Judgement[*recording]
)

// drive runs the work of a decision.Machine, each in a goroutine, until the machine is done. It decides nothing. An
// error ends the search like an interrupt.
func (e *exploring) drive(ctx context.Context) (_ decision.Tally, err error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	examining, hurry := context.WithCancel(ctx)
	defer hurry()
	type finished struct {
		*answer
		err error
	}
	machine, done := decision.New(e.config(), &e.scripts, findings{e}), make(chan finished)
	began, updated := time.Now(), time.Now()
	for last := (finished{}); ; {
		if err = cmp.Or(err, last.err); err != nil {
			stop()
		}
		out := machine.Step(decision.Input[*exhaustive.Case, *recording]{
			Now: time.Since(began), Result: last.answer, Waiting: e.waiting(), Interrupted: ctx.Err() != nil,
		})
		if out.Hurry {
			hurry()
		}
		for _, w := range out.Work {
			own := ctx
			if w.Examines() {
				own = examining
			}
			go func() {
				result, err := e.do(own, w)
				done <- finished{result, err}
			}()
		}
		for _, o := range out.Outcomes {
			err = cmp.Or(err, e.count(o))
		}
		if len(out.Outcomes) > 0 || time.Since(updated) > updateInterval {
			err, updated = cmp.Or(err, e.update(machine.Tally, true)), time.Now()
		}
		if out.Done {
			return machine.Tally, err
		}
		select {
		case last = <-done:
		case <-time.After(tick):
			last = finished{}
		}
	}
}

// waiting counts the running batches that leave the processors idle.
func (e *exploring) waiting() (n int) {
	for _, waits := range e.playing.Range {
		if waits.(func() bool)() {
			n++
		}
	}
	return n
}

func (e *exploring) config() decision.Config {
	jobs := e.jobs()
	c := decision.Config{
		TimeLimit: e.timeLimit, Extends: e.TimeLimit == 0, ScreenRounds: e.replays.ScreenRounds(), Separate: e.atCalls(),
		Jobs: jobs, JobsWhileExamining: jobs / 2, Overlaps: e.Jobs == 0 && jobs > 1, Examinations: 1,
	}
	if e.root.Nodes > 1 {
		c.JobsWhileExamining, c.Examinations = max(jobs/4, min(jobs-1, 1)), clusterExaminations
	}
	return c
}

// jobs is the number of batches at a time.
func (e *exploring) jobs() int {
	switch o := e.root; {
	case e.Jobs > 0:
		return e.Jobs
	case o.Adapter.SlowStart || !o.Local():
		return 1
	case e.atCalls():
		return callJobs * batch.Jobs(0)
	case e.plan.Topics == 1 || e.plan.CheapBatches:
		return 2 * batch.Jobs(0)
	}
	return max(batch.Jobs(0), 2)
}

// findings implements decision.Triage.
type findings struct{ *exploring }

func (f findings) Pick(recordings, underWay []*recording, spare bool) (int, bool) {
	var failures []*examine.Failure
	for _, r := range recordings {
		failures = append(failures, r.failure)
	}
	var harms []broker.Class
	for _, r := range underWay {
		if classes := triage.Classes(r.probe().Result.Violations); len(classes) > 0 {
			harms = append(harms, classes[0].Harm())
		}
	}
	return f.examiner.Pick(failures, harms, spare)
}

func (f findings) StopsNode(c *exhaustive.Case) bool {
	return f.examiner.StopsNode(c.Script, f.summary.Version)
}

func (f findings) SkipsCrash(scripts int) bool { return f.examiner.SkipsCrash(scripts) }

// Resembles reports whether a script contains the other, or has its fault at the same call.
func (f findings) Resembles(c, undecided *exhaustive.Case) bool {
	return f.atCalls() && f.calls.Neighbours(c, undecided) ||
		triage.Compare(&triage.Failure{Script: undecided.Script}, &triage.Failure{Script: c.Script}) != triage.Different
}
