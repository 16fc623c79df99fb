package guards

import (
	"cmp"
	"context"
	"flag"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/tlc"
)

var (
	which    = flag.String("guards", "Recovery", "guards to mutate: each (per module, until one is detected), all, or module names")
	pageFile = flag.String("guards-page", "", "file for the table")
	cacheDir = flag.String("guards-kept", "", "directory for cached results")
	update   = flag.Bool("update", false, "remove the outdated rows of testdata/mutations.md, and count the guards again")
)

func newAsker(t *testing.T, kept string) *Asker {
	root, err := filepath.Abs("../../..")
	require.NoError(t, err)
	tool, err := tlc.Find(context.Background(), filepath.Join(root, ".tools"), os.Stderr)
	require.NoError(t, err)
	a, err := NewAsker(root, cmp.Or(kept, t.TempDir()), tool)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, a.Close()) })
	return a
}

// asker returns an Asker for the project's specification, and the guards that it can mutate.
func asker(t *testing.T, kept string) (*Asker, map[string][]Guard) {
	a := newAsker(t, kept)
	of, err := a.Guards()
	require.NoError(t, err)
	return a, of
}

// In each TLA+ module, the checks detect at least one mutation, and every undetected mutation is
// listed with a reason. If the test times out, its next run resumes from the cached results.
func TestGuards(t *testing.T) {
	suite.Nightly(t)
	a, of := asker(t, *cacheDir)
	ctx := context.Background()
	if end, ok := t.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, end.Add(-20*time.Second))
		defer cancel()
	}
	names := slices.Sorted(maps.Keys(of))
	if *which != "all" && *which != "each" {
		names = strings.Split(*which, ",")
	}
	var lists [][]Guard
	for _, m := range names {
		require.Contains(t, of, m)
		half := len(of[m]) / 2
		lists = append(lists, slices.Concat(of[m][half:], of[m][:half]))
	}
	err := a.Walk(ctx, lists, *which != "each", runtime.GOMAXPROCS(0), func(g *Guard, x Answer) { t.Logf("%v: %s", g, x.describe(g)) })
	if *pageFile != "" {
		require.NoError(t, os.WriteFile(*pageFile, []byte(a.Page(of)), 0o666))
	}
	require.NoError(t, err)
	for _, m := range names {
		noticed := false
		for i := range of[m] {
			g := &of[m][i]
			x := a.Answer(g)
			noticed = noticed || x.By != ""
			switch why := Why(g); {
			case x.Unnoticed() && why == "":
				t.Errorf("%v: nobody notices, and nothing says why", g)
			case x.By != "" && why != "":
				t.Errorf("%v: is listed as never noticed, and is: %s", g, x.describe(g))
			}
		}
		require.True(t, noticed, "%s: no guard that is changed is noticed", m)
	}
}

// Every mutation that is listed as undetectable names an existing guard, and testdata/mutations.md
// records a detected mutation for each module.
func testListed(t *testing.T, a *Asker, of map[string][]Guard) {
	for m := range of {
		assert.True(t, slices.ContainsFunc(of[m], func(g Guard) bool { return a.lastDetector(&g) != nil }), "%s: make spec-mutations", m)
	}
	for _, l := range listed {
		require.True(t, slices.ContainsFunc(of[l.module], func(g Guard) bool { return g.Name == l.name && strings.HasPrefix(g.Text, l.text) }), "%v: is listed, and no guard", l)
	}
}

// The stored report describes today's guards and checks.
func testPageIsCurrent(t *testing.T, a *Asker, of map[string][]Guard) {
	const file = "testdata/mutations.md"
	if *update {
		require.NoError(t, os.WriteFile(file, []byte(a.Page(of)), 0o666))
	}
	stored, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, a.Page(of), string(stored), "run this test with -update")
}

