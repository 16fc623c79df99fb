package queue

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/verdict"
)

const patience = 2 * time.Minute

// fixture is a NATS server in this process, with the notices that its queue clients have reported.
type fixture struct {
	testing.TB
	url string

	mu      sync.Mutex
	notices []string
}

func newFixture(t testing.TB) *fixture { return newFixtureWith(t, &server.Options{}) }

func newFixtureWith(t testing.TB, limits *server.Options) *fixture {
	limits.Host, limits.Port, limits.JetStream, limits.StoreDir, limits.NoSigs = "127.0.0.1", -1, true, t.TempDir(), true
	s, err := server.NewServer(limits)
	require.NoError(t, err)
	s.Start()
	t.Cleanup(s.Shutdown)
	require.True(t, s.ReadyForConnections(patience))
	return &fixture{TB: t, url: s.ClientURL()}
}

func (f *fixture) connect(build string) *Queue {
	q, err := Connect(Options{URL: f.url, Build: build, Notify: func(format string, args ...any) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.notices = append(f.notices, fmt.Sprintf(format, args...))
	}})
	require.NoError(f, err)
	f.Cleanup(q.Close)
	return q
}

func (f *fixture) awaitNotice(text string) {
	require.Eventually(f, func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		return slices.ContainsFunc(f.notices, func(n string) bool { return strings.Contains(n, text) })
	}, patience, 5*time.Millisecond, text)
}

// coordinate starts a sweep, and returns a function that waits for its end.
func (f *fixture) coordinate(w run.Sweep) func() (*run.Summary, error) {
	if w.Out == "" {
		w.Out = f.TempDir()
	}
	w.Executor = f.connect("a").Executor(&w, "")
	wait := sync.OnceValues(func() (*run.Summary, error) { return w.Run(f.Context()) })
	go wait()
	f.Cleanup(func() { wait() })
	return wait
}

// work starts a worker that runs until the test ends.
func (f *fixture) work() {
	q := f.connect("a")
	wait := sync.OnceValues(func() (int, error) { return (&Worker{Jobs: 2}).Run(f.Context(), q) })
	go wait()
	f.Cleanup(func() {
		_, err := wait()
		require.NoError(f, err)
	})
}

// take waits for a task, as a worker does.
func take(ctx context.Context, q *Queue) (t task, m jetstream.Msg) {
	for ; ctx.Err() == nil; sleep(ctx, 5*time.Millisecond) {
		if tasks, err := q.js.Consumer(ctx, q.stream(), workersConsumer); err == nil {
			if m, err = tasks.Next(jetstream.FetchMaxWait(time.Second)); err == nil && decode(m.Data(), &t, q.build) == nil {
				return t, m
			}
		}
	}
	return t, nil
}

func (f *fixture) send(q *Queue, kind string, message any) {
	data, err := json.Marshal(message)
	require.NoError(f, err)
	_, err = q.js.Publish(f.Context(), q.subject(kind), data)
	require.NoError(f, err)
}

func (f *fixture) requireLocalResult(w run.Sweep, got *run.Summary) {
	want, err := w.Run(f.Context())
	require.NoError(f, err)
	require.Equal(f, want, got)
}

var small = run.Sweep{Settings: run.Settings{Ops: 20}, From: 1, To: 6}

// A worker gets the fault plan and the workload from the sweep's job on the NATS server, not from
// local files.
func TestFilesTravelWithTheJob(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	r, err := run.Run(t.Context(), run.Settings{Seed: 3, Faults: "all", Ops: 60})
	require.NoError(t, err)
	require.NoError(t, r.Write(dir))
	w := small
	w.Settings = run.Settings{Faults: filepath.Join(dir, run.PlanFile), Workload: filepath.Join(dir, run.ScriptFile), Checker: "fast"}
	require.NoError(t, w.Settings.Complete())
	require.NoError(t, os.RemoveAll(dir))

	f := newFixture(t)
	f.work()
	got, err := f.coordinate(w)()
	require.NoError(t, err)
	require.NotEmpty(t, got.Faults)
	f.requireLocalResult(w, got)
	require.Empty(t, f.streams(), "the coordinator removes the queue")
}

func (f *fixture) streams() (names []string) {
	for name := range f.connect("a").js.StreamNames(f.Context()).Name() {
		names = append(names, name)
	}
	return names
}

// Invalid, foreign and repeated messages change no result, and a task that vanishes is
// published again.
func TestBadMessagesAreNotCounted(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	f := newFixture(t)
	wait := f.coordinate(small)
	q := f.connect("a")
	first, m := take(t.Context(), q)
	seed := first.Seeds[0]
	bad := func(h header, outcomes ...*run.Outcome) {
		f.send(q, "results", result{header: h, Number: first.Number, Outcomes: outcomes, Archive: rand.Text()})
	}
	bad(header{version + 1, "a", first.Sweep}, &run.Outcome{Seed: seed})
	bad(header{version, "b", first.Sweep}, &run.Outcome{Seed: seed})
	bad(header{version, "a", rand.Text()}, &run.Outcome{Seed: seed})
	bad(first.header, &run.Outcome{Seed: seed + 1})
	bad(first.header, &run.Outcome{Seed: seed, Red: &run.Failure{Seed: seed, Verdict: verdict.Fail}}) // its archive does not exist
	f.send(q, "results", "text")
	f.send(q, "tasks", "text")
	f.send(q, "tasks", task{header: first.header})
	require.NoError(t, m.DoubleAck(t.Context()))

	second, _ := take(t.Context(), q)
	f.send(q, "tasks", second)
	f.send(q, "tasks", second)
	f.work()
	got, err := wait()
	require.NoError(t, err)
	f.requireLocalResult(small, got)
	for _, text := range []string{"version 2 is unsupported", `from build "b"`, "seed 1 is missing", "object not found", "dropping a task", errLost.Error()} {
		f.awaitNotice(text)
	}
}

