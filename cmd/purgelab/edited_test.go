package main

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"purgelab/internal/output"
	"purgelab/internal/suite"
	"purgelab/linearizability/selfcheck/coverage"
)

// writers has a command for each flag that names an output. Each writes below "out", and may read the run "input" and h.csv.
var writers = []struct {
	command string
	files   string // all that it writes, in order
}{
	{"run --seed 3 --ops 20 --faults power --defect ack-before-sync --out out", "faults.json history.jsonl lost-writes.json report.html run.json trace.ndjson workload.jsonl"},
	{"sweep --seeds 3..3 --faults power --defect ack-before-sync --out out --junit out/junit.xml", "junit.xml runs.jsonl seed-3/faults.json " +
		"seed-3/history.jsonl seed-3/lost-writes.json seed-3/report.html seed-3/run.json seed-3/trace.ndjson seed-3/workload.jsonl sweep.json"},
	{"check h.csv --certificate out/order --html out/page.html --junit out/junit.xml", "junit.xml order page.html"},
	{"report input --out out/page.html", "page.html"},
	{"trace generate --seed 1 --ops 5 --out out", "trace-1.ndjson"},
	{"vectors run --replica --case purge-001 --write-known out/known.txt", "known.txt"},
}

// otherWriters says why a flag has no row in writers.
var otherWriters = map[string][]string{
	"it replaces nothing without --force": {"minimize --out", "probe --out", "record kafka --out", "vectors run --out"},
	"its files are those of run or sweep": {"demo --out", "policies --out"},
	"it shares the code of check":         {"probe --junit", "record kafka --junit", "spec check --junit", "spec check --html", "trace validate --html", "vectors run --junit"},
	"TestEditedFilesOfSlowCommandsStay":   {"teeth --out", "teeth --reasons", "minimize --defects", "minimize --scenario", "trace coverage --out", "matrix --out"},
	"it holds progress, which it reads":   {"matrix --state"},
	"TestEditedOutputsOfTLCStay":          {"spec check --keep", "trace validate --keep", "trace behaviours --out"},
	"TestShippedSuitesNeedNoJava":         {"vectors generate --out"},
}

func TestEveryOutputFlagIsListed(t *testing.T) {
	var visit func(cmd *cobra.Command)
	visit = func(cmd *cobra.Command) {
		name := strings.TrimPrefix(cmd.CommandPath(), "purgelab ")
		for _, flag := range outputFlags {
			if f := cmd.Flags().Lookup(flag); f == nil || f.Value.Type() != "string" {
				continue
			}
			listed := false
			for _, w := range writers {
				listed = listed || strings.HasPrefix(w.command, name+" ") && strings.Contains(w.command, " --"+flag+" ")
			}
			for _, flags := range otherWriters {
				listed = listed || slices.Contains(flags, name+" --"+flag)
			}
			if !listed || cmd.Flags().Lookup("force") == nil {
				t.Errorf("%s --%s needs --force, and a test that an edited file stays", name, flag)
			}
		}
		for _, below := range cmd.Commands() {
			visit(below)
		}
	}
	visit(newRootCmd())
}

// edits change a file and keep its beginning.
var edits = map[string]func([]byte) []byte{
	"append":   func(text []byte) []byte { return slices.Concat(text, []byte("\n")) },
	"insert":   func(text []byte) []byte { return slices.Concat(text[:len(text)-1], []byte(" "), text[len(text)-1:]) },
	"truncate": func(text []byte) []byte { return text[:len(text)-min(len(text)/10+1, 120)] },
}

func outputsBelow(t *testing.T, dir string) (names []string) {
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && entry.Name() != output.ChecksumsFile {
			names = append(names, path)
		}
		return err
	}))
	return names
}

// requireEditsStay checks that a command repeats over its own files, and replaces an edited one only with --force.
func requireEditsStay(t *testing.T, command string, edits map[string]func([]byte) []byte, choose func(names []string) []string) {
	var printed bytes.Buffer
	run := func(flags ...string) int {
		printed.Reset()
		return execute(t.Context(), append(strings.Fields(command), flags...), &printed, &printed)
	}
	want, refused := run(), exitUsage
	if strings.HasPrefix(command, "spec check") { // it goes on with the other models
		refused = exitUndecided
	}
	require.Contains(t, []int{exitPass, exitViolated}, want, printed.String())
	for _, name := range choose(outputsBelow(t, "out")) {
		file := filepath.Join("out", name)
		original, err := os.ReadFile(file)
		require.NoError(t, err)
		for how, edit := range edits {
			require.NoError(t, os.WriteFile(file, edit(original), 0o644))
			require.Equal(t, refused, run(), "%s %s\n%s", how, name, &printed)
			kept, err := os.ReadFile(file)
			require.NoError(t, err)
			require.True(t, bytes.Equal(edit(original), kept), "%s %s", how, name)
		}
		require.NoError(t, os.WriteFile(file, slices.Concat(original, []byte("\n")), 0o644))
		require.Equal(t, want, run("--force"), "%s\n%s", name, &printed)

		// This is the file of an earlier release.
		require.NoError(t, output.Remove(file, output.Claimed))
		require.NoError(t, os.WriteFile(file, output.TrimChecksum(original), 0o644))
		require.Equal(t, refused, run(), "%s\n%s", name, &printed)
		require.Contains(t, printed.String(), name+" has no checksum")
		require.Equal(t, want, run("--force"), "%s\n%s", name, &printed)
	}
	require.Equal(t, want, run(), printed.String())
}

