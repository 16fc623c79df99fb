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
// # Inferred steps and the rules of the group
//
// docs/traces.md#inferred-steps lists the steps that have no event of their own, and are inserted before TLC sees
// the piece. CommitElsewhere steps supply the ops of an installed snapshot. Advance has no transfer module, so
// TraceAdvance restates Transfer for its disk.
//
// AgreedLog.tla specifies membership, but traces are checked only against docs/traces.md#rules-of-the-group.
// TraceGroupRules.tla adds the rules for terms, leaders and replies, and TraceJournals.tla those for fsyncs and skips.
package traces
