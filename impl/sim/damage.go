package sim

import (
	"path"
	"slices"
	"strings"

	"purgelab/impl/host"
	"purgelab/impl/storage/journal"
	"purgelab/impl/vfs/crashfs"
)

// A machine's log must count towards a new incarnation unless its disk gives a reason against that. Only these do:
//
//	scar     The partition's directories hold a file whose bytes a fault has changed, or a directory from which it
//	         has removed one. What the replica has since removed or replaced is no reason.
//	lost     A fault has removed files of the member that wrote the log.
//	misled   The replica has acted on something wrong, and has not run as a voter since: it has booted beside a scar,
//	         has gone on after a wrong read, or was told of damage for which the disk has no flag.
//	discard  The replica has discarded messages on a full disk, while the journal on that disk lacked their removal. Or
//	         that journal has a gap, which no snapshot has filled.
//
// A wrong read on which a voter stops is therefore no reason, because the flag makes the replica verify its data again.

// corruptionFlag is the file with which a replica marks a data directory in which it has met corruption.
const corruptionFlag = "doubt"

// scar records that a fault has changed the bytes of a file.
func (m *machine) scar(file string) {
	if inode, ok := m.Disk.Inode(file); ok && !slices.Contains(m.scars, inode) {
		m.scars = append(m.scars, inode)
	}
	for h := range m.members {
		if x := &m.members[h].evidence; !x.voter && x.owns(file) { // it may reopen itself, and replace the file
			x.misled = true
		}
	}
}

// misread records that a read of a file has returned wrong bytes.
func (m *machine) misread(file string) {
	for h := range m.members {
		if x := &m.members[h].evidence; x.owns(file) {
			x.misled = true
		}
	}
}

// owns reports whether a file is the directory of one of the replica's incarnations, or lies in it.
func (e *evidence) owns(file string) bool {
	return slices.ContainsFunc(e.ledgers, func(l ledger) bool { return strings.HasPrefix(file+"/", l.dir()+"/") })
}

// loseData records that a fault has removed files of the replica's current member.
func (e *evidence) loseData() { e.lost, e.lostMember = true, e.member }

// stopOnCorruption takes back the wrong reads of a step in which a voter has stopped. The argument is the value of
// e.misled before that step.
func (e *evidence) stopOnCorruption(misled bool) {
	if e.voter {
		e.misled = misled
	}
}

// noteDoubts is called before a replica is opened. toldOfDamage is set if it gets a replica.Config.Damaged.
func (e *evidence) noteDoubts(id int, disk *crashfs.Disk, scars []uint64, toldOfDamage bool) {
	e.lacksRemoval = e.gaveUp(id, disk) // a rejoin may remove the journal with the gap, and leave no log that counts
	if e.hasScar(disk, scars) || toldOfDamage && !e.isFlagged(disk) {
		e.misled = true
	}
}

// hasScar reports whether the replica's directories hold one of the given files.
func (e *evidence) hasScar(disk *crashfs.Disk, scars []uint64) (found bool) {
	if len(scars) > 0 {
		disk.Walk(func(file string, inode uint64, _ bool, _ []byte) {
			found = found || slices.Contains(scars, inode) && e.owns(file)
		})
	}
	return found
}

// isFlagged reports whether each data directory of the current incarnation has the flag for corruption.
func (e *evidence) isFlagged(disk *crashfs.Disk) bool {
	return !slices.ContainsFunc(journalsUnder(disk, e.current().dir()), func(journal string) bool {
		_, flagged := disk.Inode(path.Join(path.Dir(journal), corruptionFlag))
		return !flagged
	})
}

// mayDiscount reports whether there is a reason why the replica's log does not count.
func (e *evidence) mayDiscount(id int, disk *crashfs.Disk, scars []uint64) bool {
	return e.lost || e.misled || e.hasScar(disk, scars) || e.gaveUp(id, disk)
}

// anyJournal reports whether machine id's disk has an intact journal of a shard that passes a test. It reads a copy of the disk.
func anyJournal(id int, at shard, disk *crashfs.Disk, test func(*journal.Journal) bool) bool {
	fs := disk.Clone().FS()
	return slices.ContainsFunc(journalsUnder(disk, at.dir()), func(dir string) bool {
		jr, _, err := journal.Open(journal.Options{FS: fs, Dir: dir, Identity: host.Identity(id, at.partition, at.incarnation)})
		if err != nil {
			return false
		}
		defer jr.Close()
		return test(jr)
	})
}

// journalsUnder returns the journal of each data directory in a replica's directory.
func journalsUnder(disk *crashfs.Disk, dir string) (journals []string) {
	disk.Walk(func(file string, _ uint64, isDir bool, _ []byte) {
		if isDir && path.Base(file) == "journal" && strings.HasPrefix(file, dir+"/") {
			journals = append(journals, file)
		}
	})
	return journals
}
