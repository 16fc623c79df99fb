package scenario

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/verdict"
	"purgelab/traces"
	"purgelab/traces/behaviours"
	"purgelab/traces/replay"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
)

var update = flag.Bool("update", false, "rewrite testdata/roundtrips.md")

const (
	specDir = "../../../spec"
	golden  = "testdata/roundtrips.md"
)

// noSuchDefect lists the models whose defect cannot exist in the implementation's storage
// layout. Their counterexamples are replayed as far as possible.
var noSuchDefect = map[string]string{
	"defect-chunk-of-another-offer":     "bookmarks and sessions travel in the manifest, and chunks are verified against its checksums",
	"defect-older-incarnation-accepted": "a staged snapshot lives in the directory of its incarnation and is discarded with it",
	"defect-replay-covered-ops":         "an installed data directory has its own journal, which holds no op that the snapshot covers",
}

// needsNoDefect reports whether a model has a counterexample without a defect: a
// reachability check, or an inherent violation of a design. It omits the witnesses of the variant
// in-place, in which a scenario cannot drive a group; package replay does that with sim-in-place-group.
func needsNoDefect(model string) bool {
	return strings.HasPrefix(model, "witness-") && !slices.Contains(inPlaceWitnesses, model) || strings.HasPrefix(model, "limit-")
}

var inPlaceWitnesses = []string{
	"witness-leads-in-cleanup", "witness-outlives-marker", "witness-two-purges-ahead", "witness-withdraws", "witness-replaces-legacy",
}

// generatedScenarios returns the scenarios that were made from counterexamples, by model.
func generatedScenarios(t *testing.T) map[string]*Scenario {
	out := map[string]*Scenario{}
	for _, s := range own(t) {
		if name, ok := strings.CutPrefix(s.Name, "tlc-"); ok {
			if !needsNoDefect(name) {
				name = "defect-" + name
			}
			out[name] = s
		}
	}
	return out
}

// shortRoundTrips are the models whose traces TLC validates outside the nightly suite: a single replica,
// a group and a state transfer.
var shortRoundTrips = []string{"defect-marker-no-dirsync", "defect-local-boundary", "defect-install-before-sync"}

