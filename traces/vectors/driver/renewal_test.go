package driver_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/play"
)

func TestFailedOpenEndsTheProcess(t *testing.T) {
	for _, switches := range []string{"needs-new-process", "needs-new-process starts-slowly"} {
		report := runSegmentLog(t, "013", "30 "+switches)
		require.Equal(t, play.VerdictPass, report.Verdict, report.String())
	}
}

func TestAdapterThatLeaksIsReplaced(t *testing.T) {
	suite.Integration(t)
	needFUSE(t)
	// A failed start would end the process too, so no start gets a fault. The creation has those of the first step.
	cases := stored(t, "delete-records-030")
	for i := range cases[0].Steps {
		s := &cases[0].Steps[i]
		s.Faults, s.WriteFaults = min(s.Faults, 1), min(s.WriteFaults, 1)
		if i == 1 || s.Action == vectors.Recover {
			s.Faults, s.WriteFaults = 0, 0
		}
	}
	report := runCommand(t, cases, waiving(vectors.FailedFsync), pythonLog(t, "segments.py", "30 leaks")...)
	require.Equal(t, play.VerdictPass, report.Verdict, report.String())
	require.Greater(t, report.Runs, 64)
}

func TestMemoryLimitLeavesTheRunUndecided(t *testing.T) {
	suite.Integration(t)
	needFUSE(t)
	process := &client.Process{Command: pythonLog(t, "segments.py", "30 hoards"), Timeout: timeout, MemoryLimit: 64 << 20}
	defer process.Close()
	report := run(t, stored(t, "delete-records-013"), play.Options{}, process)
	require.Equal(t, play.VerdictUndecided, report.Verdict)
	require.Contains(t, report.Undecided[0], "has exceeded its limit of 64 MiB of memory")
}
