package main

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/doctest"
	"purgelab/internal/suite"
)

func TestReadmeBeginsWithTheFirstCommands(t *testing.T) {
	readme, err := os.ReadFile("../../README.md")
	require.NoError(t, err)
	firstScreen, _, _ := strings.Cut(string(readme), "\n## ")
	table := "|---|\n"
	for _, c := range firstCommands {
		table += fmt.Sprintf("| %s | `%s` | %s | %s | [Guide](%s) |\n", c.subject, c.command, c.needs, c.takes, c.guide)
	}
	require.Contains(t, firstScreen, table+"\n")
}

func TestFirstCommandsPass(t *testing.T) {
	suite.Nightly(t)
	for _, c := range firstCommands {
		t.Run(c.subject, func(t *testing.T) { doctest.Step{Text: c.command}.Follow(t, t.TempDir()) })
	}
}
