package crashfs

import "purgelab/impl/vfs"

// Rot flips bits of one durable byte directly on the medium. The corruption shows in the cache
// and survives a power loss, unless a later write replaces it. It bypasses the crash hook and the
// call log.
func (d *Disk) Rot(path string, off int64, mask byte) error {
	n := d.find(path)
	if n == nil || n.dir || off < 0 || off >= n.data.size {
		return d.fail(Call{Op: "rot", Path: path, Offset: off}, vfs.ErrNotExist)
	}
	n.alter(off, 1, func(old []byte, _ int64) { old[0] ^= mask })
	return nil
}

// Tear simulates damage to stored data by truncating a fully synced file. It is not a file system
// call, so it is not logged and cannot trigger an injected crash.
func (d *Disk) Tear(path string, size int64) error {
	n := d.find(path)
	if n == nil || n.dir || len(n.undo) > 0 || size < 0 || size > n.data.size {
		return d.fail(Call{Op: "tear", Path: path, Offset: size}, vfs.ErrNotExist)
	}
	n.data.resize(size)
	return nil
}
