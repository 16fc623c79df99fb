package powerfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"purgelab/impl/vfs/crashfs"
)

// Restore replaces the contents of the disk with durable files. Its users must have exited.
//
// Unless simulated is set, Restore unmounts the disk and writes the files to the directory below it. A program
// runs faster there, but no fault reaches its calls.
func (d *Disk) Restore(files Files, simulated bool) error {
	if err := errors.Join(d.Unmount(), empty(d.dir)); err != nil {
		return err
	}
	if !simulated {
		return export(files, d.dir)
	}
	if err := d.load(files); err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.mount())
}

func empty(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
	}
	return err
}

func (d *Disk) load(files Files) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.reset(crashfs.New())
	d.setOrigin(Call{})
	d.attributes = map[uint64]*attributes{}
	names := map[uint64]string{} // of the files so far, by their earlier inode
	for _, f := range files {
		var err error
		if first, linked := names[f.id]; f.Dir {
			err = d.files.Mkdir(label, f.Path)
		} else if linked {
			err = d.files.Link(label, first, f.Path)
		} else if content, refused := d.files.Create(label, f.Path); refused != nil {
			err = refused
		} else {
			err = content.Truncate(label, f.data.Size())
			for offset, data := range f.data.Data() {
				_, failed := content.WriteAt(label, data, offset)
				err = errors.Join(err, failed)
			}
		}
		if err != nil {
			return err
		}
		a := d.attributesOf(f.Path)
		names[f.id], f.id, f.fsyncFailed = f.Path, a.id, false
		*a = f.attributes
	}
	return nil
}

// export writes files to an empty directory.
func export(files Files, dir string) error {
	names, root := map[uint64]string{}, os.Geteuid() == 0
	for _, f := range files {
		var err error
		path, mode := filepath.Join(dir, f.Path), fs.FileMode(f.permissions).Perm()
		switch first, linked := names[f.id]; {
		case f.Dir:
			// The disk does not enforce permissions, so the owner must keep its access here too.
			err = errors.Join(os.MkdirAll(path, 0o700), os.Chmod(path, mode|0o700))
		case f.target != "":
			err = os.Symlink(f.target, path)
		case linked:
			err = os.Link(first, path)
		default:
			err = errors.Join(writeSparse(path, f.data, mode), os.Chtimes(path, f.accessed, f.modified))
		}
		if names[f.id] = path; err == nil && root && f.owner != (owner{}) {
			err = os.Lchown(path, int(f.owner.user), int(f.owner.group))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// writeSparse creates a file, and leaves its holes unwritten.
func writeSparse(path string, contents crashfs.Contents, mode fs.FileMode) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, mode)
	if err != nil {
		return err
	}
	for offset, data := range contents.Data() {
		if _, err := f.WriteAt(data, offset); err != nil {
			return errors.Join(err, f.Close())
		}
	}
	return errors.Join(f.Truncate(contents.Size()), f.Close())
}
