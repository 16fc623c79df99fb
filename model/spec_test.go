package model

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/tlc"
)

// The contract is defined both in this package and in spec/Contract.tla with
// spec/Partition.tla. These tests compare the two definitions. TLC prints every transition
// of a bounded model of Partition, and Step must produce the same reply and next state for
// each. Conversely, a request that the specification issues in one state must have a
// transition in every other state, because Step accepts it in all of them.

const specDir = "../spec"

// maxEnd is the constant MaxEnd of the TLC configurations, which bounds the end offset.
const maxEnd = 2

// transitions runs TLC on Partition.tla with the bounds of the configuration cfg and returns the
// distinct transitions.
func transitions(t *testing.T, spec, cfg string) []transition {
	t.Helper()
	tool, err := tlc.Find(context.Background(), "../.tools", os.Stderr)
	require.NoError(t, err)
	dir := t.TempDir()
	text, err := os.ReadFile(tlc.Locate(spec, cfg))
	require.NoError(t, err)
	limits, _, ok := strings.Cut(string(text), "INVARIANTS")
	require.True(t, ok, cfg)
	require.Contains(t, limits, fmt.Sprintf("MaxEnd = %d\n", maxEnd), cfg)
	write := func(name, text string) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	write("Transitions.tla", `---- MODULE Transitions ----
EXTENDS MCPartition, TLC
Printed == PrintT(ToString(<<core, last', core', sent>>))
====
`)
	write("Transitions.cfg", limits+"ACTION_CONSTRAINT Printed\nVIEW View\nCHECK_DEADLOCK FALSE\n")
	library, err := filepath.Abs(spec)
	require.NoError(t, err)
	res, err := tlc.Run(context.Background(), tool, tlc.Options{Dir: dir, Module: "Transitions.tla", Config: "Transitions.cfg", Library: []string{library}, Timeout: 8 * time.Minute, Short: true})
	require.NoError(t, err)
	require.Equal(t, tlc.Pass, res.Verdict, "%s %v", res.Reason, res.Errors)

	lines := map[string]bool{} // TLC prints most transitions many times
	seen := map[string]bool{}  // and may print the fields of a record in any order
	var out []transition
	for _, line := range res.Output {
		if lines[line] || !strings.HasPrefix(line, `"<<[`) {
			continue
		}
		lines[line] = true
		v, err := tlc.ParseValue(strings.ReplaceAll(strings.Trim(line, `"`), `\"`, `"`))
		require.NoError(t, err, line)
		v = v.Sorted()
		if key := v.String(); !seen[key] {
			seen[key] = true
			out = append(out, newTransition(v))
		}
	}
	return out
}

// replayAll executes the specification's transitions on the Go model. It returns the first
// difference between the two, and the numbers of replayed and skipped transitions.
func replayAll(sem Semantics, all []transition) (difference string, replayed, skipped int) {
	requests := map[string]*sessionlessRequest{}
	made := map[string]bool{}
	cores := map[string]tlc.Value{}
	for _, x := range all {
		core := x.core.String()
		cores[core] = x.core
		if x.outsideModel() {
			skipped++
			continue
		}
		replayed++
		if d := x.replay(sem); d != "" {
			return fmt.Sprintf("%s\nin %s:\n%s", x.last, x.core, d), replayed, skipped
		}
		if a, ok := x.sessionless(); ok {
			requests[a.name] = a
			made[core+a.name] = true
		}
	}
	// Conversely, a request issued in any state must be issued in every state.
	for core, v := range cores {
		for name, a := range requests {
			if made[core+name] || a.disabledIn(v) {
				continue
			}
			return fmt.Sprintf("%s is never asked in %s", name, core), replayed, skipped
		}
	}
	return "", replayed, skipped
}

// allOutcomes lists the pairs of operation and reply code that the transitions must cover.
// "none" is an unknown outcome, "any" is a request to an earlier incarnation, and "repeat"
// is a retried request.
var allOutcomes = []string{
	"any StaleIncarnation", "append SessionExpired", "append none", "append ok", "delete NotFound", "delete ok",
	"delete-records Mismatch", "delete-records OffsetOutOfRange", "delete-records StaleGeneration", "delete-records ok",
	"get ok", "list ok", "new-incarnation none", "poll Gone", "poll OffsetOutOfRange", "poll SessionExpired",
	"poll StaleGeneration", "poll StaleIncarnation", "poll ok", "purge Mismatch", "purge none", "purge ok", "register ok",
	"repeat Gone", "repeat SessionExpired", "repeat StaleSequence", "repeat ok", "store InvalidOffset",
	"store StaleGeneration", "store StaleIncarnation", "store ok",
}