func TestSweepEndsIfNoResultIsValid(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	f := newFixture(t)
	wait := f.coordinate(run.Sweep{From: 1, To: 1})
	q := f.connect("a")
	go func() {
		for _, m := take(t.Context(), q); m != nil; _, m = take(t.Context(), q) {
			_ = m.Ack()
		}
	}()
	sum, err := wait()
	require.ErrorIs(t, err, errLost)
	require.Equal(t, verdict.Undecided, sum.Verdict())
}

func TestErrorOfARunStopsTheSweep(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	wait := f.coordinate(small)
	q := f.connect("a")
	first, _ := take(t.Context(), q)
	require.NoError(t, (&Worker{queue: q}).deliver(t.Context(), &result{header: first.header, Number: first.Number}, os.ErrPermission, ""))
	sum, err := wait()
	require.ErrorContains(t, err, "permission denied")
	require.Zero(t, sum.Runs)
}

func TestQueueInUseIsRefused(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	wait := f.coordinate(small)
	f.awaitNotice("is open")
	_, err := f.coordinate(small)()
	require.ErrorIs(t, err, ErrRefused)
	require.ErrorContains(t, err, "another sweep is using")
	f.work()
	sum, err := wait()
	require.NoError(t, err)
	require.Equal(t, verdict.Pass, sum.Verdict())
}

func TestForeignStreamsAreLeftAlone(t *testing.T) {
	t.Parallel()
	for want, metadata := range map[string]map[string]string{
		"is not a purgelab queue": nil,
		`unsupported version "2"`: {versionKey: "2", sweepKey: rand.Text()},
	} {
		f := newFixture(t)
		q := f.connect("a")
		_, err := q.js.CreateStream(t.Context(), jetstream.StreamConfig{Name: q.stream(), Metadata: metadata})
		require.NoError(t, err)
		_, err = f.coordinate(small)()
		require.ErrorContains(t, err, want)
		_, err = new(Worker).Run(t.Context(), q)
		require.ErrorContains(t, err, want)
		require.Equal(t, []string{q.stream()}, f.streams())
	}
}

// BenchmarkCoordinator measures how many run outcomes per second a coordinator can count and save.
// Fake workers send a prepared outcome for every seed; they and the NATS server run in the same
// process as the coordinator. The metric "workers" divides this rate by the runs per second of one
// core, which gives the number of one-core workers that the coordinator can keep busy.
func BenchmarkCoordinator(b *testing.B) {
	const seeds, samples = 200_000, 100
	w := run.Sweep{Settings: run.Settings{Faults: string(faults.All)}, Jobs: 1, From: 1, To: samples}
	var sample run.Outcome
	begun := time.Now()
	require.NoError(b, w.Execute(b.Context(), func(yield func(uint64) bool) {
		for seed := uint64(1); seed <= samples && yield(seed); seed++ {
		}
	}, func(o *run.Outcome) error { sample = *o; return nil }))
	perCore := samples / time.Since(begun).Seconds()

	f := newFixture(b)
	for range 8 {
		q := f.connect("a")
		go func() {
			for t, m := take(b.Context(), q); m != nil; t, m = take(b.Context(), q) {
				r := &result{header: t.header, Number: t.Number}
				for _, seed := range t.Seeds {
					o := sample
					o.Seed = seed
					r.Outcomes = append(r.Outcomes, &o)
				}
				if (&Worker{queue: q}).deliver(b.Context(), r, nil, "") == nil {
					_ = m.Ack()
				}
			}
		}()
	}
	w.To = seeds
	for b.Loop() {
		sum, err := f.coordinate(w)()
		require.NoError(b, err)
		require.Equal(b, seeds, sum.Runs)
	}
	rate := float64(seeds*b.N) / b.Elapsed().Seconds()
	b.ReportMetric(rate, "results/s")
	b.ReportMetric(perCore, "seeds/s/core")
	b.ReportMetric(rate/perCore, "workers")
}

// The workers make each round of a search, and return the directories of its failed branches.
func TestSearchGivesTheLocalResult(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	w := run.Sweep{Settings: run.Settings{Ops: 20, Replicas: 1, Defect: "checkpoint-before-sync"}, From: 1, To: 1, Budget: 1, Out: t.TempDir()}
	f := newFixture(t)
	f.work()
	got, err := f.coordinate(w)()
	require.NoError(t, err)
	i := slices.IndexFunc(got.Reds, func(r run.Failure) bool { return r.Branch != nil })
	require.GreaterOrEqual(t, i, 0)
	record, err := run.ReadRecord(got.Reds[i].Dir)
	require.NoError(t, err)
	require.Equal(t, got.Reds[i].Branch.Branches, record.Settings.Branches)

	require.NoError(t, run.ClearSweep(w.Out))
	require.NoDirExists(t, got.Reds[i].Dir)
	want, err := w.Run(t.Context())
	require.NoError(t, err)
	require.Equal(t, want.Search, got.Search)
	require.Equal(t, run.Groups(want.Reds)[0].Seeds, run.Groups(got.Reds)[0].Seeds)
	require.Equal(t, want.Reds[i].Replay, got.Reds[i].Replay)
}