// A violation that TLC finds with a defect also occurs in the implementation with that
// defect, and not without it. The specification accepts the trace of the run without the
// defect. testdata/roundtrips.md lists the outcomes.
func TestRoundTrips(t *testing.T) {
	suite.Integration(t)
	tool, err := tlc.Find(context.Background(), "../../../.tools", os.Stderr)
	require.NoError(t, err)
	all, err := models.Load(specDir)
	require.NoError(t, err)
	files := generatedScenarios(t)
	var played []*Result
	var list []*traces.Trace
	var rows []string
	for _, m := range all {
		// Scenarios have no full disks; the sweep's rushes test the rules of SpaceGroup on the replica.
		// Nor do they deliver single messages of an election; package consensus tests the witnesses of CommitHint.
		if m.Defect == "" && !needsNoDefect(m.Name) || m.Module == "MCSpaceGroup.tla" || m.Module == "MCCommitHint.tla" {
			continue
		}
		s := files[m.Name]
		require.NoError(t, behaviours.Drivable(m))
		require.NotNil(t, s, "%s: purgelab trace behaviours --model %s --counterexample --out linearizability/run/scenario/files", m.Name, m.Name)
		require.Contains(t, s.Origin, m.Expect)
		if name := inImplementation(m.Defect); name != "" {
			require.Equal(t, name, s.Defect, "the implementation has the defect, and the scenario does not show it")
			require.Empty(t, noSuchDefect[m.Name], m.Name)
		}
		if strings.HasPrefix(m.Name, "limit-") {
			require.Equal(t, m.Expect, s.Listed[0], m.Name)
		}
		if !suite.Exhaustive() && !slices.Contains(shortRoundTrips, m.Name) {
			continue
		}
		for _, defective := range []bool{false, true} {
			if defective && s.Defect == "" {
				continue
			}
			r := Play(context.Background(), s, s.Ways()[0], defective)
			require.Empty(t, r.Trouble())
			trace, err := r.DrivenTrace()
			require.NoError(t, err)
			played, list = append(played, r), append(list, trace)
		}
	}
	reports, err := traces.Validate(context.Background(), tool, traces.Options{Spec: specDir}, list)
	require.NoError(t, err)
	for i, r := range played {
		if !r.Defective {
			require.Equal(t, tlc.Pass, reports[i].Verdict, "%s: %s %v", r.Scenario.Name, reports[i].Reason, reports[i].Rejections)
			rows = append(rows, fmt.Sprintf("| `%s` | %d | %s |", r.Scenario.Name, len(r.Answers), strings.TrimSuffix(strings.TrimPrefix(r.Scenario.Origin, "TLC, "), " violated")))
			switch {
			case strings.HasPrefix(r.Scenario.Name, "tlc-witness-"):
				rows[len(rows)-1] += " reachability witness | |\n"
			case strings.HasPrefix(r.Scenario.Name, "tlc-limit-"):
				rows[len(rows)-1] += " expected violation | |\n"
			case r.Scenario.Defect == "":
				why := noSuchDefect["defect-"+strings.TrimPrefix(r.Scenario.Name, "tlc-")]
				require.NotEmpty(t, why, r.Scenario.Name)
				rows[len(rows)-1] += " no such defect: " + why + " | |\n"
			}
			continue
		}
		require.NotEqual(t, tlc.Undecided, reports[i].Verdict, "%s: %s", r.Scenario.Name, reports[i].Reason)
		var violated []string
		for _, x := range r.Red {
			violated = append(violated, x.Property)
		}
		slices.Sort(violated)
		rows[len(rows)-1] += fmt.Sprintf(" %s | %s |\n", strings.Join(violated, ", "), map[bool]string{true: "accepted", false: "rejected"}[reports[i].Verdict == tlc.Pass])
	}
	slices.Sort(rows)
	table := "| scenario | steps | violated in the model | violated with the defect | trace with the defect |\n|---|---|---|---|---|\n" + strings.Join(rows, "")
	if *update && suite.Exhaustive() {
		require.NoError(t, os.WriteFile(golden, []byte(table), 0o666))
	}
	want, err := os.ReadFile(golden)
	require.NoError(t, err)
	if !suite.Exhaustive() {
		require.Len(t, rows, len(shortRoundTrips))
		require.Subset(t, slices.Collect(strings.Lines(string(want))), rows)
		return
	}
	require.Equal(t, string(want), table, "go test ./linearizability/run/scenario -run TestRoundTrips -update")
}

// TLC finds the stored counterexample again, or another one that reproduces the violation.
func TestFoundAgain(t *testing.T) {
	suite.Integration(t)
	tool, err := tlc.Find(context.Background(), "../../../.tools", os.Stderr)
	require.NoError(t, err)
	all, err := models.Load(specDir)
	require.NoError(t, err)
	model := func(name string) models.Model {
		return all[slices.IndexFunc(all, func(m models.Model) bool { return m.Name == name })]
	}
	for _, name := range []string{"limit-reset-record-boundary", "defect-marker-no-dirsync", "defect-two-incarnations", "defect-settled-at-proposal", "defect-stale-pull-kept", "defect-suspects-unheard"} {
		t.Run(name, func(t *testing.T) {
			if name != "defect-marker-no-dirsync" {
				suite.Nightly(t)
			}
			m := model(name)
			b, property, err := behaviours.Counterexample(context.Background(), tool, specDir, m)
			require.NoError(t, err)
			c, err := FromCounterexample(context.Background(), b, cmp.Or(m.Defect, m.Name), property, m.Why)
			require.NoError(t, err)
			require.True(t, c.Reproduced())
			if name == "defect-suspects-unheard" {
				// TLC checks this model while it explores, so the counterexample that it
				// finds first depends on the machine's speed.
				return
			}
			text, err := os.ReadFile("files/" + c.Name + ".txt")
			require.NoError(t, err)
			require.Equal(t, string(text), c.Text, "an edit of the specification can make TLC choose another path: "+
				"purgelab trace behaviours --model %s --counterexample --out linearizability/run/scenario/files", name)
		})
	}

	holds := model("defect-marker-no-dirsync")
	t.Run("a model that holds has no counterexample", func(t *testing.T) {
		holds.Cfg = "MCOrderedLocalDemo.cfg"
		_, _, err := behaviours.Counterexample(context.Background(), tool, specDir, holds)
		var none *behaviours.HoldsError
		require.ErrorAs(t, err, &none)
	})
	holds.Module = "Disk.tla"
	var other *behaviours.NotDrivableError
	require.ErrorAs(t, behaviours.Drivable(holds), &other)
}

