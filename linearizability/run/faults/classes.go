package faults

import "purgelab/impl/sim"

// These are the fault classes under which docs/guarantees.md tabulates each design's guarantees.
// Each generates only the faults that it names, one at a time, and often enough to affect a run of
// a hundred operations. Some crashes are set to happen at a given step of a purge. If that step is
// not reached before a timeout, the crash happens at the next disk call instead.
const (
	// Retry loses replies, duplicates requests and drops proposals, so that purges are retried.
	Retry Class = "retry"
	// LeaderChange cuts the leader off for long enough that another replica is elected.
	LeaderChange Class = "leader-change"
	// OneProcess kills one process at a time, mostly at a step of a purge. The operating system's cache survives.
	OneProcess Class = "process-crash"
	// PowerOne cuts the power of one machine at a time, mostly at a step of a purge.
	PowerOne Class = "power-one"
	// PowerMinority cuts the power of the largest minority at the same instant, such as two of five machines.
	PowerMinority Class = "power-minority"
	// PowerMajority cuts the power of the smallest majority at the same instant, such as two of three machines.
	PowerMajority Class = "power-majority"
	// PowerAll cuts the power of all machines at the same instant.
	PowerAll Class = "power-all"
	// DirSync fails one or two fsyncs of a directory at a time, before or after they take effect.
	DirSync Class = "dirsync-failure"
	// SyncError fails one or two fsyncs of a file at a time, and loses the unsynced data.
	SyncError Class = "sync-error"
	// Damaged corrupts or truncates a small metadata file, such as the purge marker. A replica may respond by refusing
	// to serve.
	Damaged Class = "damaged-record"
	// Second crashes a replica during a purge, and again during its recovery.
	Second Class = "second-crash"
	// Topic crashes a replica between the purges of two partitions of a topic.
	Topic Class = "topic-crash"
	// Transfer makes a replica need a snapshot, and interrupts the transfer. It requires journal compaction, which
	// `--compact-ops` turns on.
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
