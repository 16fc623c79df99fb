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
//	replica.go, step.go   the state; the inputs and outputs of Step
//	request.go            admission and proposal of client requests
//	raft.go               journal writes, fsyncs and raft messages
//	apply.go, execute.go  applying committed ops
//	read.go               linearizable reads
//	purge.go              the link to the purge design
//	schedule.go           which piece of disk work comes next
//	checkpoint.go         checkpoints; compact.go: journal compaction
//	removal.go            freeing the space of deleted messages
//	space.go, room.go     a full disk, as the leader and as each replica handles it
//	giveway.go, skip.go   getting past appends that no majority can store
//	stranded.go           a full replica that only a snapshot brings up to date
//	discard.go            freeing a full disk ahead of a removal; preview.go finds that op
//	store.go              waiting for a store that holds the messages
//	open.go, errors.go    recovery at startup; the response to disk errors
//	membership.go         rejoining the group after a data loss
//	snapshot_*.go         state transfer to a replica that fell behind
//	seal.go, lineage.go   ending an incarnation and continuing in the next one;
//	base_*.go             copying the log that it inherits
//	waiting.go            what a stuck replica waits for
//	defects.go            the bugs that can be switched on
//
// The internal packages hold the parts with rules of their own: design (the three
// purge designs), contract (what each request returns), session (idempotent retries),
// datadir (the files of a replica) and discard (the state ahead of a removal).
package replica

import (
	"github.com/hashicorp/go-hclog"

	"purgelab/impl/consensus"
	"purgelab/impl/replica/internal/datadir"
	"purgelab/impl/replica/internal/design"
	"purgelab/impl/replica/internal/discard"
	"purgelab/impl/replica/internal/session"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/journal"
	"purgelab/model/op"
)

// Replica is one replica of one partition, written as a state machine. Its methods are not safe for
// concurrent use.
//
// A replica is in one of three modes. Normally it runs. While the field copy is set, it is copying
// the log inherited from the previous incarnation; once sealed is set, its incarnation has ended.
// In those two modes it has no journal, engine, raft node or purger.
type Replica struct {
	cfg    Config
	design design.Design
	log    hclog.Logger
	report Report

	quietUntil int64 // see warnRetry
	lastError  loggedError

	// The current step.
	now int64
	out Output

	// The parts that the replica connects.
	dir      datadir.Dir
	jr       *journal.Journal
	eng      engine.Engine
	discards *discard.Engine // the layer of eng that discards messages
	node     *consensus.Node
	purger   *design.Purger
	sessions *session.Table
	lineage  *lineage

	// Progress along the log.
	committed op.Number // highest op that consensus has handed over
	applied   op.Number // == eng.Facts().Applied, cached because it is read often
	serving   bool      // recovery is complete

	// The state of each activity, declared in the file that implements it.
	raft       raftState    // raft.go
	proposer   proposer     // request.go
	applier    applier      // apply.go
	reads      reads        // read.go
	sched      scheduler    // schedule.go
	upkeep     upkeep       // checkpoint.go
	removal    removal      // removal.go
	space      space        // space.go
	givingWay  givingWay    // giveway.go
	skipping   skipping     // skip.go
	discarding discarding   // discard.go
	store      storeState   // store.go
	group      membership   // membership.go
	offers     offers       // snapshot_send.go
	fetch      *fetch       // snapshot_fetch.go; nil if no snapshot is being fetched
	staged     *staged      // snapshot_fetch.go; nil if no partial snapshot is on disk
	copy       *baseCopy    // base_copy.go
	sealed     *Standing    // seal.go; what the disk held when it was sealed
	ending     bool         // seal.go; seal when the running fsync returns
	cause      startupCause // open.go
}

// replaceWith overwrites r with next, the same replica reopened from disk, for example after a
// snapshot install. It keeps the time and the output of the Step call in progress.
func (r *Replica) replaceWith(next *Replica) {
	next.now, next.out = r.now, r.out
	next.learnIntents(r.Intents()) // the metadata plane sends each only once
	*r = *next
}

// warn logs a problem of this replica.
func (r *Replica) warn(msg string, err error) { r.logError(hclog.Warn, msg, err) }

func (r *Replica) logError(level hclog.Level, msg string, err error) {
	r.lastError = loggedError{msg, err}
	r.log.Log(level, msg, "replica", r.cfg.ID, "partition", r.cfg.Partition, "error", err)
}
