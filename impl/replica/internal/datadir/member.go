package datadir

import (
	"fmt"
	"math/rand/v2"

	"purgelab/impl/internal/codec"
	"purgelab/impl/internal/memberid"
	"purgelab/impl/storage/record"
)

// Member is the contents of the file "member". A member is an identity in the raft group. A replica
// that cannot prove that it still holds every write that it acknowledged must not vote or
// acknowledge under that identity again, so it gives the identity up and joins the group as a new
// member with an empty log.
//
// A record that vouches for the log in Kept has version 2, unless the replica is Options.Alone. Releases up to 0.4.0
// also set Evidence.Intact for an unfinished copy, and nothing on the disk tells their records from right ones. Load
// therefore takes the log of a record of version 1 for a copy.
type Member struct {
	_ struct{} `cbor:",toarray"`
	// ID is the Raft ID, which package memberid describes.
	ID uint64
	// DataDir is the name of the active data directory.
	DataDir string
	// Kept is the data directory of a renounced member, or empty. It is kept until
	// this member is a voter, because a new incarnation may need its log.
	Kept string
	// Joining is true until this member is a voter.
	Joining bool
	// Evidence describes the log in Kept. If that log is readable but may lack what the machine has
	// acknowledged, Term and Last are set and Intact is false.
	Evidence Evidence
}

// KeepsCopy reports whether the log in Kept was readable, but must not count towards a majority of intact logs.
func (m *Member) KeepsCopy() bool { return !m.Evidence.Intact && m.Evidence.Term > 0 }

// LostError means that the file that stores the replica's Raft ID is missing, so the disk was
// replaced or wiped.
type LostError struct{ Machine int }

func (e *LostError) Error() string {
	return fmt.Sprintf("suspect: the disk of machine %d has no member record; it was replaced or wiped", e.Machine)
}

func (d *Dir) memberFile() string { return d.Path + "/member" }

func (d *Dir) firstMember() Member { return Member{ID: uint64(d.Identity.Replica), DataDir: Root} }

// vouches reports whether the member record says that the log in Kept counts towards a majority of several machines.
func (d *Dir) vouches() bool { return d.Member.Evidence.Intact && !d.Alone }

func (d *Dir) writeMember() error {
	value := codec.Encode(&d.Member)
	if d.vouches() {
		value = append([]byte(codec.Version2), value...)
	}
	return record.Write(d.FS, memberLabel, d.memberFile(), d.Identity, value)
}

func (d *Dir) readMember() (record.Answer, error) {
	value, answer, err := record.Read(d.FS, d.memberFile(), d.Identity)
	if answer != record.Value {
		return answer, err
	}
	value, version2 := codec.CutVersion2(value)
	answer, err = decodeRecord(d.memberFile(), value, &d.Member)
	if d.vouches() && !version2 {
		d.Member.Evidence.Intact = false
	}
	return answer, err
}

const memberLabel = "replica.member"

// Format writes the file "member" with the replica's first member ID. Only the creation of a replica
// calls Format, so if the file is missing later, the disk must have been replaced. A file that exists
// was left by an interrupted call, and Format only makes its name durable. If it has become corrupt
// since, Load reports that, and the replica recovers as from any other corruption.
func (d *Dir) Format() error {
	switch _, answer, err := record.Read(d.FS, d.memberFile(), d.Identity); answer {
	case record.Absent:
		d.Member = d.firstMember()
		return d.writeMember()
	case record.Value, record.Damaged:
		return d.FS.SyncDir(memberLabel+".dirsync", d.Path)
	default:
		return err
	}
}

// Load reads the replica's Raft ID and the name of its data directory from disk into d.Member. If that
// fails, d.Member has the values of a newly created replica. A missing file gives a *LostError.
func (d *Dir) Load() error {
	d.Member = d.firstMember()
	answer, err := d.readMember()
	if answer != record.Absent {
		return err
	}
	if d.defectIgnoreLostDisk() {
		return nil
	}
	if err := d.CheckOwner(); err != nil {
		return err
	}
	return &LostError{int(d.Identity.Replica)}
}

// CheckOwner returns a *record.ForeignError if the active data directory holds the
// journal of another replica. A replacement disk is not always empty.
func (d *Dir) CheckOwner() error {
	if _, err := d.FS.List(d.JournalPath()); err != nil {
		return IOError(err)
	}
	jr, err := d.openJournal(d.JournalPath())
	if err == nil {
		return jr.Close()
	}
	return IOError(err)
}

// Renounce gives a replica that may have lost data a new Raft ID and an empty data directory, with
// which it must rejoin the group.
//
// The last two arguments say where the replica's existing log ends and which directory holds it.
// That directory is kept, in case a new incarnation needs the log. If an earlier call kept a log
// that is at least as up to date, that one is kept instead.
func (d *Dir) Renounce(rng *rand.Rand, e Evidence, old string) error {
	was := d.Member
	if was.Joining && !was.Evidence.Intact {
		e.Intact = false // the machine has lost its own log, and this one is an unfinished copy
	}
	if e == (Evidence{}) {
		if err := d.proveJournal(old); err != nil {
			return err
		}
	}
	next := Member{Joining: true, Kept: old, Evidence: e}
	if was.Kept != "" && !e.Above(was.Evidence) {
		next.Kept, next.Evidence = was.Kept, was.Evidence
	}
	for next.ID = was.ID; next.ID == was.ID; {
		next.ID = memberid.Draw(rng, int(d.Identity.Replica))
	}
	next.DataDir = fmt.Sprintf("m%x", next.ID)
	d.Member = next
	if err := RemoveAll(d.FS, d.ActivePath()); err != nil {
		return err
	}
	if err := d.FS.Mkdir("replica.member.mkdir", d.ActivePath()); err != nil {
		return err
	}
	if err := d.FS.SyncDir("replica.member.mkdir.dirsync", d.Path); err != nil {
		return err
	}
	return d.writeMember()
}

// MarkJoined records that this replica has rejoined the group as a voter, and removes the files
// that it kept under its earlier member IDs.
func (d *Dir) MarkJoined() error {
	d.Member.Joining, d.Member.Kept, d.Member.Evidence = false, "", Evidence{}
	if err := d.writeMember(); err != nil {
		return err
	}
	names, err := d.FS.List(d.Path)
	if err != nil {
		return err
	}
	for _, name := range names {
		if d.inUse(name) {
			continue
		}
		if err := RemoveAll(d.FS, d.Path+"/"+name); err != nil {
			return err
		}
	}
	return nil
}
