package history_test

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"purgelab/internal/compressed"
	"purgelab/linearizability/foreign"
	"purgelab/linearizability/history"
)

func zipped(t *testing.T, text string) []byte {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, err := w.Write([]byte(text))
	require.NoError(t, err)
	require.NoError(t, w.Close())
	return b.Bytes()
}

func zstandard(t *testing.T, text string) []byte {
	w, err := zstd.NewWriter(nil)
	require.NoError(t, err)
	return w.EncodeAll([]byte(text), nil)
}

// TestOpen checks that compressed and plain files yield the same text, regardless of their
// names.
func TestOpen(t *testing.T) {
	for _, text := range []string{"", "x", invoke, string(bytes.Repeat([]byte(invoke), 5000))} {
		for name, content := range map[string][]byte{"plain": []byte(text), "gzip": zipped(t, text), "zstd": zstandard(t, text)} {
			path := filepath.Join(t.TempDir(), "history")
			require.NoError(t, os.WriteFile(path, content, 0o644))
			r, err := history.Open(path)
			require.NoError(t, err, name)
			got, err := io.ReadAll(r)
			require.NoError(t, err, name)
			require.Equal(t, text, string(got), name)
			require.NoError(t, r.Close(), name)
		}
	}
}

// TestOpenTorn checks that a truncated compressed file is an error, not a shorter history.
func TestOpenTorn(t *testing.T) {
	text := string(bytes.Repeat([]byte(invoke), 500))
	for name, content := range map[string][]byte{"gzip": zipped(t, text), "zstd": zstandard(t, text)} {
		path := filepath.Join(t.TempDir(), "history")
		require.NoError(t, os.WriteFile(path, content[:len(content)-9], 0o644))
		r, err := history.Open(path)
		require.NoError(t, err)
		_, err = foreign.Read(path, foreign.Purgelab, bufio.NewReader(r))
		var p *foreign.Error
		require.ErrorAs(t, err, &p, name)
		_ = r.Close() // gzip repeats the error
	}
}

func readThroughOpen(t *testing.T, content string) (string, error) {
	path := filepath.Join(t.TempDir(), "history")
	require.NoError(t, os.WriteFile(path, []byte(content), 0o644))
	r, err := history.Open(path)
	require.NoError(t, err)
	defer r.Close()
	text, err := io.ReadAll(r)
	return string(text), err
}

func TestOpenEncodings(t *testing.T) {
	const want, skippable = "a\U0001f600", "\x53\x2a\x4d\x18\x02\x00\x00\x00xy"
	for name, content := range map[string]string{
		"BOM in gzip":      string(zipped(t, "\ufeff"+want)),
		"UTF-16LE":         "\xff\xfea\x00\x3d\xd8\x00\xde",
		"UTF-16BE":         "\xfe\xff\x00a\xd8\x3d\xde\x00",
		"skippable frames": skippable + string(zstandard(t, want)) + skippable,
	} {
		got, err := readThroughOpen(t, content)
		require.NoError(t, err, name)
		require.Equal(t, want, got, name)
	}
	for name, content := range map[string]string{
		"half a code unit":   "\xff\xfea",
		"half a pair":        "\xff\xfea\x00\x3d\xd8",
		"unpaired surrogate": "\xfe\xff\xde\x00\x00a",
	} {
		got, err := readThroughOpen(t, content)
		require.NoError(t, err, name)
		require.Contains(t, got, "\ufffd", name)
	}
}

func TestOpenLimitsExpansion(t *testing.T) {
	text := string(make([]byte, 2*compressed.RatioFrom))
	for _, content := range [][]byte{zipped(t, text), zstandard(t, text)} {
		_, err := readThroughOpen(t, string(content))
		require.ErrorContains(t, err, "limit of 250 times its size")
	}
}
