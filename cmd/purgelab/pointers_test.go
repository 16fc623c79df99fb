package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/internal/doctest"
	"purgelab/linearizability/check"
	"purgelab/linearizability/probe"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
	"purgelab/model/undecided"
)

func TestProbeNamesItsEntries(t *testing.T) {
	failed := &probe.Result{Verdict: verdict.Fail, Violations: []check.Violation{{Class: broker.NodeFailed}, {Class: broker.NodeFailed}, {}}}
	open := &probe.Result{ReasonName: undecided.NoPurge}
	const both = "see        purgelab help node failed\nsee        purgelab help violation without a class\nsee        purgelab help no purge acknowledged\n"

	var out strings.Builder
	require.NoError(t, printProbe(&out, open))
	assert.Contains(t, out.String(), "see        purgelab help no purge acknowledged\nverdict ")

	out.Reset()
	require.NoError(t, printReplays(&out, &probe.ReplaysResult{Scripts: []*probe.Replayed{{Result: failed}, {Result: open}}}))
	assert.Contains(t, out.String(), both+"verdict ")

	out.Reset()
	search := &probe.SweepResult{
		Groups:    []*probe.Group{{Class: string(broker.NodeFailed)}, {}},
		Known:     []*probe.Group{{Class: string(broker.LostAppend)}},
		Undecided: []probe.Undecided{{ReasonName: undecided.NoPurge}}, ReasonName: undecided.RequiredScripts,
	}
	require.NoError(t, (&sweepOutput{search, "script", probe.ScriptDir}).print(&out))
	assert.Contains(t, out.String(), both+"see        purgelab help required scripts not decided\nverdict ")
}

func TestSimulatorNamesEntriesThatExist(t *testing.T) {
	t.Chdir(t.TempDir())
	const settings = " --design reset-record --clients 2 --ops 30 --faults leader-change"
	for command, exit := range map[string]int{
		"run --seed 176" + settings: exitViolated, "sweep --seeds 176..176" + settings: exitViolated,
		"run --ops 10 --timeout 1ns": exitUndecided, "sweep --seeds 1..1 --faults none --ops 10 --timeout 1ns": exitUndecided,
	} {
		named := 0
		for line := range strings.Lines(followSession(t, doctest.Session{Args: strings.Fields("purgelab " + command)}, exit)) {
			if _, help, ok := strings.Cut(line, " purgelab help "); ok {
				followSession(t, doctest.Session{Args: strings.Fields("purgelab help " + help), Shown: strings.TrimSpace(help)}, exitPass)
				named++
			}
		}
		assert.Positive(t, named, command)
	}
}

func TestRunNamesTheClassOfItsHistory(t *testing.T) {
	command := "purgelab run --seed 176 --design reset-record --clients 2 --ops 30 --faults leader-change"
	followSession(t, doctest.Session{Args: strings.Fields(command), Shown: helpCommand(broker.LostAppend)}, exitViolated)
}
