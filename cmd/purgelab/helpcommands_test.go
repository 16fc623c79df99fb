package main

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"mvdan.cc/sh/v3/shell"

	"purgelab/internal/suite"
	"purgelab/linearizability/probe"
)

var (
	// offeredCommand matches a command line that stands on its own line or in a column, up to a redirection or a next column.
	offeredCommand = regexp.MustCompile(`  purgelab ((?:[^\s>]+ ?)+)`)
	// usageSection matches a command's synopsis, which has placeholders.
	usageSection = regexp.MustCompile(`(?s)\nUsage:\n.*?\n\n`)
	// quotedCommand matches a command that a sentence names, perhaps without its required arguments.
	quotedCommand = regexp.MustCompile(`'purgelab\s([^']+)'`)
	// pathOfFile matches an argument that has a directory or an extension, or that stands for the reader's own directory.
	pathOfFile = regexp.MustCompile(`/|\.[a-z]+$|^my-`)
)

func helpOf(t *testing.T, args ...string) string {
	var out strings.Builder
	require.Equal(t, exitPass, execute(t.Context(), append(slices.Clip(args), "--help"), &out, &out), "%v", args)
	return out.String()
}

// matchesInHelp returns the distinct first submatches of a pattern in the help of every command and of every target of the probe.
func matchesInHelp(t *testing.T, pattern *regexp.Regexp) []string {
	pages := []string{helpOf(t, "help")} // testdata/script/root.txtar runs the examples of completion
	each(newRootCmd(), func(cmd *cobra.Command) { pages = append(pages, helpOf(t, strings.Fields(cmd.CommandPath())[1:]...)) })
	for _, target := range probe.Targets() {
		pages = append(pages, helpOf(t, "probe", target))
	}
	found := map[string]bool{}
	for _, page := range pages {
		for _, match := range pattern.FindAllStringSubmatch(usageSection.ReplaceAllString(page, "\n"), -1) {
			found[strings.TrimSpace(match[1])] = true
		}
	}
	require.NotEmpty(t, found)
	return slices.Sorted(maps.Keys(found))
}

func TestHelpNamesCommandsThatExist(t *testing.T) {
	root := newRootCmd()
	root.InitDefaultHelpCmd()
	for _, quoted := range matchesInHelp(t, quotedCommand) {
		cmd, rest, err := root.Find(strings.Fields(quoted))
		require.NoError(t, err, quoted)
		require.False(t, cmd.HasSubCommands() && len(rest) > 0, "%q names no command", quoted)
		cmd.InitDefaultHelpFlag()
		for _, word := range rest {
			name, isFlag := strings.CutPrefix(word, "--")
			require.False(t, isFlag && cmd.Flag(name) == nil, "%q names an unknown flag", quoted)
		}
	}
}

// Each command starts as if it had been interrupted, so it checks its arguments and does little work.
// It may be refused only because it names a file that the reader has to supply.
func TestHelpOffersCommandsThatAreAccepted(t *testing.T) {
	suite.Integration(t)
	suite.SetPath(t, filepath.Dir(suite.Purgelabd(t)))
	stopped, stop := context.WithCancel(t.Context())
	stop()
	for _, line := range matchesInHelp(t, offeredCommand) {
		t.Run(line, func(t *testing.T) {
			t.Chdir(t.TempDir())
			args, err := shell.Fields(line, nil)
			require.NoError(t, err)
			if slices.ContainsFunc(args, namesServer) {
				cmd, rest, err := newRootCmd().Find(args)
				require.NoError(t, err)
				require.NoError(t, cmd.ParseFlags(rest))
				require.NoError(t, cmd.ValidateArgs(cmd.Flags().Args()))
				return
			}
			var out, errs strings.Builder
			if execute(stopped, args, &out, &errs) == exitUsage {
				assert.True(t, blamesMissingFile(errs.String(), args), "refused: %s", &errs)
			}
		})
	}
}

// namesServer reports whether a flag has the address of a server. The test has not started that server, so it only parses such a command.
func namesServer(flag string) bool {
	return slices.Contains([]string{"--addr", "--bootstrap", "--queue"}, flag)
}

// blamesMissingFile reports whether an error names an argument that is the path of a file which does not exist.
func blamesMissingFile(message string, args []string) bool {
	return slices.ContainsFunc(args, func(arg string) bool {
		_, err := os.Stat(arg)
		return pathOfFile.MatchString(arg) && err != nil && strings.Contains(message, arg)
	})
}
