package atomicfile

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFailedWriteKeepsTheOldFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	writer := func(content string, err error) func(io.Writer) error {
		return func(w io.Writer) error {
			io.WriteString(w, content)
			return err
		}
	}
	require.NoError(t, Write(path, writer("old", nil)))
	require.ErrorIs(t, Write(path, writer("new", io.ErrShortWrite)), io.ErrShortWrite)
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, "old", string(content))
	require.NoFileExists(t, path+".new")
	require.ErrorAs(t, Write(filepath.Join(path, "below"), writer("", nil)), &CreateError{})
}
