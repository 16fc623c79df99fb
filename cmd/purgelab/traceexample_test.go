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
)

// TestTraceExample follows the worked example of docs/verify.md command by command, outside
// a checkout. Each command must print the lines that the page shows before "…".
func TestTraceExample(t *testing.T) {
	if testing.Short() {
		t.Skip("starts TLC six times; TestWorkedExample in package traces validates the same example in one batch")
	}
	page, err := os.ReadFile("../../docs/verify.md")
	require.NoError(t, err)
	_, page, _ = bytes.Cut(page, []byte("\n## Write your own trace\n"))
	page, _, _ = bytes.Cut(page, []byte("\n## "))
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
