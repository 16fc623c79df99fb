package traces

import (
	"bytes"
	"cmp"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/internal/suite"
	"purgelab/traces/tlc"
)

// The samples in testdata/accepted are traces of simulated runs; those in
// testdata/rejected were made from them by these corruptions, and end a few
// lines after the one that must be rejected. REWRITE=1 makes them again.

// A corruption makes a trace invalid. Its function returns the new events and the index of the
// first one that must be rejected.
type corruption struct {
	name, base string
	edit       func(t *testing.T, ev []observe.Event) ([]observe.Event, int)
}

func is(a observe.Action) func(observe.Event) bool {
	return func(e observe.Event) bool { return e.Action == a }
}

// first finds the first event from index i on that all conditions hold for.
func first(t *testing.T, ev []observe.Event, i int, conditions ...func(observe.Event) bool) int {
	t.Helper()
	for ; i < len(ev); i++ {
		if !slices.ContainsFunc(conditions, func(c func(observe.Event) bool) bool { return !c(ev[i]) }) {
			return i
		}
	}
	t.Fatal("the sample has no such event")
	return 0
}

// of returns a condition that matches the events whose field Kind has the given value.
func of(kind string) func(observe.Event) bool {
	return func(e observe.Event) bool { return e.Kind == kind }
}

// by returns a condition that matches the events of a replica.
func by(replica int) func(observe.Event) bool {
	return func(e observe.Event) bool { return e.Replica == replica }
}

// dropped returns a trace edit that removes the event of action a from the second purge, which no
// crash interrupts. Validation must then reject that replica's next event whose action is the
// second argument.
func dropped(a, then observe.Action) func(*testing.T, []observe.Event) ([]observe.Event, int) {
	return func(t *testing.T, ev []observe.Event) ([]observe.Event, int) {
		i := first(t, ev, first(t, ev, 0, is(PurgeComplete))+1, is(a))
		who := ev[i].Replica
		ev = slices.Delete(ev, i, i+1)
		return ev, first(t, ev, i, is(then), by(who))
	}
}

// changed returns a trace edit that applies edit to the first event that meets all conditions.
func changed(edit func(*observe.Event), conditions ...func(observe.Event) bool) func(*testing.T, []observe.Event) ([]observe.Event, int) {
	return func(t *testing.T, ev []observe.Event) ([]observe.Event, int) {
		i := first(t, ev, 0, conditions...)
		edit(&ev[i])
		return ev, i
	}
}

// report returns an event of action a from the replica of e, with the state of e.
func report(a observe.Action, e observe.Event) observe.Event {
	return observe.Event{Time: e.Time, Replica: e.Replica, Action: a, Generation: e.Generation, Applied: e.Applied, Start: e.Start, End: e.End}
}

