package vectordriver_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	// fencedBlock matches the line before a block, its language, the mark of a failing command, and its text.
	fencedBlock = regexp.MustCompile("(?m)^(.*)\n\n```(\\w+)( exit=1)?\n((?s:.*?))```$")
	savedAs     = regexp.MustCompile("Save it as `(.+?)`")
)

// followGuide does what docs/vectors.md says, in order, in an empty directory. A text block, and the rest of a console
// block, must be a part of the latest output. Only the quick run is cut to a sample.
func followGuide(t *testing.T, dir string) {
	bin := t.TempDir()
	prepare(t, "go", "build", "-buildvcs=false", "-o", bin, "purgelab/cmd/purgelab")
	t.Setenv("PATH", bin+string(filepath.ListSeparator)+os.Getenv("PATH"))
	guide, err := os.ReadFile("../../../docs/vectors.md")
	require.NoError(t, err)
	blocks := fencedBlock.FindAllStringSubmatch(string(guide), -1)
	require.Len(t, blocks, strings.Count(string(guide), "```")/2)

	output := ""
	for _, block := range blocks {
		before, language, fails, text := block[1], block[2], block[3] != "", block[4]
		switch language {
		case "python":
			require.Regexp(t, savedAs, before)
			require.NoError(t, os.WriteFile(filepath.Join(dir, savedAs.FindStringSubmatch(before)[1]), []byte(text), 0o666))
		case "console":
			command, shown, _ := strings.Cut(strings.TrimPrefix(text, "$ "), "\n")
			requireShown(t, shown, shell(t, dir, command, fails))
		case "sh":
			needFUSE(t)
			output = shell(t, dir, strings.ReplaceAll(text, "--quick", "--quick --case delete-records-013,delete-records-030"), fails)
		case "text":
			requireShown(t, text, output)
		default:
			require.Equal(t, "rust", language, "only the reader's own crate is left out")
		}
	}
}

// shell runs some commands, which must exit with 1 if fails is set, and otherwise with 0.
func shell(t *testing.T, dir, commands string, fails bool) string {
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", commands)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if fails {
		require.EqualError(t, err, "exit status 1", "%s\n%s", commands, out)
	} else {
		require.NoError(t, err, "%s\n%s", commands, out)
	}
	return string(out)
}

func requireShown(t *testing.T, shown, output string) {
	for part := range strings.SplitSeq(shown, "…\n") {
		require.Contains(t, output, part)
	}
}
