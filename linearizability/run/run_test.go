package run

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/internal/seeds"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/verdict"
	"purgelab/model/op"
)

func mustRun(t testing.TB, s Settings) *Result {
	r, err := Run(context.Background(), s)
	require.NoError(t, err)
	return r
}

func digest(t testing.TB, r *Result) string {
	d, err := r.Digest()
	require.NoError(t, err)
	return d
}

// TestSeeds is the linearizability test: every class of faults over -seeds
// seeds, with one, three and five replicas.
func TestSeeds(t *testing.T) {
	for _, class := range faults.Classes {
		sizes := []int{3, 1, 5}
		if class != faults.All {
			sizes = seeds.OrFewer(sizes, sizes[:1])
		}
		for _, replicas := range sizes {
			s := Settings{Faults: string(class), Replicas: replicas}
			n := seeds.OrFewer(seeds.Count(), 1)
			if replicas != 3 {
				n = max((n+3)/4, seeds.OrFewer(uint64(4), 1)) // a single run may leave the checkers nothing to judge
			}
			t.Run(fmt.Sprintf("%s-%d", class, replicas), func(t *testing.T) {
				sum, err := (&Sweep{Settings: s, From: 1, To: n}).Run(context.Background())
				require.NoError(t, err)
				for _, bad := range append(sum.Reds, sum.Undecided...) {
					t.Errorf("%v %s: %s\nreplay: %s", bad.Verdict, bad.Property, bad.Reason, bad.Replay)
				}
				require.EqualValues(t, n, sum.Runs)
				require.Equal(t, []string{"porcupine and fast"}, slices.Collect(maps.Keys(sum.Checkers)))
				t.Logf("%d runs, %d operations, faults in effect %v", sum.Runs, sum.Operations, sum.Faults)
			})
		}
	}
}

// TestSeedsBareAndPartitioned runs seeds with plain offsets in place of positions, and with
// several partitions per disk.
func TestSeedsBareAndPartitioned(t *testing.T) {
	s := Settings{Faults: "all", Positions: "bare", Partitions: 3}
	sum, err := (&Sweep{Settings: s, From: 1, To: seeds.OrFewer((seeds.Count()+3)/4, 1)}).Run(context.Background())
	require.NoError(t, err)
	onlyListed(t, s, sum)
}

// onlyListed requires that the runs have only the expected violations: those that occur when
// clients send plain offsets and a purge restarts the offsets.
func onlyListed(t *testing.T, s Settings, sum *Summary) {
	t.Helper()
	for _, bad := range append(sum.Reds, sum.Undecided...) {
		rest := slices.DeleteFunc(slices.Clone(bad.Violated), func(name string) bool {
			return s.Positions == "bare" && s.Design != "advance" && (name == "NoLateProgress" || name == "NextContract")
		})
		if len(bad.Violated) == 0 || len(rest) > 0 {
			t.Errorf("%v %v: %s\nreplay: %s", bad.Verdict, bad.Violated, bad.Reason, bad.Replay)
		}
	}
}

func TestSameSeedSameBytes(t *testing.T) {
	for _, class := range seeds.OrFewer(faults.Classes, []faults.Class{faults.All, faults.Swarm}) {
		s := Settings{Seed: 5, Faults: string(class), Partitions: 2}
		a, b := mustRun(t, s), mustRun(t, s)
		require.NotEmpty(t, a.History)
		require.NotEmpty(t, a.Trace)
		require.Equal(t, digest(t, a), digest(t, b), class)
		require.Equal(t, a.Effects, b.Effects)
		s.Seed = 6
		require.NotEqual(t, digest(t, a), digest(t, mustRun(t, s)), class)
	}
}

// Recording the trace does not change a run.
func TestTraceChangesNothing(t *testing.T) {
	s := Settings{Seed: 9, Faults: "all"}
	a := mustRun(t, s)
	s.NoTrace = true
	b := mustRun(t, s)
	require.Empty(t, b.Trace)
	require.Equal(t, a.History, b.History)
}

// liar wraps a real replica and adds one bug.
type liar struct {
	*replica.Replica
	n     *int
	wrong func(n *int, in replica.Input, out *replica.Output)
}

func (l *liar) Step(in replica.Input) (replica.Output, error) {
	out, err := l.Replica.Step(in)
	if err == nil {
		l.wrong(l.n, in, &out)
	}
	return out, err
}

// The checks reject replicas with known bugs.
func TestBrokenReplicasAreCaught(t *testing.T) {
	edit := func(f func(*replica.Answer) bool) func(*int, replica.Input, *replica.Output) {
		return func(n *int, _ replica.Input, out *replica.Output) {
			for i := range out.Answers {
				if a := &out.Answers[i]; a.Reply.Code == op.OK && f(a) {
					*n++
				}
			}
		}
	}
	for _, tc := range []struct {
		name string
		want []string
		lie  func(*int, replica.Input, *replica.Output)
	}{
		{"acknowledges an append one offset too high", []string{"OffsetUnique", "SessionOnce", "AckDurable", "Linearizable"}, edit(func(a *replica.Answer) bool {
			if a.Reply.Timestamp > 0 && !a.Reply.Found { // only appends have one
				a.Reply.Position.Offset++
				return true
			}
			return false
		})},
		{"hides the last record of a poll", []string{"Linearizable"}, edit(func(a *replica.Answer) bool {
			if n := len(a.Reply.Records); n > 0 {
				a.Reply.Records = a.Reply.Records[:n-1]
				a.Reply.Count--
				return true
			}
			return false
		})},
		{"answers reads with nothing", []string{"Linearizable", "NoPhantomEmpty", "NoHiddenFresh"}, edit(func(a *replica.Answer) bool {
			if a.Reply.Found {
				a.Reply = op.Reply{}
				return true
			}
			return false
		})},
		{"falls silent", []string{"NoStuckReplica"}, func(n *int, in replica.Input, out *replica.Output) {
			*n++
			if *n > 3000 {
				*out = replica.Output{}
			}
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			n := 0
			r, err := run(context.Background(), Settings{Seed: 1}, func(c replica.Config) (sim.Member, error) {
				m, err := replica.Open(c)
				if err != nil {
					return nil, err
				}
				return &liar{m, &n, tc.lie}, nil
			})
			require.NoError(t, err)
			require.Positive(t, n)
			require.Equal(t, verdict.Fail, r.Verdict)
			name, _ := r.FirstFailure()
			require.Contains(t, tc.want, name)
		})
	}
}

