package models

import (
	"context"
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/tlc"
)

// lamps writes a small specification with known results, and the given manifest.
func lamps(t *testing.T, manifest string) string {
	t.Helper()
	dir := t.TempDir()
	for _, f := range []string{"Lamp.tla", "Toggle.tla", "Blink.tla", "pass.cfg", "invariant.cfg", "refinement.cfg", "simulatepass.cfg", "config.cfg"} {
		b, err := os.ReadFile("../testdata/" + f)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(dir, f), b, 0o666))
	}
	require.NoError(t, os.WriteFile(filepath.Join(dir, Manifest), []byte(manifest), 0o666))
	return dir
}

func findTLC(t *testing.T) tlc.Tool {
	t.Helper()
	tool, err := tlc.Find(context.Background(), "../../../.tools", os.Stderr)
	require.NoError(t, err)
	return tool
}

const lampManifest = `[
 {"name":"lamp","module":"Lamp.tla","cfg":"pass.cfg","mode":"check","expect":"pass","distinct":35,"depth":7,"seconds":1,"tier":"demo","defect":"","why":"holds"},
 {"name":"lamp-twice","module":"Lamp.tla","cfg":"invariant.cfg","mode":"check","expect":"NeverTwice","distinct":0,"depth":0,"seconds":1,"tier":"smoke","defect":"","why":"fails"},
 {"name":"blink","module":"Blink.tla","cfg":"simulatepass.cfg","mode":"simulate","expect":"pass","distinct":0,"depth":0,"seconds":3,"tier":"full","defect":"","why":"holds","count":5,"steps":8},
 {"name":"lamp-wrong","module":"Lamp.tla","cfg":"pass.cfg","mode":"check","expect":"TypeOK","distinct":0,"depth":0,"seconds":1,"tier":"nightly","defect":"","why":"toothless"},
 {"name":"lamp-broken","module":"Lamp.tla","cfg":"config.cfg","mode":"check","expect":"pass","distinct":1,"depth":1,"seconds":1,"tier":"nightly","defect":"","why":"no such invariant"}
]`

func TestCheckComparesWithTheManifest(t *testing.T) {
	suite.Integration(t)
	tool := findTLC(t)
	dir := lamps(t, lampManifest)
	list, err := Load(dir)
	require.NoError(t, err)
	var order []string
	out := Check(context.Background(), tool, list, Options{Dir: dir, Timeout: time.Minute, Coverage: true}, func(o Outcome) { order = append(order, o.Model.Name) })
	require.Equal(t, []string{"lamp", "lamp-twice", "blink", "lamp-wrong", "lamp-broken"}, order)

	var got []string
	for _, o := range out {
		got = append(got, o.Model.Name+" "+o.Verdict.String()+" "+o.Got()+" "+o.Problem)
	}
	require.Equal(t, []string{
		"lamp pass pass ",
		"lamp-twice pass NeverTwice ",
		"blink pass pass ",
		"lamp-wrong fail pass expected TypeOK to be violated, got pass",
		"lamp-broken undecided undecided The invariant NoSuchThing specified in the configuration file is not defined in the specification.",
	}, got)
	require.EqualValues(t, 40, Taken(out)["Lamp!Press"], "counted only where a pass is expected")
}

func TestCompare(t *testing.T) {
	model := Model{Mode: "check", Expect: "pass", Distinct: 35, Depth: 7}
	for _, c := range []struct {
		res     tlc.Result
		expect  string
		several bool
		verdict tlc.Verdict
		problem string
	}{
		{tlc.Result{Verdict: tlc.Pass, Distinct: 35, Depth: 7}, "pass", false, tlc.Pass, ""},
		{tlc.Result{Verdict: tlc.Pass, Distinct: 34, Depth: 7}, "pass", false, tlc.Fail, "34 distinct states, but the manifest records 35"},
		{tlc.Result{Verdict: tlc.Pass, Distinct: 35, Depth: 8}, "pass", false, tlc.Fail, "depth 8, but the manifest records 7"},
		{tlc.Result{Verdict: tlc.Pass, Distinct: 35, Depth: 8}, "pass", true, tlc.Pass, ""},
		{tlc.Result{Verdict: tlc.Fail, Property: "A"}, "pass", false, tlc.Fail, "violated: A"},
		{tlc.Result{Verdict: tlc.Fail, Property: "A"}, "B", false, tlc.Fail, "expected B to be violated, got A"},
		{tlc.Result{Verdict: tlc.Fail, Property: "A"}, "A", false, tlc.Pass, ""},
		{tlc.Result{Reason: "no verdict after 1 s"}, "A", false, tlc.Undecided, "no verdict after 1 s"},
		{tlc.Result{}, "pass", false, tlc.Undecided, ""},
	} {
		model.Expect = c.expect
		verdict, problem := Compare(model, &c.res, c.several)
		require.Equal(t, c.verdict, verdict, "%+v", c)
		require.Equal(t, c.problem, problem)
	}
}

