package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/suite"
)

// Documents show commands with their real output in fenced blocks:
//
//	```console
//	$ purgelab run --seed 7
//	seed 7: pass
//	…
//	```
//
// TestDocs runs every such command, one temporary directory per page, and compares
// its output. Numbers and column widths may differ, and a line of … matches any
// lines. If the commands exit with a code other than 0, the fence says so:
// ```console exit=1. The flag -update rewrites the blocks.
//
// For `$ make TARGET` the test only checks that the target exists. Outside the nightly suite it
// only parses the flags of slow commands and of commands that read their output.

// block is one fenced block of shell commands in the documentation.
type block struct {
	line     int // of the fence, from 0
	exit     int
	commands []docCommand
}

// docCommand is a command with the output that the document shows.
type docCommand struct {
	first, last int // lines of the output: [first, last)
	args        []string
	output      []string
}

// parseDoc finds the fenced blocks of shell commands in a Markdown document.
func parseDoc(lines []string) ([]block, error) {
	var out []block
	in := false
	for i, l := range lines {
		switch {
		case !in && strings.HasPrefix(l, "```console"):
			in = true
			b := block{line: i}
			if exit, ok := strings.CutPrefix(l, "```console exit="); ok {
				n, err := strconv.Atoi(exit)
				if err != nil {
					return nil, fmt.Errorf("line %d: exit code: %w", i+1, err)
				}
				b.exit = n
			}
			out = append(out, b)
		case in && l == "```":
			in = false
		case in:
			b := &out[len(out)-1]
			if cmd, ok := strings.CutPrefix(l, "$ "); ok {
				cmd, _, _ = strings.Cut(cmd, "  #")
				b.commands = append(b.commands, docCommand{first: i + 1, last: i + 1, args: strings.Fields(cmd)})
				continue
			}
			if len(b.commands) == 0 {
				return nil, fmt.Errorf("line %d: output before a command", i+1)
			}
			c := &b.commands[len(b.commands)-1]
			c.output, c.last = append(c.output, l), i+1
		}
	}
	return out, nil
}

var (
	number = regexp.MustCompile(`[0-9][0-9.,]*(e[+-]?[0-9]+)?`)
	hex    = regexp.MustCompile(`\b[0-9a-f]{12,}\b`)
	spaces = regexp.MustCompile(` +`)
)

// byTLC matches the TLC version in a command's output.
var byTLC = regexp.MustCompile(`TLC \S+ of \d+ \w+ \d+ \(.*\)`)

// masked removes the parts of a line that may vary: numbers, the list of faults, the details of a
// violation and the TLC version.
func masked(l string) string {
	if strings.HasPrefix(l, "faults ") {
		return "faults"
	}
	if strings.HasPrefix(l, "fail ") {
		l, _, _ = strings.Cut(l, ":")
	}
	l = byTLC.ReplaceAllString(l, "TLC")
	l = number.ReplaceAllString(hex.ReplaceAllString(l, "#"), "#")
	return spaces.ReplaceAllString(strings.TrimSpace(l), " ")
}

const anyLines = "…"

// agree reports whether a command's output matches what the document shows.
func agree(shown, printed []string) bool { return agreeAfter(masked, shown, printed) }

// agreeAfter is agree with another function that removes what may vary in a line.
func agreeAfter(mask func(string) string, shown, printed []string) bool {
	for i, s := range shown {
		if s == anyLines {
			for k := range len(printed) - i + 1 {
				if agreeAfter(mask, shown[i+1:], printed[i+k:]) {
					return true
				}
			}
			return false
		}
		if i >= len(printed) || mask(s) != mask(printed[i]) {
			return false
		}
	}
	return len(shown) == len(printed)
}

// shorten abbreviates a command's new output as the document abbreviates the old: it keeps the same
// number of lines before and after the "…".
func shorten(shown, printed []string) []string {
	for i, s := range shown {
		if s == anyLines {
			after := len(shown) - i - 1
			if i+after >= len(printed) {
				return printed
			}
			out := append(append([]string{}, printed[:i]...), anyLines)
			return append(out, printed[len(printed)-after:]...)
		}
	}
	return printed
}

