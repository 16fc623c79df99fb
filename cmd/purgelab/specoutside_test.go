package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/spec"
)

// Each model in testdata/outside is correct, and imports no built-in module.
func TestOutsideModelGetsTheVerdictOfTLC(t *testing.T) {
	suite.Integration(t)
	check, dir := sharedSpecCheck(t), t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS("testdata/outside")))
	for name, want := range map[string]string{
		"UsesMailbox": `\n  no model takes or checks the action Mailbox!PutAll, at Mailbox.tla:5\n`,
		"Helpers":     `\n  no model checks Helpers!IsEmpty, at Helpers.tla:9\n`,
		"NoCrashes":   `\n  no model takes the step NoCrashes!Crash, at NoCrashes.tla:9\n`,
		"Two":         `\n  no model checks Two!Drains, at Two.tla:11\n`,
		"TwoLive":     `checked FairSpec against Drains`,
		"Bounded":     ` 6 .*\n  it also passes when it is checked with purges added to its VIEW, because TypeOK reads that variable\n`,
		"MCEnds":      ` 126 .*\n  checked Spec against Bounded\n\n`,
		"Transfer":    ` 3 .*\n  checked Spec against Small\n\n`,
	} {
		code, out := check(filepath.Join(dir, name+".cfg"), "--timeout", "2m")
		assert.Equal(t, exitPass, code, out)
		assert.Regexp(t, want, out)
	}

	// Its invariant reads a counter that the view omits, so no search can finish.
	code, out := check(filepath.Join(dir, "Counted.cfg"))
	assert.Equal(t, exitUndecided, code, out)
	assert.Contains(t, out, "its VIEW or SYMMETRY may hide a violation, and the search for one did not finish")
	assert.Contains(t, out, "checked with purges added to its VIEW, because TypeOK reads that variable")

	code, out = check(filepath.Join(dir, "Community.cfg"))
	assert.Equal(t, exitUsage, code, out)
	assert.Contains(t, out, "Community imports SequencesExt, and there is no SequencesExt.tla beside it")

	code, out = check(filepath.Join(dir, "Shown.cfg"))
	if code != exitPass { // a newer TLC knows ALIAS
		assert.Equal(t, exitUsage, code, out)
		assert.Contains(t, out, "does not know ALIAS: remove that from Shown.cfg, or set TLA2TOOLS_JAR")
	}

	exported := exportEdited(t, "README.md")
	for _, file := range []string{"Helpers.tla", "Helpers.cfg", "Counted.tla", "Bounded.tla", "Bounded.cfg"} {
		require.NoError(t, os.Rename(filepath.Join(dir, file), filepath.Join(exported, file)))
	}
	code, out = check("--spec", exported, "--changed", "--timeout", "2m")
	assert.Equal(t, exitPass, code, out)
	assert.Contains(t, out, "no model checks Helpers!IsEmpty, at Helpers.tla:9\n")
}

// A built-in design keeps its review when it is copied to another directory, also under another name.
func TestCopyOfADesignIsNoOutsideModel(t *testing.T) {
	suite.Integration(t)
	check := sharedSpecCheck(t)
	design, err := spec.Files.ReadFile("DeleteRecords.tla")
	require.NoError(t, err)
	for _, name := range []string{"DeleteRecords", "Mine"} {
		path := filepath.Join(t.TempDir(), name)
		module := strings.NewReplacer("MODULE DeleteRecords", "MODULE "+name, "\n====", "\nUnlisted == batches = {}\nOther == written = {}\n====").Replace(string(design))
		require.NoError(t, os.WriteFile(path+".tla", []byte(module), 0o666))
		const cfg = "SPECIFICATION Spec INVARIANT Safety CHECK_DEADLOCK FALSE CONSTANTS Ids = {0} Parts = {0} Servers = {1} Offsets = {0}"
		require.NoError(t, os.WriteFile(path+".cfg", []byte(cfg), 0o666))
		code, out := check(path + ".cfg")
		assert.Equal(t, exitUndecided, code, out)
		assert.Regexp(t, `\n  no model checks \w+!Other, .*\n  no model checks \w+!Unlisted, `, out)
	}
}
