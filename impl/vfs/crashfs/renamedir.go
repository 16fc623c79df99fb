package crashfs

import (
	"errors"
	"strings"

	"purgelab/impl/vfs"
)

// RenameDir moves a directory to a name that does not exist. It is as durable as the
// rename of a file. vfs.FS has no such call because replicas rename only files, but the
// brokers that run on a mounted disk need it.
func (d *Disk) RenameDir(from, to string) error {
	c := Call{Op: "rename", Path: from, To: to}
	after, err := d.before(d.boot, c)
	if err != nil {
		return err
	}
	source, fromName, err := d.parent(from)
	if err != nil {
		return d.fail(c, err)
	}
	destination, toName, err := d.parent(to)
	if err != nil {
		return d.fail(c, err)
	}
	n := source.lookup(fromName)
	switch {
	case n == nil || !n.dir:
		return d.fail(c, vfs.ErrNotExist)
	case destination.lookup(toName) != nil:
		return d.fail(c, vfs.ErrExist)
	case strings.HasPrefix(to, from+"/"):
		return d.fail(c, errors.New("a directory cannot move into itself"))
	}
	d.move(source, fromName, destination, toName, n)
	return after()
}

// move renames n. For a move between directories, a power loss keeps the changes to both or to neither.
func (d *Disk) move(source *node, from string, destination *node, to string, n *node) {
	if source == destination {
		source.change(nameOp{from: from, to: to, n: n, origin: d.origin})
		return
	}
	both := &decision{}
	source.change(nameOp{from: from, both: both, origin: d.origin})
	destination.change(nameOp{to: to, n: n, both: both, origin: d.origin})
}
