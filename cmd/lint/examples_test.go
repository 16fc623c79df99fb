package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
)

const (
	checkout       = "../.."
	goPage         = "docs/go.md"
	logtestExample = "linearizability/probe/logtest/testdata/example/example_test.go"
)

// Each row of "Packages for other programs" has an example, which imports all packages of the row, imports no
// package that the table omits, and passes in a module outside the checkout.
func TestExamplesRunInAnotherModule(t *testing.T) {
	suite.Integration(t)
	_, table, _ := strings.Cut(readCheckout(t, "ARCHITECTURE.md"), "\n## Packages for other programs\n")
	table, _, _ = strings.Cut(table, "\n## ")
	rows := regexp.MustCompile(`(?m)^\| (.*?) \| \[.*?\]\((.*?)\)`).FindAllStringSubmatch(table, -1)
	require.Len(t, rows, strings.Count(table, "\n| `"), "each row must link to its example")
	require.NotEmpty(t, rows)

	module := newOutsideModule(t)
	for _, row := range rows {
		example := readCheckout(t, row[2])
		for _, offered := range regexp.MustCompile("`(.*?)`").FindAllStringSubmatch(row[1], -1) {
			require.Contains(t, example, `"purgelab/`+offered[1]+`"`, row[2])
		}
		for _, imported := range regexp.MustCompile(`"purgelab/(.*?)"`).FindAllStringSubmatch(example, -1) {
			require.Contains(t, table, "`"+imported[1]+"`", row[2])
		}
		module.write(row[2], example)
	}
	const vector = "traces/vectors/testdata/delete-records-2.itf.json.gz"
	module.write(vector, readCheckout(t, vector))

	for _, row := range rows {
		out, err := module.test(row[2])
		require.NoError(t, err, out)
		require.Regexp(t, "--- PASS: (Test)?Example", out)
	}
}

func TestLogtestExampleFailsWithoutItsFsync(t *testing.T) {
	suite.Integration(t)
	const call = `fsync(path + ".tmp")`
	example := readCheckout(t, logtestExample)
	require.Contains(t, example, call)

	module := newOutsideModule(t)
	module.write(logtestExample, strings.Replace(example, call, "error(nil)", 1))
	out, err := module.test(logtestExample)
	require.Error(t, err, out)
	require.Contains(t, out, "--- PASS: TestExample ")
	require.Contains(t, out, "--- FAIL: TestExampleCrashes")
	require.Contains(t, out, "power")
}

func TestGoPageQuotesTheExamples(t *testing.T) {
	examples := readCheckout(t, logtestExample) + readCheckout(t, "linearizability/foreign/contract/example_test.go")
	blocks := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(readCheckout(t, goPage), -1)
	require.NotEmpty(t, blocks)
	for _, block := range blocks {
		require.Contains(t, examples, block[1])
	}
}

// go mod tidy also loads the tests of the packages that a module imports, but ignores the replacements of their modules.
func TestDependentOfATestedLibraryStaysTidy(t *testing.T) {
	const usesBoth = "\n\nimport (\n\t_ \"example.com/mylog\"\n\t_ \"purgelab/linearizability/verdict\"\n)\n"
	module := newOutsideModule(t)
	module.write("log_test.go", "package purgetest"+usesBoth)
	module.write("../../dependent/go.mod", "module example.com/dependent\ngo 1.22\nrequire example.com/mylog v0.0.0\nreplace example.com/mylog => ../mylog\n")
	module.write("../../dependent/main.go", "package dependent\n\nimport _ \"example.com/mylog\"\n")
	offline := func(dir string, args ...string) (string, error) {
		cmd := exec.CommandContext(t.Context(), "go", args...)
		cmd.Dir, cmd.Env = filepath.Join(module.dir, dir), append(os.Environ(), "GOWORK=off", "GOPROXY=off")
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	for dir, args := range map[string]string{".": "list -mod=mod -test -deps", "..": "mod tidy -diff", "../../dependent": "mod tidy"} {
		out, err := offline(dir, strings.Fields(args)...)
		require.NoError(t, err, out)
	}

	module.write("../log_test.go", "package mylog_test"+usesBoth)
	module.write("../go.mod", "module example.com/mylog\ngo 1.22\nrequire purgelab v0.0.0\nreplace purgelab => ../purgelab\n")
	out, err := offline("../../dependent", "mod", "tidy")
	require.Error(t, err, "the same test in the library's own module must break its dependent")
	require.Contains(t, out, `malformed module path "purgelab"`)
}

// outsideModule is the nested module that the manual adds to a user's library.
type outsideModule struct {
	t   *testing.T
	dir string
}

func newOutsideModule(t *testing.T) outsideModule {
	root, err := filepath.Abs(checkout)
	require.NoError(t, err)
	goMod := regexp.MustCompile("(?s)```gomod\n(.*?)```").FindStringSubmatch(readCheckout(t, goPage))
	require.NotNil(t, goMod, "%s has no gomod block", goPage)
	require.Contains(t, goMod[1], regexp.MustCompile(`(?m)^go .*\n`).FindString(readCheckout(t, "go.mod")))

	m := outsideModule{t, filepath.Join(t.TempDir(), "mylog", "purgetest")}
	m.write("../go.mod", "module example.com/mylog\n\ngo 1.22\n")
	m.write("../log.go", "package mylog\n")
	m.write("go.mod", strings.Replace(goMod[1], "../../purgelab", `"`+root+`"`, 1))
	m.write("go.sum", readCheckout(t, "go.sum"))
	return m
}

func (m outsideModule) write(name, text string) {
	path := filepath.Join(m.dir, name)
	require.NoError(m.t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(m.t, os.WriteFile(path, []byte(text), 0o644))
}

// test runs the tests of the package that holds a file, outside any of purgelab's suites.
func (m outsideModule) test(file string) (output string, err error) {
	// -mod=mod adds the indirect requirements, as go mod tidy would.
	cmd := exec.CommandContext(m.t.Context(), "go", "test", "-mod=mod", "-vet=off", "-v", ".")
	cmd.Dir = filepath.Join(m.dir, filepath.Dir(file))
	cmd.Env = append(os.Environ(), "GOWORK=off", suite.Variable+"=")
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func readCheckout(t *testing.T, name string) string {
	text, err := os.ReadFile(filepath.Join(checkout, name))
	require.NoError(t, err)
	return string(text)
}