func TestEndedContextIsUndecided(t *testing.T) {
	dir := lamps(t, lampManifest)
	list, err := Load(dir)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	for _, o := range Check(ctx, tlc.Tool{}, list, Options{Dir: dir}, nil) {
		require.Equal(t, tlc.Undecided, o.Verdict)
		require.Equal(t, "undecided", o.Got())
		require.Equal(t, "not started: context canceled", o.Problem)
	}
}

func TestSelect(t *testing.T) {
	list, err := Load(lamps(t, lampManifest))
	require.NoError(t, err)
	for tier, want := range map[string]int{"demo": 1, "smoke": 2, "full": 3, "nightly": 5} {
		got, err := Select(list, tier, nil)
		require.NoError(t, err)
		require.Len(t, got, want, tier)
	}
	got, err := Select(list, "demo", []string{"blink", "lamp"})
	require.NoError(t, err)
	require.Equal(t, []string{"blink", "lamp"}, []string{got[0].Name, got[1].Name})
	_, err = Select(list, "demo", []string{"candle"})
	require.EqualError(t, err, `unknown model "candle"; 'purgelab spec list' shows all models`)
	_, err = Select(list, "demo", []string{"twice"})
	require.ErrorContains(t, err, "(similar: lamp-twice)")
	_, err = Select(list, "slow", nil)
	require.EqualError(t, err, `tier "slow": must be one of demo, smoke, full, nightly`)
}

func TestMalformedManifests(t *testing.T) {
	for _, c := range []struct{ old, new, want string }{
		{`"demo"`, `"often"`, `model 1 (lamp): tier "often": must be one of demo, smoke, full, nightly`},
		{`"name":"lamp-twice"`, `"name":"lamp"`, `model 2: duplicate name lamp`},
		{`"expect":"NeverTwice"`, `"expect":""`, `model 2 (lamp-twice): expect: must be pass`},
		{`"mode":"simulate"`, `"mode":"guess"`, `model 3 (blink): mode "guess": must be check or simulate`},
		{`"count":5`, `"count":0`, `model 3 (blink): count 0`},
		{`"distinct":35`, `"distinct":"many"`, `manifest.json:2: json: cannot unmarshal string`},
		{`"cfg":"invariant.cfg"`, `"cfg":"none.cfg"`, `none.cfg`},
		{`"why":"fails"`, `"because":"fails"`, `unknown field "because"`},
		{`"nightly","defect":"","why":"no such invariant"}`, `"nightly",}`, `manifest.json:6: invalid character`},
	} {
		require.Contains(t, lampManifest, c.old)
		_, err := Load(lamps(t, strings.Replace(lampManifest, c.old, c.new, 1)))
		require.ErrorContains(t, err, c.want)
	}
	_, err := Load(t.TempDir())
	require.ErrorIs(t, err, os.ErrNotExist)
	_, err = Load(lamps(t, `[]`))
	require.ErrorContains(t, err, "lists no model")
}

// spec/README.md names every design module and every subdirectory.
func TestModulesAreDocumented(t *testing.T) {
	text := readFile(t, filepath.Join(specDir, "README.md"))
	entries, err := os.ReadDir(specDir)
	require.NoError(t, err)
	for _, e := range entries {
		if module, ok := strings.CutSuffix(e.Name(), ".tla"); ok {
			require.Contains(t, text, "`"+module+"`")
		} else if e.IsDir() {
			require.Contains(t, text, "`"+e.Name()+"/`")
		}
	}
}

