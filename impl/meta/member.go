package meta

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"purgelab/impl/consensus"
	"purgelab/impl/internal/codec"
	"purgelab/impl/internal/memberid"
	"purgelab/impl/internal/opened"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/journal"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
)

// memberID is the Raft ID of a metadata replica.
//
// A metadata replica whose disk was replaced or is corrupt may have lost votes and acknowledged
// entries. Like a partition's replica, it gives up its Raft ID and rejoins under a new one with
// an empty log. The member record holds the current ID. Only Format creates that record, so a
// disk without it is known to be a replacement:
//
//	<dir>/member        the current ID, and where its files are
//	<dir>/member.opened that member has opened its journal; see package opened
//	<dir>/journal/      the journal under the first ID
//	<dir>/snapshot      its snapshot, if any
//	<dir>/m<id>/        those files under a later ID
//	<dir>/m<id>-<op>/   those files after the install of another replica's snapshot
//
// Rejoining works as follows:
//
//	joiner                     leader
//	  ── Join, repeatedly ───────►  adds the new ID as a learner, without a vote
//	  ◄──────── the log ──────────
//	                               when the joiner has every committed op, one change
//	                               makes it a voter and removes the machine's old ID
//
// A delayed Join of an abandoned ID may displace the machine's current ID. A removed ID is never
// added again: the leader sends its Join back, and the replica takes yet another ID.
//
// Until the replica is a voter its state may be arbitrarily stale, so its machine must not
// conclude from it which partitions exist; see Joining.
type memberID = uint64

// rootDataDir is the data directory that a metadata replica uses under its original Raft ID:
// Config.Dir itself.
const rootDataDir = "."

// memberRecord is the contents of the file "member", which stores a metadata replica's current Raft
// ID and the directory of its files.
type memberRecord struct {
	_       struct{} `cbor:",toarray"`
	ID      memberID
	DataDir string // directory of the member's files, relative to Config.Dir
	Joining bool   // the member is not a voter yet

	snapshots bool // the directory may have a snapshot; stored as version 2 of the record
}

// LostError means that a replica's disk is empty, although the replica existed before.
type LostError struct{ ID int }

func (e *LostError) Error() string {
	return fmt.Sprintf("suspect: the disk of replica %d has no member record; it was replaced or wiped", e.ID)
}

// Format initializes a replica's disk when the metadata plane is created. Call it once for each
// replica, before any is opened.
func Format(cfg Config) error {
	cfg.member = memberRecord{ID: memberID(cfg.ID), DataDir: rootDataDir}
	if err := cfg.writeMember(); err != nil {
		return fmt.Errorf("meta %d: format: %w", cfg.ID, err)
	}
	return nil
}

func (c *Config) identity() record.Identity {
	return record.Identity{Cluster: c.Cluster, Partition: OwnPartition, Replica: uint32(c.ID), Incarnation: 1}
}

// dataDir returns the directory that holds this replica's files under its current member ID.
func (c *Config) dataDir() string {
	if c.member.DataDir == rootDataDir {
		return c.Dir
	}
	return c.Dir + "/" + c.member.DataDir
}

// findMember reads the file "member", which holds this replica's current Raft ID.
func (c *Config) findMember() error {
	c.member, c.opened = memberRecord{ID: memberID(c.ID), DataDir: rootDataDir}, false
	file := c.Dir + "/member"
	b, answer, err := record.Read(c.FS, file, c.identity())
	switch {
	case answer == record.Absent && c.defectIgnoreLostDisk():
		return Format(*c)
	case answer == record.Absent:
		return &LostError{c.ID}
	case answer != record.Value:
		return err
	}
	b, snapshots := codec.CutVersion2(b)
	if err := decodeStored(b, &c.member); err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	c.member.snapshots = snapshots
	c.opened, err = c.openedMember().Check()
	return err
}

func (c *Config) openedMember() opened.Member {
	return opened.Member{FS: c.FS, Dir: c.Dir, Identity: c.identity(), ID: c.member.ID, DataDir: c.member.DataDir, Journal: c.dataDir() + "/journal"}
}

// openJournal opens the member's journal, which must still exist if the member has opened it before.
func (c *Config) openJournal() (*journal.Journal, error) {
	m := c.openedMember()
	if c.opened {
		if err := m.CheckJournal(); err != nil {
			return nil, err
		}
	}
	jr, _, err := journal.Open(journal.Options{FS: c.FS, Dir: m.Journal, Identity: c.identity(), FileBytes: c.JournalBytes, Logger: c.Logger})
	if err != nil || c.opened {
		return jr, err
	}
	if _, err := m.Record(); err != nil {
		return nil, errors.Join(err, jr.Close())
	}
	return jr, nil
}

// forgetOpened precedes a change of the member's ID or data directory.
func (c *Config) forgetOpened() error {
	c.opened = false
	return c.openedMember().Forget()
}

func (c *Config) writeMember() error {
	b := codec.Encode(&c.member)
	if c.member.snapshots {
		b = append([]byte(codec.Version2), b...)
	}
	return record.Write(c.FS, "meta.member", c.Dir+"/member", c.identity(), b)
}

// RemovedError means that a joining member was removed from the Raft group before it became a voter.
type RemovedError struct{ Member uint64 }

func (e *RemovedError) Error() string {
	return fmt.Sprintf("suspect: member %x was removed from the group while it was joining", e.Member)
}

