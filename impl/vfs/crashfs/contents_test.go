package crashfs

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestContentsAgreeWithASlice changes several copies of a file, which share memory, beside plain slices.
func TestContentsAgreeWithASlice(t *testing.T) {
	for seed := range uint64(40) {
		r := rand.New(rand.NewPCG(seed, 0))
		position := func() int64 { return max(r.Int64N(5)*extentBytes+r.Int64N(7)-3+r.Int64N(2)*r.Int64N(extentBytes), 0) }
		files, plain := make([]Contents, 3), make([][]byte, 3)
		resize := func(i int, size int64) {
			plain[i] = append(plain[i], make([]byte, max(size-int64(len(plain[i])), 0))...)[:size]
		}
		for range 60 {
			i, other, at := r.IntN(3), r.IntN(3), position()
			switch r.IntN(6) {
			case 0:
				files[i].resize(at)
				resize(i, at)
			case 1, 2:
				files[i], plain[i] = files[other].share(), bytes.Clone(plain[other])
			default:
				p := bytes.Repeat([]byte{byte(r.IntN(4))}, int(1+position()/4))
				files[i].write(p, at)
				resize(i, max(int64(len(plain[i])), at+int64(len(p))))
				copy(plain[i][at:], p)
			}
			for k := range files {
				require.True(t, bytes.Equal(plain[k], files[k].Bytes()), "seed %d", seed)
			}
		}
		var fresh Contents
		fresh.write(plain[0], 0)
		require.True(t, maps.EqualFunc(maps.Collect(fresh.Data()), maps.Collect(files[0].Data()), bytes.Equal), "seed %d", seed)
	}
}

func TestSparseFileCostsWhatWasWritten(t *testing.T) {
	const size = 1 << 30
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	d := New()
	f, err := d.FS().Create("t", "a")
	require.NoError(t, err)
	require.NoError(t, d.FS().SyncDir("t", "."))
	require.NoError(t, f.Truncate("t", size))
	_, err = f.WriteAt("t", []byte("end"), size-3)
	require.NoError(t, err)
	require.NoError(t, f.Sync("t"))
	durable := d.Digest()
	require.NoError(t, f.Truncate("t", 0))
	for _, copied := range []*Disk{d.Snapshot(nil), d.Clone()} {
		require.NotEqual(t, durable, copied.Digest())
		copied.PowerLossAs(nil)
		require.Equal(t, durable, copied.Digest())
	}
	runtime.ReadMemStats(&after)
	require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(1<<20))
}
