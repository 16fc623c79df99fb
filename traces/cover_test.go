package traces

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/traces/tlc/models"
)

// Every action of the specification either appears in traces or is listed in untraced, and untraced
// lists nothing else.
func TestActionsThatNoTraceShows(t *testing.T) {
	actions, err := models.Actions("../spec")
	require.NoError(t, err)
	left := map[string]bool{}
	for name := range untraced {
		left[name] = true
	}
	for _, d := range designs {
		for _, j := range d.traceModules() {
			if d == &advance && j.level == Group {
				continue // that of ordered
			}
			events := map[string]bool{}
			for _, r := range d.rules {
				if r.fields(j.level) != nil {
					s := step{Line: Line{Event: observe.Event{Action: r.Action}}, inferred: true}
					name, _ := s.action(j)
					events[name] = true
				}
			}
			// Steps without an event.
			events["OrderedGroup!Propose"] = true
			events["ResetRecordGroup!RequestPurge"] = true
			events["Transfer!CommitElsewhere"] = true
			events["OrderedGroup!PurgeBegin"] = true // only in place; see groupPurgeBegin
			for _, m := range []string{j.spec, j.transfer} {
				for _, a := range actions[m] {
					name := m + "!" + a
					require.Equal(t, untraced[name] == "", events[name], name)
					delete(left, name)
				}
			}
		}
	}
	require.Empty(t, left)
}

// Cover counts each occurrence of an action once, and names a trace that contains the action. An
// action that occurs in no trace is reported as missed.
func TestCover(t *testing.T) {
	actions, err := models.Actions("../spec")
	require.NoError(t, err)
	of := func(list ...*Trace) map[string]Shown {
		out := map[string]Shown{}
		for _, s := range Cover(list, actions) {
			out[s.What] = s
		}
		return out
	}
	tr := readSample(t, "testdata/accepted/interrupted-purge.ndjson")
	got := of(tr)
	require.Positive(t, got[crashAfter(PurgeBegin)].Count+got[crashAfter(PurgeSwitch)].Count)
	begun := got["Ordered!PurgeBegin"]
	require.False(t, begun.Missed())
	require.Equal(t, tr.origin(), begun.First)

	// Without its purges.
	none := &Trace{Name: tr.Name, Header: tr.Header}
	for _, l := range tr.Lines {
		if l.Action != PurgeSwitch {
			none.Lines = append(none.Lines, l)
		}
	}
	begun = of(none)["Ordered!PurgeSwitch"]
	require.True(t, begun.Missed(), "%+v", begun)
	require.Equal(t, 2*got["Ordered!PurgeBegin"].Count, of(tr, tr)["Ordered!PurgeBegin"].Count)
}
