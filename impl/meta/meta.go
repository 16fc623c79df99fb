// Package meta implements one replica of the metadata plane, the Raft group that records which
// partitions exist, their incarnations and their purge intents. Like a partition's replica it is
// a deterministic state machine, without goroutines, clocks, sockets or randomness of its own.
//
// # Invariants
//
//   - A command that was answered ok is committed and fsynced on a quorum.
//   - A command executes once. Its caller identifies it by session and sequence, and a retry
//     gets the first answer. Another command with the same numbers is refused.
//   - The intents of a partition have increasing generations. Each names its predecessor
//     (Previous), so a reader can tell whether it has missed one.
//   - A partition that is created again, under its old number or in a topic of the old name, has
//     no intents, a new serial, and an incarnation above all of its predecessor's.
//   - A replica whose disk was replaced or is corrupt never votes or acknowledges under its old
//     ID again. It rejoins; see member.go.
//   - A command on several partitions has a result for each, and one failure does not affect the
//     others.
//
// An intent takes effect only when the partition's own log commits the purge. The plane does not
// learn of that, and keeps an intent until a later one supersedes it or its partition is deleted.
//
// # State and disk
//
// The state is small. It lives in memory and is rebuilt at startup from a snapshot and the journal;
// see snapshot.go. Because the stored commit index may lag, the state after a restart can be
// stale until a leader is heard. Callers must therefore not conclude from it that something does
// not exist.
//
// Op 1, the bootstrap, creates the partitions of Config.Initial.
package meta

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/hashicorp/go-hclog"
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/consensus"
	"purgelab/impl/defect"
	"purgelab/impl/internal/memberid"
	"purgelab/impl/internal/raftlog"
	"purgelab/impl/storage/journal"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// OwnPartition is the partition number in the headers of the metadata plane's files. No real
// partition has it.
const OwnPartition op.Partition = 1<<32 - 1

// Config identifies a replica of the metadata plane and sets its behaviour.
type Config struct {
	ID      int   // 1-based
	Members []int // all replicas of the plane, including ID
	Cluster uint64
	FS      vfs.FS
	Dir     string // this replica's directory on FS; it must exist
	// Initial are the partitions that exist from the beginning; the same on all
	// members. Their serial numbers are their indexes.
	Initial []Placement
	// InitialName, if not empty, names the first of their topics, so that DeleteTopic can remove it.
	InitialName string
	// Sessions limits the session table; the least recently used session is evicted.
	Sessions int
	// GapEvery, if not 0, skips a generation at each intent whose op number it divides, to test
	// that nothing relies on consecutive generations. It must be the same on all members.
	GapEvery int
	// CompactOps is the number of ops between two compactions of the journal; 0 means DefaultCompactOps.
	CompactOps                    int
	HeartbeatTicks, ElectionTicks int
	JournalBytes                  int
	Rand                          *rand.Rand
	Logger                        hclog.Logger
	Defects                       defect.Set
	// Damaged, if not nil, is the corruption that stopped this replica before it was reopened.
	Damaged error
	// Executed, if not nil, is called after each command that this replica applies, with the
	// state that it leaves.
	Executed func(n op.Number, r *Request, reply Reply, s *State)

	member memberRecord // this replica's member record, as last read or written
	opened bool         // that member had opened its journal before this startup
}

// Message is a network message between replicas of the metadata plane. The value that the field
// Raft points to must not be modified after sending.
type Message struct {
	From, To int
	Raft     *raftpb.Message
	Report   *Request // replaces Raft: the recovery status of a partition replica on the sender
	// Join, if not 0, replaces Raft. It is the member ID with which the sender asks to join or,
	// in a reply, the receiver's ID that was removed.
	Join     uint64
	Snapshot *SnapshotPart // replaces Raft
}

// Call is a client's request to the metadata plane, such as to create a topic. The caller chooses
// Token, and gets it back in the Answer to match the two.
type Call struct {
	Token   uint64
	Request *Request
}

