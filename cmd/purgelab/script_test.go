package main

import (
	"flag"
	"os"
	"path/filepath"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/tlc"
)

var update = flag.Bool("update", false, "rewrite the expected output in testdata/script; review the diff")

func TestMain(m *testing.M) {
	testscript.Main(keepingJVMs{m}, map[string]func(){
		"purgelab": main,
	})
}

// keepingJVMs runs the tests with one pool of JVMs. A command that a script starts has its own.
type keepingJVMs struct{ *testing.M }

func (m keepingJVMs) Run() int {
	defer tlc.KeepJVMs()()
	return m.M.Run()
}

// TestScripts runs the end-to-end scripts of each command. Each runs in its own directory, and
// $ROOT is the root of the project.
func TestScripts(t *testing.T) {
	root, err := filepath.Abs("../..")
	require.NoError(t, err)
	cache, err := tlc.CacheDir()
	require.NoError(t, err)
	python, _ := suite.Python()
	testscript.Run(t, testscript.Params{
		Dir:                 "testdata/script",
		UpdateScripts:       *update,
		RequireExplicitExec: true,
		Cmds:                map[string]func(*testscript.TestScript, bool, []string){"exits": cmdExits, "rerun": cmdRerun, "suite": cmdSuite},
		Setup: func(e *testscript.Env) error {
			e.Values[testKey{}] = e.T()
			e.Setenv("ROOT", root)
			e.Setenv("PYTHON", python)
			e.Setenv("PURGELAB_CACHE", cache)
			// BIN holds the program alone, for scripts in which tools are missing.
			e.Setenv("BIN", filepath.SplitList(e.Getenv("PATH"))[0])
			for _, name := range []string{"TLA2TOOLS_JAR", "JAVA_HOME"} {
				if v, ok := os.LookupEnv(name); ok {
					e.Setenv(name, v)
				}
			}
			return nil
		},
	})
}

// testKey is the key under which a script finds its test.
type testKey struct{}

// cmdSuite assigns the rest of a script to a suite.
func cmdSuite(ts *testscript.TestScript, neg bool, args []string) {
	marks := map[string]func(testing.TB){"integration": suite.Integration, "nightly": suite.Nightly}
	if neg || len(args) != 1 || marks[args[0]] == nil {
		ts.Fatalf("usage: suite integration|nightly")
	}
	marks[args[0]](ts.Value(testKey{}).(testing.TB))
}
