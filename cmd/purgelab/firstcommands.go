package main

import (
	"fmt"
	"strings"
)

// firstCommand is the command with which one kind of user begins.
type firstCommand struct {
	subject string // what the user wants to test
	command string // passes as it stands, in any directory
	needs   string
	takes   string // the wall time on two idle cores
	guide   string // the page that tests a subject of the user's own
}

// firstCommands begins the program's help. TestReadmeBeginsWithTheFirstCommands keeps the README's table equal to it.
var firstCommands = []firstCommand{
	{"A design", "purgelab spec check --tier demo", "Java and Maven", "10 s", "docs/own-design.md"},
	{"A running broker", "purgelab probe nats --exhaustive --known track-record", "2 GiB of memory", "3 minutes", "docs/brokers.md"},
	{"A log library", "purgelab vectors run --smoke --replica", "no other tool", "25 s", "docs/vectors.md"},
}

// firstCommandsHelp describes each of the firstCommands in two lines.
func firstCommandsHelp() string {
	var b strings.Builder
	for _, c := range firstCommands {
		fmt.Fprintf(&b, "  %-18s%s\n", c.subject, c.command)
		fmt.Fprintf(&b, "  %-18sIt needs %s, and takes %s. For your own: %s\n", "", c.needs, c.takes, c.guide)
	}
	return b.String()
}
