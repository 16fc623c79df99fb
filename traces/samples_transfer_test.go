package traces

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
)

// installed returns the index of the Boot event after the first snapshot install.
func installed(t *testing.T, ev []observe.Event) int {
	i := first(t, ev, 0, is(CommitInstall))
	return first(t, ev, i, is(Boot), by(ev[i].Replica))
}

// bootsWith returns a trace edit that changes the Boot event after a snapshot install.
func bootsWith(edit func(*observe.Event)) func(*testing.T, []observe.Event) ([]observe.Event, int) {
	return func(t *testing.T, ev []observe.Event) ([]observe.Event, int) {
		i := installed(t, ev)
		edit(&ev[i])
		return ev, i
	}
}

// without returns a trace edit that removes the first event of action a. Validation must then
// reject the next event whose action is the second argument.
func without(a, then observe.Action) func(*testing.T, []observe.Event) ([]observe.Event, int) {
	return func(t *testing.T, ev []observe.Event) ([]observe.Event, int) {
		i := first(t, ev, 0, is(a))
		ev = slices.Delete(ev, i, i+1)
		return ev, first(t, ev, i, is(then))
	}
}

// transferCorruptions are invalid traces of snapshot transfers.
var transferCorruptions = []corruption{
	{"compacted-past-the-checkpoint", "state-taken", changed(func(e *observe.Event) { e.Op = e.Applied + 1 }, is(Compact))},
	{"offered-while-behind", "state-taken", changed(func(e *observe.Event) { e.Last = e.Applied + 1 }, is(OfferTransfer))},
	{"staged-what-nobody-offered", "state-taken", without(OfferTransfer, StageManifest)},
	{"staged-what-it-has", "state-taken", changed(func(e *observe.Event) { e.Last = e.Op }, is(StageManifest))},
	{"installed-before-it-was-whole", "state-taken", without(StageState, CommitInstall)},
	{"installed-after-it-was-overtaken", "state-taken", changed(func(e *observe.Event) { e.Last = e.Op }, is(CommitInstall))},
	{"installed-another-state", "state-taken", changed(func(e *observe.Event) { e.End++ }, is(CommitInstall))},
	{"installed-with-another-boundary", "state-taken", bootsWith(func(e *observe.Event) { e.Op-- })},
	{"installed-with-an-older-bookmark", "state-taken", bootsWith(func(e *observe.Event) { e.Count++ })},
	{"staged-another-boundary", "state-taken", changed(func(e *observe.Event) { e.Boundary-- }, is(StageManifest))},
	{"reset-compacted-past-the-checkpoint", "reset-record-state-taken", changed(func(e *observe.Event) { e.Op = e.Applied + 1 }, is(Compact))},
	{"reset-offered-while-behind", "reset-record-state-taken", changed(func(e *observe.Event) { e.Last = e.Applied + 1 }, is(OfferTransfer))},
	{"reset-offered-with-another-floor", "reset-record-state-taken", changed(func(e *observe.Event) { e.Boundary++ }, is(OfferTransfer))},
	{"reset-staged-what-nobody-offered", "reset-record-state-taken", without(OfferTransfer, StageManifest)},
	{"reset-staged-what-it-has", "reset-record-state-taken", changed(func(e *observe.Event) { e.Last = e.Op }, is(StageManifest))},
	{"reset-staged-another-generation", "reset-record-state-taken", changed(func(e *observe.Event) { e.Generation-- }, is(StageManifest))},
	{"reset-installed-before-it-was-whole", "reset-record-state-taken", without(StageState, CommitInstall)},
	{"reset-installed-another-state", "reset-record-state-taken", changed(func(e *observe.Event) { e.End++ }, is(CommitInstall))},
	{"reset-installed-with-another-floor", "reset-record-state-taken", bootsWith(func(e *observe.Event) { e.Op++ })},
	{"reset-installed-with-an-older-bookmark", "reset-record-state-taken", bootsWith(func(e *observe.Event) { e.Count++ })},
	{"reset-dropped-another-transfer", "reset-record-state-taken", func(t *testing.T, ev []observe.Event) ([]observe.Event, int) {
		i := first(t, ev, 0, is(StageState))
		ev[i].Action = DropTransfer
		ev[i].Op--
		return ev, i
	}},
	{"advance-compacted-past-the-checkpoint", "advance-state-taken", changed(func(e *observe.Event) { e.Op = e.Applied + 1 }, is(Compact))},
	{"advance-staged-what-nobody-agreed-on", "advance-state-taken", changed(func(e *observe.Event) { e.Op = 99 }, is(StageManifest))},
	{"advance-staged-what-it-has", "advance-state-taken", changed(func(e *observe.Event) { e.Last = e.Op }, is(StageManifest))},
	{"advance-staged-with-a-boundary", "advance-state-taken", changed(func(e *observe.Event) { e.Boundary = 1 }, is(StageManifest))},
	{"advance-dropped-another-transfer", "advance-state-taken", changed(func(e *observe.Event) { e.Op-- }, is(DropTransfer))},
	{"advance-installed-before-it-was-whole", "advance-state-taken", without(StageState, CommitInstall)},
	{"advance-installed-after-it-was-overtaken", "advance-state-taken", changed(func(e *observe.Event) { e.Last = e.Op }, is(CommitInstall))},
	{"advance-installed-another-state", "advance-state-taken", changed(func(e *observe.Event) { e.End++ }, is(CommitInstall))},
	{"advance-installed-with-an-older-bookmark", "advance-state-taken", bootsWith(func(e *observe.Event) { e.Count++ })},
	{"offered-in-another-state", "state-taken", changed(func(e *observe.Event) { e.End++ }, is(OfferTransfer))},
	{"reset-offered-in-another-state", "reset-record-state-taken", changed(func(e *observe.Event) { e.End++ }, is(OfferTransfer))},
	{"compacted-twice", "state-taken", func(t *testing.T, ev []observe.Event) ([]observe.Event, int) {
		i := first(t, ev, 0, is(Compact))
		return slices.Insert(ev, i, ev[i]), i + 1
	}},
	{"copied-with-another-end", "advance-state-copied", changed(func(e *observe.Event) { e.End++ }, is(CopyState))},
	{"copied-another-state", "advance-state-copied", func(t *testing.T, ev []observe.Event) ([]observe.Event, int) {
		i := first(t, ev, 0, is(CopyState))
		ev[i].Op--
		return ev, i
	}},
}

