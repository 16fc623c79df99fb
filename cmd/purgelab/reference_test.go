package main

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/docs"
	"purgelab/internal/doctest"
	"purgelab/internal/manual"
)

// An entry of the reference on histories has one example, which is a shell session in a diff block:
//
//	 $ cat history.csv
//	 ...
//	-a row that gives the entry's verdict
//	+the row that passes
//	 $ purgelab check history.csv
//	-a part of the output
//
// traces/vectors/driver tests the entries on the vectors.

// needBroker lists the entries whose example no history can be, because only a running broker shows it.
var needBroker = []string{"node failed", "replicas diverged", "replica stuck", "minor protocol difference", "nothing recorded"}

// needBug lists those that only a bug of purgelab can show.
var needBug = []string{"checkers disagree", "internal error"}

// unclassedByProbes lists the words with which the violations of a probe begin that have no class.
var unclassedByProbes = []string{"disk space not freed", "impossible refusal", "deleted topic survives", "session reused", "retry not recognized", "incomplete purge"}

func readManual(t *testing.T) manual.Manual {
	m, err := manual.Read(docs.Files)
	require.NoError(t, err)
	return m
}

func entriesOf(t *testing.T, page string) manual.Manual {
	return slices.DeleteFunc(readManual(t), func(e manual.Entry) bool { return !e.InReference() || e.Page != "reference/"+page })
}

func probeClasses(t *testing.T) []string {
	return append(doctest.Constants(t, "../../linearizability/probe", "broker.Class"), unclassedByProbes...)
}

func TestReferenceHasEachName(t *testing.T) {
	const broker = "../../model/broker"
	for page, names := range map[string][]string{
		"violations.md": slices.Concat(doctest.Constants(t, broker, "Class"), probeClasses(t), []string{unclassified}),
		"allowances.md": doctest.Constants(t, broker, "Allowance"),
		"undecided.md":  doctest.Constants(t, "../../model/undecided", "Name"),
	} {
		assert.ElementsMatch(t, names, entriesOf(t, page).Names(), page)
	}
}

// A command with the same name, or a second entry, would hide an entry.
func TestHelpPrintsEachEntry(t *testing.T) {
	m, root := readManual(t), newRootCmd()
	for _, e := range m {
		if !e.InReference() {
			continue
		}
		assert.Equal(t, []manual.Entry{e}, m.Find(e.Heading))
		_, rest, err := root.Find(strings.Fields(e.Heading))
		assert.True(t, err != nil || len(rest) > 0, "%s is a command", e.Heading)
	}
}

func TestReferenceExamples(t *testing.T) {
	withoutExample := slices.Concat(needBroker, needBug, probeClasses(t))
	for page, exit := range map[string]int{"violations.md": exitViolated, "allowances.md": exitViolated, "undecided.md": exitUndecided} {
		for _, e := range entriesOf(t, page) {
			t.Run(e.Heading, func(t *testing.T) {
				examples := doctest.Examples(t, e.Text)
				if slices.Contains(withoutExample, e.Heading) {
					require.Empty(t, examples)
					return
				}
				require.Len(t, examples, 1)
				t.Chdir(t.TempDir())
				wrong, right := followSession(t, examples[0].Wrong, exit), followSession(t, examples[0].Right, exitPass)
				if page == "allowances.md" {
					require.Regexp(t, "\n  contract: .*allowing.* "+e.Heading, right)
				} else {
					require.Contains(t, wrong, helpPointer(e.Heading)+"\n")
				}
			})
		}
	}
}

// followSession saves the files of a session, and runs its last command. It requires the exit code, and each line that
// is shown as a part of the output. The line ^C interrupts the command.
func followSession(t *testing.T, lines []string, exit int) (output string) {
	blocks, err := doctest.ConsoleBlocks(slices.Concat([]string{"```console"}, lines))
	require.NoError(t, err)
	commands := blocks[0].Commands
	last := commands[len(commands)-1]
	for _, c := range commands[:len(commands)-1] {
		require.Equal(t, "cat", c.Args[0])
		require.NoError(t, os.WriteFile(c.Args[1], []byte(strings.Join(c.Output, "\n")+"\n"), 0o644))
	}

	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	shown := strings.Join(last.Output, " ")
	if shown == "^C" {
		shown = ""
		interrupt()
	}
	var out strings.Builder
	require.Equal(t, "purgelab", last.Args[0])
	require.Equal(t, exit, execute(ctx, last.Args[1:], &out, &out), out.String())
	require.Contains(t, out.String(), shown)
	return out.String()
}

// sourceOf returns the Go files below some directories of the project, without the tests.
func sourceOf(t *testing.T, dirs ...string) string {
	var source strings.Builder
	for _, dir := range dirs {
		require.NoError(t, filepath.WalkDir(filepath.Join("../..", dir), func(name string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
				return err
			}
			text, err := os.ReadFile(name)
			source.Write(text)
			return err
		}))
	}
	return source.String()
}

func TestHistoriesGetReasonsOnlyByName(t *testing.T) {
	source := sourceOf(t, "linearizability/check", "linearizability/foreign", "linearizability/internal/linearize", "model")
	assert.Empty(t, regexp.MustCompile(`verdict\.Result\{.*Reason:.*`).FindAllString(source, -1), "use verdict.LeftUndecided")
	assert.Empty(t, regexp.MustCompile(`undecided\.Name\(.*`).FindAllString(source, -1), "add a constant to package undecided")
}

// No example prints these words, so at least they must be in the program.
func TestReferenceQuotesTheSource(t *testing.T) {
	source, quoted := sourceOf(t, "cmd/purgelab", "linearizability", "traces"), slices.Clone(unclassedByProbes)
	for _, e := range readManual(t) {
		if e.Page == "reference/verdicts.md" && e.Level == 0 {
			quoted = append(quoted, e.Names...)
		}
	}
	for _, words := range quoted {
		assert.True(t, strings.Contains(source, words), "purgelab does not print %q", words)
	}
}