var corruptions = []corruption{
	{"purge-begin-dropped", "one-replica", dropped(PurgeBegin, PurgeSwitch)},
	{"purge-switch-dropped", "one-replica", dropped(PurgeSwitch, PurgeComplete)},
	{"purge-complete-dropped", "one-replica", dropped(PurgeComplete, Reclaim)},
	{"commit-dropped", "three-replicas", func(t *testing.T, ev []observe.Event) ([]observe.Event, int) {
		i := first(t, ev, 0, is(Commit), of("append"))
		n := ev[i].Op
		ev = slices.Delete(ev, i, i+1)
		return ev, first(t, ev, i, is(Materialize), func(e observe.Event) bool { return e.Op == n })
	}},
	{"wrong-base-offset", "one-replica", changed(func(e *observe.Event) { e.Offset++ }, is(Materialize), of("append"))},
	{"batch-half-stored", "three-replicas", changed(func(e *observe.Event) { e.End-- }, is(Materialize), of("append"), by(2))},
	{"resurrected-messages", "one-replica", changed(func(e *observe.Event) { e.End = 5 }, is(PurgeComplete))},
	{"resurrected-bookmark", "three-replicas", func(t *testing.T, ev []observe.Event) ([]observe.Event, int) {
		i := first(t, ev, 0, is(PurgeComplete))
		i = first(t, ev, i, is(Answer), of("get-bookmark"))
		ev[i].Offset += 3
		return ev, i
	}},
	{"bookmark-beyond-end", "one-replica", func(t *testing.T, ev []observe.Event) ([]observe.Event, int) {
		i := first(t, ev, 0, is(Materialize), of("store"))
		at, n := ev[i].End, ev[i].Op
		for j := range ev {
			if ev[j].Op == n && ev[j].Kind == "store" {
				ev[j].Offset = at
			}
		}
		return ev, i
	}},
	{"start-moved-back", "one-replica", func(t *testing.T, ev []observe.Event) ([]observe.Event, int) {
		i := first(t, ev, 0, is(Materialize), of("advance"))
		i = first(t, ev, i, is(Materialize), func(e observe.Event) bool { return e.Start > 0 && e.Kind != "advance" })
		ev[i].Start--
		return ev, i
	}},
	{"materialize-after-begin", "one-replica", func(t *testing.T, ev []observe.Event) ([]observe.Event, int) {
		i := first(t, ev, first(t, ev, 0, is(Boot), of("begun")), is(PurgeSwitch))
		e := ev[i]
		e.Action, e.Kind, e.Applied = Materialize, "other", e.Op
		return slices.Insert(ev, i, e), i
	}},
	{"materialized-below-boundary", "one-replica", func(t *testing.T, ev []observe.Event) ([]observe.Event, int) {
		i := first(t, ev, 0, is(Boot), of("complete"))
		e := ev[i]
		e.Action, e.Kind, e.Op, e.Applied = Materialize, "append", e.Op-1, e.Op-1
		e.Count, e.End, e.Front = 1, e.End+1, 0
		return slices.Insert(ev, i+1, e), i + 1
	}},
	{"marker-forgotten", "one-replica", changed(func(e *observe.Event) { e.Kind, e.Op = "none", 0 }, is(Boot), of("begun"))},
	{"purge-undone-by-power-loss", "one-replica", changed(func(e *observe.Event) { e.Kind, e.Generation, e.Applied = "begun", e.Generation-1, e.Op-1 }, is(Boot), of("complete"))},
	{"checkpoint-forgotten", "three-replicas", func(t *testing.T, ev []observe.Event) ([]observe.Event, int) {
		i := first(t, ev, first(t, ev, 0, is(PurgeComplete)), is(Boot), of("complete"))
		ev[i].Applied--
		return ev, i
	}},
	{"duplicate-purge-begins", "one-replica", func(t *testing.T, ev []observe.Event) ([]observe.Event, int) {
		// The second purge asks for the generation of the first again, which is settled.
		i := first(t, ev, 0, is(PurgeComplete))
		g := ev[i].Generation
		i = first(t, ev, i+1, is(PurgeBegin))
		ev[i].Generation = g
		return ev, i
	}},
	{"served-before-replay", "interrupted-purge", func(t *testing.T, ev []observe.Event) ([]observe.Event, int) {
		i := first(t, ev, 0, is(Boot), of("begun"))
		e := ev[i]
		e.Action, e.Kind, e.Op, e.Count, e.Front = Serve, "", 0, 0, 0
		return slices.Insert(ev, i+1, e), i + 1
	}},
	{"applied-while-down", "three-replicas", func(t *testing.T, ev []observe.Event) ([]observe.Event, int) {
		i := first(t, ev, 0, is(Materialize), of("append"))
		e := ev[i]
		return slices.Insert(ev, i, observe.Event{Time: e.Time, Replica: e.Replica, Action: ProcessCrash}), i + 1
	}},
	{"op-applied-twice", "three-replicas", func(t *testing.T, ev []observe.Event) ([]observe.Event, int) {
		i := first(t, ev, 0, is(Materialize), of("append"))
		return slices.Insert(ev, i, ev[i]), i + 1
	}},
	{"op-skipped", "three-replicas", func(t *testing.T, ev []observe.Event) ([]observe.Event, int) {
		for i := 0; ; i++ {
			i = first(t, ev, i, is(Materialize), by(2))
			next := first(t, ev, i+1, by(2), func(e observe.Event) bool { return e.Action != Commit })
			if ev[next].Action == Materialize {
				ev = slices.Delete(ev, i, i+1)
				return ev, first(t, ev, i, by(2)) // a Commit shows the state, too
			}
		}
	}},
	{"committed-op-replaced", "three-replicas", func(t *testing.T, ev []observe.Event) ([]observe.Event, int) {
		i := first(t, ev, 0, is(Commit), of("append"))
		e := ev[i]
		e.Term++
		return slices.Insert(ev, i+1, e), i + 1
	}},
	{"replicas-disagree", "three-replicas", func(t *testing.T, ev []observe.Event) ([]observe.Event, int) {
		i := first(t, ev, 0, is(Materialize), of("store"))
		i = first(t, ev, i+1, is(Materialize), of("store"), func(e observe.Event) bool { return e.Op == ev[i].Op })
		ev[i].Kind, ev[i].Key, ev[i].Offset = "other", "", 0
		return ev, i
	}},
	{"two-leaders-in-a-term", "three-replicas", func(t *testing.T, ev []observe.Event) ([]observe.Event, int) {
		i := first(t, ev, 0, is(BecomeLeader))
		e := ev[i]
		e.Replica = e.Replica%3 + 1
		return slices.Insert(ev, i+1, e), i + 1
	}},
	{"answer-past-the-end", "three-replicas", changed(func(e *observe.Event) { e.Count += 9 }, is(Answer), of("poll"), func(e observe.Event) bool { return e.Count > 0 })},
	{"live-file-reclaimed", "one-replica", func(t *testing.T, ev []observe.Event) ([]observe.Event, int) {
		i := first(t, ev, 0, is(Materialize), of("append"))
		return slices.Insert(ev, i+1, report(Reclaim, ev[i])), i + 1
	}},
	{"reclaimed-before-complete", "one-replica", func(t *testing.T, ev []observe.Event) ([]observe.Event, int) {
		i := first(t, ev, 0, is(PurgeSwitch))
		e := report(Reclaim, ev[i])
		e.Generation = 0
		return slices.Insert(ev, i+1, e), i + 1
	}},
	{"reclaimed-what-never-was", "one-replica", changed(func(e *observe.Event) { e.Generation = 2 }, is(Reclaim), func(e observe.Event) bool { return e.Generation == 1 })},
	{"completed-at-another-boundary", "three-replicas", changed(func(e *observe.Event) { e.Boundary = e.Op - 1 }, is(PurgeComplete))},
	{"answered-before-replay", "interrupted-purge", func(t *testing.T, ev []observe.Event) ([]observe.Event, int) {
		ev = slices.DeleteFunc(ev, is(BecomeLeader)) // so that any replica may answer
		i := first(t, ev, 0, is(Boot), of("begun"))
		e := report(Answer, ev[i])
		e.Kind, e.Offset = "list-offsets", e.End
		return slices.Insert(ev, i+1, e), i + 1
	}},
	{"old-directories-removed-in-another-state", "state-taken", changed(func(e *observe.Event) { e.Applied++ }, is(ReclaimOld), func(e observe.Event) bool { return e.Applied > 1 })},
	{"reclaimed-while-down", "one-replica", func(t *testing.T, ev []observe.Event) ([]observe.Event, int) {
		i := first(t, ev, 0, is(PowerLoss))
		e := ev[i]
		e.Action = Reclaim
		return slices.Insert(ev, i+1, e), i + 1
	}},
}

