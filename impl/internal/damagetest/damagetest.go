// Package damagetest enumerates what one fault can do to the files of a disk at rest.
package damagetest

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"maps"
	"path"
	"slices"

	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
)

const sectorBytes = 512

// Files returns the contents of every file, by path.
func Files(d *crashfs.Disk) map[string][]byte {
	all := map[string][]byte{}
	d.Walk(func(file string, _ uint64, isDir bool, data []byte) {
		if !isDir {
			all[file] = append([]byte{}, data...)
		}
	})
	return all
}

// Versions holds the earlier contents of files, by path.
type Versions map[string][][]byte

// Keep adds the present contents of a disk's files.
func (v Versions) Keep(d *crashfs.Disk) {
	files := Files(d)
	for _, file := range slices.Sorted(maps.Keys(files)) {
		if !slices.ContainsFunc(v[file], func(old []byte) bool { return bytes.Equal(old, files[file]) }) {
			v[file] = append(v[file], files[file])
		}
	}
}

// With returns a copy of d in which a file has other contents. If they are nil, that file or directory is missing.
func With(d *crashfs.Disk, file string, data []byte) *crashfs.Disk {
	d = d.Clone()
	fs := d.FS()
	err := vfs.RemoveAll(fs, "test", file)
	if err == nil && data != nil {
		var f vfs.File
		if f, err = fs.Create("test", file); err == nil {
			_, err = f.WriteAt("test", data, 0)
			err = errors.Join(err, f.Sync("test"), f.Close())
		}
	}
	if err := errors.Join(err, fs.SyncDir("test", path.Dir(file))); err != nil {
		panic(err) // no fault is armed on a copy
	}
	return d
}

// Each yields a description and a damaged copy of d. Each file in turn is missing, is truncated, has its last sector
// zeroed, or has one of its older versions. The directory of each journal is missing too.
func Each(d *crashfs.Disk, older Versions) iter.Seq2[string, *crashfs.Disk] {
	return func(yield func(string, *crashfs.Disk) bool) {
		files := Files(d)
		for _, file := range slices.Sorted(maps.Keys(files)) {
			now := files[file]
			used := len(bytes.TrimRight(now, "\x00"))
			zeroed := bytes.Clone(now)
			clear(zeroed[max(0, used-1)/sectorBytes*sectorBytes:])
			changes := map[string][]byte{"is missing": nil, "is empty": {}, "is truncated": now[:max(0, used-1)], "has a zeroed sector": zeroed}
			for i, old := range older[file] {
				changes[fmt.Sprintf("is version %d", i)] = old
			}
			for _, what := range slices.Sorted(maps.Keys(changes)) {
				data := changes[what]
				if (data == nil || !bytes.Equal(data, now)) && !yield(file+" "+what, With(d, file, data)) {
					return
				}
			}
			if dir := path.Dir(file); file == dir+"/end" && !yield(dir+" is missing", With(d, dir, nil)) {
				return
			}
		}
	}
}
