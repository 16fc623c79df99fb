package main

import (
	"bytes"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/linearizability/suite"
)

const tutorialPage = "tutorial.md"

// measured matches a line with a duration or a version, whose numbers vary.
var measured = regexp.MustCompile(`\d\.\d`)

// maskedIfMeasured keeps the numbers of all other lines, because the tutorial's text explains them.
func maskedIfMeasured(line string) string {
	if measured.MatchString(line) {
		return masked(line)
	}
	return strings.Join(strings.Fields(line), " ")
}

// TestTutorial runs every command of the tutorial in a shell, in an empty directory outside the
// checkout. TestMain has put purgelab on the PATH.
//
// If a change to the simulator alters the tutorial's run, sweep with the same flags for a seed that
// reports a "lost append". Then update the text, and take docs/failure-page.png from that run's page.
func TestTutorial(t *testing.T) {
	suite.Integration(t)
	page, err := os.ReadFile("../../docs/" + tutorialPage)
	require.NoError(t, err)
	blocks, err := parseDoc(strings.Split(string(page), "\n"))
	require.NoError(t, err)
	dir, ran := t.TempDir(), 0
	for _, b := range blocks {
		for _, c := range b.commands {
			line := strings.Join(c.args, " ")
			var out, errs bytes.Buffer
			cmd := exec.CommandContext(t.Context(), "sh", "-c", line)
			cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &out, &errs
			err := cmd.Run()
			require.Equal(t, b.exit, cmd.ProcessState.ExitCode(), "line %d: %s: %v\n%s%s", c.first, line, err, &out, &errs)
			printed := strings.Split(strings.TrimRight(out.String(), "\n"), "\n")
			assert.True(t, len(c.output) == 0 || agreeAfter(maskedIfMeasured, c.output, printed), "line %d: %s printed:\n%s", c.first, line, &out)
			ran++
		}
	}
	require.Equal(t, bytes.Count(page, []byte("\n$ ")), ran, "a command is outside the console blocks")
	require.NotContains(t, string(page), "```sh", "this test runs only console blocks")
}
