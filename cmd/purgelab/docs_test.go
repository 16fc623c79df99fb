package main

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/doctest"
	"purgelab/internal/suite"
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

func TestDocs(t *testing.T) {
	root, err := filepath.Abs("../..")
	require.NoError(t, err)
	files, err := filepath.Glob(filepath.Join(root, "docs", "*.md"))
	require.NoError(t, err)
	files = slices.DeleteFunc(files, func(name string) bool { return filepath.Base(name) == tutorialPage }) // see TestTutorial
	nested, err := filepath.Glob(filepath.Join(root, "docs", "*", "*.md"))
	require.NoError(t, err)
	files = append(files, nested...)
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
	blocks, err := doctest.ConsoleBlocks(lines)
	require.NoError(t, err)
	t.Chdir(workspace(t, root))
	type change struct {
		first, last int
		with        []string
	}
	var changes []change
	var unwritten []string // --out of the commands that were skipped
	for _, b := range blocks {
		for _, c := range b.Commands {
			switch c.Args[0] {
			case "make":
				require.Contains(t, string(makefile), "\n"+c.Args[len(c.Args)-1]+":", "line %d", c.First)
				continue
			case "purgelab":
			default:
				continue
			}
			if !suite.Exhaustive() && (isSlow(t, c.Args[1:]) || readsAny(c.Args, unwritten)) {
				if i := slices.Index(c.Args, "--out"); i >= 0 {
					unwritten = append(unwritten, c.Args[i+1])
				}
				continue
			}
			var out, errs bytes.Buffer
			code := execute(context.Background(), c.Args[1:], &out, &errs)
			require.Equal(t, b.Exit, code, "line %d: %v\n%s%s", c.First, c.Args, out.String(), errs.String())
			printed := strings.Split(strings.TrimRight(out.String(), "\n"), "\n")
			if log := checkoutNotice.ReplaceAllString(errs.String(), ""); log != "" && code != exitPass {
				printed = append(printed, strings.Split(strings.TrimRight(log, "\n"), "\n")...)
			}
			if *update {
				changes = append(changes, change{c.First, c.Last, doctest.Shorten(c.Output, printed)})
			} else if len(c.Output) > 0 && !doctest.Agree(c.Output, printed) {
				t.Errorf("%s:%d: %s\nshown:\n%s\nprinted:\n%s\nto show what is printed now: go test ./cmd/purgelab -run TestDocs -update", filepath.Base(name), c.First, strings.Join(c.Args, " "),
					strings.Join(c.Output, "\n"), strings.Join(printed, "\n"))
			}
		}
	}
	for _, c := range slices.Backward(changes) {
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

func TestCodeMapIsTheTree(t *testing.T) {
	doc, err := os.ReadFile("../../ARCHITECTURE.md")
	require.NoError(t, err)
	_, codeMap, _ := strings.Cut(string(doc), "\n## Code map\n")
	codeMap, _, _ = strings.Cut(codeMap, "\n## ")
	tree := os.DirFS("../..")
	var mapped []string
	for _, row := range regexp.MustCompile("(?m)^\\| `(.*?)` \\|").FindAllStringSubmatch(codeMap, -1) {
		require.DirExists(t, filepath.Join("../..", row[1]))
		mapped = append(mapped, row[1])
	}
	for _, top := range []string{"model", "impl", "traces", "linearizability", "cmd"} {
		entries, err := fs.ReadDir(tree, top)
		require.NoError(t, err)
		for _, e := range entries {
			if e.IsDir() && !slices.Contains([]string{"internal", "testdata"}, e.Name()) {
				require.Contains(t, mapped, top+"/"+e.Name())
			}
		}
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
