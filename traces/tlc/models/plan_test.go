package models

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/tlc"
)

const tankDir = "testdata/tank"

// checkEdit checks an edited copy of the tank, and returns one line for each finding.
func checkEdit(t *testing.T, tool tlc.Tool, dir, cache string) (lines []string) {
	edit, err := ReadEdit(tankDir, dir)
	require.NoError(t, err)
	require.False(t, edit.Empty())
	plan, err := edit.Plan(t.Context(), tool, "smoke")
	require.NoError(t, err)
	for _, c := range plan.Changes {
		lines = append(lines, c.How+" "+c.Name)
	}
	o, passed := Options{Jobs: 1}, true
	outcomes := plan.Check(t.Context(), tool, o, func(o Outcome) {
		lines = append(lines, oneLine(fmt.Sprintf("%s: %s %.52s", o.Model.Name, o.Verdict, o.Problem)))
		passed = passed && o.Verdict == tlc.Pass
		if o.Verdict == tlc.Undecided {
			lines = append(lines, fmt.Sprint(len(o.Result.Trace), " states"))
		}
	})
	if !passed {
		return lines
	}
	reaches, err := plan.Reach(t.Context(), tool, o, outcomes, nil)
	require.NoError(t, err)
	for _, r := range reaches {
		lines = append(lines, oneLine(fmt.Sprintln(r.Name, r.Reached, r.Steps, r.Note)))
	}
	disabled, err := plan.Disabled(t.Context(), tool, o, outcomes, cache)
	require.NoError(t, err)
	for _, d := range disabled {
		lines = append(lines, fmt.Sprint("disabled ", d))
	}
	return lines
}

func TestEdits(t *testing.T) {
	suite.Integration(t)
	tool, cache := findTLC(t), t.TempDir()
	for i, c := range []struct {
		name, file string
		edits      []string // pairs of old and new text
		want       []string
	}{
		{"harmful, in a LET", "Tank.tla", []string{"Double(n - 1)", "Double(n - 1) + 1"},
			[]string{"changed Tank!Double", "tank: fail violated: InRange"}},
		{"layout", "Tank.tla", []string{"level < Capacity", "level\n  < (* full *) Capacity"}, nil},
		{"outside the definitions", "Tank.tla", []string{"Sequences", "Sequences, TLC"},
			[]string{"changed Tank", "defect: pass", "witness: pass", "tank: pass", "Tank true 0 used by defect"}},
		{"in a LAMBDA", "Tank.tla", []string{": Whole(n)", ": ~Whole(n)"},
			[]string{"changed Tank!Always", "tank: pass", "witness: fail expected NeverFull to be violated, got pass"}},
		{"used only by a LAMBDA", "Tank.tla", []string{`n \in Int`, `n \in Nat`},
			[]string{"changed Tank!Whole", "tank: pass", "witness: pass", "Tank!Whole true 0 evaluated in tank"}},
		{"branches are never evaluated", "Tank.tla",
			[]string{
				"level + 1", "CASE level < 5 -> level + 1 [] OTHER -> 7", "level > 0", `level > 0 /\ \A n \in 5 .. level : n = 8`,
				"level - 1", "LET spare == 9 IN level - 1", "value <- level", "value <- IF level < 5 THEN level ELSE 0",
			},
			[]string{
				"changed Tank!Fill", "changed Tank!Limits", "changed Tank!Lower", "changed Tank!MayDrain", "defect: pass", "tank: pass", "witness: pass",
				"Tank!Fill false 2 no model evaluates Tank.tla:20 (7)", "Tank!Limits false 0 no model evaluates Tank.tla:6 (0)",
				"Tank!Lower false 0 no model evaluates Tank.tla:14 (9)", "Tank!MayDrain false 0 no model evaluates Tank.tla:15 (n = 8)",
			}},
		{"harmless, but partly unreached", "Tank.tla",
			[]string{"level + 1", "1 + level", "level - 1", "\t-1 + level", "level - 2", "level - 3", "== TRUE", "== FALSE"},
			[]string{
				"changed Tank!Fill", "changed Tank!Leak", "changed Tank!Lower", "changed Tank!Replaced", "tank: pass", "witness: pass",
				"Tank!Fill true 2", "Tank!Leak false 0 no model evaluates Tank.tla:13 (level - 3)", "Tank!Lower true 0 evaluated in tank",
				"Tank!Replaced false 0 no model uses it, or the configurations replace it",
			}},
		{"an action is never taken", "Tank.tla", []string{"ELSE Lower", "ELSE Lower\n         /\\ level > 2"},
			[]string{"changed Tank!Drain", "tank: pass", "witness: pass", "Tank!Drain false 0 no model takes this action", "disabled Tank!Drain: never taken in tank, but 2 times without the change"}},
		{"a guard disables an action", "Tank.tla", []string{"level > 0", "level > 2"},
			[]string{"changed Tank!MayDrain", "tank: pass", "witness: pass", "Tank!MayDrain true 0 evaluated in tank", "disabled Tank!Drain: never taken in tank, but 2 times without the change"}},
		{"a witness is lost", "Tank.tla", []string{"Double(1)", "1"},
			[]string{"changed Tank!Capacity", "tank: pass", "witness: fail expected NeverFull to be violated, got pass"}},
		{"a property is weakened", "Limits.tla", []string{"0 .. 2", "Int"},
			[]string{"changed Limits!InRange", "defect: fail expected InRange to be violated, got pass"}},
		{"an instance hides a variable", "Tank.tla", []string{"value <- level", "value <- level - level"},
			[]string{"changed Tank!Limits", "defect: fail expected InRange to be violated, got pass"}},
		{"an expression has no value", "Tank.tla", []string{"level - 1", "<<0>>[level]"},
			[]string{"changed Tank!Lower", "tank: undecided TLC cannot evaluate Tank!Lower, at Tank.tla:14 (Lowe", "3 states"}},
		{"a configuration", "tank.cfg", []string{"InRange", "NeverFull"}, []string{"tank: fail violated: NeverFull"}},
		{"an unlisted configuration", "manifest.json", []string{`"full.cfg","mode":"check","expect":"NeverFull"`, `"leaky.cfg","mode":"check","expect":"InRange"`},
			[]string{"full.cfg: fail violated: NeverFull"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			if i > 0 {
				suite.Nightly(t)
			}
			dir := t.TempDir()
			require.NoError(t, os.CopyFS(dir, os.DirFS(tankDir)))
			for j := 0; j < len(c.edits); j += 2 {
				replaceIn(t, filepath.Join(dir, c.file), c.edits[j], c.edits[j+1])
			}
			require.Equal(t, c.want, checkEdit(t, tool, dir, cache))
		})
	}
}

func TestModelOfUnknownSizeWaitsAsLongAsItHasRun(t *testing.T) {
	queue := []turn{{Model: Model{Seconds: 5}}, {Model: Model{Seconds: 20}}, {Model: Model{Seconds: 30}}}
	require.Equal(t, 2, placeAfter(queue, firstAttempt))
	require.Equal(t, 3, placeAfter(queue, attemptGrowth*firstAttempt))
}
