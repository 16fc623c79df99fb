package crashfs

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// A copy of a disk must not change the original. Rot after an unsynced truncation leaves the saved file unmarked as shared.
func TestCopyAfterRotOfATruncatedFileIsIndependent(t *testing.T) {
	d := New()
	f, err := d.FS().Create("t", "a")
	require.NoError(t, err)
	_, err = f.WriteAt("t", []byte("abcdefgh"), 0)
	require.NoError(t, err)
	require.NoError(t, f.Sync("t"))
	require.NoError(t, d.FS().SyncDir("t", "."))
	require.NoError(t, f.Truncate("t", 4))
	require.NoError(t, d.Rot("a", 0, 0x20)) // a becomes A

	other := d.Clone()
	other.PowerLossAs(nil)
	g, err := other.FS().Open("a")
	require.NoError(t, err)
	_, err = g.WriteAt("t", []byte("XX"), 1)
	require.NoError(t, err)

	d.PowerLossAs(nil)
	d.Walk(func(path string, _ uint64, _ bool, data []byte) {
		if path == "a" {
			require.Equal(t, "Abcdefgh", string(data))
		}
	})
}

func TestDeduplicateSharesOnlyEqualExtents(t *testing.T) {
	extentsOf := func(d *Disk) []extent { return d.find("a").data.extents }
	var disks [2]*Disk
	for i := range disks {
		disks[i] = New()
		f, err := disks[i].FS().Create("t", "a")
		require.NoError(t, err)
		_, err = f.WriteAt("t", append(bytes.Repeat([]byte("x"), extentBytes), byte('1'+i)), 0)
		require.NoError(t, err)
	}
	disks[0].Deduplicate(disks[1])
	require.Same(t, &extentsOf(disks[1])[0].data[0], &extentsOf(disks[0])[0].data[0])
	require.Equal(t, "1", string(extentsOf(disks[0])[1].data))
}

// TestCopiesOfADiskAreIndependent drives several copies of a disk at random. Each has a twin that has had the same
// calls, but shares memory with no other disk, because it is rebuilt from those calls whenever it is copied.
func TestCopiesOfADiskAreIndependent(t *testing.T) {
	for seed := range uint64(150) {
		r := rand.New(rand.NewPCG(seed, 1))
		disks, calls := make([]*Disk, 3), make([][]func(*Disk), 3)
		for i := range disks {
			disks[i] = replayed(t, nil)
		}
		for range 40 {
			i, other := r.IntN(3), r.IntN(3)
			switch r.IntN(8) {
			case 0:
				disks[i], calls[i] = disks[other].Clone(), slices.Clone(calls[other])
			case 1:
				disks[i], calls[i] = disks[other].Snapshot(nil), slices.Clone(calls[other])
			case 2:
				disks[i].Deduplicate(disks[other])
			default:
				call := randomCall(t, r)
				call(disks[i])
				calls[i] = append(calls[i], call)
			}
		}
		for i, d := range disks {
			twin := replayed(t, calls[i])
			require.Equal(t, twin.Digest(), d.Digest(), "seed %d", seed)
			twin.PowerLossAs(nil)
			d.PowerLossAs(nil)
			require.Equal(t, twin.Digest(), d.Digest(), "seed %d, after a power loss", seed)
		}
	}
}

// replayed returns a new disk with the durable file a, after some calls.
func replayed(t *testing.T, calls []func(*Disk)) *Disk {
	d := New()
	f, err := d.FS().Create("t", "a")
	require.NoError(t, err)
	_, err = f.WriteAt("t", bytes.Repeat([]byte("abcdefgh"), extentBytes/4), 0)
	require.NoError(t, err)
	require.NoError(t, f.Sync("t"))
	require.NoError(t, d.FS().SyncDir("t", "."))
	for _, call := range calls {
		call(d)
	}
	return d
}

// randomCall returns a call that changes the file a in the same way on equal disks.
func randomCall(t *testing.T, r *rand.Rand) func(*Disk) {
	kind, at, seed := r.IntN(9), r.Int64N(2)*extentBytes+r.Int64N(16), r.Uint64()
	p := bytes.Repeat([]byte{byte(r.IntN(256))}, 1+r.IntN(8))
	return func(d *Disk) {
		f, err := d.FS().Open("a")
		require.NoError(t, err)
		size, err := f.Size()
		require.NoError(t, err)
		inside := at+int64(len(p)) <= size
		switch {
		case kind <= 1:
			err = f.Truncate("t", at)
		case kind == 2:
			err = f.Sync("t")
		case kind == 3 && inside:
			err = d.Rot("a", at, 0x20)
		case kind == 4 && inside:
			err = d.Put("a", at, p)
		case kind == 5:
			d.PowerLoss(rand.New(rand.NewPCG(seed, 0)))
		case kind == 6:
			d.PowerLossAs(nil)
		default:
			_, err = f.WriteAt("t", p, at)
		}
		require.NoError(t, err)
	}
}