func TestEditedOutputsStay(t *testing.T) {
	suite.Integration(t)
	for _, w := range writers {
		t.Run(strings.Fields(w.command)[0], func(t *testing.T) {
			t.Chdir(t.TempDir())
			const history = "process,call,return,f,payloads,strategy,max,position,records\n0,1,2,append,a,,,0,\n0,3,4,poll,,first,9,0,0=a\n"
			require.NoError(t, os.WriteFile("h.csv", []byte(history), 0o644))
			require.Equal(t, exitPass, execute(t.Context(), strings.Fields("run --seed 1 --ops 5 --out input"), &bytes.Buffer{}, os.Stderr))
			requireEditsStay(t, w.command, edits, func(names []string) []string {
				require.Equal(t, w.files, strings.Join(names, " "))
				return names
			})
		})
	}
}

// TestEditedOutputsOfTLCStay edits one file of each extension, because each repetition runs TLC.
func TestEditedOutputsOfTLCStay(t *testing.T) {
	suite.Nightly(t)
	for _, command := range []string{
		"spec check vectors-outcomes --keep out", "trace validate input/trace.ndjson --keep out", "trace behaviours --model sim-ordered-long --seed 7 --count 1 --out out",
	} {
		t.Run(command, func(t *testing.T) {
			t.Chdir(t.TempDir())
			require.Equal(t, exitPass, execute(t.Context(), strings.Fields("run --seed 1 --ops 5 --out input"), &bytes.Buffer{}, os.Stderr))
			requireEditsStay(t, command, map[string]func([]byte) []byte{"append": edits["append"]}, func(names []string) []string {
				require.NotEmpty(t, names)
				slices.SortFunc(names, func(a, b string) int { return strings.Compare(filepath.Ext(a), filepath.Ext(b)) })
				return slices.CompactFunc(names, func(a, b string) bool { return filepath.Ext(a) == filepath.Ext(b) })
			})
		})
	}
}

// TestEditedFilesOfSlowCommandsStay writes the files without the work that precedes them.
func TestEditedFilesOfSlowCommandsStay(t *testing.T) {
	as := func(kind output.Kind, text string) func(string) error {
		return func(file string) error { return output.Write(file, kind, output.Bytes(text)) }
	}
	table := func(f tableFile, text string) func(string) error {
		return func(file string) error { return f.write(file, func(string) string { return text }) }
	}
	section := func(file string) error {
		if !fileExists(file) {
			require.NoError(t, os.WriteFile(file, []byte("My page\n"+teethFile.begin+"page.md -->\n"+markEnd+"\n"), 0o644))
		}
		return table(teethFile, "| word |\n")(file)
	}
	for name, write := range map[string]func(string) error{
		"section":  section,
		"teeth":    table(teethFile, "| defect | design | breaks |\n|---|\n| word |\n\nControls:\n\n- none\n"),
		"reasons":  table(reasonsFile, "| defect | reported classes |\n|---|\n| word |\n\n1 of 1\n"),
		"defects":  table(minimizeFile, "| defect | design | violated |\n|---|\n| word |\n\n1 of 1\n\nEach minimized run:\n\n- one\n"),
		"scenario": as(new(minimizeFlags).scenarioKind(), "word\n"),
		"coverage": as(coverage.Kind, "# Coverage\n\nGenerated by `purgelab trace coverage`\nword\n"),
		"matrix":   as(matrixPageKind, "# The guarantee matrix\n\nGenerated by `purgelab matrix`\nword\n"),
		"data":     as(matrixDataKind, `{"runs": 1, "models": "word"}`),
	} {
		file := filepath.Join(t.TempDir(), name)
		require.NoError(t, write(file), name)
		require.NoError(t, write(file), name)
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(file, bytes.Replace(text, []byte("word"), []byte("mine"), 1), 0o644))
		require.ErrorIs(t, write(file), output.ErrEdited, name)
		release := output.Force()
		require.NoError(t, write(file), name)
		release()
	}
}
