package main

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// guideStep is one thing that a guide tells its reader to do: save a file, or run a command.
type guideStep struct {
	file   string   // the name under which to save text; empty for a command
	text   string   // the file's contents, a command, or all commands of an sh block
	output []string // what the page shows of the command's output
	exit   int
}

var (
	fencedBlock = regexp.MustCompile("(?ms)^```(\\w*)([^\n]*)\n(.*?)^```$")
	// saveRequest matches the end of the text before a block that the reader must save.
	saveRequest = regexp.MustCompile("Save\\s[^.`]*\\sas\\s`([^`]+)`:\\s*$")
)

// readGuide returns the steps of a page in docs.
func readGuide(t *testing.T, name string) []guideStep {
	page, err := os.ReadFile("../../docs/" + name)
	require.NoError(t, err)
	steps := parseGuide(t, string(page))
	require.NotEmpty(t, steps)
	return steps
}

// parseGuide returns the steps of a page in their order. A block of commands with their output may have
// any language: a text block is like a console block, except that TestDocs does not run it.
func parseGuide(t *testing.T, page string) (steps []guideStep) {
	for _, at := range fencedBlock.FindAllStringSubmatchIndex(page, -1) {
		language, attributes, body := page[at[2]:at[3]], page[at[4]:at[5]], page[at[6]:at[7]]
		save := saveRequest.FindStringSubmatch(page[:at[0]])
		switch {
		case save != nil:
			steps = append(steps, guideStep{file: save[1], text: body})
		case language == "sh":
			steps = append(steps, guideStep{text: body})
		case strings.Contains("\n"+body, "\n$ "):
			blocks, err := parseDoc(strings.Split("```console"+attributes+"\n"+body+"```", "\n"))
			require.NoError(t, err, body)
			for _, c := range blocks[0].commands {
				steps = append(steps, guideStep{text: strings.Join(c.args, " "), output: c.output})
			}
			// The commands before the last one prepare it, and must succeed.
			steps[len(steps)-1].exit = blocks[0].exit
		}
	}
	return steps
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
	require.Equal(t, []guideStep{
		{file: "a.txt", text: "one\n"},
		{text: "cp a.txt b.txt"},
		{text: "grep -c two b.txt", output: []string{"0"}, exit: 1},
		{text: "rm a.txt\n"},
	}, parseGuide(t, page))
}