// Every model that the manual names exists, and each rule of the proposed purge in the findings names
// one that must pass.
func TestManualNamesModels(t *testing.T) {
	list, err := Load(specDir)
	require.NoError(t, err)
	name := regexp.MustCompile("`((?:in-place|keep|mutant|witness|limit)-[a-z-]+)`")
	page := func(name string) string { return readFile(t, filepath.Join(specDir, "..", "docs", name)) }
	findings := page("findings/iggy-3793.md")
	for _, match := range name.FindAllStringSubmatch(findings+page("findings/iggy-4130.md")+page("findings/rules.md")+page("verify.md")+page("raft.md"), -1) {
		_, err := Select(list, "full", match[1:])
		require.NoError(t, err)
	}
	sections := regexp.MustCompile(`## Rules for .*\n((?:[^#\n].*\n|\n)+)`).FindAllStringSubmatch(findings, -1)
	require.NotEmpty(t, sections)
	for _, section := range sections {
		rules := strings.Split(section[1], "\n* ")[1:]
		require.NotEmpty(t, rules, section[0])
		for _, rule := range rules {
			require.True(t, slices.ContainsFunc(name.FindAllStringSubmatch(rule, -1), func(match []string) bool {
				chosen, _ := Select(list, "full", match[1:])
				return chosen[0].Expect == ExpectPass
			}), rule)
		}
	}
}

// Every operator and test that docs/raft.md credits with a change to Raft exists.
func TestChangesToRaftNameTheirChecks(t *testing.T) {
	root := filepath.Dir(specDir)
	page := readFile(t, filepath.Join(root, "docs", "raft.md"))
	operators := regexp.MustCompile("`(\\w+)!(\\w+)`").FindAllStringSubmatch(page, -1)
	require.NotEmpty(t, operators)
	for _, match := range operators {
		module := readFile(t, filepath.Join(specDir, match[1]+".tla"))
		require.True(t, regexp.MustCompile(`(?m)^`+match[2]+`\b.*==`).MatchString(module), "%s does not exist", match[0])
	}

	var code strings.Builder
	require.NoError(t, filepath.WalkDir(filepath.Join(root, "impl"), func(path string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(path, "_test.go") {
			code.WriteString(readFile(t, path))
		}
		return err
	}))
	tests := regexp.MustCompile("`(Test\\w+)(?:/([\\w-]+))?`").FindAllStringSubmatch(page, -1)
	require.NotEmpty(t, tests)
	for _, match := range tests {
		require.True(t, strings.Contains(code.String(), "func "+match[1]+"("), "%s does not exist", match[0])
		if script := match[2]; script != "" {
			require.FileExists(t, filepath.Join(root, "impl", "consensus", "testdata", script+".txt"))
		}
	}
}

// The project's VS Code settings give TLC a search path that finds every module, although the editor
// runs TLC in the directory of the open module.
func TestEditorFindsEveryModule(t *testing.T) {
	for _, root := range []string{specDir, filepath.Dir(specDir)} {
		var settings map[string][]string
		require.NoError(t, json.Unmarshal([]byte(readFile(t, filepath.Join(root, ".vscode", "settings.json"))), &settings))
		var found []string
		for _, path := range settings["tlaplus.moduleSearchPaths"] {
			found = append(found, filepath.Join(specDir, "models", path))
		}
		require.Equal(t, tlc.SearchPath(specDir), found)
	}
}

var (
	reGoLine      = regexp.MustCompile(`(?s)Go:\s(.*?)\*\)`)
	reGoReference = regexp.MustCompile(`(impl/[a-z/]+)\.(?:(\w+)\.)?(\w+)`)
)

// Every Go function that a comment in a TLA+ module names exists.
func TestCommentsNameGoFunctions(t *testing.T) {
	concatenated := func(pattern string) (text string) {
		files, err := filepath.Glob(pattern)
		require.NoError(t, err)
		for _, f := range files {
			text += readFile(t, f)
		}
		return text
	}
	lines := reGoLine.FindAllString(concatenated(filepath.Join(specDir, "*.tla")), -1)
	require.Greater(t, len(lines), 100)
	packages := map[string]string{}
	for _, ref := range reGoReference.FindAllStringSubmatch(strings.Join(lines, " "), -1) {
		if packages[ref[1]] == "" {
			packages[ref[1]] = concatenated(filepath.Join(specDir, "..", ref[1], "*.go"))
		}
		source, receiver, name := packages[ref[1]], ref[2], ref[3]
		method := strings.Contains(source, receiver+") "+name+"(")
		require.True(t, method || receiver == "" && strings.Contains(source, "func "+name+"("), "%s does not exist", ref[0])
	}
}
