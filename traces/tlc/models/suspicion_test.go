package models

import (
	"os"
	"path/filepath"
	"testing"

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
