package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/overlay"
	"purgelab/internal/suite"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/lostwrite"
)

// plantedBuild is a purgelab with testdata/planted.patch, whose bugs the program knows nothing about.
type plantedBuild string

func buildPlanted(t *testing.T) plantedBuild {
	patch, err := os.ReadFile("testdata/planted.patch")
	require.NoError(t, err)
	file, err := overlay.Write(t.TempDir(), patch)
	require.NoError(t, err)
	program := filepath.Join(t.TempDir(), "purgelab")
	out, err := exec.CommandContext(t.Context(), "go", "build", "-overlay", file, "-o", program, ".").CombinedOutput()
	require.NoError(t, err, "%s", out)
	return plantedBuild(program)
}

// require runs a command with one bug in dir, checks its exit code, and returns its output.
func (p plantedBuild) require(t *testing.T, bug, dir, command string, code int) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), string(p), strings.Fields(command)...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "PLANTED="+bug)
	out, err := cmd.CombinedOutput()
	if _, exited := errors.AsType[*exec.ExitError](err); !exited {
		require.NoError(t, err)
	}
	require.Equal(t, code, cmd.ProcessState.ExitCode(), "purgelab %s\n%s", command, out)
	return string(out)
}

func TestPlantedBugs(t *testing.T) {
	suite.Integration(t)
	planted := buildPlanted(t)
	t.Run("scenario", planted.testScenarios)
	t.Run("lost write", planted.testLostWrites)
}

// For each way in which a run can fail, the saved scenario fails with the bug, and passes in this build, which lacks it.
func (p plantedBuild) testScenarios(t *testing.T) {
	for _, c := range []struct{ bug, flags, violation string }{
		{"wrong-reply", "--seed 1 --ops 100 --replicas 1", "Linearizable"},
		{"followers-differ", "--seed 1 --ops 40", "HistoryAgreement"},
		{"stall", "--seed 1 --ops 40", "NoStuckReplica: replica 2 has not caught up"},
		{"panic", "--seed 1 --ops 60 --replicas 1", "NoStuckReplica: .*panic: planted"},
		{"panic-outside-a-step", "--seed 1 --ops 60 --replicas 1", "NoStuckReplica: panic: planted"},
		{"panic-in-recovery", "--seed 1 --ops 40 --replicas 1 --tune power-probes=1", "AckDurable: .*panic: planted"},
		{"no-append-fsync", "--seed 1 --ops 40 --replicas 1 --tune power-probes=1,checkpoint-ops=1", "AckDurable: .*would not recover"},
		{"no-rewrite-fsync", "--seed 1 --ops 60 --replicas 1 --tune power-probes=1,checkpoint-ops=1,bookmark-slack=1,keys=1,bookmark-weight=5", "AckDurable"},
	} {
		t.Run(c.bug, func(t *testing.T) {
			dir := t.TempDir()
			p.require(t, c.bug, dir, "run --out failing "+c.flags, exitViolated)
			p.require(t, c.bug, dir, "minimize failing --jobs 1 --scenario test.txt", exitPass)
			require.Regexp(t, "test.txt: violated: "+c.violation, p.require(t, c.bug, dir, "scenario test.txt", exitViolated))

			var out bytes.Buffer
			code := execute(t.Context(), []string{"scenario", filepath.Join(dir, "test.txt")}, &out, io.Discard)
			require.Equal(t, exitPass, code, out.String())
		})
	}
}

// A write buffer does not hide the call whose fsync is missing, whether it is flushed later or never.
func (p plantedBuild) testLostWrites(t *testing.T) {
	for _, c := range []struct {
		bug, flags, function string
		inBuffer             bool
	}{
		{"no-table-fsync", "--explore --seed 31", "WriteTable", false},
		{"no-rewrite-fsync", "--explore --seed 6", "Log.rewrite", true},
		{"no-append-fsync", "--explore --seed 31", "Log.write", true},
	} {
		t.Run(c.bug, func(t *testing.T) {
			dir := t.TempDir()
			out := p.require(t, c.bug, dir, "run --out failing "+c.flags, exitViolated)
			text, err := os.ReadFile(filepath.Join(dir, "failing", run.LostWritesFile))
			require.NoError(t, err, out)
			var lost lostwrite.Report
			require.NoError(t, json.Unmarshal(text, &lost))
			require.Equal(t, c.inBuffer, lost.InBuffer, out)
			require.NotEmpty(t, lost.Missing, out)
			for _, site := range []lostwrite.Site{lost.Dropped[0].Site, lost.Missing[0].After} {
				require.True(t, site.Buffered, out)
				require.Equal(t, c.function, site.Stack[0].Function, out)
			}
		})
	}
}
