package crashfs

import (
	"bytes"

	"purgelab/impl/vfs"
)

// Put overwrites durable bytes directly on the medium, to simulate a misdirected or lost write.
// The change shows in the cache and survives a power loss. It bypasses the crash hook and the
// call log.
func (d *Disk) Put(path string, off int64, p []byte) error {
	n := d.find(path)
	if n == nil || n.dir || off < 0 || off+int64(len(p)) > n.data.size {
		return d.fail(Call{Op: "put", Path: path, Offset: off, Bytes: len(p)}, vfs.ErrNotExist)
	}
	n.alter(off, int64(len(p)), func(old []byte, at int64) { copy(old, p[at-off:]) })
	return nil
}

// alter changes some bytes on the medium, and so in the cache and in every state that a power loss can restore. It calls
// change with each version of them, or of a part that begins at the given offset.
func (n *node) alter(off, length int64, change func(old []byte, at int64)) {
	alterIn := func(c *Contents) {
		if end := min(off+length, c.size); off < end {
			p := c.Range(off, end)
			change(p, off)
			c.write(p, off)
		}
	}
	alterIn(&n.data)
	for i := range n.undo {
		u := &n.undo[i]
		if u.uncut != nil {
			c := u.uncut.thaw()
			alterIn(&c)
			u.uncut = c.freeze()
		}
		if from, to := max(off, u.off), min(off+length, u.off+int64(len(u.old))); from < to {
			u.old = bytes.Clone(u.old) // copies of the disk share it
			change(u.old[from-u.off:to-u.off], from)
		}
	}
}
