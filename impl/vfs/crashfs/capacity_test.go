package crashfs

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs"
)

func TestAFullDiskTakesWhatFits(t *testing.T) {
	d := New()
	d.SetCapacity(Capacity{Bytes: 45, BlockBytes: 10}) // the root directory takes one of its four blocks
	fs := d.FS()
	f, err := fs.Create("t", "a")
	require.NoError(t, err)
	require.NoError(t, f.Truncate("t", 1000))
	require.EqualValues(t, 30, d.Free(), "a hole takes nothing")

	n, err := f.WriteAt("t", make([]byte, 40), 5)
	require.ErrorIs(t, err, vfs.ErrNoSpace)
	require.Equal(t, 25, n, "zeros take space too")
	require.ErrorIs(t, fs.Mkdir("t", "dir"), vfs.ErrNoSpace)
	_, err = f.WriteAt("t", make([]byte, 30), 0)
	require.NoError(t, err, "these blocks are allocated")
	require.Zero(t, d.Clone().Free())

	require.NoError(t, f.Truncate("t", 20))
	require.NoError(t, fs.Mkdir("t", "dir"))
	require.Zero(t, d.Free())
}

func TestAFileIsFreedWithItsLastNameAndHandle(t *testing.T) {
	for name, unlink := range map[string]func(vfs.FS) error{
		"remove": func(fs vfs.FS) error { return fs.Remove("t", "a") },
		"rename": func(fs vfs.FS) error { return fs.Rename("t", "empty", "a") },
	} {
		for _, crash := range []bool{false, true} {
			d := New()
			fs := d.FS()
			_, err := fs.Create("t", "empty")
			require.NoError(t, err)
			f, err := fs.Create("t", "a")
			require.NoError(t, err)
			_, err = f.WriteAt("t", []byte("1234567"), 0)
			require.NoError(t, err)
			require.NoError(t, fs.Link("t", "a", "b"))
			require.EqualValues(t, 8, d.Used(1), name)

			require.NoError(t, fs.Remove("t", "b"))
			require.NoError(t, unlink(fs))
			require.EqualValues(t, 8, d.Used(1), name)
			if crash {
				d.ProcessCrash()
			} else {
				require.NoError(t, f.Close())
			}
			require.EqualValues(t, 1, d.Used(1), name)
		}
	}
}

// TestUsedCountsTheWrittenBlocks compares a sparse file with a flag for each byte.
func TestUsedCountsTheWrittenBlocks(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 2))
		d, blockBytes := New(), 1+r.Int64N(8)
		d.SetCapacity(Capacity{Bytes: 8 + r.Int64N(80), BlockBytes: blockBytes})
		f, err := d.FS().Create("t", "a")
		require.NoError(t, err)
		var written []bool
		resize := func(size int) { written = append(written, make([]bool, max(0, size-len(written)))...)[:size] }
		for range 30 {
			at, length := r.IntN(100), 1+r.IntN(20)
			if r.IntN(4) == 0 {
				require.NoError(t, f.Truncate("t", int64(at)))
				resize(at)
			} else if n, err := f.WriteAt("t", make([]byte, length), int64(at)); n > 0 {
				require.True(t, err == nil || d.Free() == 0, "seed %d: a write ends early only on a full disk", seed)
				resize(max(len(written), at+n))
				copy(written[at:], slices.Repeat([]bool{true}, n))
			}
			used := blockBytes
			for block := range slices.Chunk(written, int(blockBytes)) {
				if slices.Contains(block, true) {
					used += blockBytes
				}
			}
			require.Equal(t, used, d.Used(blockBytes), "seed %d", seed)
			require.LessOrEqual(t, used, d.Capacity().Bytes, "seed %d", seed)
		}
	}
}
