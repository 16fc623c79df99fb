package crashfs

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs"
	"purgelab/impl/vfs/osfs"
)

// Generated calls get the same results and the same errors as in a real directory.
func TestAgainstOS(t *testing.T) {
	seen := map[string]bool{}
	for seed := range uint64(60) {
		dir, err := osfs.New(t.TempDir())
		require.NoError(t, err)
		onDisk := caller{fs: dir, rand: rand.New(rand.NewPCG(seed, 0))}
		simulated := caller{fs: New().FS(), rand: rand.New(rand.NewPCG(seed, 0))}
		for range 150 {
			want, wantErr := onDisk.call()
			got, gotErr := simulated.call()
			require.Equal(t, want, got, "seed %d", seed)
			require.Equal(t, errorKind(wantErr), errorKind(gotErr), "seed %d: %s", seed, want)
			seen[errorKind(gotErr)] = true
		}
		for _, f := range onDisk.open {
			f.Close()
		}
	}
	for _, err := range []error{vfs.ErrNotExist, vfs.ErrExist, errNotDir, errIsDir, errNotEmpty, errNotPermitted, errNameTooLong, errInvalid, errNegative, errClosed} {
		require.True(t, seen[errorKind(err)], "no call failed with: %v", err)
	}
}

// errorKind returns the cause that an error names, and how callers classify it.
func errorKind(err error) string {
	if err == nil {
		return ""
	}
	parts := strings.Split(err.Error(), ": ")
	synonyms := strings.NewReplacer(
		"no such file or directory", vfs.ErrNotExist.Error(), "file exists", vfs.ErrExist.Error(),
		"use of closed file", errClosed.text, "bad file descriptor", errClosed.text,
	)
	return fmt.Sprintf("%s (missing: %t, exists: %t, failed: %t)",
		synonyms.Replace(parts[len(parts)-1]), errors.Is(err, vfs.ErrNotExist), errors.Is(err, vfs.ErrExist), vfs.Failed(err))
}

// caller makes random calls on a file system.
type caller struct {
	fs   vfs.FS
	rand *rand.Rand
	open []vfs.File
}

func (c *caller) path() string {
	names := make([]string, 1+c.rand.IntN(2)*c.rand.IntN(3))
	for i := range names {
		names[i] = string(rune('a' + c.rand.IntN(3)))
		if c.rand.IntN(40) == 0 {
			names[i] = strings.Repeat("n", maxName+c.rand.IntN(2))
		}
	}
	return strings.Join(names, "/")
}

// call makes one call, and describes it with its result.
func (c *caller) call() (string, error) {
	if len(c.open) > 0 && c.rand.IntN(3) == 0 {
		return c.callFile(c.open[c.rand.IntN(len(c.open))])
	}
	switch path, to := c.path(), c.path(); c.rand.IntN(8) {
	case 0:
		return "create " + path, c.keep(c.fs.Create("t", path))
	case 1:
		return "open " + path, c.keep(c.fs.Open(path))
	case 2:
		return "rename " + path + " " + to, c.fs.Rename("t", path, to)
	case 3:
		return "link " + path + " " + to, c.fs.Link("t", path, to)
	case 4:
		return "remove " + path, c.fs.Remove("t", path)
	case 5:
		return "mkdir " + path, c.fs.Mkdir("t", path)
	case 6:
		return "syncdir " + path, c.fs.SyncDir("t", path)
	default:
		names, err := c.fs.List(path)
		return fmt.Sprint("list ", path, names), err
	}
}

func (c *caller) keep(f vfs.File, err error) error {
	if err == nil {
		c.open = append(c.open, f)
	}
	return err
}

func (c *caller) callFile(f vfs.File) (string, error) {
	at, data := c.rand.Int64N(30)-1, fmt.Append(nil, c.rand.Uint64())
	switch c.rand.IntN(12) {
	case 0:
		return "close", f.Close()
	case 1:
		return "sync", f.Sync("t")
	case 2:
		return fmt.Sprint("truncate ", at), f.Truncate("t", at)
	case 3:
		size, err := f.Size()
		return fmt.Sprint("size ", size), err
	case 4, 5, 6:
		n, err := f.WriteAt("t", data, at)
		return fmt.Sprint("write ", at, n), err
	default:
		n, err := f.ReadAt(data, at)
		return fmt.Sprint("read ", at, data[:n]), err
	}
}
