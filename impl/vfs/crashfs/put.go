package crashfs

import "purgelab/impl/vfs"

// Put overwrites durable bytes directly on the medium, to simulate a misdirected or lost write.
// The change shows in the cache and survives a power loss. It bypasses the crash hook and the
// call log.
func (d *Disk) Put(path string, off int64, p []byte) error {
	n := d.find(path)
	if n == nil || n.dir || off < 0 || off+int64(len(p)) > int64(len(n.data)) {
		return d.fail(Call{Op: "put", Path: path, Offset: off, Bytes: len(p)}, vfs.ErrNotExist)
	}
	n.unshare()
	copy(n.data[off:], p)
	for i := range n.undo {
		u := &n.undo[i]
		from, to := max(off, u.off), min(off+int64(len(p)), u.off+int64(len(u.old)))
		if from < to {
			u.old = append([]byte(nil), u.old...) // clones share it
			copy(u.old[from-u.off:], p[from-off:to-off])
		}
	}
	return nil
}
