package models

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/fstest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/internal/config"
	"purgelab/traces/tlc"
)

func writeFile(t *testing.T, path, text string) string {
	t.Helper()
	require.NoError(t, replaceFile(path, []byte(text)))
	return path
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

func replaceIn(t *testing.T, path, old, new string) {
	t.Helper()
	text := readFile(t, path)
	require.Contains(t, text, old)
	writeFile(t, path, strings.Replace(text, old, new, 1))
}

// recordedLamp writes a small test specification, and records a state count and a fingerprint for
// its model "lamp". It returns the directory and that model.
func recordedLamp(t *testing.T, distinct int64) (string, Model) {
	dir := lamps(t, lampManifest)
	n, err := Record(dir, []Outcome{
		{Model: Model{Name: "lamp"}, Result: &tlc.Result{Verdict: tlc.Pass, Distinct: distinct, Depth: 7}},
		{Model: Model{Name: "lamp-broken"}, Result: &tlc.Result{Distinct: 9}},
		{Model: Model{Name: "lamp-twice"}, Result: &tlc.Result{Verdict: tlc.Pass, Distinct: 9}},
	})
	require.NoError(t, err)
	require.Equal(t, 1, n, "only models that must pass and did are recorded")
	list, err := Load(dir)
	require.NoError(t, err)
	return dir, list[0]
}

func TestFingerprint(t *testing.T) {
	for _, c := range []struct {
		file, old, new string
		modified       bool
	}{
		{"Lamp.tla", "by heart", "by (* nested *)\n heart", false},
		{"Lamp.tla", "Init ==\n", "\\* Blink\n\nInit ==  \\* (*\r\n", false},
		{"Blink.tla", "VARIABLE", "  VARIABLE", false},
		{"Lamp.tla", `"press"`, `"press (* *)"`, true},
		{"Lamp.tla", "    /\\ on' = ~on", "  /\\ on' = ~on", true},
		{"Toggle.tla", "VARIABLE", "CONSTANT", true},
		{"pass.cfg", "Limit = 2", "Limit = 3", true},
	} {
		dir, m := recordedLamp(t, 35)
		replaceIn(t, filepath.Join(dir, c.file), c.old, c.new)
		modified, err := m.modified(dir)
		require.NoError(t, err)
		require.Equal(t, c.modified, modified, "%s: %q", c.file, c.new)
	}
}

// A model's fingerprint covers only the modules that the model imports, not a module whose name
// merely occurs in its text. Fingerprints from earlier releases covered such modules too, and are
// still accepted.
func TestFingerprintFollowsImports(t *testing.T) {
	dir, m := recordedLamp(t, 35)
	writeFile(t, filepath.Join(dir, "Press.tla"), "---- MODULE Press ----\n====\n")
	released, err := m.releasedFingerprint(dir)
	require.NoError(t, err)
	require.NotEqual(t, m.Fingerprint, released)
	for _, m.Fingerprint = range []string{m.Fingerprint, released} {
		modified, err := m.modified(dir)
		require.NoError(t, err)
		require.False(t, modified)
	}
}

func TestCountIsComparedOnlyForUnchangedModels(t *testing.T) {
	suite.Integration(t)
	tool := findTLC(t)
	dir, m := recordedLamp(t, 36)
	check := func(o Options) Outcome {
		o.Dir, o.Timeout = dir, time.Minute
		return Check(t.Context(), tool, []Model{m}, o, nil)[0]
	}
	stale := check(Options{})
	require.Equal(t, tlc.Fail, stale.Verdict)
	require.Equal(t, "35 distinct states, but the manifest records 36", stale.Problem)

	replaceIn(t, filepath.Join(dir, "pass.cfg"), "Limit = 2", "Limit = 1")
	edited := check(Options{})
	require.Equal(t, tlc.Pass, edited.Verdict, edited.Problem)
	require.True(t, edited.Modified)
	require.Equal(t, tlc.Fail, check(Options{Enough: true}).Verdict)
}

func TestOverride(t *testing.T) {
	const cfg = "\\* N = 7\nCONSTANTS\n  MaxN = 1 N = 2 \\* bound\n  On = FALSE\n  Mode = \"a = b\"\n  Set = {a,\n    {1, \"}\"}}\n  Ops <- Few\n  k = k\nINVARIANT I\n"
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "models", "M.cfg"), cfg)
	writeFile(t, filepath.Join(dir, "models", "M.tla"), "I == <<N, On, Mode, Set, Ops, k>>\n")
	m := Model{Name: "m", Module: "M.tla", Cfg: "M.cfg", Distinct: 5, Depth: 2, Fingerprint: "f"}
	for setting, change := range map[string][2]string{
		"N=3":           {" N = 2 \\* bound", " N = 3"},
		"On = true":     {"FALSE", "TRUE"},
		"Mode=continue": {`"a = b"`, `"continue"`},
		`Mode="c"`:      {`"a = b"`, `"c"`},
		"Set={r1, r2}":  {"{a,\n    {1, \"}\"}}", "{r1, r2}"},
		"Set={}":        {"{a,\n    {1, \"}\"}}", "{}"},
		"Ops=Many":      {"Few", "Many"},
		"k=j":           {"= k", "= j"},
	} {
		got, err := Override(dir, m, []string{setting}, t.TempDir())
		require.NoError(t, err, setting)
		require.Equal(t, strings.Replace(cfg, change[0], change[1], 1), readFile(t, got.Cfg))
		require.Zero(t, got.Distinct)
	}
	same, err := Override(dir, m, []string{"N=2"}, t.TempDir())
	require.NoError(t, err)
	require.Equal(t, m, same, "an unchanged value keeps the state count")

	for settings, problem := range map[string]string{
		"N":            "must have the form NAME=VALUE",
		"N=":           "must have the form NAME=VALUE",
		"a=1":          "no constant a; the constants are: MaxN, Mode, N, On, Ops, Set, k",
		"MaxN=2":       "no action or property of this model depends on MaxN",
		"N=1;N=3":      "N is set twice",
		"N=many":       "N must be an integer from 0 to 2147483647 (it is 2 now)",
		"N=-1":         "must be an integer",
		"N=2147483648": "must be an integer",
		"On=1":         "must be TRUE or FALSE",
		`Mode="a`:      "must be a string",
		"Set=a":        "must be a set",
		"Set={a b}":    "must be a set",
		"Set={a,":      "must be a set",
		"Ops={1}":      "must be the name of an operator",
		"k=j VIEW V":   "must be a name",
	} {
		_, err := Override(dir, m, strings.Split(settings, ";"), t.TempDir())
		require.ErrorContains(t, err, problem, settings)
	}
}

