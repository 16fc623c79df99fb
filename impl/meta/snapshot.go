package meta

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"purgelab/impl/consensus"
	"purgelab/impl/internal/codec"
	"purgelab/impl/storage/journal"
	"purgelab/impl/storage/record"
	"purgelab/model/op"
)

// After every Config.CompactOps ops, a replica compacts its journal in these steps. A crash may follow any of them.
//
//	mark      write the member record in version 2, which a release without snapshots refuses to open
//	save      replace the record <data directory>/snapshot with the state
//	drop      begin a new journal file, and remove those that end at least CompactOps/2 ops before the snapshot
//
// A start therefore reads one snapshot and fewer than 3×CompactOps ops. A replica that needs dropped ops fetches the
// leader's snapshot; see fetch.go.

// DefaultCompactOps is the default of Config.CompactOps.
const DefaultCompactOps = 1000

// snapshot is the stored form of a State, as of op Op.
type snapshot struct {
	Op            op.Number            `cbor:"1,keyasint"`
	Term          uint64               `cbor:"2,keyasint"` // of Op
	Members       consensus.Membership `cbor:"3,keyasint"`
	Topics        []storedTopic        `cbor:"4,keyasint,omitempty"`
	Sessions      []storedSession      `cbor:"5,keyasint,omitempty"`
	Deleted       []storedPredecessor  `cbor:"6,keyasint,omitempty"`
	Created       Serial               `cbor:"7,keyasint"`
	NextTopic     Topic                `cbor:"8,keyasint"`
	NextPartition op.Partition         `cbor:"9,keyasint"`
	// Fingerprints has one element for each session, or none.
	Fingerprints []uint64    `cbor:"10,keyasint,omitempty"`
	Restored     Restoration `cbor:"11,keyasint,omitzero"`
}

type storedTopic struct {
	_          struct{} `cbor:",toarray"`
	Topic      Topic
	Partitions []Partition
	Name       string
	Spec       TopicSpec
	Since      op.Number
}

type storedSession struct {
	_     struct{} `cbor:",toarray"`
	ID    op.Session
	Last  op.Sequence
	Reply Reply
	Used  op.Number
}

type storedPredecessor struct {
	_           struct{} `cbor:",toarray"`
	Name        string
	Incarnation op.Incarnation
	Deleted     op.Number
}

// save copies the state to x, which shares memory with it.
func (s *State) save(x *snapshot) {
	x.Created, x.NextTopic, x.NextPartition = s.created, s.nextTopic, s.nextPartition
	x.Restored = s.restored
	for _, t := range s.topics {
		x.Topics = append(x.Topics, storedTopic{Topic: t.Topic, Partitions: t.Partitions, Name: t.Name, Spec: t.Spec, Since: t.since})
	}
	for _, c := range s.sessions {
		x.Sessions = append(x.Sessions, storedSession{ID: c.id, Last: c.last, Reply: c.reply, Used: c.used})
		x.Fingerprints = append(x.Fingerprints, c.asked)
	}
	for _, name := range slices.Sorted(maps.Keys(s.deleted)) {
		p := s.deleted[name]
		x.Deleted = append(x.Deleted, storedPredecessor{Name: name, Incarnation: p.incarnation, Deleted: p.deleted})
	}
}

// restore replaces the replicated part of a new state with x.
func (s *State) restore(x *snapshot) {
	s.created, s.nextTopic, s.nextPartition, s.topics = x.Created, x.NextTopic, x.NextPartition, nil
	s.restored = x.Restored
	for _, t := range x.Topics {
		s.topics = append(s.topics, TopicState{Topic: t.Topic, Partitions: t.Partitions, Name: t.Name, Spec: t.Spec, since: t.Since})
	}
	for i, c := range x.Sessions {
		restored := session{id: c.ID, last: c.Last, reply: c.Reply, used: c.Used}
		if i < len(x.Fingerprints) {
			restored.asked = x.Fingerprints[i]
		}
		s.sessions = append(s.sessions, restored)
	}
	for _, p := range x.Deleted {
		s.deleted[p.Name] = predecessor{incarnation: p.Incarnation, deleted: p.Deleted}
	}
}

// dropSuperseded forgets the intents that precede an unconditional one, which settles them too. It keeps at least the
// newest keep intents. No command's reply depends on the others, so each replica drops them at a time of its own.
func (p *Partition) dropSuperseded(keep int) {
	for i := len(p.Intents) - keep; i > 0; i-- {
		if p.Intents[i].Expected == nil {
			p.Intents = slices.Clone(p.Intents[i:])
			return
		}
	}
}

func (c *Config) snapshotFile() string { return c.dataDir() + "/snapshot" }

// loadSnapshot restores the state from the replica's snapshot, and returns the membership as of that state.
func (m *Machine) loadSnapshot() (members consensus.Membership, err error) {
	b, answer, err := record.Read(m.cfg.FS, m.cfg.snapshotFile(), m.cfg.identity())
	if answer != record.Value {
		for _, id := range m.cfg.Members {
			members.Voters = append(members.Voters, uint64(id))
		}
		return members, err
	}
	var x snapshot
	if err := decodeStored(b, &x); err != nil {
		return members, fmt.Errorf("%s: %w", m.cfg.snapshotFile(), err)
	}
	m.state.restore(&x)
	m.applied, m.compacted, m.saved = x.Op, x.Op, newSavedSnapshot(b)
	return x.Members, nil
}

// compactIfDue compacts the journal after enough ops. It needs a finished batch, so that the membership is that of the
// applied state. It returns only an error that makes the journal unusable; after others it tries again as many ops later.
func (m *Machine) compactIfDue() error {
	if m.pending || m.applied < m.compacted+op.Number(m.cfg.CompactOps) {
		return nil
	}
	m.compacted = m.applied
	err := m.compact()
	if err == nil || errors.Is(err, journal.ErrFailed) {
		return err
	}
	if m.cfg.Logger != nil {
		m.cfg.Logger.Warn("failed to compact the metadata journal", "error", err)
	}
	return nil
}

func (m *Machine) compact() (err error) {
	if !m.cfg.member.snapshots {
		marked := m.cfg
		marked.member.snapshots = true
		if err := marked.writeMember(); err != nil {
			return err
		}
		m.cfg.member = marked.member
	}
	x := snapshot{Op: m.applied, Members: m.node.Members()}
	if x.Term, err = m.jr.Term(x.Op); err != nil {
		return err
	}
	m.state.Each(func(p *Partition) { p.dropSuperseded(max(1, m.cfg.CompactOps/4)) })
	m.state.save(&x)
	b := codec.Encode(&x)
	// A snapshot that is ahead of the journal would look like lost entries.
	if err := m.jr.Sync(); err != nil {
		return err
	}
	if err := record.Write(m.cfg.FS, "meta.snapshot", m.cfg.snapshotFile(), m.cfg.identity(), b); err != nil {
		return err
	}
	m.saved = newSavedSnapshot(b)
	if err := m.jr.Roll(); err != nil {
		return err
	}
	_, err = m.jr.Compact(x.Op - op.Number(m.cfg.CompactOps/2))
	for err == nil && m.jr.Reclaimable() {
		_, err = m.jr.Reclaim()
	}
	return err
}
