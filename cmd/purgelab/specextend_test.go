package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/spec"
	"purgelab/traces/tlc/models"
)

// specCheckOutput runs "purgelab spec check", requires an exit code, and returns all that it printed.
func specCheckOutput(t *testing.T, code int, args ...string) string {
	var out bytes.Buffer
	require.Equal(t, code, execute(t.Context(), append([]string{"spec", "check", "--jobs", "1"}, args...), &out, &out), out.String())
	return out.String()
}

// exportEdited exports the specification, and replaces pairs of old and new text in one file.
func exportEdited(t *testing.T, file string, edits ...string) string {
	dir := t.TempDir()
	_, err := models.Export(spec.Files, dir)
	require.NoError(t, err)
	raw, err := spec.Files.ReadFile(file)
	require.NoError(t, err)
	text := string(raw)
	for i := 0; i < len(edits); i += 2 {
		require.Contains(t, text, edits[i])
		text = strings.Replace(text, edits[i], edits[i+1], 1)
	}
	require.NoError(t, os.WriteFile(filepath.Join(dir, file), []byte(text), 0o666))
	return dir
}

// A configuration that is copied with its view does not hide the user's variable.
func TestCopiedViewGainsOwnVariable(t *testing.T) {
	suite.Integration(t)
	dir := exportEdited(t, "models/MCOrderedLocalDemo.cfg", "SPECIFICATION Spec", "SPECIFICATION MySpec INVARIANT AckedPurgeHides")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "models", "Mine.tla"), []byte(`---- MODULE Mine ----
EXTENDS MCOrderedLocal
VARIABLE acked
AckPurge == Running /\ disk.marker.g > acked /\ acked' = disk.marker.g /\ UNCHANGED vars
MySpec == Init /\ acked = 0 /\ [][AckPurge \/ (Next /\ UNCHANGED acked)]_<<vars, acked>>
AckedPurgeHides == up = "serve" => mem.gen >= acked
====
`), 0o666))
	out := specCheckOutput(t, exitViolated, filepath.Join(dir, "models", "MCOrderedLocalDemo.cfg"), "--module", "Mine")
	require.Contains(t, out, "checked with acked added to its VIEW, because AckedPurgeHides reads that variable")
	require.Regexp(t, `(?s)\d  PurgeBegin +records.*5  AckPurge\n +acked: 0 → 1.*mem.gen is 0 and acked is 1;`, out)
}

// A variable that is added to a module breaks the refinements of that module, but not its other models.
func TestAddedVariableIsCheckedWithoutRefinements(t *testing.T) {
	suite.Integration(t)
	dir := exportEdited(t, "Purge.tla",
		"VARIABLES\n", "VARIABLES acked,\n",
		"ReplicaInit /\\ seen = {}", "ReplicaInit /\\ seen = {} /\\ acked = 0",
		"\nNext ==", "\nOldNext ==",
		"\nSpec == Init /\\ [][Next]_vars", `
AckPurge == up /\ marker.g > acked /\ acked' = marker.g /\ UNCHANGED vars
Next == AckPurge \/ (OldNext /\ UNCHANGED acked)
Spec == Init /\ [][Next]_<<vars, acked>>`,
		"/\\ BoundaryAgreement /\\ Bootable", "/\\ BoundaryAgreement /\\ Bootable /\\ (up => mem.gen >= acked)")
	out := specCheckOutput(t, exitViolated, "--spec", dir, "--changed")
	require.Regexp(t, `cannot check .*ordered-is-purge.*: OrderedIsPurge.tla:\d+: Substitution missing for symbol acked`, out)
	require.Regexp(t, `(?s)\d  PurgeBegin +records.*\d  AckPurge\n +acked: 0 → 1.*verdict fail: .*generation is 0 and acked is 1;`, out)
}

func TestSyntaxErrorOfNamedModel(t *testing.T) {
	suite.Integration(t)
	out := specCheckOutput(t, exitUsage, "--spec", exportEdited(t, "Purge.tla", "Pending ==", "Pending == ("), "purge")
	require.Regexp(t, `purge: not a valid module: syntax error in Purge.tla: .*line \d+`, out)
	require.NotContains(t, out, "stack trace")
}

func TestCounterexampleShowsThatAReplicaIsFenced(t *testing.T) {
	suite.Integration(t)
	path := filepath.Join(t.TempDir(), "Fenced")
	require.NoError(t, os.WriteFile(path+".tla", []byte("---- MODULE Fenced ----\nEXTENDS MCPurgeInPlace\nServes == status # \"fenced\"\n====\n"), 0o666))
	require.NoError(t, os.WriteFile(path+".cfg", []byte("SPECIFICATION Spec CONSTANTS Numbers = {1} MaxOps = 3 CONSTRAINT Bounded INVARIANT Serves"), 0o666))
	require.Regexp(t, `SyncFails .*\n +status serving → fenced\n`, specCheckOutput(t, exitViolated, path+".cfg"))
}