func TestFromFile(t *testing.T) {
	list, err := Load(specDir)
	require.NoError(t, err)
	dir := t.TempDir()
	own := writeFile(t, filepath.Join(dir, "Own.tla"), "")
	for _, c := range []struct{ file, flag, module string }{
		{"Own.cfg", "", own},
		{"MCTransferGroupMine.cfg", "", "MCTransferGroup.tla"},
		{"marker-no-dirsync.cfg", "", "MCOrderedLocal.tla"},
		{"x.cfg", "Own", own},
		{"Own.cfg", "MCAdvance", "MCAdvance.tla"},
	} {
		m, err := FromFile(specDir, list, writeFile(t, filepath.Join(dir, c.file), ""), c.flag)
		require.NoError(t, err, c.file)
		require.True(t, strings.HasSuffix(m.Module, c.module), "%s: %s", c.file, m.Module)
		require.Equal(t, ExpectPass, m.Expect)
	}
	listed, err := FromFile(specDir, list, tlc.Locate(specDir, "defects/marker-no-dirsync.cfg"), "")
	require.NoError(t, err)
	require.Equal(t, "GenerationMonotone", listed.Expect)

	_, err = FromFile(specDir, list, filepath.Join(dir, "x.cfg"), "")
	require.ErrorContains(t, err, "name one with --module")
	_, err = FromFile(specDir, list, filepath.Join(dir, "x.cfg"), "Nothing")
	require.ErrorContains(t, err, "module Nothing.tla: no such file")
	_, err = FromFile(specDir, list, filepath.Join(dir, "none.cfg"), "")
	require.ErrorIs(t, err, os.ErrNotExist)
}

