package queue

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"purgelab/linearizability/run"
)

const (
	// taskOps is the number of operations in a task: about half a second of work.
	taskOps = 6000
	// maxSearchRuns limits a task of a search, whose outcomes list their features, so that its result fits in a message.
	maxSearchRuns = 4
	// minBacklog is the minimum number of tasks kept in the queue while seeds remain.
	minBacklog = 64
	// maxLosses is how often in a row the queue may run empty, or exceed the server's limits, without a valid result.
	maxLosses = 5
)

// errLost means that the queue is empty although tasks are unfinished.
var errLost = errors.New("tasks or their results were lost")

// finalError wraps an error that aborts the distributed sweep. After any other error, the coordinator
// recreates the NATS work queue and continues.
type finalError struct{ error }

func (e finalError) Unwrap() error { return e.error }

// coordinator hands out the seeds of one sweep to workers, and collects their results.
type coordinator struct {
	*Queue
	header header
	sweep  *run.Sweep
	report func(*run.Outcome) error

	nextSeed   func() (uint64, bool)
	exhausted  bool             // nextSeed has returned all seeds
	tasks      int              // number of the last task
	unfinished map[int][]uint64 // seeds by task number
	created    bool             // the queue was created once, so the server supports it
	losses     int              // see maxLosses
}

// Executor returns a function that runs the seeds of the sweep w on the queue's remote workers. w.Out
// must be set. If w validates traces, the argument traces must be w.Traces.Fingerprint(), so that the
// workers can check that they have the same TLC and specification.
func (q *Queue) Executor(w *run.Sweep, traces string) run.Executor {
	return func(ctx context.Context, seeds iter.Seq[uint64], report func(*run.Outcome) error) error {
		next, stop := iter.Pull(seeds)
		defer stop()
		c := &coordinator{
			Queue: q, header: header{version, q.build, rand.Text()}, sweep: w, report: report,
			nextSeed: next, unfinished: map[int][]uint64{},
		}
		job, err := encodeJob(c.header, w, traces)
		if err == nil {
			err = c.run(ctx, job)
		}
		if err != nil {
			return fmt.Errorf("queue: %w", err)
		}
		return nil
	}
}

func (c *coordinator) run(ctx context.Context, job []byte) error {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	alive, err := c.announce(func(data []byte) {
		if r := new(result); decode(data, r, c.build) == nil && r.Sweep == c.header.Sweep && r.Error != "" {
			abort(r.failure())
		}
	})
	if err != nil {
		return err
	}
	defer alive.Unsubscribe()
	defer func() {
		// If this cleanup fails, the next coordinator replaces the stale queue.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), ackWait)
		defer cancel()
		_ = c.remove(ctx, c.header.Sweep)
	}()
	for last := ""; ; sleep(ctx, retryAfter) {
		err := c.attempt(ctx, job)
		if err == nil || errors.As(err, &finalError{}) {
			return err
		}
		if cause := context.Cause(ctx); errors.As(cause, &finalError{}) {
			return cause
		}
		if ctx.Err() != nil {
			return nil
		}
		if err := c.fatal(err); err != nil {
			return err
		}
		if !c.conn.IsConnected() || errors.Is(err, context.Canceled) {
			continue // the connection's handlers have reported the error
		}
		if errors.Is(err, errLost) || exceedsLimit(err) {
			c.losses++
		}
		if !c.created || c.losses > maxLosses {
			return err
		}
		if err.Error() != last {
			last = err.Error()
			c.notify("recreating the queue: %s", last)
		}
	}
}

// attempt creates the queue and serves it until the sweep is complete or something fails.
func (c *coordinator) attempt(ctx context.Context, job []byte) error {
	select {
	case <-c.disconnected: // discard a disconnection from before this attempt
	default:
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-c.disconnected:
			cancel()
		case <-ctx.Done():
		}
	}()
	l, err := c.create(ctx, c.header.Sweep, job)
	if err != nil {
		return err
	}
	if !c.created {
		c.created = true
		c.notify("queue %q is open to workers of build %s", c.name, c.build)
	}
	if err := c.publish(ctx, slices.Sorted(maps.Keys(c.unfinished))); err != nil {
		return err
	}
	for err == nil && !c.complete() {
		err = c.round(ctx, l)
	}
	return err
}

func (c *coordinator) complete() bool { return c.exhausted && len(c.unfinished) == 0 }

