package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The first example of docs/contract.md is a whole scenario. The others have only steps, and share its header.
func TestContractExamples(t *testing.T) {
	page, err := os.ReadFile("../../docs/contract.md")
	require.NoError(t, err)
	examples := regexp.MustCompile("(?ms)^```text\n(.*?)^```$").FindAllStringSubmatch(string(page), -1)
	require.NotEmpty(t, examples)
	header, _, _ := strings.Cut(examples[0][1], "\n\n")
	header += "\n\n"
	for _, example := range examples {
		steps := strings.TrimPrefix(example[1], header)
		file := filepath.Join(t.TempDir(), "example.txt")
		require.NoError(t, os.WriteFile(file, []byte(header+steps), 0o644))
		var out strings.Builder
		require.Equal(t, exitPass, execute(t.Context(), []string{"scenario", file}, &out, &out), "%s\n%s", steps, &out)
	}
}
