package main

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/minimize"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/verdict"
)

// violates executes a "purgelab run" command and reports whether it violates the property.
func violates(t *testing.T, command, property string) bool {
	args, ok := strings.CutPrefix(command, "purgelab ")
	require.True(t, ok, command)
	var out bytes.Buffer
	execute(context.Background(), append(strings.Fields(args), "--json"), &out, io.Discard)
	var rec run.Record
	require.NoError(t, json.Unmarshal(out.Bytes(), &rec), command)
	return slices.ContainsFunc(rec.Results, func(x verdict.Result) bool { return x.Property == property && x.Verdict == verdict.Fail })
}

// minimizedRuns is the directory with one minimized failing run per defect. The Markdown file of the
// same name lists them in a table.
const minimizedRuns = "linearizability/minimize/testdata/defects"

// TestSmallRuns repeats the stored minimized runs, outside the nightly suite every fourth. Each must violate its
// property only with its defect enabled, and be as small as the table of those runs says.
func TestSmallRuns(t *testing.T) {
	t.Chdir("../..")
	page, err := os.ReadFile(minimizedRuns + ".md")
	require.NoError(t, err)
	rows := minimize.Read(string(page))
	require.Greater(t, len(rows), 50)
	for i, r := range rows {
		require.NotEmpty(t, r.Replay, r.Defect)
		if !suite.Exhaustive() && i%4 != 0 {
			continue
		}
		t.Run(r.Defect, func(t *testing.T) {
			t.Parallel()
			anew := "to regenerate it: purgelab minimize --force --defects " + minimizedRuns + ".md " + r.Defect
			require.Contains(t, r.Replay, " --defect "+r.Defect)
			require.True(t, violates(t, r.Replay, r.Property), "%s: %s holds: %s", r.Replay, r.Property, anew)
			right := strings.Replace(r.Replay, " --defect "+r.Defect, "", 1)
			require.False(t, violates(t, right, r.Property), "%s: %s is violated without the defect: %s", right, r.Property, anew)

			dir := filepath.Join(minimizedRuns, r.Defect)
			script, err := os.ReadFile(filepath.Join(dir, run.ScriptFile))
			require.NoError(t, err)
			require.Equal(t, r.Ops, bytes.Count(script, []byte("\n")))
			require.Equal(t, r.Faults, strike(t, filepath.Join(dir, run.PlanFile)))
		})
	}
	dirs, err := os.ReadDir(minimizedRuns)
	require.NoError(t, err)
	require.Len(t, dirs, len(rows), "one directory per command")
}

// strike counts the faults in a plan file. A permanently lossy network counts as one, and a
// missing file as none.
func strike(t *testing.T, file string) int {
	text, err := os.ReadFile(file)
	if os.IsNotExist(err) {
		return 0
	}
	require.NoError(t, err)
	var p faults.Plan
	require.NoError(t, json.Unmarshal(text, &p))
	n := len(p.Faults)
	if p.Network != (faults.Plan{}).Network {
		n++
	}
	return n
}

// The command minimize --defects saves the inputs of each minimized run beside the table.
func TestTableKeepsSmallRuns(t *testing.T) {
	suite.Integration(t)
	t.Chdir(t.TempDir())
	var out bytes.Buffer
	require.Equal(t, exitPass, execute(context.Background(), []string{"minimize", "--defects", "new/table.md", "concurrent-purge-proposals", "end-from-records"}, &out, io.Discard))
	page, err := os.ReadFile("new/table.md")
	require.NoError(t, err)
	rows := minimize.Read(string(page))
	require.Len(t, rows, 2)
	for _, r := range rows {
		require.FileExists(t, filepath.Join("new", "table", r.Defect, run.ScriptFile))
		require.True(t, violates(t, r.Replay, r.Property), r.Replay)
	}
}

// An interrupted minimize --defects keeps its finished rows and its progress on the next.
// Repeating the command gives the same table as an uninterrupted one.
func TestInterruptedTable(t *testing.T) {
	suite.Integration(t)
	t.Chdir(t.TempDir())
	args := []string{"minimize", "--jobs", "1", "--defects", "table.md", "concurrent-purge-proposals", "end-from-records"}
	var want, log bytes.Buffer
	require.Equal(t, exitPass, execute(context.Background(), args, &want, &log), log.String())
	page, err := os.ReadFile("table.md")
	require.NoError(t, err)
	require.NoDirExists(t, "table.tried")
	require.NoError(t, os.Remove("table.md"))

	// In the second row: some parts of its first run were tried.
	tried := filepath.Join("table.tried", "end-from-records.tried")
	ctx := interruptWhen(func() bool {
		text, _ := os.ReadFile(tried)
		return bytes.Count(text, []byte("\n")) > 5
	})
	var out bytes.Buffer
	log.Reset()
	require.Equal(t, exitUndecided, execute(ctx, args, &out, &log))
	rows := strings.SplitAfter(want.String(), "\n")
	require.Equal(t, rows[0], out.String())
	require.Equal(t, "purgelab: interrupted at end-from-records: 1 of 2 defects minimized; repeat the command to resume\nsee: purgelab help interrupted\n", log.String())
	before, err := os.ReadFile(tried)
	require.NoError(t, err)

	// A result saved in the state directory is trusted, and is not computed again.
	name := filepath.Join("table.tried", "made")
	made, err := os.ReadFile(name)
	require.NoError(t, err)
	mark := regexp.MustCompile(`"runs":[0-9]+`)
	require.Len(t, mark.FindAll(made, -1), 1)
	require.NoError(t, os.WriteFile(name, mark.ReplaceAll(made, []byte(`"runs":4242`)), 0o644))
	out.Reset()
	log.Reset()
	require.Equal(t, exitUndecided, execute(interruptWhen(func() bool { return true }), args, &out, &log))
	require.Contains(t, out.String(), "| 4242 |")
	require.NoError(t, os.WriteFile(name, made, 0o644))

	// What was tried for the second row is not tried again, either.
	var after []byte
	ctx = interruptWhen(func() bool {
		text, err := os.ReadFile(tried)
		if err == nil {
			after = text
		}
		return false
	})
	out.Reset()
	log.Reset()
	require.Equal(t, exitPass, execute(ctx, args, &out, &log))
	require.Equal(t, "purgelab: resuming: 1 of 2 defects are already minimized\n", log.String())
	require.Equal(t, want.String(), out.String())
	require.True(t, bytes.HasPrefix(after, before))
	require.Greater(t, len(after), len(before))
	lines := strings.Split(string(after), "\n")
	slices.Sort(lines)
	require.Len(t, slices.Compact(lines), bytes.Count(after, []byte("\n"))+1, "nothing twice")
	again, err := os.ReadFile("table.md")
	require.NoError(t, err)
	require.Equal(t, string(page), string(again))
	require.NoDirExists(t, "table.tried")
}
