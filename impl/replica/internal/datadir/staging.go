package datadir

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"purgelab/impl/internal/raftlog"
	"purgelab/impl/storage/journal"
	"purgelab/impl/transfer"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// A state transfer replaces the active data directory in these steps:
//
//	BeginStaging        choose a directory h<n>, which package transfer then fills
//	BeginStagedJournal  create its journal, which starts after the snapshot
//	SwitchToStaged      replace the member record: this commits the install
//	RemoveUnused        remove the old directory, one file per call

// transferNumber parses the name "h<n>" of a data directory that a snapshot transfer created, and
// returns n.
func transferNumber(name string) (n uint64, ok bool) {
	digits, ok := strings.CutPrefix(strings.TrimSuffix(name, "/"), "h")
	if !ok {
		return 0, false
	}
	n, err := strconv.ParseUint(digits, 10, 64)
	return n, err == nil
}

// FromTransfer reports whether a state transfer created the named data directory.
func FromTransfer(name string) bool {
	_, ok := transferNumber(name)
	return ok
}

// dataDirName reports whether an item in the listing of the replica's directory is a subdirectory
// with a journal and messages, as a snapshot install or a rejoin creates. It also returns the name
// without the trailing slash.
func dataDirName(entry string) (name string, ok bool) {
	name, isDir := strings.CutSuffix(entry, "/")
	return name, isDir && (FromTransfer(name) || strings.HasPrefix(name, "m") && name != "marker")
}

// dataDirs lists every data directory on the disk, starting with Root.
func (d *Dir) dataDirs() ([]string, error) {
	entries, err := d.FS.List(d.Path)
	if IOError(err) != nil {
		return nil, err
	}
	names := []string{Root}
	for _, entry := range entries {
		if name, ok := dataDirName(entry); ok {
			names = append(names, name)
		}
	}
	return names, nil
}

// outlivesDataDirs reports whether an entry of the replica's directory belongs to the replica, and not to its
// data directory Root.
func outlivesDataDirs(entry string) bool {
	return strings.HasPrefix(entry, "member") || strings.HasPrefix(entry, "base") || entry == "sealed"
}

// inUse reports whether an entry of the replica's directory must be kept.
func (d *Dir) inUse(entry string) bool {
	if outlivesDataDirs(entry) {
		return true
	}
	if name, ok := dataDirName(entry); ok {
		return name == d.Member.DataDir || name == d.Member.Kept || name == d.Staging
	}
	return d.Member.DataDir == Root || d.Member.Kept == Root
}

// BeginStaging prepares the directory into which a snapshot is downloaded. If resume is true it
// reuses d.Staging; otherwise it sets d.Staging to an unused name.
func (d *Dir) BeginStaging(resume bool) error {
	if !resume {
		entries, err := d.FS.List(d.Path)
		if err != nil {
			return err
		}
		last := uint64(0)
		for _, entry := range entries {
			if n, ok := transferNumber(entry); ok {
				last = max(last, n)
			}
		}
		d.Staging = fmt.Sprintf("h%d", last+1)
	}
	return d.cleanStaging()
}

// cleanStaging durably removes the journal and the boot ID file from the directory into which a
// snapshot will be downloaded. That directory may once have been the active data directory, and the
// remains of its journal must not become part of the new one.
func (d *Dir) cleanStaging() error {
	path := d.path(d.Staging)
	entries, err := d.FS.List(path)
	if errors.Is(err, vfs.ErrNotExist) {
		return nil
	}
	removed := false
	for _, entry := range entries {
		if entry == "journal/" || strings.HasPrefix(entry, "boot") {
			removed = true
			err = errors.Join(err, RemoveAll(d.FS, path+"/"+entry))
		}
	}
	if err == nil && removed {
		err = d.FS.SyncDir("transfer.home.clean", path)
	}
	return err
}

// BeginStagedJournal creates the empty journal that the replica will use once it has installed a
// downloaded snapshot. n and term identify the snapshot's last op, after which the journal begins.
// The last argument is the Raft hard state to store.
func (d *Dir) BeginStagedJournal(n op.Number, term uint64, state raftlog.State) error {
	return journal.Begin(d.FS, d.journalPath(d.Staging), d.Identity, n, term, state)
}

// CopyToStagedJournal durably continues that journal with the later entries of from, and its commit index. An error of check,
// which sees each batch of entries first, ends the copy.
func (d *Dir) CopyToStagedJournal(from *journal.Journal, check func([]raftlog.Entry) error) (err error) {
	to, err := d.openJournal(d.journalPath(d.Staging))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, to.Close()) }()
	for to.Last() < from.Last() {
		entries, err := from.Entries(to.Last()+1, from.Last()+1, copyBytes)
		if err != nil {
			return err
		}
		if err := check(entries); err != nil {
			return err
		}
		state := to.State()
		state.Commit = max(state.Commit, min(from.State().Commit, entries[len(entries)-1].Op))
		if err := to.Append(&state, entries); err != nil {
			return err
		}
	}
	return to.Sync()
}

// copyBytes is the size of those batches.
const copyBytes = 64 << 10

// RecordStagedBoot is RecordBoot for the staging directory, before its journal is written.
func (d *Dir) RecordStagedBoot(boot uint64) error {
	staged := *d
	staged.Member.DataDir = d.Staging
	return staged.RecordBoot(boot, false)
}

// SwitchToStaged makes the staging directory the active one and returns the Dir that
// describes the result. After an error it is unknown which directory is active, so the
// replica must stop.
func (d *Dir) SwitchToStaged() (Dir, error) {
	if err := d.forgetOpened(); err != nil {
		return *d, err
	}
	next := *d
	next.Member.DataDir, next.Staging = d.Staging, ""
	return next, next.writeMember()
}

// Leftovers is what earlier state transfers left on the disk.
type Leftovers struct {
	// Any is true if a transfer created any directory that is still there, or if a crash has left
	// files that MarkJoined was to remove.
	Any bool
	// Manifest, if not nil, describes the snapshot in the latest unfinished transfer,
	// whose directory is Name.
	Manifest *transfer.Manifest
	Name     string
}

// FindLeftovers looks on the disk for a snapshot download that can be resumed, and for files that
// are no longer in use.
func (d *Dir) FindLeftovers() (found Leftovers, err error) {
	entries, err := d.FS.List(d.Path)
	if err != nil {
		return found, err
	}
	last := uint64(0)
	for _, entry := range entries {
		name := strings.TrimSuffix(entry, "/")
		n, ok := transferNumber(name)
		found.Any = found.Any || ok || !d.Member.Joining && !d.inUse(entry)
		if ok && n > last && name != d.Member.DataDir && name != d.Member.Kept {
			found.Name, last = name, n
		}
	}
	if found.Name != "" {
		found.Manifest, err = transfer.Staged(d.FS, d.path(found.Name), d.Identity)
	}
	return found, err
}

// RemoveUnused removes one file or empty directory that is no longer in use. done is
// true if there was none.
func (d *Dir) RemoveUnused() (done bool, err error) {
	entries, err := d.FS.List(d.Path)
	if err != nil {
		return false, err
	}
	for _, entry := range entries {
		if !d.inUse(entry) {
			return false, transfer.ReclaimOne(d.FS, d.Path+"/"+entry)
		}
	}
	return true, nil
}