// suspicious reports whether a startup error means that this replica has lost its data and must
// rejoin the Raft group under a new ID. It returns false if the disk belongs to another replica,
// which fails the startup, and for an I/O error, after which startup is retried.
func suspicious(err error) bool {
	var (
		foreign *record.ForeignError
		lost    *LostError
		removed *RemovedError
		suspect *consensus.ErrSuspect
	)
	if errors.As(err, &foreign) {
		return false
	}
	return errors.As(err, &lost) || errors.As(err, &removed) || errors.As(err, &suspect) || errors.Is(err, corrupt.ErrCorrupt)
}

// renounce gives this replica a new Raft ID and an empty log after it has lost data, so that it
// never votes under the old ID again. The replica must then rejoin the Raft group.
func (c *Config) renounce() error {
	if err := c.forgetOpened(); err != nil {
		return err
	}
	was := c.member.ID
	for c.member.ID == was {
		c.member.ID = memberid.Draw(c.Rand, c.ID)
	}
	c.member.DataDir, c.member.Joining = fmt.Sprintf("m%x", c.member.ID), true
	if err := c.makeDataDir(); err != nil {
		return err
	}
	return c.writeMember()
}

func (c *Config) makeDataDir() error {
	if err := c.FS.Mkdir("meta.member.mkdir", c.dataDir()); err != nil {
		return err
	}
	return c.FS.SyncDir("meta.member.mkdir.dirsync", c.Dir)
}

// joined records on disk that this replica has become a voter. A replica that loses data rejoins
// under a new Raft ID, so joined also removes the files left from its earlier IDs.
func (c *Config) joined() error {
	c.member.Joining = false
	if err := c.writeMember(); err != nil {
		return err
	}
	return c.removeOthers()
}

// removeOthers removes the files that this replica kept under its earlier member IDs, or before an install.
// Startup calls it too, because a power loss may restore them.
func (c *Config) removeOthers() error {
	names, err := c.FS.List(c.Dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		own := name == c.member.DataDir+"/" || c.member.DataDir == rootDataDir && (name == "journal/" || name == "snapshot") || strings.HasPrefix(name, "member")
		if own {
			continue
		}
		if err := vfs.RemoveAll(c.FS, "meta.member.remove", c.Dir+"/"+strings.TrimSuffix(name, "/")); err != nil {
			return err
		}
	}
	return nil
}

// Joining reports whether this metadata replica lost its data and has not yet become a Raft voter
// again. Its state may then be older than the state that it had before the loss.
func (m *Machine) Joining() bool { return m.cfg.member.Joining }

// Suspect returns the startup error, such as a corrupt or replaced disk, that made this replica
// rejoin the Raft group under a new ID. It returns nil if the replica kept its ID.
func (m *Machine) Suspect() error { return m.suspect }

// join asks to add this replica to the metadata plane's Raft group. The request is repeated, because
// there may be no leader.
func (m *Machine) join() {
	if !m.Joining() {
		return
	}
	m.joinLater--
	if m.joinLater > 0 {
		return
	}
	m.joinLater = consensus.JoinPause(m.asked)
	m.asked++
	for _, to := range m.cfg.Members {
		if to != m.cfg.ID {
			m.out.Messages = append(m.out.Messages, Message{From: m.cfg.ID, To: to, Join: m.cfg.member.ID})
		}
	}
}

// takeJoin handles a join message for the given Raft ID. If the ID is another machine's, that
// machine asks to join the group. If it is this replica's own, the leader has refused it as a
// removed ID, and the replica reopens under a new one.
func (m *Machine) takeJoin(id memberID) error {
	if memberid.Machine(id) != m.cfg.ID {
		m.admit(id)
		return nil
	}
	if !m.Joining() || id != m.cfg.member.ID {
		return nil
	}
	if err := m.jr.Close(); err != nil {
		return err
	}
	cfg := m.cfg
	cfg.Damaged = &RemovedError{id}
	next, err := Open(cfg)
	if err != nil {
		return err
	}
	m.replaceWith(next)
	m.cfg.Damaged = nil
	return nil
}

// admit proposes the next membership change for a joining replica, unless a change is in
// progress.
func (m *Machine) admit(id memberID) {
	now, st := m.node.Members(), m.node.Status()
	if !m.leading || st.OwnTermEntry == 0 || m.applied < st.OwnTermEntry {
		return
	}
	if slices.Contains(now.Gone, id) {
		m.out.Messages = append(m.out.Messages, Message{From: m.cfg.ID, To: memberid.Machine(id), Join: id})
		return
	}
	if c, due := m.node.Admission(id); due {
		_ = m.node.ProposeChange(c) // if the proposal is dropped, the joiner's next Join repeats it
	}
}

// changed processes a list of Raft membership changes. If this replica is joining the Raft group
// and a change has made it a voter, it records on disk that the join is complete.
func (m *Machine) changed(list []consensus.Changed) error {
	for _, ch := range list {
		if m.Joining() && ch.Members.Voter(m.cfg.member.ID) && !ch.Members.Joint() {
			if err := m.cfg.joined(); err != nil {
				return fmt.Errorf("record that member %x has joined: %w", m.cfg.member.ID, err)
			}
		}
	}
	return nil
}

// Proved lists the byte ranges of the journal whose corruption Open must detect. It uses only the
// identity, file system and directory of cfg.
func Proved(cfg Config) ([]corrupt.Span, error) {
	if err := cfg.findMember(); err != nil {
		return nil, err
	}
	return journal.Proved(cfg.FS, cfg.dataDir()+"/journal", cfg.identity())
}
