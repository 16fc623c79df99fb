package datadir

import (
	"errors"
	"fmt"
	"slices"

	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
)

// bootRecord is stored on disk so that the next startup can detect a power loss. It exists only if
// writes are acknowledged before their fsync. The field Boot is the operating system's boot ID when
// the replica last ran; 0 means unknown and matches no boot ID.
type bootRecord struct {
	_     struct{} `cbor:",toarray"`
	Boot  uint64
	Clean bool // the member fsynced everything and stopped
}

// UncleanError is returned at startup if the machine has rebooted without a clean shutdown of the
// replica, as after a power loss. It arises only if writes are acknowledged before their fsync, so
// such writes may be lost.
type UncleanError struct{ Boot, Was uint64 }

func (e *UncleanError) Error() string {
	return fmt.Sprintf("suspect: the machine rebooted (boot %d, now %d) without a clean shutdown, so acknowledged writes may be lost", e.Was, e.Boot)
}

func (d *Dir) bootFile() string { return d.ActivePath() + "/boot" }

// CheckShutdown returns an *UncleanError if the machine has rebooted without a clean shutdown of the
// replica. It compares the given boot ID with the one that the replica saved on disk. It writes nothing.
func (d *Dir) CheckShutdown(boot uint64) error {
	var was bootRecord
	answer, err := d.readRecord(d.bootFile(), &was)
	if answer != record.Value || err != nil {
		return err
	}
	return d.checkClean(was, boot)
}

// RecordBoot saves the machine's current boot ID, or returns an *UncleanError if the machine has
// rebooted without a clean shutdown of the replica. The second argument is true if the journal was
// ever written. In that case, the absence of a saved boot ID also counts as an unclean shutdown.
func (d *Dir) RecordBoot(boot uint64, used bool) error {
	now := bootRecord{Boot: boot}
	var was bootRecord
	switch answer, err := d.readRecord(d.bootFile(), &was); answer {
	case record.Value:
		if err != nil || was == now && boot != 0 {
			return err
		}
		if err := d.checkClean(was, boot); err != nil {
			return err
		}
	case record.Absent:
		if used {
			return &UncleanError{boot, 0}
		}
	default:
		return err
	}
	return d.writeRecord("replica.boot", d.bootFile(), &now)
}

func (d *Dir) checkClean(was bootRecord, boot uint64) error {
	if was.Clean || was.Boot == boot && boot != 0 || d.defectIgnorePowerLoss() {
		return nil
	}
	return &UncleanError{boot, was.Boot}
}

// RecordShutdown records on disk that the replica shut down cleanly under the given boot ID, with
// every acknowledged write fsynced. The next startup then does not suspect a power loss.
func (d *Dir) RecordShutdown(boot uint64) error {
	return d.writeRecord("replica.stop", d.bootFile(), &bootRecord{Boot: boot, Clean: true})
}

// Wipe deletes the replica's current data after an unclean shutdown, and then runs the given
// callback. It spares the replica's Raft ID, its copy of the previous incarnation's log, and the
// files that the caller lists. The evidence of the unclean shutdown is removed last, so that the
// next startup repeats an interrupted wipe.
func (d *Dir) Wipe(keep []string, finish func() error) error {
	if err := d.forgetOpened(); err != nil {
		return err
	}
	keep = slices.Concat(keep, []string{"boot", "member", "base", "base-log/"})
	path := d.ActivePath()
	entries, err := d.FS.List(path)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if slices.Contains(keep, entry) {
			continue
		}
		if err := RemoveAll(d.FS, path+"/"+entry); err != nil {
			return err
		}
	}
	if err := d.FS.SyncDir("replica.sequence.dirsync", path); err != nil {
		return err
	}
	if err := finish(); err != nil {
		return err
	}
	if err := RemoveAll(d.FS, d.bootFile()); err != nil {
		return err
	}
	return d.FS.SyncDir("replica.sequence.dirsync", path)
}

func (d *Dir) corruptionFlag(name string) string { return d.path(name) + "/doubt" }

// FlagCorruption makes the next startup verify every message. Startup normally trusts
// the messages that a checkpoint covers and leaves them to a background scan.
func (d *Dir) FlagCorruption() error {
	return record.Write(d.FS, "replica.doubt", d.corruptionFlag(d.Member.DataDir), d.Identity, nil)
}

// VerifyIfFlagged verifies every message in storage engine e if the replica left a flag on disk
// that it had met corruption. If all messages are intact, that was only a transient read error, and
// the flag is removed.
func (d *Dir) VerifyIfFlagged(e engine.Engine) error {
	_, answer, err := record.Read(d.FS, d.corruptionFlag(d.Member.DataDir), d.Identity)
	if answer != record.Value && answer != record.Damaged {
		return err
	}
	if err := verify(e); err != nil {
		return err
	}
	if err := d.FS.Remove("replica.doubt.remove", d.corruptionFlag(d.Member.DataDir)); err != nil && !errors.Is(err, vfs.ErrNotExist) {
		return err
	}
	return nil
}

// verify checks the stored messages for corruption. It reads all those that the storage engine did
// not already check when it was opened.
func verify(e engine.Engine) error {
	for {
		if more, err := e.Check(); !more || err != nil {
			return err
		}
	}
}

const sealLabel = "replica.seal"

// Seal writes the flag file that keeps this replica stopped, because its incarnation of the
// partition has ended.
func (d *Dir) Seal() error {
	return record.Write(d.FS, sealLabel, d.Path+"/sealed", d.Identity, nil)
}

// SyncSeal fsyncs the directory of the flag file that marks this incarnation as ended. Call it when
// Sealed finds that file at startup, because the process may have crashed between renaming the file
// into place and fsyncing the directory.
func (d *Dir) SyncSeal() error { return d.FS.SyncDir(sealLabel+".dirsync", d.Path) }

// Sealed reports whether Seal has recorded the end of this incarnation. A corrupt flag file counts
// as set.
func (d *Dir) Sealed() (bool, error) {
	_, answer, err := record.Read(d.FS, d.Path+"/sealed", d.Identity)
	if answer == record.Damaged {
		return true, nil
	}
	return answer == record.Value, err
}