func TestModelIsSpec(t *testing.T) {
	total, outcomes := 0, map[string]bool{}
	distinct := map[string]bool{}         // across all configurations
	t.Run("follows", func(t *testing.T) { // the test of a mutated guard runs only this subtest
		for _, x := range []struct { // the smallest first
			cfg string
			sem Semantics
		}{
			{"MCPartitionContinue.cfg", Semantics{Numbering: Continue}},
			{"MCPartitionSessionsFew.cfg", Semantics{Sessions: 1}},
			{"MCPartitionSuccession.cfg", Semantics{}},
			{"MCPartition.cfg", Semantics{}},
		} {
			all := transitions(t, specDir, x.cfg)
			difference, replayed, skipped := replayAll(x.sem, all)
			require.Empty(t, difference, x.cfg)
			t.Logf("%s: %d transitions replayed, %d aside", x.cfg, replayed, skipped)
			require.NotZero(t, replayed, x.cfg)
			if !suite.Exhaustive() {
				break
			}
			total += replayed
			for _, one := range all {
				if a := one.outcome(); a != "" {
					outcomes[a] = true
				}
				if !one.outsideModel() {
					distinct[fmt.Sprint(x.sem.Numbering, one.core, one.last, one.next, one.sent)] = true
				}
			}
		}
	})
	if t.Failed() {
		return
	}
	t.Run("enough", func(t *testing.T) {
		suite.Nightly(t)
		require.Equal(t, allOutcomes, slices.Sorted(maps.Keys(outcomes)))
		t.Logf("%d transitions replayed, %d distinct", total, len(distinct))
		require.GreaterOrEqual(t, len(distinct), 40000)
		page, err := os.ReadFile("../docs/spec.md")
		require.NoError(t, err)
		require.Contains(t, string(page), fmt.Sprintf("%d,%03d transitions", len(distinct)/1000, len(distinct)%1000))
	})
}

// TestDriftIsSeen changes one guard of the specification at a time and checks that the
// comparison detects it.
func TestDriftIsSeen(t *testing.T) {
	suite.Integration(t)
	for _, drift := range []struct{ cfg, module, rule, other string }{
		{"MCPartitionFew.cfg", "Contract.tla", `q.pos.o < 0 \/ q.pos.o >= End(c)`, `q.pos.o < 0 \/ q.pos.o > End(c)`},
		{"MCPartitionFew.cfg", "Contract.tla", `IF q.g <= c.gen THEN Gives`, `IF q.g < c.gen THEN Gives`},
		{"MCPartitionFew.cfg", "Partition.tla", "    /\\ q.f = \"store\"\n", "    /\\ q.f = \"store\" /\\ core.start = 0\n"},
		{"MCPartitionSuccessionFew.cfg", "Contract.tla", `c.began[j].o > p.o`, `c.began[j].o >= p.o`},
	} {
		sem := Semantics{}
		if !suite.Exhaustive() { // the first drift only, in the smallest model
			drift.cfg, sem = "MCPartitionContinue.cfg", Semantics{Numbering: Continue}
		}
		dir := t.TempDir()
		require.NoError(t, os.CopyFS(dir, os.DirFS(specDir)))
		module := tlc.Locate(dir, drift.module)
		text, err := os.ReadFile(module)
		require.NoError(t, err)
		require.Equal(t, 1, strings.Count(string(text), drift.rule), drift.rule)
		require.NoError(t, os.WriteFile(module, []byte(strings.Replace(string(text), drift.rule, drift.other, 1)), 0o644))
		difference, _, _ := replayAll(sem, transitions(t, dir, drift.cfg))
		require.NotEmpty(t, difference, drift.rule)
		t.Logf("%s for %s: %s", drift.other, drift.rule, difference)
		if !suite.Exhaustive() {
			break
		}
	}
}