// round refills the queue with tasks, and then receives the workers' results for up to a second.
func (c *coordinator) round(ctx context.Context, l *layout) error {
	tasks, err := l.tasks.Info(ctx)
	if err != nil {
		return err
	}
	if tasks.Config.Metadata[sweepKey] != c.header.Sweep {
		return errors.New("another sweep has replaced the queue")
	}
	backlog := max(minBacklog, tasks.NumAckPending+tasks.NumWaiting)
	// The second bound keeps workers from producing results faster than they are consumed.
	fresh := c.newTasks(min(backlog-int(tasks.NumPending), 3*backlog-len(c.unfinished)))
	if err := c.publish(ctx, fresh); err != nil || c.complete() {
		return err
	}
	if len(fresh) == 0 && tasks.NumPending == 0 && tasks.NumAckPending == 0 {
		// A result is stored before its task is acknowledged, so the results must be queried after
		// the tasks.
		results, err := l.results.Info(ctx)
		if err != nil {
			return err
		}
		if results.NumPending == 0 && results.NumAckPending == 0 {
			return errLost
		}
	}
	batch, err := l.results.Fetch(backlog/2, jetstream.FetchMaxWait(time.Second))
	if err != nil {
		return err
	}
	for m := range batch.Messages() {
		if err := cmp.Or(c.receive(ctx, l, m.Data()), m.Ack(), ctx.Err()); err != nil || c.complete() {
			return err
		}
	}
	return batch.Error()
}

// taskSize returns the number of seeds to put in a task. For a short sweep the number is lower, so
// that there are still enough tasks for many workers.
func (c *coordinator) taskSize() int {
	w := c.sweep
	size := taskOps / cmp.Or(w.Settings.Ops, 300) // Ops is 0 if each seed chooses it
	if w.Traces != nil {
		size *= 3 // each task starts TLC
	}
	if w.Round != nil {
		return max(1, min(size, maxSearchRuns, len(w.Round.Runs)/minBacklog))
	}
	return max(1, min(size, maxTaskSeeds, int((w.To-w.From)/minBacklog)))
}

// newTasks groups the sweep's next seeds into at most n tasks, and returns the task numbers.
func (c *coordinator) newTasks(n int) (numbers []int) {
	for size := c.taskSize(); len(numbers) < n && !c.exhausted; {
		var seeds []uint64
		for len(seeds) < size {
			seed, ok := c.nextSeed()
			if c.exhausted = !ok; c.exhausted {
				break
			}
			seeds = append(seeds, seed)
		}
		if len(seeds) > 0 {
			c.tasks++
			c.unfinished[c.tasks] = seeds
			numbers = append(numbers, c.tasks)
		}
	}
	return numbers
}

func (c *coordinator) publish(ctx context.Context, numbers []int) error {
	for chunk := range slices.Chunk(numbers, 1000) { // the client limits unacknowledged messages
		acks := make([]jetstream.PubAckFuture, len(chunk))
		for i, n := range chunk {
			data, err := json.Marshal(task{c.header, n, c.unfinished[n]})
			if err == nil {
				acks[i], err = c.js.PublishAsync(c.subject("tasks"), data)
			}
			if err != nil {
				return err
			}
		}
		for _, ack := range acks {
			select {
			case <-ack.Ok():
			case err := <-ack.Err():
				return err
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	return nil
}

// receive adds the result of a worker's task to the sweep. An invalid result is ignored, and its
// task stays unfinished.
func (c *coordinator) receive(ctx context.Context, l *layout, data []byte) error {
	var r result
	if err := decode(data, &r, c.build); err != nil {
		c.notify("ignoring a result: %v", err)
		return nil
	}
	if validID.MatchString(r.Archive) && r.Archive != c.header.Sweep {
		defer l.store.Delete(ctx, r.Archive)
	}
	seeds := c.unfinished[r.Number]
	if r.Sweep != c.header.Sweep || seeds == nil {
		return nil // a duplicate, or a result of an earlier sweep
	}
	if r.Error != "" {
		return r.failure()
	}
	failed, err := r.check(seeds)
	if len(failed) > 0 {
		err = download(ctx, l.store, r.Archive, func(in io.Reader) error { return extract(in, c.sweep, failed) })
	}
	if local := (*fs.PathError)(nil); errors.As(err, &local) {
		return finalError{err}
	}
	if err != nil {
		if ctx.Err() == nil {
			c.notify("ignoring the result of seeds %d..%d: %v", seeds[0], seeds[len(seeds)-1], err)
		}
		return nil
	}
	for _, o := range r.Outcomes {
		if err := c.report(o); err != nil {
			return finalError{err}
		}
	}
	delete(c.unfinished, r.Number)
	c.losses = 0
	return nil
}
