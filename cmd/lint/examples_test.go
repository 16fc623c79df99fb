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

// outsideModule is a user's module, which has the lines for go.mod that the manual gives.
type outsideModule struct {
	t   *testing.T
	dir string
}

func newOutsideModule(t *testing.T) outsideModule {
	root, err := filepath.Abs(checkout)
	require.NoError(t, err)
	lines := regexp.MustCompile("(?s)```gomod\n(.*?)```").FindStringSubmatch(readCheckout(t, goPage))
	require.NotNil(t, lines, "%s has no gomod block", goPage)
	version := regexp.MustCompile(`(?m)^go .*\n`).FindString(readCheckout(t, "go.mod"))

	m := outsideModule{t, t.TempDir()}
	m.write("go.mod", "module example.com/broker\n"+version+strings.Replace(lines[1], "../purgelab", `"`+root+`"`, 1))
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
