package main

import (
	"context"
	"io/fs"
	"os"
	"os/exec"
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
	"purgelab/internal/suite"
	"purgelab/model/broker"
	"purgelab/model/undecided"
)

// An entry of the reference has one example, which is a shell session in a diff block:
//
//	 $ cat history.csv
//	 ...
//	-a row that gives the entry's verdict
//	+the row that passes
//	 $ purgelab check history.csv
//	-a part of the output
//
// traces/vectors/driver tests the entries on the vectors, and linearizability/probe those on probes.

// needBug lists the entries that only a bug of purgelab can show. Each must say so.
var needBug = []string{"checkers disagree", "internal error"}

// needsBrokenMachine lists the other entries that no input can show.
var needsBrokenMachine = []undecided.Name{undecided.HistoryUnreadable}

func readManual(t *testing.T) manual.Manual {
	m, err := manual.Read(docs.Files)
	require.NoError(t, err)
	return m
}

func entriesOf(t *testing.T, page string) manual.Manual {
	return slices.DeleteFunc(readManual(t), func(e manual.Entry) bool { return !e.InReference() || e.Page != "reference/"+page })
}

func probeClasses(t *testing.T) []string {
	shared := []string{string(broker.NodeFailed), string(broker.ReplicasDiverged), string(broker.ReplicaStuck), string(broker.MinorDifference)}
	return append(doctest.Constants(t, "../../linearizability/probe", "broker.Class"), shared...)
}

func TestReferenceHasEachName(t *testing.T) {
	const contracts, reasons = "../../model/broker", "../../model/undecided/"
	for page, names := range map[string][]string{
		"violations.md":        slices.Concat(doctest.Constants(t, contracts, "Class"), probeClasses(t), []string{unclassified}),
		"allowances.md":        doctest.Constants(t, contracts, "Allowance"),
		"undecided.md":         doctest.Constants(t, reasons+"history.go", "Name"),
		"undecided-probes.md":  doctest.Constants(t, reasons+"probe.go", "Name"),
		"undecided-designs.md": doctest.Constants(t, reasons+"design.go", "Name"),
	} {
		assert.Equal(t, slices.Compact(slices.Sorted(slices.Values(names))), entriesOf(t, page).Names(), page)
	}
	assert.Subset(t, readManual(t).Names(), doctest.Constants(t, reasons, "Name"), "a file of constants lacks its page")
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
	byProbes := probeClasses(t)
	for page, exit := range map[string]int{
		"violations.md": exitViolated, "allowances.md": exitViolated, "undecided.md": exitUndecided, "undecided-designs.md": exitUndecided,
	} {
		for _, e := range entriesOf(t, page) {
			if !slices.Contains(byProbes, e.Heading) {
				t.Run(e.Heading, func(t *testing.T) { testEntry(t, e, exit) })
			}
		}
	}
}

// testEntry runs both sides of an entry's example. exit is the code of the wrong one.
func testEntry(t *testing.T, e manual.Entry, exit int) {
	examples := doctest.Examples(t, e.Text)
	switch {
	case slices.Contains(needBug, e.Heading):
		require.Contains(t, e.Text, "No input produces this reason")
		require.Empty(t, examples)
		return
	case slices.Contains(needsBrokenMachine, undecided.Name(e.Heading)):
		require.Contains(t, e.Text, "For example, ")
		require.Empty(t, examples)
		return
	}
	require.Len(t, examples, 1)
	wrong, right := doctest.ReadSession(t, examples[0].Wrong), doctest.ReadSession(t, examples[0].Right)
	switch wrong.Args[1] {
	case "spec", "trace", "teeth":
		suite.Integration(t)
	case "record":
		useKafkaMock(t, &wrong)
		useKafkaMock(t, &right)
	}
	var complaint, pass string
	t.Run("wrong", func(t *testing.T) {
		t.Chdir(t.TempDir())
		complaint = followSession(t, wrong, exit)
	})
	t.Run("right", func(t *testing.T) {
		t.Chdir(t.TempDir())
		pass = followSession(t, right, exitPass)
	})
	if e.Page == "reference/allowances.md" {
		require.Regexp(t, "\n  contract: .*allowing.* "+e.Heading, pass)
	} else {
		require.Contains(t, complaint, helpPointer(e.Heading)+"\n")
	}
}

// useKafkaMock starts a broker, and puts its address in the place of the one that a session has.
func useKafkaMock(t *testing.T, s *doctest.Session) {
	s.Args[slices.Index(s.Args, "localhost:9092")] = startKafkaMock(t, "correct")
}

// followSession saves the files of a session, and runs its command. It requires the exit code, and the text that
// is shown as a part of the output. The line ^C interrupts the command.
func followSession(t *testing.T, s doctest.Session, exit int) (output string) {
	for name, text := range s.Files {
		require.NoError(t, os.WriteFile(name, []byte(text), 0o644))
	}
	for _, words := range s.Preparations {
		prepare(t, words)
	}
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	if s.Shown == "^C" {
		s.Shown = ""
		interrupt()
	}
	var out strings.Builder
	require.Equal(t, "purgelab", s.Args[0])
	require.Equal(t, exit, execute(ctx, s.Args[1:], &out, &out), out.String())
	require.Contains(t, out.String(), s.Shown)
	return out.String()
}

// prepare runs a command that precedes the last one of a session.
func prepare(t *testing.T, words []string) {
	if words[0] != "export" {
		out, err := exec.Command(words[0], words[1:]...).CombinedOutput()
		require.NoError(t, err, "%s", out)
		return
	}
	for _, assignment := range words[1:] {
		name, value, _ := strings.Cut(assignment, "=")
		t.Setenv(name, value)
	}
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

func TestReasonsAreMadeOnlyByName(t *testing.T) {
	source := sourceOf(t, "linearizability/check", "linearizability/foreign", "linearizability/internal/linearize", "model")
	assert.Empty(t, regexp.MustCompile(`verdict\.Result\{.*Reason:.*`).FindAllString(source, -1), "use verdict.LeftUndecided")
	source = sourceOf(t, "cmd/purgelab", "linearizability", "model", "traces")
	assert.Empty(t, regexp.MustCompile(`undecided\.Name\(.*`).FindAllString(source, -1), "add a constant to package undecided")
}

// No example prints these words, so at least they must be in the program.
func TestReferenceQuotesTheSource(t *testing.T) {
	source := sourceOf(t, "cmd/purgelab", "cmd/internal", "linearizability", "traces")
	for _, e := range readManual(t) {
		if e.Level > 0 || !slices.Contains([]string{"reference/verdicts.md", "reference/summaries.md", "reference/undecided-probes.md"}, e.Page) {
			continue
		}
		for _, words := range e.Names {
			assert.True(t, strings.Contains(source, words), "purgelab does not print %q", words)
		}
	}
}