var twoFiles = fstest.MapFS{"A.tla": {Data: []byte("a")}, "models/B.cfg": {Data: []byte("b")}}

func TestUnpack(t *testing.T) {
	cache := t.TempDir()
	dir, err := Unpack(twoFiles, cache)
	require.NoError(t, err)
	writeFile(t, filepath.Join(dir, "A.tla"), "altered")
	require.NoError(t, os.RemoveAll(filepath.Join(dir, "models")))
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			again, err := Unpack(twoFiles, cache)
			assert.NoError(t, err)
			assert.Equal(t, dir, again)
			for name, f := range twoFiles {
				text, err := os.ReadFile(filepath.Join(dir, name))
				assert.NoError(t, err)
				assert.Equal(t, f.Data, text)
			}
		})
	}
	wg.Wait()

	other, err := Unpack(fstest.MapFS{"A.tla": {Data: []byte("newer")}, "models/B.cfg": twoFiles["models/B.cfg"]}, cache)
	require.NoError(t, err)
	require.NotEqual(t, dir, other)
}

func TestExportKeepsEdits(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new")
	for _, written := range []int{2, 0} {
		n, err := Export(twoFiles, dir)
		require.NoError(t, err)
		require.Equal(t, written, n)
	}
	edited := writeFile(t, filepath.Join(dir, "models", "B.cfg"), "edited")
	require.NoError(t, os.Remove(filepath.Join(dir, "A.tla")))
	_, err := Export(twoFiles, dir)
	require.ErrorContains(t, err, "models/B.cfg")
	require.Equal(t, "edited", readFile(t, edited))
	require.NoFileExists(t, filepath.Join(dir, "A.tla"))
}

// Override refuses only what a model ignores: each bound in the manifest's models can be changed.
func TestOverrideAcceptsBoundsThatAreRead(t *testing.T) {
	suite.Integration(t)
	list, err := Load(specDir)
	require.NoError(t, err)
	set := func(name, setting string) (Model, error) {
		chosen, err := Select(list, "full", []string{name})
		require.NoError(t, err)
		return Override(specDir, chosen[0], []string{setting}, t.TempDir())
	}
	for _, m := range list {
		for _, a := range config.Parse(readFile(t, tlc.Locate(specDir, m.Cfg))).Constants() {
			if m.Tier == "smoke" && m.counted() && slices.Contains([]string{"MaxOps", "MaxCrashes"}, a.Name) {
				_, err := set(m.Name, a.Name+"=17")
				require.NoError(t, err)
			}
		}
	}
	_, err = set("mutant-in-place-no-incarnation", "MaxElections=2")
	require.ErrorContains(t, err, "no action or property of this model depends on MaxElections")

	m, err := set("in-place-group-few", "LocalBoundary=TRUE")
	require.NoError(t, err, "a configuration may omit a switch")
	require.Contains(t, readFile(t, m.Cfg), "LocalBoundary = TRUE")
	_, err = set("in-place-group-few", "CompleteEarly=TRUE")
	require.ErrorContains(t, err, "no constant CompleteEarly", "it is a switch of another module")
}

// The constants that a model reads may be used only by definitions that namesRead cannot delimit.
func TestNamesReadMissesNothing(t *testing.T) {
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "M.tla"), `---- MODULE M ----
CONSTANTS A, B, C, D, E, Assumed, Replaced
ASSUME Assumed > 0
a ++ b == A
Unused == 1
  Indented == B
f[x \in {1}] == C
INSTANCE Other WITH X <- D
Bound == Replaced \* Assumed
Wide == E
Next == f[1] /\ Bound
====`)
	read, err := namesRead([]string{dir}, "M", config.Parse("NEXT Next\nCONSTANTS Bound <- Wide Replaced = 1"))
	require.NoError(t, err)
	for _, name := range []string{"A", "B", "C", "D", "E"} {
		require.True(t, read[name], name)
	}
	require.False(t, read["Replaced"])
}