// Each SIM*.tla module has a check that replays the module's behaviours on the implementation. That
// check is a Go test, and the workspace in which mutations are tested has a directory to run it in.
func testReplays(t *testing.T, a *Asker) {
	for _, c := range a.checks {
		require.True(t, c.pkg == "" || slices.Contains(packages, filepath.FromSlash(c.pkg)), "%s: %s", c.name, c.pkg)
	}
	for name := range a.texts {
		if strings.HasPrefix(name, "SIM") {
			require.True(t, slices.ContainsFunc(a.checks, func(c check) bool { return c.kind == Tie && slices.Contains(c.modules, name) }), "no tie replays %s", name)
		}
	}
}

// Among the checks that read Contract.tla, the one that reads the fewest other modules runs first.
func testTiesThatReadTheLeastComeFirst(t *testing.T, a *Asker) {
	i := slices.IndexFunc(a.checks, func(c check) bool { return c.reads["Contract"] })
	require.Equal(t, "model ≡ specification", a.checks[i].name)
	require.True(t, slices.IsSortedFunc(a.checks, func(x, y check) int { return strings.Compare(string(y.kind), string(x.kind)) }), "ties before models")
}

func TestAsker(t *testing.T) {
	suite.Integration(t)
	a, of := asker(t, t.TempDir()) // takes seconds
	t.Run("listed", func(t *testing.T) { testListed(t, a, of) })
	t.Run("page", func(t *testing.T) { testPageIsCurrent(t, a, of) })
	t.Run("replays", func(t *testing.T) { testReplays(t, a) })
	t.Run("order", func(t *testing.T) { testTiesThatReadTheLeastComeFirst(t, a) })
}

const sample = `---- MODULE Sample ----
EXTENDS Integers, \* a remark
        Other
(* It's a comment: /\ x = 1 *)
VARIABLE x
SampleInit == /\ x = 0
Low(n) == n < 3
Few == {y \in {1, 2} : y # x} \cup {y : y \in {3}}
Sets(n) == x' = n
Holds == x < 9
(* ACTION Step *)
Step(n) ==
    /\ MayStep(n)
    /\ Taken
    /\ Low(n)
       \* DEFECT Loose: don't
    /\ Loose \/ (x # n
                  /\ x # 4)
    /\ \E m \in 1 .. n :
        /\ m > x
        /\ x' = IF m > 2 THEN m ELSE IF Loose THEN 0 ELSE x
Through ==
    /\ Sets(1)
    /\ UNCHANGED x
Keeps == INSTANCE Other
====
`

func TestFind(t *testing.T) {
	var got []string
	for _, g := range Find(map[string]string{"Sample": sample}, map[string]bool{"Holds": true})["Sample"] {
		got = append(got, g.String()+" -> "+g.mutate(sample)[g.from:g.from+len(g.instead)])
	}
	require.Equal(t, []string{
		"Sample!Few: y # x: dropped -> TRUE",
		"Sample!Holds: x < 9: always true -> TRUE",
		"Sample!Step: Low(n): dropped -> TRUE",
		`Sample!Step: Loose \/ (x # n /\ x # 4): dropped -> TRUE`,
		"Sample!Step: m > x: dropped -> TRUE",
		"Sample!Step: m > 2: turned round -> ~(m > 2)",
	}, got)
	seen := map[string]bool{}
	read(importsOf(map[string]string{"Sample": sample, "Other": "EXTENDS Sample", "Step": ""}), "Sample", seen)
	require.Equal(t, map[string]bool{"Sample": true, "Other": true}, seen)
}

// An action of an unrelated module must not hide a guard that uses a predicate of the same name.
func TestFindResolvesNamesPerModule(t *testing.T) {
	found := Find(map[string]string{
		"Predicate": "Ready == x > 0\nStep ==\n    /\\ Ready\n    /\\ x' = 0\n====\n",
		"Action":    "Ready == y' = 1\n====\n",
		"Extension": "EXTENDS Action\nStep ==\n    /\\ Ready\n    /\\ x' = 0\n====\n",
	}, nil)
	require.Len(t, found["Predicate"], 1)
	require.Equal(t, "Ready", found["Predicate"][0].Text)
	require.Empty(t, found["Extension"])
}
