package main

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEscapingAcrossWrites(t *testing.T) {
	var out strings.Builder
	w := &escapingWriter{raw: &out}
	for _, b := range []byte("é…\t\x1b[2J\r\x7f\u009b\u202e\x9b\n") {
		_, err := w.Write([]byte{b})
		require.NoError(t, err)
	}
	require.Equal(t, "é…\t"+`\u001b[2J\u000d\u007f\u009b\u202e\x9b`+"\n", out.String())
}

func TestEscapingInCommands(t *testing.T) {
	enterInputDir(t)
	editFile(t, "scenario.txt", strings.NewReplacer("example", "a\x1b\u009bz").Replace)
	require.Contains(t, outputOf(t, exitPass, "scenario scenario.txt"), `a\u001b\u009bz`)
	require.Contains(t, outputOf(t, exitPass, "scenario --json scenario.txt"), `"scenario":"a\u001b\u009bz"`)

	require.NoError(t, os.WriteFile("faults.json", []byte("{}\x1b[2J"), 0o644))
	require.Contains(t, outputOf(t, exitUsage, "run --faults faults.json"), `\u001b[2J`)
}
