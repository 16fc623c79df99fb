package report

import (
	"errors"
	"io"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"purgelab/impl/observe"
	"purgelab/linearizability/verdict"
)

// longRun streams n appends, one per millisecond, with three events each. The only purge
// comes after a quarter of them. The violation involves operation 3 and the one in the middle.
func longRun(n int, payload string, each func()) Run {
	operations := func(yield func(Operation, error) bool) {
		for i := range n {
			o := Operation{Process: i % 4, Name: "append", Line: i + 1, Start: int64(i), End: int64(i + 1), Outcome: "ok", Request: payload, Reply: payload}
			if i == n/4 {
				o.Name = "purge"
			}
			each()
			if !yield(o, nil) {
				return
			}
		}
	}
	events := func(yield func(observe.Event, error) bool) {
		for i := 0; i < 3*n && yield(observe.Event{Time: int64(i / 3), Replica: i%3 + 1, Action: observe.Boot}, nil); i++ {
			each()
		}
	}
	shown := []verdict.Shown{{Line: 4, Call: 3, Request: "append"}, {Line: n/2 + 1, Call: int64(n / 2), Request: "append"}}
	return Run{
		Verdict: Fail, Timeline: Timeline{Replicas: 3, ReadOperations: operations, ReadEvents: events},
		Violations: []Violation{{Property: "Linearizable", At: int64(n/2 + 1), Shown: shown}},
	}
}

func TestLongRunKeepsWhatIsNearTheViolation(t *testing.T) {
	const n = 60_000
	d := dataOf(t, render(t, Page{Runs: []Run{longRun(n, "append m1", func() {})}}))
	require.Equal(t, n, d.Operations.Total)
	counted := 0
	for _, b := range d.Overview.Buckets {
		counted += b[0]
	}
	require.Equal(t, n, counted)

	kept := map[int64]opData{}
	for _, o := range d.Operations.Items {
		kept[o.Start] = o
	}
	require.Equal(t, map[int]int{0: 1}, kept[3].Involved)
	require.Equal(t, map[int]int{0: 2}, kept[n/2].Involved)
	require.Equal(t, "purge", kept[n/4].Name, "the last purge is kept however far away it is")
	require.Len(t, d.Operations.Windows, 2)
	for _, w := range d.Operations.Windows {
		require.Greater(t, w[1]-w[0], int64(1000))
		for at := max(w[0], 0); at < w[1]; at++ {
			require.NotEmpty(t, kept[at].Name, "a window is complete")
		}
	}
	require.True(t, slices.ContainsFunc(d.Steps.Items, func(s step) bool { return s.Time == n/2+1 }))
}

func TestSizeIsBoundedWhateverThePageHolds(t *testing.T) {
	huge := strings.Repeat("<\x00+", 10_000)
	r := longRun(1500, huge[:3000], func() {})
	r.Name, r.Reason, r.Replay, r.Rejection, r.Porcupine = huge, huge, huge, huge, huge
	r.Settings, r.Faults = slices.Repeat([]Setting{{huge, huge}}, 40), slices.Repeat([]Counter{{huge, huge, 1}}, 40)
	r.Timeline.Faults = slices.Repeat([]Fault{{huge, 1, 2}}, 500)
	shown := slices.Repeat([]verdict.Shown{{Line: 1, Request: "append" + huge, Answer: huge, File: huge, ProcessName: huge}}, 40)
	r.Violations = slices.Repeat([]Violation{{Property: huge, Class: huge, Reason: huge, Shown: shown}}, 100)
	p := Page{Title: huge, Lead: huge, Footer: huge, Runs: []Run{r, r}, Checks: slices.Repeat([]Check{{Name: huge, Verdict: Pass}}, 5000)}
	p.Checks = append(p.Checks, Check{Name: "failed", Verdict: Fail})
	html := render(t, p)
	require.Contains(t, html, "<td>failed</td>")
	require.Contains(t, html, "of 5,001 checks")
	require.Contains(t, html, "of 100 violations")
	require.Contains(t, html, "1 fail · 5,000 pass")
	require.NotEmpty(t, dataOf(t, html).Operations.Items)

	require.Contains(t, render(t, Page{Runs: slices.Repeat(sample().Runs, 500)}), "of 1,000 runs")
}

func TestReadErrorWritesNothing(t *testing.T) {
	broken := errors.New("broken")
	var b strings.Builder
	read := func(yield func(Operation, error) bool) { yield(Operation{}, broken) }
	require.ErrorIs(t, Write(&b, Page{Runs: []Run{{Timeline: Timeline{ReadOperations: read}}}}), broken)
	require.Zero(t, b.Len())
}

func TestNearestKeepsEverythingWithinItsRadius(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		budget := rapid.IntRange(0, 50).Draw(t, "budget")
		n := newNearest[int](budget)
		distances := rapid.SliceOf(rapid.Int64Range(pinned, 20)).Draw(t, "distances")
		for i, d := range distances {
			n.offer(d, func() (int, int) { return i, 1 + i%7 })
		}
		kept, used := values(n), 0
		for i, d := range distances {
			has := slices.Contains(kept, i)
			if has {
				used += 1 + i%7
			}
			require.True(t, d == n.radius || has == (d < n.radius), "item %d", i)
		}
		require.LessOrEqual(t, used, budget)
	})
}

// BenchmarkWrite reports the time and the live heap for a million operations.
func BenchmarkWrite(b *testing.B) {
	var calls int
	var peak uint64
	r := longRun(1_000_000, "append "+strings.Repeat("m", 40), func() {
		calls++
		if calls%250_000 == 0 {
			var m runtime.MemStats
			runtime.GC()
			runtime.ReadMemStats(&m)
			peak = max(peak, m.HeapAlloc)
		}
	})
	for b.Loop() {
		require.NoError(b, Write(io.Discard, Page{Runs: []Run{r}}))
	}
	b.ReportMetric(float64(peak)/(1<<20), "live-MiB")
}
