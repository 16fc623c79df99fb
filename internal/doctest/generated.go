package doctest

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Generated requires that a page shows the text between the lines <!-- NAME: begin --> and <!-- NAME: end -->.
// With update, it writes the text there instead.
func Generated(t testing.TB, page, name, text string, update bool) {
	t.Helper()
	begin, end := "<!-- "+name+": begin -->\n", "<!-- "+name+": end -->\n"
	old, err := os.ReadFile(page)
	require.NoError(t, err)
	before, rest, begins := strings.Cut(string(old), begin)
	shown, after, ends := strings.Cut(rest, end)
	require.True(t, begins && ends, "%s lacks the comments that mark the block %q", page, name)
	if update {
		require.NoError(t, os.WriteFile(page, []byte(before+begin+text+end+after), 0o644))
		return
	}
	require.Equal(t, text, shown, "%s is out of date: run this package's tests with -run %s -update", page, t.Name())
}

// CodeList formats names as a list of code spans, separated by commas.
func CodeList[Name ~string](names ...Name) string {
	var spans []string
	for _, name := range names {
		spans = append(spans, "`"+string(name)+"`")
	}
	return strings.Join(spans, ", ")
}
