package tlc

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
)

// The commands of spec/README.md work. The launcher takes the place of TLC's main class, and only keeps it from opening a port.
func TestCommandsOfTheReadme(t *testing.T) {
	suite.Integration(t)
	found, dir := tool(t), t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS("../../spec")))
	page, err := os.ReadFile(filepath.Join(dir, "README.md"))
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	var outputs []string
	for line := range strings.Lines(strings.NewReplacer("\\\n", "", `"$(mktemp -d)"`, "$META").Replace(string(page))) {
		if to, ok := strings.CutPrefix(line, "    cd "); ok {
			dir = filepath.Join(dir, strings.TrimSpace(to))
		}
		if !strings.HasPrefix(line, "    java ") {
			continue
		}
		require.Contains(t, line, " tlc2.TLC ")
		expand := strings.NewReplacer(`"$TLC"`, found.classPath(), "$META", t.TempDir(), "tlc2.TLC", "purgelab.Launcher")
		args := []string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmn24m"}
		for _, word := range strings.Fields(line)[1:] {
			args = append(args, expand.Replace(word))
		}
		cmd, err := javaCommand(ctx, found.Java, t.TempDir(), args...)
		require.NoError(t, err)
		stderr := &errorOutput{stop: func(error) { cancel() }}
		cmd.Dir, cmd.Stderr = dir, stderr
		out, err := cmd.Output()
		require.NoError(t, err, "%s%s%s", line, out, &stderr.text)
		require.NotContains(t, string(out), "Error", line)
		outputs = append(outputs, string(out))
	}
	require.Len(t, outputs, 3)
	require.Contains(t, outputs[1], " 4465 distinct states")
	require.Contains(t, string(page), " 4,465 distinct states")
}

func TestUsageStatisticsAreOff(t *testing.T) {
	home := t.TempDir()
	cmd, err := javaCommand(t.Context(), "java", home)
	require.NoError(t, err)
	require.Contains(t, cmd.Args, "-Duser.home="+home)
	setting, err := os.ReadFile(filepath.Join(home, ".tlaplus", "esc.txt"))
	require.NoError(t, err)
	require.Equal(t, "NO_STATISTICS\n", string(setting))
}
