package crashfs

import (
	"slices"

	"purgelab/impl/vfs"
)

// SyncRange makes the bytes [from, to) of a file of a Disk durable, as a write with O_DSYNC does. So become the
// file's truncations, and as much of its length as the range needs. Writes outside the range stay unsynced, unless
// an earlier Sync has failed.
func SyncRange(f vfs.File, from, to int64) {
	n := f.(*file).n
	outside := func(u undo) bool { return !u.trunc && (u.off < from || u.off+u.n > to) }
	if n.lost || !slices.ContainsFunc(n.undo, outside) {
		n.sync()
		return
	}
	synced := n.data.Range(min(from, n.data.size), min(to, n.data.size))
	changes, written := n.undo, n.rewind()
	for i, u := range changes {
		if !u.trunc {
			continue
		}
		n.data.resize(u.off)
		for k, earlier := range changes[:i] {
			written[k] = written[k][:min(int64(len(written[k])), max(u.off-earlier.off, 0))]
		}
	}
	n.write(synced, from, nil)
	n.undo = nil
	for i, u := range changes {
		index := func(offset int64) int64 { return min(max(offset-u.off, 0), int64(len(written[i]))) }
		n.write(written[i][:index(from)], u.off, u.origin)
		n.write(written[i][index(to):], u.off+index(to), u.origin)
	}
}
