package search

import (
	"context"
	"slices"
	"time"

	"purgelab/linearizability/probe/internal/decide"
	"purgelab/linearizability/probe/internal/decide/outcome"
	"purgelab/linearizability/probe/internal/explain"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/play"
)

const (
	// tick is how often the driver looks for room for another batch. It writes the result after each change, but
	// at most once a tick, and at least once in updateInterval.
	tick, updateInterval = 100 * time.Millisecond, 5 * time.Second
	// waitingPerJob is the number of further batches, for each job, that may be waiting for a broker.
	waitingPerJob = 6
	// waitingTasks is the number of failures that are shrunk at a time if their replays mostly wait, for elections or for calls.
	waitingTasks = 3
)

// driver starts the batches and the tasks of an exhaustive probe, and ends them in time. It gives no outcome.
type driver struct {
	*exploring
	batches *decide.Batches
	began   time.Time
	// done takes, from each goroutine that has ended, a function that updates the counts below.
	done chan func()

	running, explaining int
	// finished counts the batches that have ended, and spent is the sum of their times.
	finished int
	spent    time.Duration
}

// drive runs the plan until it has no further script, its time is up, or ctx ends.
func (e *exploring) drive(ctx context.Context) {
	d := &driver{exploring: e, batches: decide.NewBatches(e.judge, e, e.calls), began: time.Now(), done: make(chan func())}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	limited, hurry := context.WithCancel(ctx)
	defer hurry()
	ticker, certain := time.NewTicker(tick), false
	defer ticker.Stop()
	for {
		if e.failure() != nil {
			stop()
		}
		if !certain && e.hasFailed() && e.timeLimit > 0 {
			if d.harness != nil {
				d.timeLimit = min(d.timeLimit, time.Since(d.began)+d.harness.AfterFailure)
			}
			// The rest of the time is for confirming the scripts, and then for stopping the brokers.
			from, grace := d.overtime()
			cancelAt(ctx, from.Add(grace*6/10), hurry)
			cancelAt(ctx, from.Add(grace*8/10), stop)
			certain = true
		}
		d.startTasks(ctx, limited, false)
		for limited.Err() == nil && d.hasRoom() && d.startBatch(limited) {
		}
		if d.running+d.explaining == 0 {
			if met := d.judge.Unexamined(); met != nil {
				d.decideUnplanned(limited, met)
				continue
			}
			d.startTasks(ctx, limited, !d.isPast(e.timeLimit))
			if d.explaining == 0 {
				return
			}
		}
		select {
		case count := <-d.done:
			count()
		case <-ticker.C:
		}
		e.publish()
	}
}

// cancelAt calls cancel at a time, unless ctx has ended. If the time has passed, it does so before it returns.
func cancelAt(ctx context.Context, at time.Time, cancel func()) {
	if time.Until(at) <= 0 {
		cancel()
		return
	}
	timer := time.AfterFunc(time.Until(at), cancel)
	context.AfterFunc(ctx, func() { timer.Stop() })
}

// overtime returns the period within which a search ends whose verdict has just become certain.
func (d *driver) overtime() (from time.Time, length time.Duration) {
	if d.ShrinkTimeout == DefaultShrinkTimeout && !slices.Contains(d.Fixed, "shrink-timeout") {
		return d.began.Add(d.timeLimit), d.timeLimit / 4
	}
	return d.began.Add(max(d.timeLimit, time.Since(d.began))), d.ShrinkTimeout
}

func (d *driver) isPast(t time.Duration) bool { return d.timeLimit > 0 && time.Since(d.began) > t }

// hasRoom reports whether another batch may begin. Replays get a share of the jobs.
func (d *driver) hasRoom() bool {
	room := d.judge.Capacity()
	jobs, busy := room.Batches, d.running
	if d.explaining+d.judge.Backlog() > 0 {
		jobs /= 2
		if d.root.Nodes > 1 {
			jobs = max(room.Batches/4, min(room.Batches-1, 1))
		}
	}
	// A batch that only waits leaves its job to another. The replays for its outcomes are few, and mostly wait too.
	if d.Jobs == 0 && room.Batches > 1 && room.Scripts > 1 && d.running < room.Batches*(1+waitingPerJob) {
		busy = d.batches.Playing() - room.Waiting
	}
	return busy < jobs && d.judge.Backlog() <= room.Batches && !d.batches.SeeksCause()
}

// startBatch begins the plan's next batch, unless most of it would run after the time limit.
func (d *driver) startBatch(ctx context.Context) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	late, open := d.isPast(d.timeLimit-d.spent/time.Duration(2*d.finished+1)), d.tally[outcome.Failed] == 0
	if late && open && d.scripts.RequiredLeft() { // the default limit does not apply to those
		late = d.TimeLimit > 0 && d.harness == nil && d.isPast(d.timeLimit)
	}
	if late && d.running+d.finished > 0 || open && len(d.undecided) == decide.MaxUndecided {
		return false
	}
	cases := d.scripts.Next()
	if len(cases) == 0 {
		return false
	}
	d.running++
	began := time.Now()
	run := d.batches.Begin(cases, func() {
		took := time.Since(began)
		d.mu.Lock()
		defer d.mu.Unlock()
		d.plan.Played(cases, took)
	})
	go func() {
		run(ctx)
		d.done <- func() { d.running, d.finished, d.spent = d.running-1, d.finished+1, d.spent+time.Since(began) }
	}()
	return true
}

// startTasks starts as many tasks of the explanation as may run. With one job, they wait for the batch.
func (d *driver) startTasks(ctx, limited context.Context, spare bool) {
	limit := 1
	if d.judge.Capacity().Batches == 1 {
		limit -= d.running
	} else if d.root.Nodes > 1 || d.calls != nil {
		limit = waitingTasks
	}
	left := explain.SomeTime
	if limited.Err() != nil {
		left = explain.NoTime
	} else if spare {
		left = explain.SpareTime
	}
	for d.explaining < limit {
		task := d.reports.Next(left)
		if task == nil {
			return
		}
		d.explaining++
		go func() {
			d.noteChange(task(ctx, limited))
			d.decideUnplanned(limited, d.judge.Unexamined())
			d.done <- func() { d.explaining-- }
		}()
	}
}

// decideUnplanned counts runs as further scripts.
func (e *exploring) decideUnplanned(ctx context.Context, recordings []*play.Recording) {
	var runs []decide.Run
	for _, r := range recordings {
		runs = append(runs, decide.Run{Recording: r, Report: func(o decide.Outcome) { e.Record(&exhaustive.Case{Script: r.Script}, o) }})
	}
	e.judge.Decide(ctx, runs...)
}
