package models

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/tlc"
)

// checkOwn checks a user's model against the specification in dir.
func checkOwn(t *testing.T, tool tlc.Tool, dir, cfg string) Outcome {
	m, err := FromFile(dir, nil, cfg, "")
	require.NoError(t, err)
	outcomes, err := CheckAgainst(t.Context(), tool, dir, []Model{m}, Options{Dir: dir, Jobs: 1}, func(Outcome) {})
	require.NoError(t, err)
	return outcomes[0]
}

// The module Queue passes as it is. Each edit of it or of its configuration gives exactly the listed problems if the
// module Counter, which it imports, is built in. Otherwise the verdict is TLC's, and the notes give no advice.
func TestOrdinaryModule(t *testing.T) {
	suite.Integration(t)
	tool, withCounter := sharedTLC(t), t.TempDir()
	require.NoError(t, os.CopyFS(withCounter, os.DirFS(tankDir)))
	counter, err := os.ReadFile("testdata/queue/Counter.tla")
	require.NoError(t, err)
	writeFile(t, filepath.Join(withCounter, "Counter.tla"), string(counter))
	for _, c := range []struct {
		name        string
		module, cfg []string // pairs of old and new text
		problems    []string
		notes, hint string
	}{
		{name: "correct", notes: `checked FairSpec against TypeOK, InOrder, Remembered, AlwaysForward, Drains, Refines
Queue!Produce: no model evaluates Queue.tla:16 (end' = 0)
Queue!Retry: the step at Queue.tla:21 is taken, but never changes the state
Queue!Termination: no model checks this property, which the PlusCal translator adds
Queue!TypeOK: no model evaluates Queue.tla:35 (end = -1)
Queue!WrongSpec: no model checks this specification`},
		{
			name: "steps",
			module: []string{
				"Retry(c) ==", "Retry(c) == UNCHANGED offsets /\\", "Next == ", "Lost == end' = 0 /\\ UNCHANGED <<start, asked>>\n" +
					"Late == end > Max /\\ Lost\nSpare == end > Max /\\ Lost\nForgotten == start' = 0 /\\ UNCHANGED <<end, asked>>\n" +
					"Next == Late \\/ Spare \\/ (end < 0 /\\ Produce) \\/ ", "WF_vars(Progress)", "WF_vars(Progress) /\\ WF_vars(Forgotten)",
			},
			cfg: []string{"SPECIFICATION FairSpec", "\\* OMITS Spare: it needs a larger log.\nSPECIFICATION FairSpec", "AlwaysForward Drains", "AlwaysForward\n\\* OMITS Drains: slow.\n"},
			problems: []string{
				"no model takes or checks the action Queue!Forgotten, at Queue.tla:27: add it to the next-state action of FairSpec",
				"no model takes the step Queue!Late, at Queue.tla:25: check its guard, its UNCHANGED and the bounds, or add `\\* OMITS Late: reason` to Queue.cfg",
				"no model takes the step of Queue!Next at Queue.tla:28 (end < 0 /\\ Produce)",
				"no model takes the step Queue!Retry, at Queue.tla:21",
			},
		},
		{
			name:   "properties",
			module: []string{"asked[c] > 0 =>", "asked[c] > Max =>", "Waiting ~>", "start > end ~> Waiting \\/", "\nSafe ==", "\nLater == TRUE\nSmall == end <= Max\nSafe =="},
			cfg:    []string{"TypeOK InOrder Remembered", "Remembered Later CONSTRAINT InOrder", "AlwaysForward", "TypeOK"},
			problems: []string{
				"no model checks Queue!AlwaysForward, at Queue.tla:43: add `PROPERTY AlwaysForward`",
				"Queue!Drains is vacuous, because no state satisfies its premise Queue.tla:45 (start > end)",
				"no model checks Queue!Inv, at Queue.tla:38: add `INVARIANT Inv`",
				"Queue!Later, at Queue.tla:39, is vacuous, because it only says TRUE",
				"Queue!Remembered is vacuous, because no state meets the conditions for Queue.tla:37 (asked[c] <= start)",
				"no model checks Queue!Safe",
				"no model checks Queue!Small",
				"TLC checks TypeOK only in the initial state, because it is a state predicate under PROPERTY: write `INVARIANT TypeOK` in Queue.cfg",
			},
		},
		{
			name:     "a variable changes while it is UNCHANGED",
			module:   []string{"Next == Produce", "Next == (end' = end + 1 /\\ UNCHANGED vars) \\/ Produce"},
			problems: []string{"no model takes the step of Queue!Next", "TLC skips the steps that change end while it is UNCHANGED: take it out of Queue.tla:24 (UNCHANGED vars)"},
		},
		{name: "no initial state", module: []string{"end = 0 /\\ asked", "end \\in {} /\\ asked"}, cfg: []string{"Drains", ""}, problems: []string{"the model has no initial state"}},
		{name: "deadlock", module: []string{"Finished \\/ ", "", " \\/ Retry(c)", ""}, problems: []string{"violated: Deadlock"}, hint: "add `CHECK_DEADLOCK FALSE` to Queue.cfg"},
		{name: "no fairness", cfg: []string{"FairSpec", "Spec"}, problems: []string{"violated: Drains"}, hint: "the specification Spec has no fairness"},
		{name: "too little fairness", module: []string{"WF_vars(Delete(c))", "WF_vars(Retry(c))"}, problems: []string{"violated: Drains"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			require.NoError(t, os.CopyFS(dir, os.DirFS("testdata/queue")))
			for file, edits := range map[string][]string{"Queue.tla": c.module, "Queue.cfg": c.cfg} {
				for i := 0; i < len(edits); i += 2 {
					replaceIn(t, filepath.Join(dir, file), edits[i], edits[i+1])
				}
			}
			o := checkOwn(t, tool, withCounter, filepath.Join(dir, "Queue.cfg"))
			if c.problems == nil {
				require.Equal(t, tlc.Pass, o.Verdict, o.Problem)
				require.Equal(t, c.notes, o.Notes)
				return
			}
			require.NotEqual(t, tlc.Pass, o.Verdict)
			problems := strings.Split(o.Problem, "; ")
			require.Len(t, problems, len(c.problems), strings.Join(problems, "\n"))
			for i, want := range c.problems {
				assert.Contains(t, problems[i], want)
			}
			if o.Harm != nil {
				require.Contains(t, o.Harm.Hint, c.hint)
				require.Equal(t, c.hint == "", o.Harm.Hint == "", o.Harm.Hint)
				return
			}
			outside := checkOwn(t, tool, absolute(t, tankDir), filepath.Join(dir, "Queue.cfg"))
			if c.name == "no initial state" {
				require.Equal(t, o.Problem, outside.Problem)
				require.Equal(t, tlc.Undecided, outside.Verdict)
				return
			}
			require.Equal(t, tlc.Pass, outside.Verdict, outside.Problem)
			require.NotContains(t, outside.Notes, "`")
			for _, problem := range c.problems {
				fact, _, _ := strings.Cut(problem, ": ")
				assert.Contains(t, "\n"+outside.Notes, "\n"+fact)
			}
		})
	}
}

