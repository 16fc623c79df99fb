package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
)

const sampleTests = `
func slow(t *testing.T)         { suite.Integration(t) }
func TestQuick(t *testing.T)    {}
func TestIndirect(t *testing.T) { t.Run("part", slow) }
func TestKafka(t *testing.T)    { suite.E2E(t, "kafka") }
func TestRedis(t *testing.T)    { suite.E2E(t, "redis"); suite.Installed(t, "redis") }
func TestSized(t *testing.T)    { if suite.Exhaustive() { t.Error("a large case") } }
`

// enterModule changes to a module that has package suite and some tests.
func enterModule(t *testing.T, tests string) {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(filepath.Join(dir, "internal/suite"), os.DirFS("../../../internal/suite")))
	t.Chdir(dir)
	require.NoError(t, os.Remove("internal/suite/seed.go")) // it needs another module
	require.NoError(t, os.WriteFile("go.mod", []byte("module purgelab\n\ngo 1.27\n"), 0o644))
	require.NoError(t, os.WriteFile("a_test.go", []byte(`package a; import ("testing"; "`+suitePackage+`");`+tests), 0o644))
}

func TestEachSuiteRunsItsOwnTests(t *testing.T) {
	suite.Integration(t)
	enterModule(t, sampleTests)
	t.Setenv(suite.SeedVariable, "")
	for _, c := range []struct {
		name, servers, prints string
		fails                 bool
	}{
		{"quick", "kafka", `Skipped 2, left to make test-e2e:\n  purgelab: TestKafka TestRedis\n.*TestIndirect/part\n\nquick: 3 passed, 0 failed, 3 skipped`, false},
		{"integration", "kafka", `integration: 2 passed, 0 failed, 0 skipped`, false},
		{"e2e", "kafka", `SERVERS does not name redis:\n  purgelab: TestRedis\n\ne2e: 1 passed`, false},
		{"e2e", "redis", `a requested server is missing`, true},
		{"e2e", "kafak", `^$`, true},
		{"nightly", "", `RAPID_SEED=\d+\n.*a large case.*nightly: 0 passed, 1 failed`, true},
	} {
		t.Setenv(suite.ServersVariable, c.servers)
		var out strings.Builder
		err := run([]string{c.name, ".", "-vet=off"}, &out)
		require.Equal(t, c.fails, err != nil, "%v: %v", c, err)
		require.Regexp(t, "(?s)"+c.prints, out.String())
	}
}

// CI runs a suite in two parts: some packages, and all except those.
func TestExceptLeavesOutPackages(t *testing.T) {
	enterModule(t, "")
	all, err := listPackages([]string{"./internal/suite", "./..."}, nil)
	require.NoError(t, err)
	require.Equal(t, []string{suitePackage, "purgelab"}, all)
	rest, err := listPackages([]string{"./internal/suite", "./..."}, []string{"./internal/..."})
	require.NoError(t, err)
	require.Equal(t, []string{"purgelab"}, rest)
	require.ErrorContains(t, run([]string{"-except", "./...", "quick", "."}, new(strings.Builder)), "leaves no package")
}

func TestATestWithoutASuiteFails(t *testing.T) {
	suite.Integration(t)
	enterModule(t, `var mark func(testing.TB); func init() { mark = suite.Nightly }; func TestHidden(t *testing.T) { mark(t) }`)
	require.ErrorContains(t, run([]string{"quick", ".", "-vet=off"}, new(strings.Builder)), "TestHidden belongs to no suite")
}

// A package can fail although none of its tests ends with a failure.
func TestEveryKindOfFailureIsCounted(t *testing.T) {
	suite.Integration(t)
	const (
		passes = `func TestPasses(t *testing.T) { suite.Exhaustive() };`
		broken = `Failed purgelab: the package did not build, timed out or crashed\n\nquick: `
	)
	for name, c := range map[string]struct{ tests, flag, prints string }{
		"assertion": {`func TestFails(t *testing.T) { t.Fail() }`, "-v", `Failed 1 in purgelab\n\nquick: 1 passed, 1 failed`},
		"panic":     {`func TestCrash(t *testing.T) { go panic("the cause"); select {} }`, "-v", `panic: the cause.*` + broken + `1 passed, 1 failed`},
		"timeout":   {`func TestHangs(t *testing.T) { select {} }`, "-timeout=2s", `test timed out.*` + broken + `1 passed, 1 failed`},
		"build":     {`var _ = missing`, "-v", `undefined: missing.*` + broken + `0 passed, 1 failed`},
		"TestMain":  {`func TestMain(m *testing.M) { m.Run(); panic("late") }`, "-v", broken + `1 passed, 1 failed`},
		"usage":     {``, "-count=many", `quick: 0 passed, 1 failed`},
	} {
		t.Run(name, func(t *testing.T) {
			enterModule(t, passes+c.tests)
			var out strings.Builder
			require.Error(t, run([]string{"quick", ".", "-vet=off", c.flag}, &out))
			require.Regexp(t, "(?s)"+c.prints, out.String())
		})
	}
}
