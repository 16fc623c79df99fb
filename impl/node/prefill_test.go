package node

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs"
)

// sliceFile is the only file of its file system. It counts the bytes written to it.
type sliceFile struct {
	vfs.FS
	vfs.File
	data    []byte
	written int
}

func (f *sliceFile) Create(vfs.Label, string) (vfs.File, error) { return f, nil }

func (f *sliceFile) Truncate(_ vfs.Label, size int64) error {
	f.data = append(f.data, make([]byte, max(0, int(size)-len(f.data)))...)[:size]
	return nil
}

func (f *sliceFile) WriteAt(label vfs.Label, p []byte, off int64) (int, error) {
	_ = f.Truncate(label, max(int64(len(f.data)), off+int64(len(p))))
	f.written += len(p)
	return copy(f.data[off:], p), nil
}

func newPrefilled(t *testing.T) (vfs.File, *sliceFile) {
	below := &sliceFile{}
	f, err := prefillFS{below}.Create("test", "file")
	require.NoError(t, err)
	return f, below
}

func TestPrefillChangesNoContent(t *testing.T) {
	filled := 0
	for seed := range uint64(50) {
		r, plain := rand.New(rand.NewPCG(seed, 0)), &sliceFile{}
		f, below := newPrefilled(t)
		for at, step := int64(0), 0; step < 400; step++ {
			if r.IntN(40) == 0 {
				size := r.Int64N(4 * prefillBytes)
				require.NoError(t, f.Truncate("test", size))
				require.NoError(t, plain.Truncate("test", size))
			}
			if r.IntN(40) == 0 {
				at = r.Int64N(2 * prefillBytes)
			}
			p := bytes.Repeat([]byte{1}, 1+r.IntN(1000))
			for _, file := range []vfs.File{f, plain} {
				_, err := file.WriteAt("test", p, at)
				require.NoError(t, err)
			}
			at += int64(len(p))
		}
		require.True(t, bytes.Equal(plain.data, below.data), "seed %d", seed)
		filled += below.written - plain.written
	}
	require.Positive(t, filled)
}

func TestPrefillNeedsManySmallWrites(t *testing.T) {
	for _, x := range []struct{ writes, bytes, filled int }{
		{prefillAfter - 1, 100, 0},
		{prefillAfter + 10, 100, prefillBytes},
		{prefillAfter + 10, smallWrite + 1, 0},
	} {
		f, below := newPrefilled(t)
		require.NoError(t, f.Truncate("test", 1<<20))
		for i := range x.writes {
			_, err := f.WriteAt("test", make([]byte, x.bytes), int64(i*x.bytes))
			require.NoError(t, err)
		}
		require.Equal(t, x.filled, below.written-x.writes*x.bytes, "%+v", x)
	}
}