func readSample(t *testing.T, path string) *Trace {
	t.Helper()
	tr, err := ReadFile(path)
	require.NoError(t, err)
	return tr
}

// corrupted returns the invalid trace that c produces, and the line at which TLC must reject it.
func corrupted(t *testing.T, c corruption) (*Trace, int) {
	base := readSample(t, filepath.Join("testdata", "accepted", c.base+".ndjson"))
	var ev []observe.Event
	for _, l := range base.Lines {
		ev = append(ev, l.Event)
	}
	ev, bad := c.edit(t, ev)
	out := &Trace{Name: filepath.Join("testdata", "rejected", c.name+".ndjson"), Header: base.Header}
	for i, e := range ev[:min(len(ev), bad+1+cmp.Or(tails[c.name], 3))] {
		out.Lines = append(out.Lines, Line{Number: i + 2, Event: e})
	}
	return out, bad + 2
}

// write writes the trace to its file. Unlike Writer, it keeps repeated commits.
func (tr *Trace) write(t *testing.T) {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	require.NoError(t, enc.Encode(tr.Header))
	for _, l := range tr.Lines {
		require.NoError(t, enc.Encode(l.Event))
	}
	require.NoError(t, os.WriteFile(tr.Name, b.Bytes(), 0o666))
}

// testedCorruptions returns the edits that make a sample trace invalid: all of them, or outside the nightly suite
// every fourth.
func testedCorruptions() (out []corruption) {
	for i, c := range slices.Concat(corruptions, resetCorruptions, advanceCorruptions, memberCorruptions, transferCorruptions, leaderCorruptions, inPlaceCorruptions) {
		if i%4 == 0 || suite.Exhaustive() {
			out = append(out, c)
		}
	}
	return out
}