func TestInterruptIsUndecided(t *testing.T) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	r, err := Run(ctx, Settings{Seed: 1})
	require.NoError(t, err)
	require.Equal(t, verdict.Undecided, r.Verdict)
}

func TestRunDirectory(t *testing.T) {
	dir := t.TempDir()
	r := mustRun(t, Settings{Seed: 3, Faults: "all"})
	require.NoError(t, r.Write(dir))
	text, err := os.ReadFile(filepath.Join(dir, RecordFile))
	require.NoError(t, err)
	var rec Record
	require.NoError(t, json.Unmarshal(text, &rec))
	require.Equal(t, digest(t, r), rec.Digest)
	require.Equal(t, "purgelab run --seed 3 --faults all", rec.Replay)
	require.Equal(t, r.Settings, rec.Settings)
	for _, f := range []string{HistoryFile, TraceFile, PlanFile} {
		require.FileExists(t, filepath.Join(dir, f))
	}
	// Reading the generated plan from its file gives the same run.
	again := mustRun(t, Settings{Seed: 3, Faults: filepath.Join(dir, PlanFile)})
	var a, b bytes.Buffer
	require.NoError(t, r.WriteHistory(&a))
	require.NoError(t, again.WriteHistory(&b))
	require.Equal(t, a.String(), b.String())
}

func TestSweepGoesOnWhereItStopped(t *testing.T) {
	s := Settings{Faults: "network", Ops: 60}
	whole, err := (&Sweep{Settings: s, From: 10, To: 29, Jobs: 1}).Run(context.Background())
	require.NoError(t, err)

	w := &Sweep{Settings: s, From: 10, To: 29, Jobs: 2, Out: t.TempDir()}
	ctx, cancel := context.WithCancel(context.Background())
	w.Progress = func(sum *Summary) {
		if sum.Runs == 7 {
			cancel()
		}
	}
	part, err := w.Run(ctx)
	require.NoError(t, err)
	require.GreaterOrEqual(t, part.Runs, 7)
	require.Less(t, part.Runs, 20)
	require.Equal(t, verdict.Undecided, part.Verdict())

	w.Progress = nil
	rest, err := w.Run(context.Background())
	require.NoError(t, err)
	require.Equal(t, whole, rest)
	require.Equal(t, verdict.Pass, rest.Verdict())

	w.Settings.Ops = 61
	_, err = w.Run(context.Background())
	require.ErrorContains(t, err, "choose another directory")

	w.Settings.Ops = 60
	w.Resumed = func(done int) { require.Equal(t, 20, done) }
	_, err = w.Run(context.Background())
	require.NoError(t, err)
	rest.Build = "another"
	require.NoError(t, w.save(rest))
	_, err = w.Run(context.Background())
	require.ErrorContains(t, err, "was started by another build")
}

func TestBadSettings(t *testing.T) {
	_, err := (&Sweep{From: 0, To: math.MaxUint64}).Run(context.Background())
	require.ErrorContains(t, err, "at most 10000000 seeds")

	for _, tc := range []struct {
		s    Settings
		want string
	}{
		{Settings{Replicas: 2}, "replicas 2: expected 1, 3 or 5"},
		{Settings{Clients: -1}, "clients -1: expected 1 to 64"},
		{Settings{Design: "legacy"}, `design "legacy": expected ordered or reset-record or advance`},
		{Settings{Design: "magic"}, `design "magic": expected ordered`},
		{Settings{Messages: "eventual"}, `messages "eventual": expected persisted or replicated`},
		{Settings{Bookmarks: "eventual"}, `bookmarks "eventual": expected persisted or replicated`},
		{Settings{Positions: "loose"}, `positions "loose": expected tagged or bare`},
		{Settings{Faults: "rain"}, fmt.Sprintf(`faults "rain": expected one of %v, or a file`, faults.Classes)},
		{Settings{Faults: "no/such.json"}, "no such file"},
		{Settings{Defect: "none"}, `defect "none"`},
	} {
		_, err := Run(context.Background(), tc.s)
		require.ErrorContains(t, err, tc.want)
	}
}

// BenchmarkRun measures simulated client operations per second on one core, with three
// replicas, faults, history and trace, but without the checks.
func BenchmarkRun(b *testing.B) {
	for _, class := range []string{"none", "all"} {
		b.Run(class, func(b *testing.B) {
			ops := 0
			for i := 0; i < b.N; i++ {
				s := Settings{Seed: uint64(i + 1), Faults: class, Ops: 20_000, Clients: 16}
				require.NoError(b, s.Complete())
				sm, err := simulate(context.Background(), &s, nil)
				require.NoError(b, err)
				ops += sm.script.ended
			}
			b.ReportMetric(float64(ops)/b.Elapsed().Seconds(), "ops/s")
			b.ReportMetric(0, "ns/op")
		})
	}
}
