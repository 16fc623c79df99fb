package powerfs

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
)

// mounted returns an empty disk of the given kind and its directory, or skips the test.
func mounted(t *testing.T, kind string) (Volume, string) {
	if err := Check(kind); err != nil {
		suite.Unsupported(t, err)
	}
	dir := filepath.Join(t.TempDir(), "data")
	require.NoError(t, os.Mkdir(dir, 0o700))
	v, err := MountKind(kind, dir, false)
	if errors.Is(err, ErrUnavailable) || errors.Is(err, os.ErrPermission) {
		suite.Unsupported(t, err)
	}
	require.NoError(t, err)
	t.Cleanup(func() {
		require.NoError(t, v.Unmount())
		left, err := filepath.Glob(filepath.Join(filepath.Dir(dir), "*"))
		require.NoError(t, err)
		require.Equal(t, []string{dir}, left)
	})
	return v, dir
}

func forEachKind(t *testing.T, test func(t *testing.T, v Volume, at func(string) string)) {
	for _, kind := range Kinds {
		t.Run(kind, func(t *testing.T) {
			v, dir := mounted(t, kind)
			test(t, v, func(name string) string { return filepath.Join(dir, name) })
		})
	}
}

func losePower(t *testing.T, v Volume) {
	_, err := v.LosePower(State{}, rand.New(zeros{}))
	require.NoError(t, err)
}

func TestEveryKindKeepsOnlySyncedChanges(t *testing.T) {
	forEachKind(t, func(t *testing.T, v Volume, at func(string) string) {
		entries, err := os.ReadDir(at("."))
		require.NoError(t, err)
		require.Empty(t, entries)
		require.NoError(t, os.WriteFile(at("log"), nil, 0o644))
		require.NoError(t, v.Sync())
		want := ""
		for _, record := range []string{"first", "second"} {
			f, err := os.OpenFile(at("log"), os.O_WRONLY|os.O_APPEND, 0)
			require.NoError(t, err)
			_, synced := f.WriteString(record)
			require.NoError(t, errors.Join(synced, f.Sync()))
			_, unsynced := f.WriteString("unsynced")
			require.NoError(t, errors.Join(unsynced, f.Close(), os.Mkdir(at("new"), 0o755), os.Rename(at("log"), at("renamed"))))

			losePower(t, v)
			text, err := os.ReadFile(at("log"))
			require.NoError(t, err)
			want += record
			require.Equal(t, want, string(text))
			require.NoDirExists(t, at("new"))
		}
	})
}

// The FUSE disk has the attributes of the real file systems.
func TestEveryKindKeepsTimesModesAndLinks(t *testing.T) {
	forEachKind(t, func(t *testing.T, v Volume, at func(string) string) {
		stat := func(name string) os.FileInfo {
			info, err := os.Lstat(at(name))
			require.NoError(t, err)
			return info
		}
		old := time.Unix(1_000_000_000, 0)
		require.NoError(t, errors.Join(os.Mkdir(at("dir"), 0o700), os.WriteFile(at("dir/lock"), []byte("a"), 0o600)))
		require.Equal(t, []os.FileMode{os.ModeDir | 0o700, 0o600}, []os.FileMode{stat("dir").Mode(), stat("dir/lock").Mode()})
		require.NoError(t, errors.Join(
			os.Chmod(at("dir/lock"), 0o640), os.Symlink("dir/lock", at("symbolic")), os.Link(at("dir/lock"), at("hard")),
			os.Chtimes(at("dir/lock"), old, old), os.Chtimes(at("dir"), old, old), v.Sync(), os.Symlink("dir", at("unsynced")),
		))

		losePower(t, v)
		require.Equal(t, os.FileMode(0o640), stat("dir/lock").Mode())
		require.True(t, stat("dir/lock").ModTime().Equal(old) && stat("dir").ModTime().Equal(old))
		require.True(t, os.SameFile(stat("dir/lock"), stat("hard")))
		target, err := os.Readlink(at("symbolic"))
		require.NoError(t, err)
		require.Equal(t, "dir/lock", target)
		entries, err := os.ReadDir(at("."))
		require.NoError(t, err)
		require.Len(t, entries, 3)
		require.Equal(t, os.ModeSymlink, entries[2].Type())

		require.NoError(t, os.WriteFile(at("symbolic"), []byte("b"), 0))
		require.WithinDuration(t, time.Now(), stat("dir/lock").ModTime(), time.Minute)
		require.True(t, stat("dir").ModTime().Equal(old))
		require.NoError(t, os.Remove(at("dir/lock")))
		require.WithinDuration(t, time.Now(), stat("dir").ModTime(), time.Minute)
	})
}

func TestMissingToolIsNamed(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	require.Regexp(t, `needs (Linux|root|mkfs.xfs \(package xfsprogs\))`, Check(XFS))
	require.ErrorContains(t, Check("zfs"), `unknown disk "zfs"`)
	require.NoError(t, Check(FUSE))
}
