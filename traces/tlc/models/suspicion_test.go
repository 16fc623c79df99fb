package models

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/tlc"
)

// TLC 2.18 passes each of these outside models as it is written.
func TestOutsideModelPassesOnlyWithoutACounterexample(t *testing.T) {
	suite.Integration(t)
	tool, dir := sharedTLC(t), t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS("testdata/hidden")))
	for _, c := range []struct {
		module, config string
		want           tlc.Verdict
		text           string
	}{
		{"Served", "INIT NoInit NEXT Next INVARIANT NeverServed", tlc.Undecided, "no initial state"},
		{"Served", "SPECIFICATION Spec PROPERTY NeverServed", tlc.Undecided, "false after step 2: write `INVARIANT NeverServed`"},
		{"Served", "INIT Init NEXT Next PROPERTY NeverServed VIEW View", tlc.Undecided, "false after step 2"},
		{"Served", "SPECIFICATION Spec PROPERTY Both", tlc.Undecided, "write `[]NeverServed`"},
		{"Served", "SPECIFICATION Spec PROPERTY PurgedFirst", tlc.Pass, "but it holds in every state"},
		{"Served", "SPECIFICATION Spec PROPERTY NeverServed\n\\* OMITS NeverServed: only at first.", tlc.Pass, ""},
		{"Served", "INIT Init NEXT Next INVARIANT NeverServed VIEW View", tlc.Fail, "servers added to its VIEW"},
		{"Served", "INIT Init NEXT Next INVARIANT PurgedFirst VIEW View", tlc.Pass, "it also passes when"},
		{"Served", "INIT Init NEXT Next INVARIANT NotByB SYMMETRY Swap", tlc.Fail, "without its SYMMETRY"},
		{"Store", "INIT Init NEXT Next INVARIANT CanSelect", tlc.Fail, "SelectSeq defined in TLA+"},
		{"Store", "INIT Init NEXT Next INVARIANT CanSort", tlc.Fail, "SortSeq defined in TLA+"},
		{"Store", "INIT Init NEXT Next INVARIANT CanCount", tlc.Fail, "BagOfAll defined in TLA+"},
		{"Store", "SPECIFICATION Spec PROPERTY Moves", tlc.Fail, "violated: Moves"},
	} {
		cfg := c.config + "\nCHECK_DEADLOCK FALSE"
		if c.module == "Served" {
			cfg += " CONSTANTS a = a b = b"
		}
		o := checkOwn(t, tool, absolute(t, tankDir), writeFile(t, filepath.Join(dir, c.module+".cfg"), cfg))
		assert.Equal(t, c.want, o.Verdict, "%s: %s", c.config, o.Problem)
		assert.Contains(t, o.Problem+o.Notes, c.text, c.config)
	}

	o := checkOwn(t, tool, absolute(t, tankDir), writeFile(t, filepath.Join(dir, "Store.cfg"), "INIT Init NEXT Next INVARIANT Correct"))
	assert.Equal(t, tlc.Pass, o.Verdict, "the operators in TLA+ give the values of TLC's: %s", o.Problem)
}

// Each of these models passes as it is written, and the search that must confirm that has no end.
func TestUnfinishedSearchIsNoPass(t *testing.T) {
	suite.Integration(t)
	defer func(limit time.Duration) { searchTime = limit }(searchTime)
	searchTime = 0
	tool, dir := sharedTLC(t), t.TempDir()
	writeFile(t, filepath.Join(dir, "Log.tla"), `---- MODULE Log ----
EXTENDS Naturals
VARIABLES appends, purged
Init == appends = 0 /\ purged = FALSE
Next == appends' = appends + 1 /\ purged' \in BOOLEAN
Small == appends < 2000000000
Seen == purged \in BOOLEAN /\ appends >= 0
View == purged
====`)
	for cfg, want := range map[string]string{
		"INVARIANT Small": "its VIEW or SYMMETRY may hide a violation, and the search for one did not finish",
		"PROPERTY Seen":   "did not finish",
	} {
		o := checkOwn(t, tool, absolute(t, tankDir), writeFile(t, filepath.Join(dir, "Log.cfg"), "INIT Init NEXT Next VIEW View "+cfg))
		assert.Equal(t, ExpectPass, o.Got(), cfg)
		assert.Equal(t, tlc.Undecided, o.Verdict, cfg)
		assert.Contains(t, o.Problem, want, cfg)
	}
}

// TLC notices its limit only if it reports its progress at the right moment, so this test has its message.
func TestSearchThatEndsAtTheDepthLimitShowsNoFault(t *testing.T) {
	for message, want := range map[string]bool{
		"Attempted to apply Tail to the empty sequence.": true,
		"The specification contains one or more behaviors with 65536 or more states, but TLC can only handle behaviors of length up to 65535 states.": false,
	} {
		assert.Equal(t, want, showsFault(Outcome{Verdict: tlc.Undecided, Result: &tlc.Result{Reason: message, Errors: []string{message}}}), message)
	}
}

// TLC passes the model, and stops with an error when it evaluates the predicate in the second state.
func TestFailedSearchIsNoPass(t *testing.T) {
	suite.Integration(t)
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "Log.tla"), `---- MODULE Log ----
EXTENDS Sequences
VARIABLE log
Init == log = <<1>>
Next == log' = <<>>
First == log[1] = 1
====`)
	o := checkOwn(t, sharedTLC(t), absolute(t, tankDir), writeFile(t, filepath.Join(dir, "Log.cfg"), "INIT Init NEXT Next PROPERTY First"))
	assert.Equal(t, tlc.Undecided, o.Verdict)
	assert.Contains(t, o.Problem, "the search of the other states did not finish")
}

func TestFailedReviewIsNoPass(t *testing.T) {
	crash := errors.New("the JVM crashed")
	for err, want := range map[error]tlc.Verdict{
		crash:                                    tlc.Undecided,
		fmt.Errorf("marks: %w", noteOnly{crash}): tlc.Pass,
	} {
		var review Review
		review.addError(t.Context(), err)
		o := Outcome{Model: Model{Expect: ExpectPass}, Verdict: tlc.Pass}
		o.apply(review, nil)
		assert.Equal(t, want, o.Verdict, err)
		assert.Contains(t, o.Problem+o.Notes, crash.Error())
	}
}
