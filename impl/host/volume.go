package host

import (
	"purgelab/impl/internal/reserve"
	"purgelab/impl/replica"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
)

// Volume is a file system of limited size on a machine's disk, under the server's rules for its reserve. The ballast and
// the data of other programs have no files, but reduce the capacity of the disk.
type Volume struct {
	Machine *Machine
	// Total is the size of the file system in bytes, or 0 if it has no limit. Others is what other programs have taken of it.
	Total, Others int64
	BlockBytes    int64

	ballast int64
}

// Apply sets the capacity of the disk. Call it after a change of Total or Others.
func (v *Volume) Apply() {
	var c crashfs.Capacity
	if v.Total > 0 {
		c = crashfs.Capacity{Bytes: v.Total - v.ballast - v.Others, BlockBytes: v.BlockBytes}
	}
	v.Machine.Disk.SetCapacity(c)
}

// Space returns the free space as replicas see it, and grows the ballast if there is room.
func (v *Volume) Space() replica.Space { return reserve.Measure(v, reserve.DefaultBytes) }

// Wrap returns a wrapper of fs whose calls may use the ballast.
func (v *Volume) Wrap(fs vfs.FS) vfs.FS { return reserve.Wrap(fs, v) }

// Usage implements reserve.Volume.
func (v *Volume) Usage() (free, total int64) {
	v.Apply() // a fault may have replaced the disk
	return v.Machine.Disk.Free(), v.Total
}

// Ballast implements reserve.Volume.
func (v *Volume) Ballast() int64 { return v.ballast }

// ResizeBallast implements reserve.Volume.
func (v *Volume) ResizeBallast(from, to int64) error {
	if to-from > v.Machine.Disk.Free() {
		return vfs.ErrNoSpace
	}
	v.ballast = to
	v.Apply()
	return nil
}

// Release implements reserve.Owner.
func (v *Volume) Release() bool { return reserve.Release(v) }

// Wrote implements reserve.Owner.
func (v *Volume) Wrote(int) {}
