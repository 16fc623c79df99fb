package datadir

import (
	"fmt"
	"math/rand/v2"

	"purgelab/impl/evidence"
	"purgelab/impl/internal/codec"
	"purgelab/impl/internal/memberid"
	"purgelab/impl/internal/opened"
	"purgelab/impl/storage/record"
	"purgelab/model/op"
)

// Member is the contents of the file "member". A member is an identity in the raft group. A replica
// that cannot prove that it still holds every write that it acknowledged must not vote or
// acknowledge under that identity again, so it gives the identity up and joins the group as a new
// member with an empty log.
type Member struct {
	// ID is the Raft ID, which package memberid describes.
	ID uint64
	// DataDir is the name of the active data directory.
	DataDir string
	// Kept is the data directory of a renounced member, or empty. It is kept until
	// this member is a voter, because a new incarnation may need its log.
	Kept string
	// Joining is true until this member is a voter.
	Joining bool
	// KeptLog is the log in Kept, as it was when it was set aside.
	KeptLog evidence.Log
}

// memberRecord is the stored form of a Member. A kept log that is only readable has Term and Last, but not Counts.
//
// A record with Counts has version 2, unless the replica is Options.Alone. Releases up to 0.4.0 also set it for an
// unfinished copy, and nothing on the disk tells their records from right ones.
type memberRecord struct {
	_             struct{} `cbor:",toarray"`
	ID            uint64
	DataDir, Kept string
	Joining       bool
	KeptLog       struct {
		_      struct{} `cbor:",toarray"`
		Counts bool
		Term   uint64
		Last   op.Number
	}
}

func (m *Member) record() *memberRecord {
	r := &memberRecord{ID: m.ID, DataDir: m.DataDir, Kept: m.Kept, Joining: m.Joining}
	r.KeptLog.Counts, r.KeptLog.Term, r.KeptLog.Last = m.KeptLog.Worth() == evidence.Counts, m.KeptLog.Term, m.KeptLog.Last
	return r
}

func (r *memberRecord) member(alone, version2 bool) Member {
	m := Member{ID: r.ID, DataDir: r.DataDir, Kept: r.Kept, Joining: r.Joining}
	if k := r.KeptLog; k.Counts || k.Term > 0 {
		facts := evidence.Facts{Found: true, Alone: alone, Doubted: !k.Counts, OldRecord: k.Counts && !version2}
		m.KeptLog = evidence.Log{Term: k.Term, Last: k.Last, Facts: facts}
	}
	return m
}

// LostError means that the file that stores the replica's Raft ID is missing, so the disk was
// replaced or wiped.
type LostError struct{ Machine int }

func (e *LostError) Error() string {
	return fmt.Sprintf("suspect: the disk of machine %d has no member record; it was replaced or wiped", e.Machine)
}

func (d *Dir) memberFile() string { return d.Path + "/member" }

func (d *Dir) firstMember() Member { return Member{ID: uint64(d.Identity.Replica), DataDir: Root} }

func (d *Dir) writeMember() error {
	stored := d.Member.record()
	value := codec.Encode(stored)
	if stored.KeptLog.Counts && !d.Alone {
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
	stored := d.Member.record()
	answer, err = decodeRecord(d.memberFile(), value, stored)
	d.Member = stored.member(d.Alone, version2)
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
	d.Member, d.Opened = d.firstMember(), false
	answer, err := d.readMember()
	if answer == record.Value && err == nil {
		if d.Opened, err = d.openedMember().Check(); err != nil {
			d.Member = d.firstMember()
		}
	}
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

func (d *Dir) openedMember() opened.Member {
	return opened.Member{FS: d.FS, Dir: d.Path, Identity: d.Identity, ID: d.Member.ID, DataDir: d.Member.DataDir, Journal: d.JournalPath()}
}

// CheckJournal returns corruption if the member has opened its journal before, and that is gone.
func (d *Dir) CheckJournal() error {
	if !d.Opened {
		return nil
	}
	return d.openedMember().CheckJournal()
}

// RecordOpened records that the member has opened its journal.
func (d *Dir) RecordOpened() (err error) {
	if !d.Opened {
		d.Opened, err = d.openedMember().Record()
	}
	return err
}

func (d *Dir) forgetOpened() error {
	d.Opened = false
	return d.openedMember().Forget()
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
// The last two arguments describe the replica's existing log, and say which directory holds it.
// That directory is kept, in case a new incarnation needs the log. If an earlier call kept a log
// that is at least as up to date, that one is kept instead.
func (d *Dir) Renounce(rng *rand.Rand, log evidence.Log, old string) error {
	was := d.Member
	log.Received = was.Joining && was.KeptLog.Worth() != evidence.Counts
	if !log.Found {
		if err := d.proveJournal(old); err != nil {
			return err
		}
	}
	next := Member{Joining: true, Kept: old, KeptLog: log}
	if was.Kept != "" && !log.Evidence(evidence.Counts).Above(was.KeptLog.Evidence(evidence.Counts)) {
		next.Kept, next.KeptLog = was.Kept, was.KeptLog
	}
	for next.ID = was.ID; next.ID == was.ID; {
		next.ID = memberid.Draw(rng, int(d.Identity.Replica))
	}
	next.DataDir = fmt.Sprintf("m%x", next.ID)
	if err := d.forgetOpened(); err != nil {
		return err
	}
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
	d.Member.Joining, d.Member.Kept, d.Member.KeptLog = false, "", evidence.Log{}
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
