// Package doctest reads the commands of the manual, runs them as a reader would, and compares their output with what
// the page shows. It also keeps the generated blocks of the pages current. Only tests import it.
package doctest

import (
	"fmt"
	"strconv"
	"strings"
)

// Block is one fenced block of shell commands in the documentation.
type Block struct {
	Exit     int
	Commands []Command
}

// Command is a command with the output that the document shows.
type Command struct {
	First, Last int // lines of the output: [First, Last)
	Args        []string
	Output      []string
}

// ConsoleBlocks finds the fenced blocks of shell commands in a Markdown document.
func ConsoleBlocks(lines []string) ([]Block, error) {
	var out []Block
	in := false
	for i, l := range lines {
		switch {
		case !in && strings.HasPrefix(l, "```console"):
			in = true
			var b Block
			if exit, ok := strings.CutPrefix(l, "```console exit="); ok {
				n, err := strconv.Atoi(exit)
				if err != nil {
					return nil, fmt.Errorf("line %d: exit code: %w", i+1, err)
				}
				b.Exit = n
			}
			out = append(out, b)
		case in && l == "```":
			in = false
		case in:
			b := &out[len(out)-1]
			if cmd, ok := strings.CutPrefix(l, "$ "); ok {
				cmd, _, _ = strings.Cut(cmd, "  #")
				b.Commands = append(b.Commands, Command{First: i + 1, Last: i + 1, Args: strings.Fields(cmd)})
				continue
			}
			if len(b.Commands) == 0 {
				return nil, fmt.Errorf("line %d: output before a command", i+1)
			}
			c := &b.Commands[len(b.Commands)-1]
			c.Output, c.Last = append(c.Output, l), i+1
		}
	}
	return out, nil
}
