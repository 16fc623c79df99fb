package main

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
)

// Edits of the built-in specification get their verdicts. Package models tests the selection and the
// coverage on a small specification.
func TestSpecCheckChanged(t *testing.T) {
	for _, c := range []struct {
		name, file, old, new string
		java                 bool
		code                 int
		output               string
	}{
		{"nothing", "Ordered.tla", "", "", false, exitPass, "no module or model differs"},
		{"comment", "Ordered.tla", "read it first", "read\n   that first", false, exitPass, "only comments"},
		{"trace module", "trace/TraceOrdered.tla", "\n====", "\nSpare == 1\n====", false, exitUndecided, "no model uses TraceOrdered.tla: .*trace validate"},
		{"early reclaim", "Ordered.tla", "    /\\ disk.marker.st = \"complete\"\n", "", true, exitViolated,
			`(?s)changed  Ordered!Reclaim\n.*4  Reclaim +deletes .*generation 0.*verdict fail: random-ordered violates Bootable`},
		{"a refinement fails first", "Ordered.tla", `up |-> "fenced"`, "up |-> up", true, exitViolated,
			`(?s)violated: RefinesPurgeInPlace.*verdict fail: \S+ violates InstallAtomic`},
		{"unused", "Recovery.tla", "Asked ==", "Spare == 1\nAsked ==", true, exitPass, "(?s)Recovery!Spare: no model uses it.*no model depends on the change"},
		{"unevaluated", "models/MCKeepLast.tla", "After(follower, log[applied'])", "IF applied < 50 THEN After(follower, log[applied']) ELSE Empty",
			true, exitPass, `no model evaluates MCKeepLast.tla:\d+ \(Empty\)`},
		{"wrong only in long logs", "models/MCKeepLast.tla", "After(follower, log[applied'])", "IF applied < 5 THEN After(follower, log[applied']) ELSE Empty",
			true, exitViolated, "verdict fail: random-keep-cutoff violates NoFreshLoss"},
		{"harmless", "models/MCKeepLast.tla", "applied < Len(log)", "applied # Len(log)", true, exitPass,
			`(?s)bounds   keep-cutoff: .*Max.*to raise a bound: purgelab spec check .*--set Max\w+=\d.*verdict pass`},
		{"syntax", "Recovery.tla", "Asked ==", "Asked == (", true, exitUsage, "syntax error in Recovery.tla"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.java {
				suite.Integration(t)
			}
			require.Regexp(t, c.output, specCheckOutput(t, c.code, "--spec", exportEdited(t, c.file, c.old, c.new), "--changed"))
		})
	}
}

func TestSpecListSubject(t *testing.T) {
	var out bytes.Buffer
	require.Equal(t, exitPass, execute(t.Context(), []string{"spec", "list", "--subject", "retry"}, &out, &out))
	require.Contains(t, out.String(), "defect-duplicate-purge-wipes")
	require.NotContains(t, out.String(), "defect-install-before-sync")
	require.Equal(t, exitUsage, execute(t.Context(), []string{"spec", "list", "--subject", "retries"}, &out, &out))
}

func TestSpecCheckOneDesign(t *testing.T) {
	suite.Integration(t)
	forgets := exportEdited(t, "Advance.tla", "!.start = disk.ckpt.start, ", "")
	require.Regexp(t, `verdict fail: advance\S* violates`, specCheckOutput(t, exitViolated, "--spec", forgets, "--changed", "--design", "advance"))
	require.Contains(t, specCheckOutput(t, exitUndecided, "--spec", forgets, "--changed", "--design", "reset-record"), "no model of reset-record uses the change")

	out := specCheckOutput(t, exitPass, "--design", "advance", "--tier", "demo")
	require.Contains(t, out, "agreed-log")
	require.NotContains(t, out, "ordered-local-demo")
}
