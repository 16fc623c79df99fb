package traces_test

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/linearizability/run"
	"purgelab/traces"
	"purgelab/traces/tlc"
)

// withDiscard returns the trace of the first run in which a replica discards messages, saves that and removes a segment. It
// also returns the indexes of those three events.
func withDiscard(t *testing.T, design string) (tr *traces.Trace, discard, checkpoint, reclaim int) {
	for seed := range uint64(50) {
		r, err := run.Run(context.Background(), run.Settings{Design: design, Seed: seed, Ops: 10, Clients: 1, CompactOps: 20, Tune: "disk-kib=256"})
		require.NoError(t, err)
		tr = traceOf(t, r)
		discard = slices.IndexFunc(tr.Lines, func(l traces.Line) bool { return l.Action == observe.Discard })
		var next []int
		for i := discard + 1; discard >= 0 && i < len(tr.Lines); i++ {
			if l := &tr.Lines[i]; l.Replica == tr.Lines[discard].Replica && l.Action != traces.Compact && l.Action != traces.Commit && l.Action != observe.JournalSync {
				next = append(next, i)
			}
		}
		if len(next) > 1 && tr.Lines[next[0]].Action == traces.Checkpoint && tr.Lines[next[1]].Action == traces.Reclaim {
			return tr, discard, next[0], next[1]
		}
	}
	t.Fatal("no replica discards")
	return
}

// wrongDiscards edit the events that withDiscard finds.
var wrongDiscards = []struct {
	reason string
	edit   func(discard, checkpoint, reclaim *observe.Event)
}{
	{"is not a new start as of op", func(discard, _, _ *observe.Event) { discard.Offset++ }},
	{"which it has already applied", func(discard, _, _ *observe.Event) { discard.Op = discard.Applied }},
	{"checkpointed start offset", func(_, checkpoint, reclaim *observe.Event) { *checkpoint = *reclaim }},
	{"has not applied their removal", func(_, checkpoint, reclaim *observe.Event) {
		*reclaim = *checkpoint
		reclaim.Action, reclaim.Op = traces.Serve, 0
	}},
}

// discards has, for each design, a valid trace and then one for each of wrongDiscards.
var discards = traces.NewTraceSet(func(t *testing.T) (list []*traces.Trace) {
	for _, design := range []string{"ordered", "advance"} {
		tr, discard, checkpoint, reclaim := withDiscard(t, design)
		list = append(list, tr)
		for _, wrong := range wrongDiscards {
			edited := *tr
			edited.Lines = slices.Clone(tr.Lines)
			wrong.edit(&edited.Lines[discard].Event, &edited.Lines[checkpoint].Event, &edited.Lines[reclaim].Event)
			list = append(list, &edited)
		}
	}
	return list
})

func TestTracesGoOnThroughADiscard(t *testing.T) {
	for i, r := range discards.Reports(t) {
		k := i % (1 + len(wrongDiscards))
		if k == 0 {
			require.Equal(t, tlc.Pass, r.Verdict, "%+v", r.Rejections)
			continue
		}
		require.Equal(t, tlc.Fail, r.Verdict, wrongDiscards[k-1].reason)
		require.Contains(t, r.Rejections[0].Reason, wrongDiscards[k-1].reason)
	}
}