func absolute(t *testing.T, path string) string {
	path, err := filepath.Abs(path)
	require.NoError(t, err)
	return path
}

// A built-in action may be disabled by the bounds, or missing from the next-state action.
func TestPassNamesWhatItLeavesOfTheDesign(t *testing.T) {
	suite.Integration(t)
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "Few.tla"), `---- MODULE Few ----
EXTENDS DeleteRecords
FewNext == \/ \E s \in Servers, p \in Parts : Fence(s, p) \/ Begin(s, p) \/ Lock(s, p) \/ Rollback(s, p) \/ Produce(s, p, 1)
           \/ \E id \in Ids : RequestDelete \/ DeleteTopic(id) \/ (CreateTopic(id) /\ UNCHANGED seen)
Monotone == [][Forward /\ NoDeletedRecord]_vars
====`)
	cfg := writeFile(t, filepath.Join(dir, "Few.cfg"), `INIT Init NEXT FewNext CHECK_DEADLOCK FALSE
CONSTANTS Ids = {0} Parts = {0} Servers = {1} Offsets = {0, 1}
INVARIANTS Exact DeletesExactly NoOldRecord OffsetUnique NoSkippedMessage PROPERTY Monotone`)
	o := checkOwn(t, sharedTLC(t), absolute(t, specDir), cfg)
	require.Equal(t, tlc.Pass, o.Verdict, o.Problem)
	require.Contains(t, o.Notes, "built-in actions that it never takes: MoveStart, Sweep, CreateTopic, Resume, Fetch, CommitOffset\n")
	require.True(t, strings.HasSuffix(o.Notes, "built-in guarantees that it does not check: NoFreshLoss, NoHoldAndWait, OnlyDeletionRemoves"), o.Notes)
}