// Counterexample.Reproduced requires that a defect's counterexample causes an unexpected violation,
// and that the replicas follow a behaviour that only shows a reachable state.
func TestReproduced(t *testing.T) {
	of := &Scenario{Listed: []string{"A"}}
	correct := &Result{Scenario: of, Red: []verdict.Result{{Verdict: verdict.Fail, Property: "A"}}}
	defective := &Result{Scenario: of, Red: []verdict.Result{{Verdict: verdict.Fail, Property: "B"}}}
	undecided := &Result{Scenario: of, Red: defective.Red, Undecided: "interrupted"}
	correctUndecided := &Result{Scenario: of, Red: correct.Red, Undecided: "interrupted"}
	differs := &replay.Difference{}
	for _, c := range []struct {
		is   Counterexample
		want bool
	}{
		{Counterexample{Calm: correct, Red: defective, Difference: differs}, true},
		{Counterexample{Calm: correct, Red: correct}, false},
		{Counterexample{Calm: defective, Red: defective}, false},
		{Counterexample{Calm: correct, Red: undecided, Difference: differs}, false},
		{Counterexample{Calm: correctUndecided, Red: defective, Difference: differs}, false},
		{Counterexample{Calm: correct, Difference: differs}, true}, // the implementation has no such defect
		{Counterexample{Calm: correct}, false},                     // and what it lets happen is seen by nobody
		{Counterexample{Calm: correctUndecided, Difference: differs}, false},
		{Counterexample{Calm: correctUndecided, Shows: true}, false},
		{Counterexample{Calm: correct, Shows: true}, true},
		{Counterexample{Calm: correct, Shows: true, Difference: differs}, false},
		{Counterexample{Calm: correct, Limit: "A"}, true},
		{Counterexample{Calm: correct, Limit: "A", Difference: differs}, false},
		{Counterexample{Calm: correct, Limit: "B"}, false},
		{Counterexample{Calm: defective, Limit: "B"}, false},
	} {
		require.Equal(t, c.want, c.is.Reproduced(), "%+v", c.is)
	}
}

// An action that is impossible in the replicas' current state is skipped without stopping
// them.
func TestNotTaken(t *testing.T) {
	group := strings.Replace(head, "replicas: 1", "replicas: 3", 1)
	for _, text := range []string{
		head + "take Boot -> serves, op 0, start 0, end 0: nothing\ntake Boot -> not taken; serves, op 0, start 0, end 0: nothing\n" +
			"take Materialize n=2 append 1 -> not taken; serves, op 0, start 0, end 0: nothing\n" +
			"take StageManifest n=1 -> not taken; serves, op 0, start 0, end 0: nothing\n" +
			"take Answer get k1 -> serves, op 0, start 0, end 0: nothing\n",
		strings.Replace(head, "ordered", "advance", 1) + "take Boot -> serves, op 0, start 0, end 0: nothing\n" +
			"take ListOffsets start=0 end=1 -> serves, op 0, start 0, end 0: nothing\n",
		strings.Replace(head, "ordered", "reset-record", 1) + "take Boot -> serves, op 0, start 0, end 0: nothing\n" +
			"take ResetFrontier g=1 -> serves, op 0, start 0, end 0: nothing\ntake StepFails step=x -> not taken; serves, op 0, start 0, end 0: nothing\n" +
			"take SyncFails step=unlinked -> not taken; serves, op 0, start 0, end 0: nothing\n" +
			"take Recreate -> down\ntake Boot -> serves, op 0, start 0, end 0: nothing\n" +
			"take CommitElsewhere append 1 -> not taken; serves, op 0, start 0, end 0: nothing\n",
		group + "take ProcessCrash r=r2 -> down\ntake ProcessCrash r=r3 -> down\ntake DropOffer r=r1 -> leads, op 0, start 0, end 0: nothing\n" +
			"take Propose n=1 of=r2 step=learner other -> not taken; r1 leads, op 0, committed 0\n",
	} {
		s, err := Parse("f.txt", text)
		require.NoError(t, err)
		require.Empty(t, Play(context.Background(), s, s.Ways()[0], false).Trouble())
	}
}

