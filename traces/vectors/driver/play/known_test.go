package play

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
)

func TestStoredListIsReadInEveryEncoding(t *testing.T) {
	const stored = "../testdata/released/known.txt"
	want, err := ReadKnown(stored)
	require.NoError(t, err)
	require.NotEmpty(t, want)
	text, err := os.ReadFile(stored)
	require.NoError(t, err)
	encodings := []encoding.Encoding{unicode.UTF8, unicode.UTF8BOM, unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), unicode.UTF16(unicode.BigEndian, unicode.UseBOM)}
	for _, end := range []string{"\n", "\r\n", "\r"} {
		for _, encoding := range encodings {
			saved, err := encoding.NewEncoder().String(strings.ReplaceAll(string(text), "\n", end))
			require.NoError(t, err)
			file := filepath.Join(t.TempDir(), "known.txt")
			require.NoError(t, os.WriteFile(file, []byte(saved), 0o644))
			got, err := ReadKnown(file)
			require.NoError(t, err, "%v, %q", encoding, end)
			require.Equal(t, want, got, "%v, %q", encoding, end)
			require.True(t, IsWrittenList(strings.NewReader(saved)), "%v, %q", encoding, end)
		}
	}
}