var rewrite = os.Getenv("REWRITE") != ""

// samples holds the sample traces that TLC must accept, followed by those that it must reject.
var samples = NewTraceSet(func(t *testing.T) (list []*Trace) {
	accepted, err := filepath.Glob("testdata/accepted/*.ndjson")
	require.NoError(t, err)
	require.Len(t, accepted, 16)
	for _, path := range accepted {
		list = append(list, readSample(t, path))
	}
	for _, c := range testedCorruptions() {
		list = append(list, readSample(t, filepath.Join("testdata", "rejected", c.name+".ndjson")))
	}
	return list
})

func TestSamples(t *testing.T) {
	require.False(t, rewrite && !suite.Exhaustive(), "REWRITE=1 needs all samples: set PURGELAB_SUITE=nightly")
	lines := map[string]int{}
	for _, c := range testedCorruptions() {
		tr, line := corrupted(t, c)
		if rewrite {
			require.NoError(t, os.MkdirAll("testdata/rejected", 0o777))
			tr.write(t)
		}
		require.Equal(t, tr.Lines, readSample(t, tr.Name).Lines, "%s: REWRITE=1 regenerates it", tr.Name)
		lines[tr.Name] = line
	}

	var messages []string
	for _, r := range samples.Reports(t) {
		line, bad := lines[r.Trace]
		if !bad {
			require.Equal(t, tlc.Pass, r.Verdict, "%s: %s %v", r.Trace, r.Reason, r.Rejections)
			continue
		}
		if !assertRejected(t, r, line) {
			continue
		}
		require.NotContains(t, r.Rejections[0].Reason, "|->", "a reason must not contain raw TLA+")
		messages = append(messages, filepath.Base(r.Trace)+"\n"+r.Rejections[0].Explain(filepath.Base(r.Trace))+"\n")
	}
	if rewrite {
		require.NoError(t, os.WriteFile("testdata/rejected.txt", []byte(strings.Join(messages, "")), 0o666))
	}
	want, err := os.ReadFile("testdata/rejected.txt")
	require.NoError(t, err)
	if suite.Exhaustive() {
		require.Equal(t, string(want), strings.Join(messages, ""), "REWRITE=1 rewrites it")
		return
	}
	for _, m := range messages {
		require.True(t, strings.Contains(string(want), m), "testdata/rejected.txt lacks this message (REWRITE=1 rewrites it):\n%s", m)
	}
}

// assertRejected fails the test unless the trace was rejected at the given line.
func assertRejected(t *testing.T, r Report, line int) bool {
	switch {
	case r.Verdict != tlc.Fail:
		t.Errorf("%s: %s (%s), want it rejected at line %d", r.Trace, r.Verdict, r.Reason, line)
		return false
	case r.Rejections[0].Line != line:
		t.Errorf("%s: rejected at line %d, want %d:\n%s", r.Trace, r.Rejections[0].Line, line, r.Rejections[0].Explain(r.Trace))
	}
	return true
}
