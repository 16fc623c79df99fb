package traces

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/internal/suite"
	"purgelab/traces/tlc"
)

// duringCleanup returns a trace edit that inserts an event after the first PurgeBegin.
func duringCleanup(a observe.Action, edit func(*observe.Event)) func(*testing.T, []observe.Event) ([]observe.Event, int) {
	return func(t *testing.T, ev []observe.Event) ([]observe.Event, int) {
		i := first(t, ev, 0, is(PurgeBegin))
		e := report(a, ev[i])
		e.Generation = 0
		edit(&e)
		return slices.Insert(ev, i+1, e), i + 1
	}
}

var inPlaceCorruptions = []corruption{
	{"in-place-read-during-cleanup", "resumed-at-boot", func(t *testing.T, ev []observe.Event) ([]observe.Event, int) {
		ev = slices.Insert(ev, 1, report(Serve, ev[0]))
		return duringCleanup(Answer, func(e *observe.Event) { e.Kind, e.Count = "poll", 1 })(t, ev)
	}},
	{"in-place-checkpoint-during-cleanup", "resumed-at-boot", duringCleanup(Checkpoint, func(e *observe.Event) { e.Op = e.Applied })},
	{"in-place-replay-during-cleanup", "resumed-at-boot", func(t *testing.T, ev []observe.Event) ([]observe.Event, int) {
		i := first(t, ev, 0, is(PurgeSwitch))
		e := ev[first(t, ev, 0, is(Materialize))]
		e.Time = ev[i].Time
		return slices.Insert(ev, i, e), i
	}},
	{"in-place-begun-before-commit", "resumed-at-boot", func(t *testing.T, ev []observe.Event) ([]observe.Event, int) {
		i := first(t, ev, 0, is(PurgeBegin))
		ev[i-1], ev[i] = ev[i], ev[i-1]
		ev[i].Time = ev[i-1].Time
		return ev, i - 1
	}},
	{"in-place-completed-without-cleanup", "resumed-at-boot", func(t *testing.T, ev []observe.Event) ([]observe.Event, int) {
		i := first(t, ev, 0, is(PurgeSwitch))
		return slices.Delete(ev, i, i+1), i
	}},
}

// Only the variant in-place may finish a purge before replay has reached it.
func TestResumingNeedsTheVariant(t *testing.T) {
	r := withoutVariant.Reports(t)[0]
	require.Equal(t, tlc.Fail, r.Verdict)
	require.Contains(t, r.Rejections[0].Reason, "only the variant in-place resumes a purge at boot")
}

var withoutVariant = NewTraceSet(func(t *testing.T) []*Trace {
	tr := readSample(t, "testdata/accepted/resumed-at-boot.ndjson")
	tr.Header.Variant = ""
	return []*Trace{tr}
})

// Safety depends neither on the offsets that a replica reports during a cleanup, nor on a repeated checkpoint.
func TestHarmlessEventsAreAccepted(t *testing.T) {
	suite.Integration(t)
	insert := func(tr *Trace, i int, e observe.Event) {
		tr.Lines = slices.Insert(tr.Lines, i, Line{Event: e})
		for k := range tr.Lines {
			tr.Lines[k].Number = k + 2
		}
	}
	// The checkpoint has two messages, but the replica reports none from its boot on.
	purged := readSample(t, "testdata/accepted/resumed-at-boot.ndjson")
	i := slices.IndexFunc(purged.Lines, func(l Line) bool { return l.Action == Materialize })
	checkpoint := report(Checkpoint, purged.Lines[i].Event)
	checkpoint.Op = checkpoint.Applied
	insert(purged, i+1, checkpoint)
	for k := range purged.Lines {
		if l := &purged.Lines[k]; l.Action == PurgeSwitch || l.Action == Boot && l.Kind == "begun" {
			l.Applied = checkpoint.Op
		}
	}

	all := []*Trace{purged}
	for _, name := range []string{"state-taken", "advance-state-taken", "reset-record-state-taken"} {
		tr := readSample(t, "testdata/accepted/"+name+".ndjson")
		i := slices.IndexFunc(tr.Lines, func(l Line) bool { return l.Action == Checkpoint })
		insert(tr, i, tr.Lines[i].Event)
		all = append(all, tr)
	}
	for _, r := range validate(t, all...) {
		require.Equal(t, tlc.Pass, r.Verdict, "%s: %s %+v", r.Trace, r.Reason, r.Rejections)
	}
}
