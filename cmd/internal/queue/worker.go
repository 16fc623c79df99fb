package queue

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"

	"purgelab/linearizability/run"
)

// Worker takes tasks from a queue, simulates their seeds and publishes the results.
type Worker struct {
	// Jobs is the number of concurrent tasks; 0 means one per core.
	Jobs int
	// Validator is called for a sweep that validates traces.
	Validator func() (*run.TraceJudge, error)

	queue *Queue
	runs  atomic.Int64

	mu       sync.Mutex
	sweep    string // ID of the sweep whose job is loaded
	template run.Sweep
}

// Run works on one sweep after another until ctx ends, and returns the number of runs that it
// delivered. It returns unfinished tasks to the queue. It fails with ErrRefused if another build of
// purgelab started the sweep.
func (w *Worker) Run(ctx context.Context, q *Queue) (runs int, err error) {
	w.queue = q
	if _, err := q.owner(ctx); err != nil && ctx.Err() == nil {
		return 0, fmt.Errorf("queue: %w", err)
	}
	q.notify("worker of build %s is serving queue %q", q.build, q.name)
	g, ctx := errgroup.WithContext(ctx)
	for range cmp.Or(w.Jobs, runtime.GOMAXPROCS(0)) {
		g.Go(func() error {
			for ctx.Err() == nil {
				// Between sweeps the queue does not exist, so most errors are expected.
				if err := q.fatal(w.serve(ctx)); err != nil {
					return fmt.Errorf("queue: %w", err)
				}
				sleep(ctx, retryAfter)
			}
			return nil
		})
	}
	err = g.Wait()
	return int(w.runs.Load()), err
}

// serve takes tasks from the queue and runs them, until a request to the NATS server fails.
func (w *Worker) serve(ctx context.Context) error {
	q := w.queue
	tasks, err := q.js.Consumer(ctx, q.stream(), workersConsumer)
	for err == nil && ctx.Err() == nil {
		var m jetstream.Msg
		if m, err = tasks.Next(jetstream.FetchMaxWait(time.Second)); err != nil {
			break
		}
		if err = w.handle(ctx, m); err != nil {
			_ = m.Nak() // if the nak is lost, the task is redelivered after ackWait
			if ctx.Err() == nil && q.fatal(err) == nil {
				q.notify("giving a task back: %v", err)
				w.reportIfRepeated(m, err)
			}
		}
	}
	return err
}

// reportIfRepeated tells the coordinator why a task has failed, if it has been delivered several times.
func (w *Worker) reportIfRepeated(m jetstream.Msg, cause error) {
	var t task
	about, err := m.Metadata()
	if err != nil || about.NumDelivered < reportedDelivery || decode(m.Data(), &t, w.queue.build) != nil || t.check() != nil {
		return
	}
	cause = fmt.Errorf("seeds %d..%d, attempt %d: %w", t.Seeds[0], t.Seeds[len(t.Seeds)-1], about.NumDelivered, cause)
	if data, err := json.Marshal(failedResult(t.header, t.Number, cause)); err == nil {
		_ = w.queue.conn.Publish(w.queue.subject("coordinator"), data) // if it is lost, the next delivery repeats it
	}
}

// handle runs a task, publishes the result and acknowledges the task.
func (w *Worker) handle(ctx context.Context, m jetstream.Msg) error {
	q := w.queue
	var t task
	if err := cmp.Or(decode(m.Data(), &t, q.build), t.check()); errors.Is(err, ErrRefused) {
		return err
	} else if err != nil {
		q.notify("dropping a task: %v", err)
		return m.Term()
	}
	defer keepAlive(m)()
	sweep, err := w.load(ctx, &t)
	if errors.Is(err, jetstream.ErrObjectNotFound) {
		return m.Term() // its sweep is over
	} else if err != nil {
		return err
	}
	if sweep.Out, err = os.MkdirTemp("", "purgelab-worker-"); err != nil {
		return refusal("cannot create a temporary directory: %w", err)
	}
	defer os.RemoveAll(sweep.Out)
	r := &result{header: t.header, Number: t.Number}
	failure := sweep.Execute(ctx, slices.Values(t.Seeds), func(o *run.Outcome) error {
		if r.Outcomes = append(r.Outcomes, o); o.Red != nil && r.Archive == "" {
			r.Archive = rand.Text()
		}
		return nil
	})
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err := w.deliver(ctx, r, failure, sweep.Out); err != nil {
		return err
	}
	return m.Ack()
}

