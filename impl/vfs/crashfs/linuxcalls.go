package crashfs

import "purgelab/impl/vfs"

// This file has calls of Linux that vfs.FS lacks, for the brokers that run on a mounted disk. They bypass the
// crash hook and the call log.

// CreateUnnamed creates a file without a name, as O_TMPFILE does, and returns it with its inode number.
func (d *Disk) CreateUnnamed() (vfs.File, uint64) {
	f := d.open(d.node(false), "")
	d.noteUnlinked(f.n)
	return f, f.n.id
}

// LinkFile gives an open file of the disk a further name, or its first.
func (d *Disk) LinkFile(f vfs.File, path string) error {
	c := Call{Op: "link", Path: path}
	dir, name, err := d.parent(path)
	if err != nil {
		return d.fail(c, err)
	}
	if dir.lookup(name) != nil {
		return d.fail(c, vfs.ErrExist)
	}
	dir.change(nameOp{to: name, n: f.(*file).n, origin: d.origin})
	return nil
}

// Exchange swaps two files or directories, as RENAME_EXCHANGE does. A power loss keeps the swap or drops it as a whole.
func (d *Disk) Exchange(a, b string) error {
	first, second := d.find(a), d.find(b)
	dirA, nameA, errA := d.parent(a)
	dirB, nameB, errB := d.parent(b)
	if first == nil || second == nil || errA != nil || errB != nil {
		return d.fail(Call{Op: "exchange", Path: a, To: b}, vfs.ErrNotExist)
	}
	both := &decision{}
	dirA.change(nameOp{to: nameA, n: second, both: both, origin: d.origin})
	dirB.change(nameOp{to: nameB, n: first, both: both, origin: d.origin})
	return nil
}