func TestDocs(t *testing.T) {
	root, err := filepath.Abs("../..")
	require.NoError(t, err)
	files, err := filepath.Glob(filepath.Join(root, "docs", "*.md"))
	require.NoError(t, err)
	files = slices.DeleteFunc(files, func(name string) bool { return filepath.Base(name) == tutorialPage }) // see TestTutorial
	files = append(files, filepath.Join(root, "docs", "bugs", "README.md"))
	for _, name := range append(files, filepath.Join(root, "README.md"), filepath.Join(root, "ARCHITECTURE.md"), filepath.Join(root, "spec", "README.md")) {
		t.Run(filepath.Base(name), func(t *testing.T) { testDoc(t, root, name) })
	}
}

func testDoc(t *testing.T, root, name string) {
	raw, err := os.ReadFile(name)
	require.NoError(t, err)
	makefile, err := os.ReadFile(filepath.Join(root, "Makefile"))
	require.NoError(t, err)
	lines := strings.Split(string(raw), "\n")
	blocks, err := parseDoc(lines)
	require.NoError(t, err)
	t.Chdir(workspace(t, root))
	type change struct {
		first, last int
		with        []string
	}
	var changes []change
	var unwritten []string // --out of the commands that were skipped
	for _, b := range blocks {
		for _, c := range b.commands {
			switch c.args[0] {
			case "make":
				require.Contains(t, string(makefile), "\n"+c.args[len(c.args)-1]+":", "line %d", c.first)
				continue
			case "purgelab":
			default:
				continue
			}
			if !suite.Exhaustive() && (isSlow(t, c.args[1:]) || readsAny(c.args, unwritten)) {
				if i := slices.Index(c.args, "--out"); i >= 0 {
					unwritten = append(unwritten, c.args[i+1])
				}
				continue
			}
			var out, errs bytes.Buffer
			code := execute(context.Background(), c.args[1:], &out, &errs)
			require.Equal(t, b.exit, code, "line %d: %v\n%s%s", c.first, c.args, out.String(), errs.String())
			printed := strings.Split(strings.TrimRight(out.String(), "\n"), "\n")
			if log := checkoutNotice.ReplaceAllString(errs.String(), ""); log != "" && code != exitPass {
				printed = append(printed, strings.Split(strings.TrimRight(log, "\n"), "\n")...)
			}
			if *update {
				changes = append(changes, change{c.first, c.last, shorten(c.output, printed)})
			} else if len(c.output) > 0 && !agree(c.output, printed) {
				t.Errorf("%s:%d: %s\nshown:\n%s\nprinted:\n%s\nto show what is printed now: go test ./cmd/purgelab -run TestDocs -update", filepath.Base(name), c.first, strings.Join(c.args, " "),
					strings.Join(c.output, "\n"), strings.Join(printed, "\n"))
			}
		}
	}
	for i := len(changes) - 1; i >= 0; i-- {
		c := changes[i]
		lines = append(lines[:c.first], append(append([]string{}, c.with...), lines[c.last:]...)...)
	}
	if *update && len(changes) > 0 {
		require.NoError(t, os.WriteFile(name, []byte(strings.Join(lines, "\n")), 0o644))
	}
}

// checkoutNotice is printed only inside a checkout, so the manual does not show it.
var checkoutNotice = regexp.MustCompile(`(?m)^using the specification in .* \(checkout\)\n`)

// isSlow reports whether a command line starts TLC or many runs. It fails the test if
// the command or one of its flags does not exist.
func isSlow(t *testing.T, args []string) bool {
	cmd, rest, err := newRootCmd().Find(args)
	require.NoError(t, err)
	cmd.InitDefaultHelpFlag()
	require.NoError(t, cmd.ParseFlags(rest), "%v", args)
	return slices.Contains([]string{
		"demo", "sweep", "policies", "minimize", "teeth", "matrix", "spec check", "trace validate", "trace behaviours", "trace coverage",
		"vectors generate", "vectors run",
	}, subcommandPath(cmd))
}