// A trace is accepted in which a replica crashes after it commits a snapshot install but before it
// reports the install. Validation infers the install from the next Boot.
func TestUnreportedInstallIsAccepted(t *testing.T) { unreportedInstalls.RequireAccepted(t) }

var unreportedInstalls = NewTraceSet(func(t *testing.T) []*Trace {
	return []*Trace{
		crashAtInstall(t, []observe.Action{CommitInstall}, PowerLoss),
		crashAtInstall(t, []observe.Action{StageState, CommitInstall}, PowerLoss),
	}
})

// When validation infers an unreported snapshot install, the replica still counts as down from its
// crash until its next Boot. An event between the two is rejected.
func TestEventAfterUnreportedInstallIsRejected(t *testing.T) {
	reports := servesWhileDown.Reports(t)
	require.Len(t, reports, 1)
	require.Len(t, reports[0].Rejections, 1)
	require.Equal(t, Serve, reports[0].Rejections[0].Event.Action)
	require.Equal(t, notRunning, reports[0].Rejections[0].Reason)
}

var servesWhileDown = NewTraceSet(func(t *testing.T) []*Trace {
	return []*Trace{crashAtInstall(t, []observe.Action{CommitInstall}, PowerLoss, Serve)}
})

// crashAtInstall returns a sample trace from which the actions in unreported are removed, and in
// which the actions in inserted take the place of the CommitInstall event.
func crashAtInstall(t *testing.T, unreported []observe.Action, inserted ...observe.Action) *Trace {
	tr := readSample(t, "testdata/accepted/state-taken.ndjson")
	out := &Trace{Name: tr.Name, Header: tr.Header}
	for _, l := range tr.Lines {
		if l.Action == CommitInstall {
			for _, a := range inserted {
				out.Lines = append(out.Lines, Line{Number: l.Number, Event: observe.Event{Time: l.Time, Replica: l.Replica, Action: a}})
			}
		}
		if !slices.Contains(unreported, l.Action) {
			out.Lines = append(out.Lines, l)
		}
	}
	return out
}
