package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"purgelab/internal/doctest"
	"purgelab/internal/suite"
)

const actionlint = "github.com/rhysd/actionlint/cmd/actionlint@v1.7.12"

// TestCIGuide runs the shell steps of the workflow in a reader's repository, with the last commit of this checkout as purgelab.
// The reader's log is the SQLite adapter of the vectors' guide, and their server is purgelabd.
func TestCIGuide(t *testing.T) {
	suite.E2E(t, "purgelabd")
	dir := t.TempDir()
	save := func(name, text string) {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o777))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o777))
	}
	vectorsGuide := doctest.ReadGuide(t, "../../docs/vectors.md")
	adapter := vectorsGuide[slices.IndexFunc(vectorsGuide, func(s doctest.Step) bool { return s.File == "adapter.py" })].Text
	save("ci/adapter.py", adapter)
	save("server.sh", "#!/bin/sh\nexec "+suite.Purgelabd(t)+` --kafka "$2" --data "$4" --http 127.0.0.1:0`)
	save("Makefile", "server:\n\tinstall -D server.sh bin/server\n")

	guide := doctest.ReadGuide(t, "../../docs/ci.md")
	require.Len(t, guide, 2)
	preparation, workflow := guide[0], guide[1]
	if !suite.Exhaustive() {
		oneCase := strings.NewReplacer("--smoke", "--smoke --case delete-records-010")
		preparation.Text, workflow.Text = oneCase.Replace(preparation.Text), oneCase.Replace(workflow.Text)
	}
	suite.SetPath(t, filepath.Dir(suite.Purgelab(t)))
	preparation.Follow(t, dir)
	save(workflow.File, workflow.Text)
	doctest.Step{Text: "go run " + actionlint + " " + workflow.File}.Follow(t, dir)

	checkout, err := filepath.Abs("../..")
	require.NoError(t, err)
	commit, err := exec.CommandContext(t.Context(), "git", "rev-parse", "HEAD").Output()
	require.NoError(t, err)
	t.Setenv("PURGELAB_URL", "file://"+checkout)
	t.Setenv("PURGELAB_COMMIT", strings.TrimSpace(string(commit)))

	var parsed struct {
		Jobs map[string]struct{ Steps []struct{ Name, Run string } }
	}
	require.NoError(t, yaml.Unmarshal([]byte(workflow.Text), &parsed))
	scripts := map[string]string{}
	for _, step := range parsed.Jobs["purge"].Steps {
		if step.Run != "" {
			scripts[step.Name] = step.Run
			doctest.Step{Text: step.Run}.Follow(t, dir)
		}
	}
	require.FileExists(t, filepath.Join(dir, "out", "vectors.xml"))
	require.FileExists(t, filepath.Join(dir, "out", "probe.xml"))

	// A pull request that drops an fsync fails the job.
	require.NoError(t, os.RemoveAll(filepath.Join(dir, "out")))
	save("ci/adapter.py", strings.Replace(adapter, "EXTRA", "FULL", 1))
	doctest.Step{Text: scripts["Run the vectors"], Exit: exitViolated}.Follow(t, dir)
}