// Answer is the metadata plane's reply to a client request. Token repeats the ID that the caller
// gave the request. Leader is a hint at the current leader, or 0 if it is unknown.
type Answer struct {
	Token  uint64
	Reply  Reply
	Leader int
	// Op is the op that a replica must have applied for its state to reflect this answer.
	// It is 0 if the command was refused before it was proposed.
	Op op.Number
}

// Input is one event for a replica of the metadata plane to process. Exactly one field is set: a
// clock tick, a peer's message, a client request, or Work, which tells the replica to do one step
// of its pending disk I/O.
type Input struct {
	Tick    bool
	Message *Message
	Call    *Call
	Work    bool
}

// Output is what the caller must do after Machine.Step. Its slices are valid until the next step.
type Output struct {
	Messages []Message
	Answers  []Answer
	// Work asks the driver to call Step with Input.Work after the duration of an fsync.
	Work bool
	// Changed reports that the step changed the state.
	Changed bool
}

// Machine is one replica of the metadata plane. It is not safe for concurrent use.
type Machine struct {
	cfg   Config
	jr    *journal.Journal
	node  *consensus.Node
	state State
	out   Output

	batch   consensus.Batch // written to the journal, not yet fsynced
	pending bool

	applied op.Number
	origin  uint64 // random ID of this run of the replica, in every proposal
	counter uint64
	waiting map[uint64]uint64 // proposal number -> client's token, for the current term
	term    uint64
	leading bool
	// deleting holds the topics whose deletion was proposed in this term.
	deleting map[string]bool

	compacted op.Number     // the last applied op at the last compaction, or at the last attempt
	saved     savedSnapshot // the snapshot on disk; empty if there is none
	fetch     *fetch        // nil unless it fetches a snapshot

	local       []Local
	reportLater int
	dying       []dying

	suspect   error // why the replica gave up its previous member ID
	joinLater int   // ticks until the next Join
	asked     int   // number of join attempts so far
}

// Open starts a replica from its disk, and applies the ops that the disk records as committed. A
// replica that has lost its data takes a new member ID and rejoins. Open fails if that is the
// only replica, or if the disk belongs to another.
func Open(cfg Config) (*Machine, error) {
	cfg.CompactOps = cmp.Or(cfg.CompactOps, DefaultCompactOps)
	err := cfg.findMember()
	if err == nil {
		err = cfg.Damaged
	}
	if err == nil {
		var m *Machine
		if m, err = openMember(cfg); err == nil {
			return m, nil
		}
	}
	if !suspicious(err) || len(cfg.Members) == 1 {
		return nil, fmt.Errorf("meta %d: %w", cfg.ID, err)
	}
	if e := cfg.renounce(); e != nil {
		return nil, fmt.Errorf("meta %d: switch to a new member ID: %w", cfg.ID, errors.Join(e, err))
	}
	m, e := openMember(cfg)
	if e != nil {
		return nil, fmt.Errorf("meta %d: %w", cfg.ID, e)
	}
	m.suspect = err
	return m, nil
}

// openMember opens the journal and starts the replica under the member ID in cfg.member.
func openMember(cfg Config) (*Machine, error) {
	m := &Machine{cfg: cfg, applied: journal.Bootstrap, waiting: map[uint64]uint64{}, deleting: map[string]bool{}, origin: cfg.Rand.Uint64()}
	m.state = newState(cfg.Initial, cfg.Members, cfg.Sessions, cfg.GapEvery)
	m.state.defects = cfg.Defects
	if len(cfg.Initial) > 0 {
		m.state.topics[0].Name = cfg.InitialName
	}
	members, err := m.loadSnapshot()
	if err != nil {
		return nil, err
	}
	if m.jr, err = cfg.openJournal(); err != nil {
		return nil, err
	}
	m.node, err = consensus.New(consensus.Config{
		ID: cfg.member.ID, Members: members, Log: m.jr, Applied: m.applied, Rand: cfg.Rand,
		HeartbeatTicks: cfg.HeartbeatTicks, ElectionTicks: cfg.ElectionTicks, Logger: cfg.Logger,
	})
	if err != nil {
		return nil, err
	}
	// The op that made this member a voter may have arrived inside the snapshot.
	if err := m.changed([]consensus.Changed{{Members: members}}); err != nil {
		return nil, err
	}
	if err := m.catchUp(); err != nil {
		return nil, err
	}
	if m.Joining() {
		return m, nil
	}
	return m, m.cfg.removeOthers()
}

