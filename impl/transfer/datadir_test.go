package transfer

import (
	"fmt"
	"strconv"
	"strings"

	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
)

// This file is a minimal stand-in for a replica's directory handling. The data directory
// is the partition's directory or h<n> within it, and the record "present" names it. Any other
// directory holds a download to resume, or is removed.

const presentFile = dir + "/present"

type dataDir string // empty: the first one

func (h dataDir) path() string {
	if h == "" {
		return dir
	}
	return dir + "/" + string(h)
}

// present reads which data directory is current.
func present(fs vfs.FS, id record.Identity) (dataDir, error) {
	b, _, err := record.Read(fs, presentFile, id)
	return dataDir(b), err
}

// commit makes a data directory the current one, which commits the install.
func commit(fs vfs.FS, id record.Identity, h dataDir) error {
	return record.Write(fs, "transfer.commit", presentFile, id, []byte(h))
}

// latest returns the highest number of an existing data directory.
func latest(fs vfs.FS) (n uint64, err error) {
	names, err := fs.List(dir)
	for _, name := range names {
		if k, e := strconv.ParseUint(strings.Trim(name, "h/"), 10, 64); e == nil && isDataDir(name) {
			n = max(n, k)
		}
	}
	return n, err
}

func isDataDir(name string) bool { return name[0] == 'h' && name[len(name)-1] == '/' }

// stagingFor returns the data directory into which to download snapshot m: the one that already
// holds part of it, or a new one.
func stagingFor(fs vfs.FS, id record.Identity, m *Manifest) (dataDir, error) {
	n, err := latest(fs)
	if err != nil {
		return "", err
	}
	last := dataDir(fmt.Sprintf("h%d", n))
	was, err := Staged(fs, last.path(), id)
	if err != nil || was != nil && was.ID() == m.ID() {
		return last, err
	}
	return dataDir(fmt.Sprintf("h%d", n+1)), nil
}

// reclaim removes one file or directory that does not belong to the current data directory.
func reclaim(fs vfs.FS, now dataDir) (bool, error) {
	names, err := fs.List(dir)
	if err != nil {
		return false, err
	}
	for _, name := range names {
		if dir+"/"+name == presentFile || dataDir(strings.TrimSuffix(name, "/")) == now || !isDataDir(name) && now == "" {
			continue
		}
		return true, ReclaimOne(fs, dir+"/"+name)
	}
	return false, nil
}
