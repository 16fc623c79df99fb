// Package replica is one replica of one partition: a deterministic state machine that
// turns inputs (a tick, a message, a request, permission to do disk work) into outputs
// (messages and answers). It has no goroutine, clock, socket or randomness of its
// own. The caller decides what happens when.
//
// A replica connects three parts that do not know each other: consensus orders the
// ops, the journal stores them, and the engine applies ("materializes") them. A
// mutation passes through these steps:
//
//	request ─ propose ─ journal write ─ send ─ journal fsync ─ acknowledge
//	        ─ commit ─ apply ─ answer
//
// Applying runs at its own pace behind consensus. A purge takes several durable steps,
// and the group keeps committing later ops in the meantime. The invariants are:
//
//	applied <= committed <= last op of the journal
//	a mutation is answered "ok" only after this replica has applied it
//	a read is answered from a state that holds every op committed before it arrived
//	nothing is served from a state older than what the disk already holds (Facts.Front)
//
// # Reading order
//
// These files, with internal/design/ordered.go, are enough to follow a purge:
//
//	step.go               the inputs and outputs of Step, and what a running replica does with each
//	apply.go              applying committed ops
//	purge.go              the link to the purge design
//
// A Replica is in one mode at a time, and each mode is a type:
//
//	state.go              the modes and the stages of catching up, and what each allows
//	replica.go, open.go   what outlives a mode; recovery from the disk
//	member.go             a running replica. request.go proposes, raft.go writes the journal, and schedule.go orders the disk work
//	base_*.go             copying the log that a new incarnation inherits
//	seal.go               a replica whose incarnation has ended
//
// A running replica has these parts. None can reach the replica, or another part except through a narrow interface:
//
//	download.go           fetching a snapshot; install.go switches to it
//	offers.go             sending snapshots
//	fulldisk.go           its own full disk: room.go limits what it takes, and discard.go and skip.go free space
//	followers.go          its followers' full disks; giveway.go gets past appends that no majority can store
//	read.go               linearizable reads
//	checkpoint.go         checkpoints; compact.go, removal.go and erase.go free what those make obsolete
//	membership.go         rejoining the group after a data loss
//
// catchup.go has the steps that involve several parts. The parts share the log (oplog.go), the Raft node, and the outlets
// for messages (outbox.go), answers (store.go), trace events (events.go) and warnings (logger.go).
//
// The internal packages hold the rules that need none of those: design (the three
// purge designs), rules (what each request returns), session (idempotent retries),
// datadir (the files of a replica) and discard (the state ahead of a removal).
package replica

import (
	"fmt"

	"purgelab/impl/replica/internal/datadir"
	"purgelab/impl/replica/internal/design"
	"purgelab/impl/storage/engine"
)

// Replica is one replica of one partition, written as a state machine. Its methods are not safe for
// concurrent use.
//
// A replica reopens itself from its disk when it has copied its base, installs a snapshot, or becomes a new member.
// That yields a new mode, and leaves the process as it is.
type Replica struct {
	*process
	mode mode
}

// process is the state of a replica that outlives each of its modes.
type process struct {
	cfg    Config
	design design.Design
	out    outbox
	calls  *engine.Calls // of the store

	intents design.Queue // the metadata plane sends each only once
	safe    entryID      // the last op that this member knows to be safe; see skip.go
	suspect error        // why this process has renounced the previous member, or nil
}

// mode is a *baseCopy, a *member or a *sealedReplica.
type mode interface {
	states() states
	hasWork() bool
	waitsFor() []string
	// release closes all files without an fsync.
	release() error
	opened() *opening
}

// opening is what every mode has. Each time that the replica opens its disk, it begins a new one.
type opening struct {
	*process
	dir    datadir.Dir
	log    logger
	report Report
}

func (o *opening) opened() *opening { return o }

// enter makes next the replica's mode.
func (r *Replica) enter(next mode) {
	if r.mode != nil && !r.mode.states().mayBecome(next.states()) {
		panic(fmt.Sprintf("replica: the mode %T cannot follow %T", next, r.mode))
	}
	r.mode = next
	if m := r.member(); m != nil {
		m.start()
	}
}

// member returns the running replica, or nil in another mode.
func (r *Replica) member() *member {
	m, _ := r.mode.(*member)
	return m
}
