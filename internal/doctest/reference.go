package doctest

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"mvdan.cc/sh/v3/shell"
)

// Example is a diff block in an entry of the reference. It holds two versions of one text.
type Example struct {
	// Wrong has the lines that begin with a minus sign or a space, and Right those with a plus sign or a space. Each
	// lacks that sign.
	Wrong, Right []string
}

// Session is one side of an example that is a shell session. It shows files with cat, may prepare more, and then runs
// one command.
type Session struct {
	Files map[string]string
	// Preparations has the words of each other command before the last.
	Preparations [][]string
	Args         []string
	// Shown is a part of the command's output. The example may wrap it over several lines.
	Shown string
}

// ReadSession parses the lines of a session. Those that begin with # are comments.
func ReadSession(t *testing.T, lines []string) Session {
	lines = slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return strings.HasPrefix(line, "# ") })
	lines = slices.Concat([]string{"```console"}, lines)
	blocks, err := ConsoleBlocks(lines)
	require.NoError(t, err)
	commands := blocks[0].Commands
	last := commands[len(commands)-1]
	s := Session{Files: map[string]string{}, Args: last.Args, Shown: strings.Join(last.Output, " ")}
	for _, c := range commands[:len(commands)-1] {
		if c.Args[0] == "cat" {
			s.Files[c.Args[1]] = strings.Join(c.Output, "\n") + "\n"
			continue
		}
		words, err := shell.Fields(strings.TrimPrefix(lines[c.First-1], "$ "), os.Getenv)
		require.NoError(t, err)
		s.Preparations = append(s.Preparations, words)
	}
	return s
}

// Examples returns the diff blocks of a Markdown text.
func Examples(t *testing.T, text string) (all []Example) {
	for _, block := range fencedBlock.FindAllStringSubmatch(text, -1) {
		if block[1] != "diff" {
			continue
		}
		var x Example
		for line := range strings.SplitSeq(strings.TrimSuffix(block[3], "\n"), "\n") {
			require.Regexp(t, `^[-+ ].`, line)
			if line[0] != '+' {
				x.Wrong = append(x.Wrong, line[1:])
			}
			if line[0] != '-' {
				x.Right = append(x.Right, line[1:])
			}
		}
		all = append(all, x)
	}
	return all
}
