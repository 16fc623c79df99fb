package main

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/invariant"
	"purgelab/linearizability/verdict"
)

var evidenceLines = flag.Int("evidence", 60, "number of commands of the guarantee matrix to run; 0: all")

// evidence is a command that the guarantee matrix cites to show that a property is violated.
type evidence struct{ property, command string }

var (
	evidenceOf  = regexp.MustCompile(`^<a id="e\d+"></a>\*\*\d+\*\* (\w+)$`)
	evidenceRun = regexp.MustCompile("^\\* [a-z-]+, `purgelab (run [^`]+)`:")
)

func readEvidence(page string) (out []evidence) {
	property := ""
	for line := range strings.Lines(page) {
		line = strings.TrimSpace(line)
		if f := evidenceOf.FindStringSubmatch(line); f != nil {
			property = f[1]
		}
		if f := evidenceRun.FindStringSubmatch(line); f != nil {
			out = append(out, evidence{property, f[1]})
		}
	}
	return out
}

// reproduces runs the command and reports whether it violates the property, also if the policy gives that up.
func (e evidence) reproduces(t *testing.T) bool {
	var out bytes.Buffer
	execute(context.Background(), append(strings.Fields(e.command), "--json"), &out, io.Discard)
	var rec run.Record
	require.NoError(t, json.Unmarshal(out.Bytes(), &rec), "%s", e.command)
	for _, x := range rec.Results {
		if x.Property == e.property {
			return x.Verdict == verdict.Fail
		}
	}
	return slices.ContainsFunc(rec.Waived, func(v invariant.Violation) bool { return v.Property == e.property })
}

// TestEvidence renders the embedded guarantee matrix outside the checkout, and runs a sample of the
// commands that it cites. Each must violate the property for which it is cited.
func TestEvidence(t *testing.T) {
	suite.Integration(t)
	t.Chdir(t.TempDir())
	require.Equal(t, exitPass, execute(context.Background(), []string{"matrix", "--embedded", "--out", "out/matrix.md"}, io.Discard, io.Discard))
	page, err := os.ReadFile("out/matrix.md")
	require.NoError(t, err)
	list := readEvidence(string(page))
	require.Greater(t, len(list), 100)
	n := len(list)
	if *evidenceLines > 0 {
		n = min(n, *evidenceLines)
	}
	if !suite.Exhaustive() {
		n = min(n, 12)
	}
	for i := range n {
		e := list[i*len(list)/n]
		require.True(t, e.reproduces(t), "purgelab %s does not violate %s: the embedded matrix is stale, run make matrix", e.command, e.property)
	}
	require.False(t, evidence{list[0].property, "run --seed 1 --ops 40"}.reproduces(t), "a run in which it holds")
}