// replaceWith overwrites m with the same replica, reopened in the middle of a step.
func (m *Machine) replaceWith(next *Machine) {
	next.out, next.local = m.out, m.local
	*m = *next
}

// catchUp replays the committed ops in the journal at startup, to bring this replica's copy of the
// metadata up to date.
func (m *Machine) catchUp() (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = m.node.Recovered(v)
		}
	}()
	return m.advance()
}

// Close stops the replica cleanly, so that its next start detects damage to its last write. It must not be called after
// Step has failed.
func (m *Machine) Close() error {
	if err := errors.Join(m.jr.Prove(), m.jr.Close()); err != nil {
		return fmt.Errorf("meta %d: close: %w", m.cfg.ID, err)
	}
	return nil
}

// Step processes one input. After an error the replica must be reopened; everything that it
// acknowledged is on its disk.
func (m *Machine) Step(in Input) (out Output, err error) {
	defer func() {
		if v := recover(); v != nil {
			out, err = Output{}, fmt.Errorf("meta %d: %w", m.cfg.ID, m.node.Recovered(v))
		}
	}()
	m.out.Messages, m.out.Answers, m.out.Work, m.out.Changed = m.out.Messages[:0], m.out.Answers[:0], false, false
	switch {
	case in.Tick:
		m.node.Tick()
		m.tell()
		m.watch()
		m.join()
		m.tickFetch()
		if !m.pending {
			err = m.jr.Tick()
		}
	case in.Message != nil && in.Message.Report != nil:
		m.heard(in.Message.Report)
	case in.Message != nil && in.Message.Join != 0:
		err = m.takeJoin(in.Message.Join)
	case in.Message != nil && in.Message.Snapshot != nil:
		m.takePart(in.Message.From, in.Message.Snapshot)
	case in.Message != nil:
		_ = m.node.Step(in.Message.Raft) // a message that raft rejects has no effect
		m.takeOffer()
	case in.Call != nil:
		m.call(in.Call)
	case in.Work && m.pending:
		if err = m.jr.Sync(); err == nil {
			err = m.done()
		}
	}
	if err == nil {
		err = m.advance()
	}
	if err == nil {
		err = m.installIfFetched()
	}
	if err == nil {
		err = m.compactIfDue()
	}
	if err != nil {
		return Output{}, fmt.Errorf("meta %d: %w", m.cfg.ID, err)
	}
	m.followRole()
	m.out.Work = m.pending
	return m.out, nil
}

// advance processes the batches of raft's output until one needs an fsync. Most batches are
// heartbeats, with nothing to write.
func (m *Machine) advance() error {
	for !m.pending && m.node.HasReady() {
		b, ok := m.node.Ready()
		if !ok {
			return nil
		}
		if b.State != nil || len(b.Entries) > 0 {
			if err := m.jr.Append(b.State, b.Entries); err != nil {
				return err
			}
			if err := m.jr.Append(b.After, nil); err != nil {
				return err
			}
		}
		m.send(b.Early)
		m.batch, m.pending = b, true
		if b.MustSync {
			return nil
		}
		if err := m.done(); err != nil {
			return err
		}
	}
	return nil
}

