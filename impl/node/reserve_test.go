package node

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
)

// smallDisk is a fake disk of size bytes. The reserve's ballast file and the data written to the
// disk count against that size.
type smallDisk struct {
	vfs.FS
	reserve    *Reserve
	size, used int64
	rootOnly   int64
	noInodes   bool
}

func newSmallDisk(t *testing.T, size int64) *smallDisk {
	d := &smallDisk{FS: crashfs.New().FS(), reserve: NewReserve(t.TempDir(), 0), size: size}
	d.reserve.measure = func(string) (usage, error) {
		return usage{free: max(0, d.free()), total: size, rootOnly: d.rootOnly, noInodes: d.noInodes}, nil
	}
	return d
}

func (d *smallDisk) free() int64 { return d.size - d.used - d.reserve.blocks.Ballast() }

func (d *smallDisk) space() replica.Space {
	d.reserve.measured = time.Time{}
	return d.reserve.Space()
}

func (d *smallDisk) Create(label vfs.Label, path string) (vfs.File, error) {
	f, err := d.FS.Create(label, path)
	return smallFile{f, d}, err
}

type smallFile struct {
	vfs.File
	disk *smallDisk
}

func (f smallFile) WriteAt(_ vfs.Label, p []byte, _ int64) (int, error) {
	if int64(len(p)) > f.disk.free() {
		return 0, vfs.ErrNoSpace
	}
	f.disk.used += int64(len(p))
	return len(p), nil
}

func TestBallastOutlastsAnotherProgram(t *testing.T) {
	d := newSmallDisk(t, 16<<20)
	require.Equal(t, replica.Space{Spare: 14 << 20, Reserve: 2 << 20}, d.space())
	require.EqualValues(t, 1<<20, d.reserve.blocks.Ballast())
	f, err := d.reserve.Wrap(d).Create("test", "file")
	require.NoError(t, err)

	d.used += d.free()
	require.Negative(t, d.space().Spare)
	for range 1024 {
		_, err := f.WriteAt("test", make([]byte, 1024), 0)
		require.NoError(t, err)
	}
	_, err = f.WriteAt("test", []byte{1}, 0)
	require.ErrorIs(t, err, vfs.ErrNoSpace)
	require.Negative(t, d.space().Spare)

	d.used = 0
	require.EqualValues(t, 14<<20, d.space().Spare)
	require.EqualValues(t, 1<<20, d.reserve.blocks.Ballast())
}

func TestWritesCountBeforeTheNextMeasurement(t *testing.T) {
	d := newSmallDisk(t, 16<<20)
	before := d.space().Spare
	d.reserve.measured = time.Now().Add(time.Hour)
	f, err := d.reserve.Wrap(d).Create("test", "file")
	require.NoError(t, err)
	_, err = f.WriteAt("test", make([]byte, 1000), 0)
	require.NoError(t, err)
	require.Equal(t, before-1000, d.reserve.Space().Spare)
}

func TestUnknownSizeIsNeverFull(t *testing.T) {
	d := newSmallDisk(t, 0)
	require.Greater(t, d.space().Spare, int64(1<<50))
	require.Zero(t, d.reserve.blocks.Ballast())
}

// A copy of the directory may have turned the ballast into a sparse file.
func TestSparseBallastIsAllocatedAgain(t *testing.T) {
	d := newSmallDisk(t, 16<<20)
	require.NoError(t, os.WriteFile(d.reserve.blocks.path, nil, 0o600))
	require.NoError(t, os.Truncate(d.reserve.blocks.path, 1<<20))
	require.Zero(t, d.reserve.blocks.Ballast())
	require.Empty(t, d.reserve.Limits())
	require.EqualValues(t, 1<<20, d.reserve.blocks.Ballast())
}

func TestBallastCoversASmallShareOfRoot(t *testing.T) {
	d := newSmallDisk(t, 16<<20)
	d.rootOnly = 1 << 20
	require.Empty(t, d.reserve.Limits())
	require.EqualValues(t, 13<<20, d.space().Spare)
	f, err := d.reserve.Wrap(d).Create("test", "file")
	require.NoError(t, err)

	d.used, d.rootOnly = d.used+d.free()+d.rootOnly, 0
	_, err = f.WriteAt("test", make([]byte, 1<<20), 0)
	require.NoError(t, err)
}

func TestLargeShareOfRootIsALimit(t *testing.T) {
	d := newSmallDisk(t, 16<<20)
	d.rootOnly = 3 << 20
	limits := d.reserve.Limits()
	require.Len(t, limits, 1)
	require.Contains(t, limits[0], "the 3 MiB that the file system keeps for root")
	require.Contains(t, limits[0], "a reserve of 5 MiB")
	require.EqualValues(t, 1<<20, d.reserve.blocks.Ballast())
}

func TestInodesAreReleasedBeforeBlocks(t *testing.T) {
	d := newSmallDisk(t, 16<<20)
	spare := func() int {
		files, err := os.ReadDir(d.reserve.inodes.dir)
		require.NoError(t, err)
		return len(files)
	}
	d.space()
	d.noInodes = true
	require.True(t, d.reserve.Release())
	require.Negative(t, d.reserve.space.Spare)
	require.Equal(t, spareInodes-1, spare())
	require.EqualValues(t, 1<<20, d.reserve.blocks.Ballast())

	d.noInodes = false
	require.Positive(t, d.space().Spare)
	require.Equal(t, spareInodes, spare())
}
