package search

import (
	"context"
	"errors"
	"slices"
	"time"

	"purgelab/linearizability/batch"
	"purgelab/linearizability/probe/internal/examine"
)

const (
	// While the verdict depends on them, the failures of backlogPerJob batches for each job may await their
	// examination. Beyond that no batch begins, so that the probe can examine them soon after its time limit.
	backlogPerJob = 2
	// waitingPerJob is the number of further batches, for each job, that may be waiting for their broker.
	waitingPerJob = 6
	// The examination of failures may exceed the time limit by one part in overtimeShare. It goes on beyond that
	// only while the verdict depends on it.
	overtimeShare = 14
	// tick is how often the schedule looks for batches that have begun to wait.
	tick = 100 * time.Millisecond
)

// schedule tracks the work of an exhaustive probe. Batches and one examination run concurrently. Each
// ends by sending a function that takes its result, so that only one goroutine uses the probe's state.
type schedule struct {
	done chan func()
	// running holds the batches that are being played, and retries those that precede the rest of the plan.
	running, retries []*sharedRun
	// failures and crashes await their examination, or are being examined.
	failures  []*failedScript
	crashes   []*sharedRun
	examining bool
	// postponed is set while all failures can wait for the end of the search.
	postponed bool
	// finished counts the batches of the plan that have ended, and spent is the sum of their times.
	finished int
	spent    time.Duration
	// explaining is the longest time that the failures of a batch have taken to explain.
	explaining time.Duration
}

// explore runs batches until the plan or the time is used up, and examines their failures.
func (e *exploring) explore(interrupt context.Context) {
	// The end of searching cuts off the batches of the plan, and the end of ctx all work.
	ctx, stopAll := context.WithCancel(interrupt)
	defer stopAll()
	searching, stopSearching := context.WithCancel(ctx)
	defer stopSearching()
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for {
		failed := len(e.summary.Groups) > 0
		if e.err != nil || e.summary.Reason != "" || failed && e.isPast(e.timeLimit+e.timeLimit/overtimeShare) {
			stopAll()
		} else if e.isPast(e.searchTime()) && e.finished > 0 && (failed || e.whyUndecided() == "") {
			stopSearching()
		}
		if ctx.Err() == nil {
			e.startExamination(ctx, false)
			if e.startBatches(ctx, searching); len(e.running) == 0 {
				e.startExamination(ctx, true)
			}
		}
		if len(e.running) == 0 && !e.examining {
			break
		}
		select {
		case take := <-e.done:
			take()
			e.err = errors.Join(e.err, e.update(true))
		case <-ticker.C:
		}
	}
	e.leaveRest(interrupt)
}

// searchTime is the part of the time limit in which the scripts of the plan run. It leaves the failures of the
// last batches the time that they probably need.
func (e *exploring) searchTime() time.Duration {
	return min(e.timeLimit, max(e.timeLimit*3/4, e.timeLimit+e.timeLimit/overtimeShare-e.explaining))
}

func (e *exploring) isPast(limit time.Duration) bool {
	return e.timeLimit > 0 && time.Since(e.began) > limit
}

// startExamination examines the next failure, unless one is being examined. With one job, that waits for the batch.
// spare is set if no batch remains to run.
func (e *exploring) startExamination(ctx context.Context, spare bool) {
	switch {
	case e.examining || e.jobs() == 1 && len(e.running) > 0:
	case len(e.crashes) > 0:
		b := e.crashes[0]
		e.crashes, e.examining = e.crashes[1:], true
		go func() { e.done <- e.examineCrash(ctx, b) }()
	case len(e.failures) > 0 && (spare || !e.postponed):
		failures := make([]*examine.Failure, len(e.failures))
		for i, f := range e.failures {
			failures[i] = f.Failure
		}
		e.examining = true
		go func() {
			progressed, err := e.examiner.Next(ctx, failures, spare)
			e.done <- func() {
				e.examining, e.postponed, e.err = false, !progressed && len(e.failures) == len(failures), errors.Join(e.err, err)
				e.failures = slices.DeleteFunc(e.failures, e.countIfSettled)
			}
		}()
	}
}

// startBatches starts batches until all jobs are busy.
func (e *exploring) startBatches(ctx, searching context.Context) {
	for e.hasFreeJob() {
		b := e.nextBatch()
		if b == nil {
			return
		}
		playing := searching
		if b.attempt > 0 {
			playing = ctx
		}
		e.running = append(e.running, b)
		go func() {
			begin := time.Now()
			e.play(ctx, playing, b)
			e.done <- func() {
				if e.running = slices.DeleteFunc(e.running, func(other *sharedRun) bool { return other == b }); b.attempt == 0 {
					e.finished, e.spent = e.finished+1, e.spent+time.Since(begin)-b.explaining
				}
				e.explaining = max(e.explaining, b.explaining)
				e.collect(b)
			}
		}()
	}
}

// hasFreeJob reports whether another batch may begin. An examination gets a part of the processors, because its
// replays are sequential. Unless the user has chosen the jobs, a batch that only waits leaves its job to another.
func (e *exploring) hasFreeJob() bool {
	jobs, busy := e.jobs(), len(e.running)
	if e.Jobs == 0 && jobs > 1 && busy < jobs*(1+waitingPerJob) {
		busy = len(slices.DeleteFunc(slices.Clone(e.running), (*sharedRun).waiting))
	}
	backlog := map[*sharedRun]bool{}
	for _, f := range e.failures {
		backlog[f.batch] = true
	}
	switch {
	case len(e.crashes) > 0 || len(e.summary.Groups) == 0 && len(backlog) > backlogPerJob*jobs:
		return false
	case !e.examining:
		return busy < jobs
	case e.root.Nodes > 1:
		return busy < max(jobs/4, min(jobs-1, 1))
	}
	return busy < jobs/2
}

// nextBatch returns nil if no batch is ready. No batch of the plan begins that the time limit would probably cut off.
func (e *exploring) nextBatch() *sharedRun {
	for {
		b := &sharedRun{}
		if len(e.retries) > 0 {
			b, e.retries = e.retries[0], e.retries[1:]
		} else if e.finished+len(e.running) == 0 || !e.isPast(e.searchTime()-e.spent/time.Duration(2*e.finished+1)) {
			b.cases = e.cases.Next()
		}
		if len(b.cases) == 0 {
			return nil
		}
		if b.cases = slices.DeleteFunc(b.cases, e.stopsNode); len(b.cases) > 0 {
			return b
		}
	}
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
