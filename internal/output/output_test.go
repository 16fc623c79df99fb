package output

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

var own = Beginning("a test file", "own ")

func put(t *testing.T, path, text string) string {
	require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
	return path
}

func requireText(t *testing.T, want, path string) {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, want, string(text))
}

func TestFailedWriteKeepsTheOldFile(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "file")
	require.NoError(t, Write(path, own, Bytes("own old")))
	require.ErrorIs(t, Write(path, own, func(w io.Writer) error {
		io.WriteString(w, "own new")
		return io.ErrShortWrite
	}), io.ErrShortWrite)
	requireText(t, "own old", path)
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, entries, 2, "the file and its checksum")
	require.ErrorAs(t, Write(filepath.Join(path, "below"), own, Bytes("")), new(*Error))
}

func TestOnlyOwnFilesAreReplaced(t *testing.T) {
	for name, change := range map[string]func(string) error{
		"Write":  func(path string) error { return Write(path, own, Bytes("own new")) },
		"Stream": func(path string) error { return Stream(path, own, Bytes("own new")) },
		"Remove": func(path string) error { return Remove(path, own) },
		"Append": func(path string) error { return Append(path, own, nil) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			require.NoError(t, change("absent"))
			require.NoError(t, change(put(t, "empty", "")))
			require.NoError(t, Write("earlier", own, Bytes("own old")))
			require.NoError(t, change("earlier"))
			require.EqualError(t, change(put(t, "foreign", "not own ")), "foreign exists and is not a test file, so it is not replaced")
			requireText(t, "not own ", "foreign")

			require.NoError(t, Write("input", own, Bytes("own input")))
			release := Protect("input")
			require.NoError(t, os.Symlink("input", "soft"))
			require.NoError(t, os.Link("input", "hard"))
			for _, path := range []string{"input", "./input", "soft", "hard"} {
				require.ErrorContains(t, change(path), "is an input")
			}
			require.ErrorContains(t, RemoveClaimed("foreign", "."), "is an input")
			require.FileExists(t, "foreign")
			requireText(t, "own input", "input")
			release()
			require.NoError(t, change("input"))
		})
	}
}

func TestLinksAndDevicesStay(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.Symlink("target", "link"))
	for _, text := range []string{"own first", "own second"} {
		require.NoError(t, Write("link", own, Bytes(text)))
		requireText(t, text, "target")
	}
	_, ok := renameTarget(os.DevNull)
	require.False(t, ok)
	require.NoError(t, Write(os.DevNull, own, Bytes("own")))
}

func TestFileThatAppearsDuringWriteStays(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	require.Error(t, Write(path, own, func(io.Writer) error {
		put(t, path, "foreign")
		return nil
	}))
	requireText(t, "foreign", path)
}