// deliver uploads the run directories in dir and then publishes the task's result. If the task
// failed, the published result carries the error instead.
func (w *Worker) deliver(ctx context.Context, r *result, failure error, dir string) error {
	q := w.queue
	data, err := json.Marshal(r)
	if limit := q.conn.MaxPayload(); failure == nil && int64(len(data)) > limit {
		failure = fmt.Errorf("a result of %d bytes exceeds the server's max_payload of %d", len(data), limit)
	}
	if failure = cmp.Or(failure, err); failure != nil {
		r = failedResult(r.header, r.Number, failure)
		if data, err = json.Marshal(r); err != nil {
			return err
		}
	}
	if r.Archive != "" {
		store, err := q.js.ObjectStore(ctx, q.stream())
		if err != nil {
			return err
		}
		if err := q.upload(ctx, store, r.Archive, dir); err != nil {
			return fmt.Errorf("store the runs that did not pass: %w", err)
		}
	}
	if _, err := q.js.Publish(ctx, q.subject("results"), data); err != nil {
		return fmt.Errorf("store the result: %w", err)
	}
	w.runs.Add(int64(len(r.Outcomes)))
	return nil
}

// keepAlive tells the server that the task is in progress, until stop is called.
func keepAlive(m jetstream.Msg) (stop func()) {
	done := make(chan struct{})
	go func() {
		for tick := time.Tick(ackWait / 5); ; {
			select {
			case <-tick:
				_ = m.InProgress() // a lost heartbeat only risks a duplicate
			case <-done:
				return
			}
		}
	}()
	return func() { close(done) }
}

// load returns the configuration with which this worker runs the seeds of task t, one at a time. It
// downloads the settings of the task's sweep from NATS, and caches them for the next task.
func (w *Worker) load(ctx context.Context, t *task) (run.Sweep, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.sweep == t.Sweep {
		return w.template, nil
	}
	q := w.queue
	store, err := q.js.ObjectStore(ctx, q.stream())
	if err != nil {
		return run.Sweep{}, err
	}
	var data []byte
	if err := download(ctx, store, t.Sweep, func(r io.Reader) (err error) {
		data, err = io.ReadAll(io.LimitReader(r, maxJobBytes))
		return err
	}); err != nil {
		return run.Sweep{}, err
	}
	sweep, err := w.parseJob(data)
	if err != nil {
		return sweep, refusal("cannot run the sweep: %w", err)
	}
	w.sweep, w.template = t.Sweep, sweep
	return sweep, nil
}

func (w *Worker) parseJob(data []byte) (sweep run.Sweep, err error) {
	var j job
	if err := decode(data, &j, w.queue.build); err != nil {
		return sweep, err
	}
	sweep.Jobs, sweep.Round = 1, j.Round
	if sweep.Settings, err = j.settings(); err != nil || j.Traces == "" {
		return sweep, err
	}
	validator, err := w.Validator()
	if err != nil {
		return sweep, err
	}
	sweep.Traces = new(*validator)
	sweep.Traces.SpecFlag = j.SpecFlag
	own, err := sweep.Traces.Fingerprint()
	if err == nil && own != j.Traces {
		err = fmt.Errorf("it validates traces with %.100q, but this worker has %q", j.Traces, own)
	}
	return sweep, err
}
