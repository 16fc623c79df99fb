package models

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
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

// withMirroredText returns a copy of the modules in dir in which the sides of a failed comparison are exchanged.
// It returns "" if the failure is no comparison that can be mirrored.
func withMirroredText(t *testing.T, dir string, f *tlc.Failure) string {
	c, src := f.Conditions[0], newSources([]string{dir})
	if mirrorOf[c.Relation] == "" {
		return ""
	}
	edited := t.TempDir()
	require.NoError(t, os.CopyFS(edited, os.DirFS(dir)))
	lines := strings.Split(src.text(c.Span.Module), "\n")
	line := &lines[c.Span.From.Line-1]
	mirrored := fmt.Sprintf("(%s %s %s)", src.expression(c.Operands[1].Span), mirrorOf[c.Relation], src.expression(c.Operands[0].Span))
	*line = (*line)[:c.Span.From.Column-1] + mirrored + (*line)[c.Span.To.Column:]
	writeFile(t, filepath.Join(edited, c.Span.Module+".tla"), strings.Join(lines, "\n"))
	return edited
}

func TestHarm(t *testing.T) {
	suite.Integration(t)
	tool := sharedTLC(t)
	for _, c := range []struct{ config, want string }{
		{"INVARIANT Room", "box[i].n is 2, but must be below 2, for i = 1"},
		{"INVARIANT Tagged", "i is 1 and the tag of box 1 is none; the property requires that they are equal"},
		{"INVARIANT Typed", "box[1].n is 2, but must be in 0..1"},
		{"INVARIANT Few", "moved is {2}, but must be a subset of {1}"},
		{"INVARIANT Moved", "moved is {}, but must include {1, 2} (from the set of boxes)"},
		{"INVARIANT Behind", "box[2].n is 0 and box[1].n is 1; the property requires that the first is at least the second"},
		{"INVARIANT Counted", "box[2].n is 0, but must be at least 1 (the number of puts into box 1)"},
		{"INVARIANT Alike", "it is true that moved # {}, but false that box[2].n > 0"},
		{"INVARIANT Second", `it is false that \E i \in DOMAIN box : box[i].n = 0; the set of boxes is {1, 2}`},
		{"INVARIANT NeverFull", "box[1].n is 2"},
		{"INVARIANT Op", `[k |-> "purge", g |-> box[1].n] is purge(generation=1), but must be other than purge(generation=1) (Purge)`},
		{"PROPERTY Falls", "box[1].n rose from 0 to 1, but must not rise"},
		{"INVARIANT Either", "box[1].n is 1, but must be 0; alternatively, moved is {1}, but must include 2"},
		{"INVARIANT Same", "box[1] and box[2] differ (n is 1 in the first and 0 in the second); the property requires that they are equal"},
		{"INVARIANT Begun", "box[1].n is 0, but must be at least 1"},
		{"INVARIANT Apart", "box[1].n is 2, but must be at most 1"},
		{"INVARIANT CanPut", "no required step is possible: in Put, box[i].n is 2, but must be below 2, for i = 1"},
		{"INVARIANT Some", `it is false that \E i \in moved : i > 0; moved is {}`},
		{"PROPERTY Frozen", "moved changed from {} to {1}, but must not change"},
		{"PROPERTIES Rises Counts", "count' is 2, but must be 1 (count + 1)"},
		{"PROPERTY Overflow", "box[1].n = 3 never holds from step 2 on: after step 5, box[1].n is 2, but must be 3"},
		{"PROPERTIES Rises Settles", "(box[2].n = 0) never comes to hold permanently: after step 5, box[2].n is 2, but must be 0"},
	} {
		o := checkShelf(t, tool, shelfDir, c.config)
		words := strings.Fields(c.config)
		require.Equal(t, words[len(words)-1], o.Got())
		assert.Equal(t, c.want, o.Harm.Summary(), c.config)
		if dir := withMirroredText(t, shelfDir, o.Result.Failure); dir != "" && o.Harm.Never == "" {
			assert.Equal(t, c.want, checkShelf(t, tool, dir, c.config).Harm.Summary(), "mirrored: %s", c.config)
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
		{"random-ordered-transfer-group", "TransferGroup.tla", "![r] = pull[r].f]",
			`![r] = [pull[r].f EXCEPT !.segs = [j \in DOMAIN @ |-> IF j <= Len(rep[r].segs) /\ rep[r].segs[j].base = @[j].base /\ rep[r].segs[j].n = @[j].n THEN rep[r].segs[j] ELSE @[j]]]]`,
			`the generation of message m\d+, which replica \d shows at offset \d+, is \d and the generation of replica \d is \d;`, true},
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
			require.True(t, strings.Contains(code, match[2]), "%s: %s", module, match[0])
			terms++
		}
	}
	require.NotZero(t, terms)
}
