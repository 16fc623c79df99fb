package search

import (
	"context"
	"errors"
	"slices"
	"time"

	"purgelab/linearizability/batch"
	"purgelab/linearizability/probe/internal/search/exhaustive"
)

// backlogPerJob is the number of finished batches, for each job, that may wait for the examination of their
// failures. Beyond that no batch begins, so that the probe can examine them soon after its time limit.
const backlogPerJob = 3

// schedule tracks the batches of an exhaustive probe from their start to their examination.
type schedule struct {
	// retries holds batches of scripts that were undecided, which precede the rest of the plan.
	retries []*sharedRun
	// alone holds the undecided scripts that need a broker of their own.
	alone []undecidedScript
	// open holds the batches that are running or await their examination, in the order of their start.
	open             []*sharedRun
	started, running int
	done             chan *sharedRun
	replaying        bool // during whileSearching
	drained          bool // the latest call of nextBatch has returned nil
}

type undecidedScript struct {
	*exhaustive.Case
	reason error
}

// explore runs batches until the plan or the time is used up. It examines them in the order of their start,
// so that the same scripts lead the groups in every probe.
func (e *exploring) explore(ctx context.Context) {
	for e.startBatches(ctx); len(e.open)+len(e.alone)+len(e.queue.waiting) > 0; e.startBatches(ctx) {
		switch {
		case e.batchIsDue():
			b := e.open[0]
			e.open = slices.Delete(e.open, 0, 1)
			e.examine(ctx, b)
		case len(e.alone) > 0 && len(e.queue.upTo(newVariant)) == 0:
			s := e.alone[0]
			e.alone = e.alone[1:]
			e.examineAlone(ctx, s.Case, s.reason)
		case len(e.dueFailures()) > 0:
			e.examineFailures(ctx)
		default:
			e.collect(<-e.done)
		}
		e.err = errors.Join(e.err, e.update(true))
	}
	for _, b := range e.retries {
		e.unexamined += len(b.cases)
	}
	if e.unexamined > 0 && ctx.Err() == nil {
		e.root.Warn("the probe ended before it examined %d more scripts that did not pass; they may show other bugs", e.unexamined)
	}
}

func (s *schedule) batchIsDue() bool { return len(s.open) > 0 && s.open[0].finished }

// dueFailures returns the failures to examine now. Once the verdict is fail, slow repetitions wait for the end
// of the search.
func (e *exploring) dueFailures() []*failedScript {
	if len(e.summary.Groups) > 0 && (len(e.open) > 0 || e.behind()) {
		return e.queue.upTo(repetition)
	}
	return e.queue.waiting
}

// givesWay reports whether the examination of f should pause for more urgent work.
// That of a script which ran alone never does.
func (e *exploring) givesWay(ctx context.Context, f *failedScript) bool {
	if f.batch == nil || len(e.summary.Groups) == 0 {
		return false
	}
	if f.priority == slowRepetition && !e.drained && !e.stopping(ctx) {
		return true
	}
	return e.batchIsDue() || len(e.queue.upTo(f.priority-1)) > 0 || len(e.alone) > 0 && f.priority >= repetition
}

// whileSearching calls f, which replays scripts and mostly waits, and keeps the batches running meanwhile.
// f must not use the state of the search.
func (e *exploring) whileSearching(ctx context.Context, f func()) {
	if e.jobs() == 1 {
		f()
		return
	}
	e.replaying = true
	defer func() { e.replaying = false }()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		f()
	}()
	for {
		e.startBatches(ctx)
		select {
		case b := <-e.done:
			e.collect(b)
			e.err = errors.Join(e.err, e.update(true))
		case <-ended:
			return
		}
	}
}

// startBatches starts batches until all jobs are busy.
func (e *exploring) startBatches(ctx context.Context) {
	for e.running < e.freeJobs() && !e.behind() && !e.stopping(ctx) {
		b := e.nextBatch()
		if e.drained = b == nil; e.drained {
			return
		}
		b.index, e.open = e.started, append(e.open, b)
		e.started++
		e.running++
		go func() {
			e.runBatch(ctx, b)
			e.done <- b
		}()
	}
}

// freeJobs is the number of batches at a time that leaves processors to an examination, if one is due. The
// replays of a cluster or of a fault at a call need most of them.
func (e *exploring) freeJobs() int {
	switch {
	case !e.replaying && !e.batchIsDue() && len(e.alone)+len(e.queue.upTo(repetition)) == 0:
		return e.jobs()
	case e.atCalls() || e.root.Nodes > 1:
		return max(e.jobs()/4, 1)
	}
	return max(e.jobs()/2, 1)
}

// behind reports whether too much awaits its examination. With one job, that is anything that is due. With
// more, queued failures count only while the verdict depends on them, because the most promising go first.
func (e *exploring) behind() bool {
	waiting := len(e.open) - e.running + len(e.alone)
	switch failed := len(e.summary.Groups) > 0; {
	case failed && e.jobs() == 1:
		waiting += len(e.queue.upTo(repetition))
	case !failed && e.atCalls():
		waiting += len(e.queue.waiting)
	case !failed:
		waiting += len(batchesOf(e.queue.waiting))
	}
	return waiting > backlogPerJob*(e.jobs()-1)
}

// collect takes a batch that has ended, and counts the scripts that need no examination.
func (e *exploring) collect(b *sharedRun) {
	e.running--
	if b.finished = true; e.atCalls() && e.collectCalls(b) || e.countPasses(b) {
		e.open = slices.DeleteFunc(e.open, func(other *sharedRun) bool { return other == b })
	}
}

// nextBatch returns nil if no batch is ready. The time limit does not stop the retry of undecided scripts.
func (e *exploring) nextBatch() *sharedRun {
	for {
		b := &sharedRun{impatient: e.neverCatchesUp}
		if len(e.retries) > 0 {
			b, e.retries = e.retries[0], e.retries[1:]
		} else if e.started == 0 || e.inTime() {
			b.cases = e.plan.Next()
		}
		if len(b.cases) == 0 {
			return nil
		}
		if b.cases = slices.DeleteFunc(b.cases, e.stopsNode); len(b.cases) > 0 {
			return b
		}
	}
}

// stopping reports whether no further batch or replay may begin.
func (e *exploring) stopping(ctx context.Context) bool {
	return ctx.Err() != nil || e.err != nil || e.summary.Reason != "" || e.outOfTime(0)
}

// outOfTime reports whether work of a given length would end too late. The examination of failures may exceed
// the time limit by a quarter, and beyond that only while the verdict depends on it.
func (e *exploring) outOfTime(work time.Duration) bool {
	return e.timeLimit > 0 && time.Since(e.began)+work > e.timeLimit+e.timeLimit/4 && len(e.summary.Groups) > 0
}

// jobs is the number of batches at a time. One batch uses the time in which another waits.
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