// A "take" step for a power loss changes the machine's boot ID even if it does not say how much of
// the journal survives. A re-created partition is read under its new incarnation number.
func TestTakeUnderReplicatedPolicies(t *testing.T) {
	const policy = "messages: replicated\nbookmarks: replicated\n\n"
	for _, text := range []string{
		"design: ordered\nreplicas: 3\n" + policy +
			"take PowerLoss r=r2 -> down\ntake Boot r=r2 -> joins, op 0, start 0, end 0: nothing\n",
		"design: reset-record\nreplicas: 1\n" + policy +
			"take Recreate -> down\ntake Boot -> serves, op 0, start 0, end 0: nothing\ntake BeginSequence -> down\n",
	} {
		s, err := Parse("f.txt", "scenario: x\nsays: y\n"+text)
		require.NoError(t, err)
		require.Empty(t, Play(t.Context(), s, s.Ways()[0], false).Trouble())
	}
}

// An invalid "take" step (an action of the specification) is reported with its position in the file.
func TestLedMistakes(t *testing.T) {
	group := strings.Replace(head, "replicas: 1", "replicas: 3", 1)
	for _, c := range []struct{ text, want string }{
		{head + "take -> down\n", "f.txt:6:6: expected a specification action"},
		{head + "take Jump -> down\n", `f.txt:6:6: action "Jump"`},
		{head + "take Materialize n=x append 1 -> down\n", `f.txt:6:18: n "x": must be an integer`},
		{head + "take Materialize n=1 append -> down\n", `f.txt:6:22: op "append": must be one of`},
		{head + "take Materialize n=1 store k1 y 0 -> down\n", `f.txt:6:31: o "y": must be an integer`},
		{group + "take Boot r=r4 -> down\n", `f.txt:6:11: r "r4": must be r1 to r3`},
		{group + "take Boot r=2 -> down\n", `f.txt:6:11: r "2": must be r1 to r3`},
		{group + "take Propose n=1 append 1 me -> down\n", `f.txt:6:18: op "append 1 me": must be one of`},
		{group + "take Answer r=r1 poll k1 first x earliest -> down\n", `f.txt:6:32: max "x": must be an integer`},
		{group + "take Propose n=1 store k1 0 0 bear -> down\n", `f.txt:6:18: op "store k1 0 0 bear": must be one of`},
		{strings.Replace(group, "ordered", "reset-record\nvariant: retry-sync", 1) + "take Boot r=r1 -> down\n", "f.txt:7:1: take cannot be mixed with other steps"},
		{head + "take Materialize n=1 -> down\n", "f.txt:6:6: Materialize requires an op, one of"},
		{head + "take Materialize n=-1 append 1 -> down\n", `f.txt:6:18: n "-1": must be an integer`},
		{head + "take Materialize n=1 store me 0 0 -> down\n", `f.txt:6:28: key "me": must be k followed by a number`},
		{head + "take Materialize n=1 other -> down\n", "f.txt:6:22: op [k |-> other] has no corresponding client request"},
		{head + "take PowerLoss -> down\n", "f.txt:6:6: PowerLoss requires keep="},
		{head + "take Boot r=r1 -> down\n", `f.txt:6:11: r "r1": a single-replica scenario`},
		{group + "take Propose n=1 -> down\n", "f.txt:6:6: Propose requires an op, one of"},
		{group + "take Materialize n=1 -> down\n", "f.txt:6:6: Materialize requires r="},
		{group + "take Answer r=r1 -> down\n", "f.txt:6:6: Answer requires a read, one of [get list poll]"},
		{group + "take Answer r=r1 poll k1 soon 3 earliest -> down\n", "f.txt:6:18: read "},
		{group + "take Propose n=1 of=r4 step=learner other -> down\n", `f.txt:6:18: of "r4": must be r1 to r3`},
		{strings.Replace(group, "ordered", "reset-record", 1) + "take ProcessCrash r=r1 -> down\n", "f.txt:6:6: ProcessCrash requires s="},
		{strings.Replace(group, "ordered", "reset-record", 1) + "take DropOffer r=r1 -> down\n", `f.txt:6:6: action "DropOffer"`},
		{group + "take Serve -> down\n", `f.txt:6:6: action "Serve"`},
		{head + "take Boot -> down\nlatest -> 0\n", "f.txt:7:1: take cannot be mixed with other steps"},
	} {
		_, err := Parse("f.txt", c.text)
		require.ErrorContains(t, err, c.want)
	}
}
