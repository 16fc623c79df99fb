// Package traces records what replicas did and asks TLC whether the specification allows it.
// docs/traces.md describes the file format; each design lists the same schema as Rule values, and
// Read refuses any event that does not fit them.
//
// A trace is validated on two levels, like the specification:
//
//	local  one replica and disk against the module of its design: every durable step
//	       and every crash
//	group  all replicas of a partition against the group module: one agreed log, a
//	       purge as one step (two in place), and the replies to clients
//
// Split cuts a trace into pieces, each with the events of one replica or one group, and the builder
// in steps.go turns the events of each into steps. module.go writes them as the constant module
// TraceData, with the steps encoded as digits in strings, because TLC parses a record more slowly
// than it validates one. The modules in spec/trace (the trace modules) check those steps one by one
// against the specification. Validate batches many pieces per TLC process, and runs the rejected
// ones again to find the state in which they stop. The *reason.go files put that state into words;
// they never affect the verdict.
//
// The log of a group holds the effects that replicas report. requests.go also passes the committed
// requests, from which TraceRequests.tla decides what each effect and reply must be.
//
// # Fields and variables
//
// Each event field on the left corresponds to the part of the specification's state on the right:
//
//	applied, start, end, gen  mem.* locally, rep[r].* in the group
//	op of a purge step        disk.marker.p (ordered), work.floor (reset-record)
//	op of a Boot              disk.marker.p (ordered), mem.boundary (reset-record)
//	kind of a Boot            disk.marker.st (ordered), disk.reset and disk.done (reset-record)
//	count of a Boot           the bookmarks set in mem.bm
//	front                     Front(disk)
//	last, resetting           Len(log), disk.ckpt.resetting (reset-record)
//	offset of Boot, Reclaim   There (advance)
//	term                      none: see TraceGroupRules.tla
//
// # Inferred steps
//
// Some steps have no event of their own and are inserted before TLC sees the piece:
//
//   - A durable step, op or snapshot install that a crash kept from being reported is
//     inferred from the next Boot and placed before the crash.
//   - A power loss keeps everything up to the highest op that the next Boot finds on the disk
//     (its front). Earlier unsynced entries may be lost, but they count as present, because
//     the replica writes them again when it replays its journal.
//   - One event may stand for several steps: a journal write for its ops, an unlink for
//     each file, the removal of a segment for its batches, StageState for all chunks and
//     their fsyncs, and PurgeSwitch in place for the unlinks and fsyncs of the cleanup.
//   - A new incarnation starts before its first event. It inherits a prefix of the previous
//     log that must include everything persisted under the header's policies, followed by
//     the rest of the log of the machine that it continues from. Each replica replays that
//     log and must reach the same effects.
//   - A replica that installs a snapshot never saw the ops in it. CommitElsewhere steps
//     supply them as other replicas reported them, and the snapshot must equal their result.
//     Advance has no transfer module, so TraceAdvance restates Transfer for its disk.
//
// # Rules of the group level
//
// AgreedLog.tla specifies membership, but traces are checked only against the membership rules that
// a purge needs: a replica that lost power under a replicated policy returns by Rejoin or in a new
// incarnation, unless a Shutdown came first; a new member leads only after the changes that make it
// a voter; a change leaves the same number of voters everywhere; and no replica of an ended
// incarnation leads, commits or answers. TraceGroupRules.tla adds the rules for terms, leaders
// and replies, and TraceJournals.tla those for fsyncs and skips.
//
// A snapshot that a replica receives may match any replica's offer, because all snapshots that end
// at the same op are equal. The sender has applied exactly what it knows to be committed.
// Compaction is not tracked in the group.
//
// Under reset-record, a snapshot also depends on the sender's generation and floor (the last op
// that its purge removed): the snapshot must be the result of the ops above that floor, as reported
// in that generation. The journal is overwritten only after a leader change. The group omits replay
// after a boot. In a trace without the event RequestPurge, which is one before RequestVersion, purge
// intents count as committed from the start.
package traces
