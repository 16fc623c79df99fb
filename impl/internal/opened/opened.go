// Package opened keeps the record <dir>/member.opened, which says that a member has opened its journal in a data directory.
//
// Without it, two kinds of damage would look like a member that has yet to start, and that member would vote with an empty
// or an outdated log: a journal directory that is missing, and an older copy of the member record.
//
//	Forget    before the member record names another member or data directory
//	Record    once the member has opened its journal
//	Check     at startup
//
// A crash can therefore leave no record, but never one that contradicts the member record.
package opened

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
)

// Name is the name of the record's file.
const Name = "member.opened"

// Member identifies a member and its files.
type Member struct {
	FS       vfs.FS
	Dir      string // of the member record
	Identity record.Identity
	ID       uint64
	DataDir  string
	Journal  string // the directory
}

func (m Member) file() string { return m.Dir + "/" + Name }

func (m Member) value() []byte { return fmt.Appendf(nil, "member %x in %s", m.ID, m.DataDir) }

// Check reports whether m has opened its journal before. It returns corruption if the record names another member or
// data directory. A damaged record counts as none.
func (m Member) Check() (bool, error) {
	b, answer, err := record.Read(m.FS, m.file(), m.Identity)
	switch {
	case answer == record.Damaged:
		return false, nil
	case answer != record.Value:
		return false, err
	case !bytes.Equal(b, m.value()):
		return false, &corrupt.Error{File: m.Dir + "/member", What: "member according to " + Name, Want: string(b), Got: string(m.value())}
	}
	return true, nil
}

// Record records that m has opened its journal, and reports whether it did. A full disk must not keep a member from starting.
// If that has left the journal without a file, or has no room for the record, the next startup tries again.
func (m Member) Record() (bool, error) {
	err := m.CheckJournal()
	if errors.Is(err, corrupt.ErrCorrupt) {
		return false, nil
	}
	if err == nil {
		err = record.Write(m.FS, "member.opened", m.file(), m.Identity, m.value())
	}
	if errors.Is(err, vfs.ErrNoSpace) && !errors.Is(err, record.ErrNotSynced) {
		return false, nil
	}
	return err == nil, err
}

// Forget durably removes the record, if there is one.
func (m Member) Forget() error {
	if err := m.FS.Remove("member.opened.remove", m.file()); err != nil && !errors.Is(err, vfs.ErrNotExist) {
		return err
	}
	return m.FS.SyncDir("member.opened.remove.dirsync", m.Dir)
}

// CheckJournal returns corruption if the directory of a journal that was opened before is missing, or has
// only what a failed write of a record has left.
func (m Member) CheckJournal() error {
	names, err := m.FS.List(m.Journal)
	finished := func(name string) bool { return !strings.HasSuffix(name, ".tmp") }
	if slices.ContainsFunc(names, finished) || err != nil && !errors.Is(err, vfs.ErrNotExist) {
		return err
	}
	return &corrupt.Error{File: m.Journal, What: "journal", Want: "the files that this member has opened before", Got: "none"}
}
