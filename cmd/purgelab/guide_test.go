package main

import (
	"bytes"
	"context"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/suite"
)

// guideSection returns the text under a heading of docs/verify.md.
func guideSection(t *testing.T, heading string) []byte {
	page, err := os.ReadFile("../../docs/verify.md")
	require.NoError(t, err)
	_, page, found := bytes.Cut(page, []byte("\n## "+heading+"\n"))
	require.True(t, found, heading)
	page, _, _ = bytes.Cut(page, []byte("\n## "))
	return page
}

// TestOwnRuleExample exports the specification, edits it and checks it, as docs/verify.md does. TLC
// must print the counterexample that the page shows.
func TestOwnRuleExample(t *testing.T) {
	suite.Integration(t)
	section := strings.Replace(string(guideSection(t, "Check your own rule")), "```text", "```console", 1)
	blocks, err := parseDoc(strings.Split(section, "\n"))
	require.NoError(t, err)
	t.Chdir(t.TempDir())
	var codes []int
	for _, c := range blocks[0].commands {
		if c.args[0] != "purgelab" {
			require.NoError(t, exec.Command("sh", "-c", strings.Join(c.args, " ")).Run(), c.args)
			continue
		}
		var out bytes.Buffer
		codes = append(codes, execute(t.Context(), c.args[1:], &out, io.Discard))
		require.True(t, len(c.output) == 0 || agree(c.output, strings.Split(out.String(), "\n")), out.String())
	}
	require.Equal(t, []int{exitPass, exitViolated}, codes)
}

// TestHistoryExamples checks each history of docs/brokers.md. The command must print the lines that the page shows before "…".
func TestHistoryExamples(t *testing.T) {
	page, err := os.ReadFile("../../docs/brokers.md")
	require.NoError(t, err)
	examples := regexp.MustCompile("(?s)```csv\n(.*?)```\n\n```text\n\\$ purgelab (.*?)\n(.*?)…").FindAllStringSubmatch(string(page), -1)
	require.Len(t, examples, 2)
	t.Chdir(t.TempDir())
	for _, example := range examples {
		args := strings.Fields(example[2])
		require.NoError(t, os.WriteFile(args[1], []byte(example[1]), 0o644))
		var out bytes.Buffer
		require.Equal(t, exitViolated, execute(t.Context(), args, &out, &out), out.String())
		require.Regexp(t, "^"+regexp.QuoteMeta(example[3]), out.String())
	}
}

// TestTraceExample follows the worked example of docs/verify.md command by command, outside
// a checkout. Each command must print the lines that the page shows before "…".
func TestTraceExample(t *testing.T) {
	suite.Integration(t)
	page := guideSection(t, "Write your own trace")
	t.Chdir(t.TempDir())
	file := regexp.MustCompile("(?s)Save this as `(.*?)`:\n\n```json\n(.*?)```").FindSubmatch(page)
	require.NotNil(t, file)
	require.NoError(t, os.WriteFile(string(file[1]), file[2], 0o644))
	var codes []int
	for _, c := range regexp.MustCompile(`(?m)^\$ (.*)\n([^$…]*)`).FindAllStringSubmatch(string(page), -1) {
		args, ok := strings.CutPrefix(c[1], "purgelab ")
		if !ok {
			require.NoError(t, exec.Command("sh", "-c", c[1]).Run(), c[1])
			continue
		}
		var out bytes.Buffer
		codes = append(codes, execute(context.Background(), strings.Fields(args), &out, io.Discard))
		require.Regexp(t, "^"+regexp.QuoteMeta(c[2]), out.String(), c[1])
	}
	require.Equal(t, []int{exitPass, exitViolated}, codes)
}
