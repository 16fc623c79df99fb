// Package consensus drives one member of a Raft group (go.etcd.io/raft's RawNode) as a
// deterministic state machine. Its inputs are ticks, messages, proposals and reads. Its outputs
// say what to write, send, apply and answer. It uses no disk, clock or socket.
//
// # How the caller processes a batch
//
//	for {
//		b, ok := node.Ready()
//		if !ok { break }
//		log.Append(b.State, b.Entries)     // write
//		log.Append(b.After, nil)           // in this order
//		send(b.Early)                      // needs nothing durable
//		if b.MustSync { log.Sync() }       // what must be synced is the caller's policy
//		send(b.Late)                       // votes and acknowledgements: durable now
//		node.Advance()                     // the member's own vote and acknowledgement count from here
//		queue(b.Committed, b.Reads)        // materialized later, at the caller's pace
//	}
//
// A crash at any point of this loop is safe. A committed entry may be among the Entries of its
// own batch, so nothing is applied before that batch is fsynced. Inputs may arrive between Ready
// and Advance. Only one fsync is outstanding, and the entries that arrive meanwhile share the
// next.
//
// # Changes to Raft
//
// This package and the replica change Raft's rules for votes and commits, forge some of its
// messages, and give some fields a second meaning. docs/raft.md lists every change, with its
// encoding and its model. Add a new one there.
//
// # What the caller can rely on
//
// Proposals are never forwarded. An error from Propose means that the proposal will never take
// effect.
//
// At startup, the commit index is max(saved, applied). If the log ends below it, or the saved term
// is below that of the last entry, acknowledged data was lost, and New returns ErrSuspect.
//
// A membership change takes effect when its batch is advanced. The commit index that covers it is
// durable by then, so a member never forgets a change that it has acted on.
//
// Op 1 of term 1 is the bootstrap, which is treated like a snapshot; the first real entry is op
// 2. A joining member starts there too. A compacted log begins later, and the caller must keep
// the effects of the dropped ops. It must not drop the committed entries of a batch before Advance.
//
// The text form of raft's messages differs between builds, so nothing stores or hashes it. The
// binary encoding is stable.
package consensus

import (
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/hashicorp/go-hclog"
	"go.etcd.io/raft/v3"

	"purgelab/impl/defect"
	"purgelab/impl/internal/raftlog"
	"purgelab/model/op"
)

// Limits that bound the memory of a member, in bytes unless said otherwise.
const (
	maxMessageBytes     = 64 << 10  // of entries in one append message
	maxInflightMessages = 64        // unacknowledged append messages per follower
	maxInflightBytes    = 4 << 20   // of entries in flight; more would overflow the queues between nodes
	maxUncommittedBytes = 4 << 20   // proposals beyond this are dropped
	maxCommittedBytes   = 256 << 10 // of committed entries in one batch
)

// bootstrapTerm is the Raft term in which a new member starts, and the term of the implicit first
// entry of every log.
const bootstrapTerm = 1

// Config is what one member of a raft group needs to start.
type Config struct {
	// ID is this member's ID, not 0. Members is the membership as of Applied. It need not include
	// ID, because a joining member receives the log first.
	ID      uint64
	Members Membership
	// Log is read here and appended to by the caller.
	Log raftlog.Log
	// Applied is the last op that the caller has applied durably. Later entries are delivered
	// again.
	Applied op.Number
	// Persisted reports which entries need an fsync before they are acknowledged; nil means all.
	// Term, vote and membership changes always do.
	Persisted func(*raftlog.Entry) bool
	// Rand draws election timeouts. It must not be shared with other members.
	Rand *rand.Rand
	// HeartbeatTicks between a leader's heartbeats. ElectionTicks is the minimum
	// election timeout, a multiple of HeartbeatTicks and at least twice as long;
	// timeouts are drawn from [ElectionTicks, 2*ElectionTicks). With more than 100
	// ticks they end at 1.2*ElectionTicks, and a member that has no
	// leader to wait for campaigns sooner; see electionTimer.
	HeartbeatTicks, ElectionTicks int
	// Forgot marks a member that has lost data, and runs only because a defect is switched on.
	Forgot bool
	// Defects is the injected bug, if any. This package implements those about fsyncs and suspect
	// members.
	Defects defect.Set
	// Logger may be nil, which disables logging. The raft library logs at debug and trace level.
	Logger hclog.Logger
}

