// Package batch runs long computations. It has a worker pool (Run), and a file of results from which an
// interrupted computation resumes (Store).
package batch

import (
	"context"
	"iter"
	"runtime"
)

// Jobs returns the number of parallel tasks that a --jobs value selects: n if it is
// positive, and otherwise one per core.
func Jobs(n int) int {
	if n > 0 {
		return n
	}
	return runtime.GOMAXPROCS(0)
}

// Run calls work for each task, at most Jobs(jobs) at a time, and passes the results to
// collect in the order in which they finish.
//
// Only work runs concurrently. The tasks iterator and collect both run on the caller's goroutine,
// so they can share state without a lock; for example, the iterator can stop once collect has seen
// a certain result. Run takes the next task only when a worker is free.
//
// The first error from work cancels the running tasks and is returned. When ctx ends, Run
// starts no more tasks and returns the error of ctx. In both cases it waits for the running
// tasks and collects those that succeed.
func Run[T, R any](ctx context.Context, jobs int, tasks iter.Seq[T], work func(context.Context, T) (R, error), collect func(T, R)) error {
	type finished struct {
		task   T
		result R
		err    error
	}
	inner, cancel := context.WithCancel(ctx)
	defer cancel()
	var (
		done    = make(chan finished)
		running int
		failure error
	)
	collectOne := func() {
		f := <-done
		running--
		switch {
		case f.err == nil:
			collect(f.task, f.result)
		case failure == nil:
			failure = f.err
			cancel()
		}
	}
	jobs = Jobs(jobs)
	for task := range tasks {
		if failure != nil || ctx.Err() != nil {
			break
		}
		running++
		go func() {
			result, err := work(inner, task)
			done <- finished{task, result, err}
		}()
		if running == jobs {
			collectOne()
		}
	}
	for running > 0 {
		collectOne()
	}
	if failure != nil {
		return failure
	}
	return ctx.Err()
}

// Range yields the integers 0 to n-1, for use as task numbers in a worker pool.
func Range(n int) iter.Seq[int] {
	return func(yield func(int) bool) {
		for i := 0; i < n && yield(i); i++ {
		}
	}
}
