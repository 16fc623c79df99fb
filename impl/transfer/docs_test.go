package transfer

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs"
)

// documented returns the name that the package comment uses for a disk call. The calls that
// write one record share the record's name.
func documented(label vfs.Label) string {
	parts := strings.Split(strings.TrimSuffix(string(label), "-sync"), ".")
	if len(parts) > 2 && parts[1] != "chunk" {
		parts = parts[:2]
	}
	return strings.Join(parts, ".")
}

// TestDocumentedSteps checks that the package comment lists every disk call of an install, in
// order. It skips the commit, which a real replica makes under the label replica.member.
func TestDocumentedSteps(t *testing.T) {
	raw, err := os.ReadFile("transfer.go")
	require.NoError(t, err)
	_, table, ok := strings.Cut(string(raw), "# Disk calls")
	require.True(t, ok)
	table, _, _ = strings.Cut(table, "// # ")
	table = strings.ReplaceAll(table, "\n", " \n")
	each(t, func(t *testing.T, l layout) {
		from := source(t, l, 0)
		s, m := offered(t, from, SenderOptions{})
		x := newMachine(t, l, older, s, m, shown(t, from), 0)
		x.disk.LogCalls(true)
		require.NoError(t, x.life(t))
		step, seen := 0, map[string]bool{}
		for _, c := range x.disk.Calls() {
			name := documented(c.Label)
			if !strings.HasPrefix(name, "transfer.") || name == "transfer.commit" || seen[name] {
				continue
			}
			seen[name] = true
			at := strings.Index(table, name+" ")
			require.GreaterOrEqual(t, at, 0, "the package comment lacks %s", name)
			row := strings.Count(table[:at], "\n")
			require.GreaterOrEqual(t, row, step, "the package comment has %s before what precedes it", name)
			step = row
		}
		require.Greater(t, len(seen), 8)
	})
}