// ErrSuspect means that a Raft member's log may have lost data that the member had acknowledged.
// The member must not vote or acknowledge entries under its old Raft ID.
type ErrSuspect struct {
	What       string // the name of the value that is too low
	Have, Want uint64 // the value found, and the lowest safe value
}

func (e *ErrSuspect) Error() string {
	return fmt.Sprintf("consensus: member may have lost acknowledged writes: %s is %d, expected at least %d", e.What, e.Have, e.Want)
}

func (c *Config) validate() error {
	switch {
	case c.ID == 0 || len(c.Members.Voters) == 0:
		return fmt.Errorf("consensus: the member ID must be non-zero and the voters non-empty (ID %d, voters %v)", c.ID, c.Members.Voters)
	case c.Log == nil || c.Rand == nil:
		return errors.New("consensus: Config.Log and Config.Rand must be set")
	case c.HeartbeatTicks < 1 || c.ElectionTicks < 2*c.HeartbeatTicks || c.ElectionTicks%c.HeartbeatTicks != 0:
		return fmt.Errorf("consensus: election timeout %d must be a multiple of the heartbeat interval %d, and at least twice as long", c.ElectionTicks, c.HeartbeatTicks)
	}
	return nil
}

// New starts a Raft member from its stored log. It returns an *ErrSuspect if the log may have lost
// acknowledged data, which makes it unsafe to vote under the old ID. Any other error means that the
// log could not be read or that c is invalid.
func New(c Config) (n *Node, err error) {
	if err := c.validate(); err != nil {
		return nil, err
	}
	state, applied, err := c.bootState()
	if err != nil {
		return nil, err
	}
	n = &Node{
		id:        c.ID,
		log:       newStorage(c.Log, state, c.Members),
		timer:     newElectionTimer(c),
		heartbeat: c.HeartbeatTicks,
		election:  c.ElectionTicks,
		defects:   c.Defects,
		members:   c.Members,
		persisted: c.Persisted,
		forgot:    c.defectRunsAsSuspect(),
		hard:      state,
		saved:     state,
	}
	defer func() {
		if v := recover(); v != nil {
			n, err = nil, n.Recovered(v)
		}
	}()
	// NewRawNode reports every failure by a panic.
	n.raw, _ = raft.NewRawNode(&raft.Config{
		ID:      c.ID,
		Storage: n.log,
		Applied: uint64(applied),
		// raft is ticked once per heartbeat interval.
		HeartbeatTick:             1,
		ElectionTick:              c.ElectionTicks / c.HeartbeatTicks,
		PreVote:                   true,
		CheckQuorum:               true,
		StepDownOnRemoval:         true,
		DisableProposalForwarding: true,
		MaxSizePerMsg:             maxMessageBytes,
		MaxInflightMsgs:           maxInflightMessages,
		MaxInflightBytes:          maxInflightBytes,
		MaxUncommittedEntriesSize: maxUncommittedBytes,
		MaxCommittedSizePerReady:  maxCommittedBytes,
		Logger:                    newLogger(c.Logger),
	})
	n.refresh()
	n.timer.reset(false)
	n.dirty = true
	return n, nil
}

// bootState returns the hard state and the applied op with which raft starts.
func (c *Config) bootState() (raftlog.State, op.Number, error) {
	log, applied := c.Log, c.Applied
	base, last := log.First()-1, log.Last()
	state := log.State()
	if state == (raftlog.State{}) && last == base && base <= 1 {
		state.Term = bootstrapTerm
	}
	lastTerm, err := log.Term(last)
	if err != nil {
		return state, 0, fmt.Errorf("consensus: term of the last op %d: %w", last, err)
	}
	// Op 1 (the bootstrap) has no effect, so it always counts as applied.
	if base > 1 && applied < base {
		return state, 0, &ErrSuspect{What: "the last applied op of a compacted log", Have: uint64(applied), Want: uint64(base)}
	}
	applied = max(applied, base)
	c.defectClampCommit(&applied, &state.Commit)
	state.Commit = max(state.Commit, applied)
	if state.Commit > last {
		return state, 0, &ErrSuspect{What: "the last op of the log", Have: uint64(last), Want: uint64(state.Commit)}
	}
	if state.Term < lastTerm {
		return state, 0, &ErrSuspect{What: "the saved term", Have: state.Term, Want: lastTerm}
	}
	return state, applied, nil
}
