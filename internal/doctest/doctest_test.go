package doctest

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestConsoleBlocks(t *testing.T) {
	doc := strings.Split("text\n```console exit=1\n$ purgelab run --seed 7  # a remark\nseed 7: fail\nmore\n$ make demo\n```\n```\n$ not run\n```", "\n")
	blocks, err := ConsoleBlocks(doc)
	require.NoError(t, err)
	require.Len(t, blocks, 1)
	require.Equal(t, 1, blocks[0].Exit)
	require.Equal(t, []Command{
		{First: 3, Last: 5, Args: []string{"purgelab", "run", "--seed", "7"}, Output: []string{"seed 7: fail", "more"}},
		{First: 6, Last: 6, Args: []string{"make", "demo"}},
	}, blocks[0].Commands)
	_, err = ConsoleBlocks([]string{"```console", "output"})
	require.ErrorContains(t, err, "line 2")
}

func TestAgree(t *testing.T) {
	shown := strings.Split("seed 7: pass\n…\n12  runs", "\n")
	require.True(t, Agree(shown, []string{"seed 8: pass", "x", "y", "300 runs"}))
	require.True(t, Agree(shown, []string{"seed 8: pass", "300 runs"}))
	require.False(t, Agree(shown, []string{"seed 8: undecided", "x", "300 runs"}))
	require.False(t, Agree(shown, []string{"seed 8: pass", "x", "300 runs", "more"}))
	require.False(t, Agree([]string{"a", "b"}, []string{"a"}))
	require.True(t, Agree([]string{"fail  Linearizable: x", "faults  2 storm"}, []string{"fail  Linearizable: y", "faults  1 storm, 3 isolate"}))
	require.False(t, Agree([]string{"fail  Linearizable: x"}, []string{"fail  SessionOnce: x"}))
	require.Equal(t, []string{"a", "…", "d"}, Shorten([]string{"x", "…", "y"}, []string{"a", "b", "c", "d"}))
}

func TestParseGuide(t *testing.T) {
	page := strings.ReplaceAll(`Save this
as 'a.txt':

'''text
one
'''

'''text exit=1
$ cp a.txt b.txt
$ grep -c two b.txt  # a remark
0
'''

'''json
{"only":"shown"}
'''

'''sh
rm a.txt
'''
`, "'", "`")
	require.Equal(t, []Step{
		{File: "a.txt", Text: "one\n"},
		{Text: "cp a.txt b.txt"},
		{Text: "grep -c two b.txt", Output: []string{"0"}, Exit: 1},
		{Text: "rm a.txt\n"},
	}, parseGuide(t, page))
}

func TestStepIsInterruptedWhenItsOutputMatches(t *testing.T) {
	step := Step{Text: `sh -c 'trap "exit 7" INT; echo found >&2; while :; do sleep 0.01; done'`, InterruptAt: regexp.MustCompile("found")}
	code, _, stderr := step.Run(t, t.TempDir())
	require.Equal(t, []any{7, "found\n"}, []any{code, stderr})
}
