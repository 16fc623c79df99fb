package faults

import "purgelab/impl/sim"

// These are the fault classes under which docs/guarantees.md tabulates each design's guarantees.
// Each generates only the faults that it names, one at a time, and often enough to affect a run of
// a hundred operations. Some crashes are set to happen at a given step of a purge. If that step is
// not reached before a timeout, the crash happens at the next disk call instead.
const (
	// Retry loses replies, duplicates requests and drops proposals, so that purges are
	// retried.
	Retry Class = "retry"
	// LeaderChange partitions the leader until another replica is elected.
	LeaderChange Class = "leader-change"
	// OneProcess crashes one process. The operating system's cache survives.
	OneProcess Class = "process-crash"
	// PowerOne cuts the power of one machine at a time. PowerMinority, PowerMajority and
	// PowerAll cut that of several at the same instant.
	PowerOne      Class = "power-one"
	PowerMinority Class = "power-minority"
	PowerMajority Class = "power-majority"
	PowerAll      Class = "power-all"
	// DirSync fails fsync on directories. SyncError fails it on files and loses the
	// unsynced data.
	DirSync   Class = "dirsync-failure"
	SyncError Class = "sync-error"
	// Damaged corrupts or tears a small durable record. A replica may respond by refusing
	// to serve.
	Damaged Class = "damaged-record"
	// Second crashes a replica during a purge, and again during its recovery.
	Second Class = "second-crash"
	// Topic crashes a replica between the purges of two partitions of a topic.
	Topic Class = "topic-crash"
	// Transfer makes a replica need a state transfer, and interrupts the transfer. It
	// requires compaction.
	Transfer Class = "transfer"
)

// Matrix lists the fault classes under which docs/guarantees.md tabulates each design's guarantees,
// in the order of that table.
var Matrix = []Class{
	None, Retry, LeaderChange, OneProcess, PowerOne, PowerMinority, PowerMajority, PowerAll,
	DirSync, SyncError, Damaged, Second, Topic, Transfer,
}

// Met reports whether a run really experienced the defining event of fault class c, such as a
// change of leader for LeaderChange. Injecting a fault does not guarantee that.
func (c Class) Met(took map[Kind]int, e *sim.Effects) bool {
	switch c {
	case Retry:
		return e.PurgesAgain > 0
	case LeaderChange:
		return e.LeaderChanges > 0
	case OneProcess:
		return e.ProcessCrashes > 0
	case PowerOne, PowerMinority, PowerMajority, PowerAll:
		return e.PowerLosses > 0
	case DirSync, SyncError:
		return took[DiskFault] > 0
	case Damaged:
		return e.Rotten > 0
	case Second:
		return e.InRecovery > 0
	case Topic:
		return e.BetweenPurges > 0
	case Transfer:
		return e.Moves.Completed > 0
	}
	return true
}
