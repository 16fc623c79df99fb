package models

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/suite"
	"purgelab/traces/tlc"
)

func sharedTLC(t *testing.T) tlc.Tool {
	tool, release := findTLC(t).Shared()
	t.Cleanup(release)
	return tool
}

// checkShelf checks the module Shelf in dir, with the given lines in its configuration.
func checkShelf(t *testing.T, tool tlc.Tool, dir, config string) Outcome {
	cfg := filepath.Join(t.TempDir(), "Shelf.cfg")
	require.NoError(t, os.WriteFile(cfg, []byte("SPECIFICATION Spec CHECK_DEADLOCK FALSE\n"+config), 0o666))
	o := checkOne(t.Context(), tool, Model{Module: "Shelf.tla", Cfg: cfg, Mode: "check", Expect: ExpectPass, Seconds: 1}, Options{Dir: dir})
	require.Equal(t, tlc.Fail, o.Verdict, "%s: %s", config, o.Problem)
	return o
}

const shelfDir = "testdata/shelf"

func TestHarm(t *testing.T) {
	tool := sharedTLC(t)
	for _, c := range []struct{ config, want string }{
		{"INVARIANT Room", "box[i].n is 2, but must be below 2, for i = 1"},
		{"INVARIANT Tagged", "the tag of box 1 is none, but must be 1 (i)"},
		{"INVARIANT Typed", "box[1].n is 2, but must be in 0..1"},
		{"INVARIANT Few", "moved is {2}, but must be a subset of {1}"},
		{"INVARIANT Moved", "moved is {}, but must include {1, 2}, from DOMAIN box"},
		{"INVARIANT Either", "box[1].n is 1, but must be 0; alternatively, moved is {1}, but must include 2"},
		{"INVARIANT Same", "in box[1], n is 1, but must be 0 (box[2])"},
		{"INVARIANT Begun", "box[1].n is 0, but must be at least 1"},
		{"INVARIANT Apart", "box[1].n is 2, but must be at most 1"},
		{"INVARIANT CanPut", "no required step is possible: in Put, box[i].n is 2, but must be below 2, for i = 1"},
		{"INVARIANT Some", "moved is empty, but must have a matching element"},
		{"PROPERTY Frozen", "the new value of moved is {1}, but must be {} (its value before the step)"},
		{"PROPERTIES Rises Counts", "count' is 2, but must be 1 (count + 1)"},
		{"PROPERTY Overflow", "box[1].n = 3 never holds from step 2 on: after step 5, box[1].n is 2, but must be 3"},
		{"PROPERTIES Rises Settles", "(box[2].n = 0) never comes to hold permanently: after step 5, box[2].n is 2, but must be 0"},
	} {
		o := checkShelf(t, tool, shelfDir, c.config)
		words := strings.Fields(c.config)
		require.Equal(t, words[len(words)-1], o.Got())
		if got := o.Harm.Summary(); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", c.config, got, c.want)
		}
	}

	o := checkShelf(t, tool, shelfDir, "INVARIANT Both")
	require.Equal(t, &Harm{Property: "Both", Parts: []FailedPart{{
		Expression: "box[i].n < 2", Location: "Shelf.tla:13", Definitions: []string{"Both", "Room"}, Statement: "Room: No box is full.",
		Actual: "2", Expected: "below 2", Sentence: "box[i].n is 2, but must be below 2, for i = 1",
	}}}, o.Harm)
	require.Contains(t, tlc.Table(o.Result.Trace), "Put(i=1)", "TLC itself calls the step Next")

	// The sentence follows an edit of the condition, although the comment that words its operand stays.
	edited := t.TempDir()
	require.NoError(t, os.CopyFS(edited, os.DirFS(shelfDir)))
	replaceIn(t, filepath.Join(edited, "Shelf.tla"), "box[i].tag = i", "box[i].tag > 7")
	require.Equal(t, "the tag of box 1 is none, but must be above 7", checkShelf(t, tool, edited, "INVARIANT Tagged").Harm.Summary())
}

// Wrong rules in the real specification, which the steps of their counterexamples do not show.
func TestHarmOfWrongRules(t *testing.T) {
	suite.Integration(t)
	tool := sharedTLC(t)
	const snapshot = "!.seen = SentSessions(f), !.applied = n"
	for _, c := range []struct {
		model, file, old, new, want string
		slow                        bool
	}{
		{"random-ordered-transfer-group", "TransferGroup.tla", snapshot, snapshot + ", !.settled = f.gen",
			`the highest purge that the replica has applied or refused is \d, but must be \d \(the contract's after op \d+\)`, false},
		{"delete-records-fencing", "DeleteRecords.tla", "![s][p] = row[p].marks", "![s][p] = IF @.end = Latest(p) THEN @ ELSE row[p].marks",
			`in the cache of server \d, which owns partition 0, start is 0, but must be 1`, false},
		{"random-ordered-transfer-group", "TransferGroup.tla", "![r] = pull[r].f]",
			`![r] = [pull[r].f EXCEPT !.segs = [j \in DOMAIN @ |-> IF j <= Len(rep[r].segs) /\ rep[r].segs[j].base = @[j].base /\ rep[r].segs[j].n = @[j].n THEN rep[r].segs[j] ELSE @[j]]]]`,
			`the generation of message m\d+, which replica \d shows at offset \d+, is \d, but must be \d`, true},
		{"in-place-transfer-liveness", "TransferGroup.tla", `/\ n > 0`, `/\ n > 0 /\ rep[s].end > 0`,
			`never comes to hold permanently: after step \d+, the applied op of replica 1 is \d, but must be 2`, true},
	} {
		if c.slow && !suite.Exhaustive() {
			continue
		}
		o := checkOne(t.Context(), tool, modelNamed(t, c.model).Uncounted(), Options{Dir: editedSpec(t, c.file, c.old, c.new)})
		require.Regexp(t, c.want, o.Harm.Summary(), o.Problem)
		require.NotEmpty(t, o.Harm.Statement)
	}
}

// A TERM comment whose expression has left its module would never be used.
func TestTermsOccurInTheirModules(t *testing.T) {
	src, terms := newSources([]string{specDir}), 0
	for module := range src.files {
		code := strings.Join(strings.Fields(blankComments(src.text(module))), " ")
		for _, match := range reTerm.FindAllStringSubmatch(src.text(module), -1) {
			require.True(t, strings.Contains(code, match[1]), "%s: %s", module, match[0])
			terms++
		}
	}
	require.NotZero(t, terms)
}