// readsAny reports whether an argument names one of the paths or a file below it.
func readsAny(args, paths []string) bool {
	return slices.ContainsFunc(args, func(arg string) bool {
		return slices.ContainsFunc(paths, func(path string) bool { return strings.HasPrefix(arg+"/", path+"/") })
	})
}

// workspace returns a temporary directory with links to the source directories, whose
// sample files the manual uses.
func workspace(t *testing.T, root string) string {
	dir := t.TempDir()
	entries, err := os.ReadDir(root)
	require.NoError(t, err)
	for _, e := range entries {
		if e.IsDir() && !slices.Contains([]string{".git", "bin", "dist", "out"}, e.Name()) {
			require.NoError(t, os.Symlink(filepath.Join(root, e.Name()), filepath.Join(dir, e.Name())))
		}
	}
	return dir
}

func TestArchitectureNamesOnlyPackagesThatExist(t *testing.T) {
	doc, err := os.ReadFile("../../ARCHITECTURE.md")
	require.NoError(t, err)
	_, codeMap, _ := strings.Cut(string(doc), "\n## Code map\n")
	codeMap, _, _ = strings.Cut(codeMap, "\n## ")
	rows := regexp.MustCompile("(?m)^\\| `(.*?)` \\|").FindAllStringSubmatch(codeMap, -1)
	require.NotEmpty(t, rows)
	for _, row := range rows {
		sources, err := filepath.Glob(filepath.Join("../..", row[1], "*.go"))
		require.NoError(t, err)
		require.NotEmpty(t, sources, "ARCHITECTURE.md: %s is no package", row[1])
	}
}

func TestReadmeCountsTheTrackRecord(t *testing.T) {
	record, err := os.ReadFile("../../docs/bugs/README.md")
	require.NoError(t, err)
	harmful, _, found := strings.Cut(string(record), "\n## Other bugs\n")
	require.True(t, found)
	rows := strings.Count(harmful, "\n| ") - strings.Count(harmful, "\n| Release ")
	readme, err := os.ReadFile("../../README.md")
	require.NoError(t, err)
	require.Equal(t, fmt.Sprintf("has %d bugs", rows), regexp.MustCompile(`has \d+ bugs`).FindString(string(readme)))
}

func TestParseDoc(t *testing.T) {
	doc := strings.Split("text\n```console exit=1\n$ purgelab run --seed 7  # a remark\nseed 7: fail\nmore\n$ make demo\n```\n```\n$ not run\n```", "\n")
	blocks, err := parseDoc(doc)
	require.NoError(t, err)
	require.Len(t, blocks, 1)
	require.Equal(t, 1, blocks[0].exit)
	require.Equal(t, []docCommand{
		{first: 3, last: 5, args: []string{"purgelab", "run", "--seed", "7"}, output: []string{"seed 7: fail", "more"}},
		{first: 6, last: 6, args: []string{"make", "demo"}},
	}, blocks[0].commands)
	_, err = parseDoc([]string{"```console", "output"})
	require.ErrorContains(t, err, "line 2")
}

func TestAgree(t *testing.T) {
	shown := strings.Split("seed 7: pass\n…\n12  runs", "\n")
	require.True(t, agree(shown, []string{"seed 8: pass", "x", "y", "300 runs"}))
	require.True(t, agree(shown, []string{"seed 8: pass", "300 runs"}))
	require.False(t, agree(shown, []string{"seed 8: undecided", "x", "300 runs"}))
	require.False(t, agree(shown, []string{"seed 8: pass", "x", "300 runs", "more"}))
	require.False(t, agree([]string{"a", "b"}, []string{"a"}))
	require.True(t, agree([]string{"fail  Linearizable: x", "faults  2 storm"}, []string{"fail  Linearizable: y", "faults  1 storm, 3 isolate"}))
	require.False(t, agree([]string{"fail  Linearizable: x"}, []string{"fail  SessionOnce: x"}))
	require.Equal(t, []string{"a", "…", "d"}, shorten([]string{"x", "…", "y"}, []string{"a", "b", "c", "d"}))
}