// done finishes the current batch of raft work once its writes are durable.
func (m *Machine) done() error {
	b := m.batch
	m.batch, m.pending = consensus.Batch{}, false
	m.send(b.Late)
	for _, read := range b.Reads {
		m.resolve(read.Ctx-m.origin, Reply{}, read.Index)
	}
	for i := range b.Committed {
		if err := m.apply(&b.Committed[i]); err != nil {
			return err
		}
	}
	return m.changed(m.node.Advance())
}

func (m *Machine) send(ms []*raftpb.Message) {
	for _, r := range ms {
		m.out.Messages = append(m.out.Messages, Message{From: m.cfg.ID, To: memberid.Machine(r.GetTo()), Raft: r})
	}
}

// call proposes a client's command. If the call is refused, the command never takes effect.
func (m *Machine) call(c *Call) {
	if !m.leading {
		m.answer(c.Token, Reply{Code: op.NotLeader}, 0)
		return
	}
	if !c.Request.valid() {
		m.answer(c.Token, Reply{Code: op.BadRequest}, 0)
		return
	}
	m.counter++
	code := op.OK
	if c.Request.Kind != Barrier {
		code = m.propose(*c.Request)
	} else if m.node.ReadIndex(m.origin+m.counter) != nil {
		code = op.Transient
	}
	if code != op.OK {
		m.answer(c.Token, Reply{Code: code}, 0)
		return
	}
	m.waiting[m.counter] = c.Token
}

// apply executes one committed op.
func (m *Machine) apply(e *raftlog.Entry) error {
	m.applied = e.Op
	if e.Type != raftlog.Normal || len(e.Data) == 0 {
		return nil
	}
	c, err := decode(e.Op, e.Data)
	if err != nil {
		return err
	}
	reply, changed := m.state.execute(e.Op, &c.Request)
	m.out.Changed = m.out.Changed || changed
	if m.cfg.Executed != nil {
		m.cfg.Executed(e.Op, &c.Request, reply, &m.state)
	}
	if c.Origin == m.origin {
		m.resolve(c.Number, reply, e.Op)
	}
	return nil
}

// resolve sends reply to the caller that waits for the proposal or read barrier with the given
// number, if there is one.
func (m *Machine) resolve(number uint64, reply Reply, n op.Number) {
	if token, ok := m.waiting[number]; ok {
		delete(m.waiting, number)
		m.answer(token, reply, n)
	}
}

// followRole drops the pending calls when this replica loses leadership. Their outcome is
// unknown.
func (m *Machine) followRole() {
	st := m.node.Status()
	leading := st.Role == consensus.Leader
	if st.Term == m.term && leading == m.leading {
		return
	}
	if m.leading {
		m.waiting, m.deleting = map[uint64]uint64{}, map[string]bool{}
	}
	m.term, m.leading = st.Term, leading
}

func (m *Machine) answer(token uint64, r Reply, n op.Number) {
	m.out.Answers = append(m.out.Answers, Answer{Token: token, Reply: r, Leader: memberid.Machine(m.node.Status().Leader), Op: n})
}

// State returns the state as of the last applied op. The caller must not modify it, or keep it
// across a Step.
func (m *Machine) State() *State { return &m.state }

// View is a read-only summary of a metadata replica's Raft role, term and log positions.
type View struct {
	Role          consensus.Role
	Term          uint64
	Applied, Last op.Number // Last is the end of the journal
	Committed     op.Number
	Pending       bool // a journal fsync is due
	Leader        int  // machine that leads in Term; 0 if unknown
}

// View returns a summary of the replica's current state.
func (m *Machine) View() View {
	st := m.node.Status()
	return View{Role: st.Role, Term: st.Term, Applied: m.applied, Last: m.jr.Last(), Committed: st.Commit, Pending: m.pending, Leader: memberid.Machine(st.Leader)}
}

// Vote returns the term and the vote that the journal holds. The vote is a member ID, or 0.
func (m *Machine) Vote() (term, member uint64) {
	s := m.jr.State()
	return s.Term, s.Vote
}
