package textfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEncodings(t *testing.T) {
	for input, want := range map[string]string{
		"":                      "",
		"a":                     "a",
		"a\xffb":                "a\xffb",
		BOM + "a\xffb":          "a\xffb",
		BOM + "aé":              "aé",
		"\xff\xfea\x00\xe9\x00": "aé",
		"\xfe\xff\x00a\x00\xe9": "aé",
	} {
		got, err := ReadAll(strings.NewReader(input), 1)
		require.NoError(t, err)
		require.Equal(t, want, string(got))
	}
}

func TestSizeLimit(t *testing.T) {
	name := filepath.Join(t.TempDir(), "input")
	require.NoError(t, os.WriteFile(name, make([]byte, 1<<20), 0o644))
	text, err := ReadFile(name, 1)
	require.NoError(t, err)
	require.Len(t, text, 1<<20)

	require.NoError(t, os.Truncate(name, 1<<20+1))
	_, err = ReadFile(name, 1)
	require.EqualError(t, err, name+": file exceeds the size limit of 1 MiB")

	stream := strings.NewReader(strings.Repeat("x", 4<<20))
	_, err = ReadAll(stream, 1)
	require.EqualError(t, err, "file exceeds the size limit of 1 MiB")
	require.Greater(t, stream.Len(), 2<<20, "the rest is not read")
}
