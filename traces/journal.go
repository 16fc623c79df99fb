package traces

import (
	"fmt"
	"slices"

	"purgelab/impl/observe"
)

// The events of a trace of RequestVersion that say what a replica's journal holds. TraceJournals.tla has their rules.
var (
	journalSyncRule = Rule{Action: observe.JournalSync, Needs: words("op term"), Group: words("r op t"), Code: "impl/replica: endBatch"}
	skipRule        = Rule{Action: observe.Skip, Needs: words("op"), Group: words("r op g ap st en"), Code: "impl/replica: skipStep"}
)

// firstVersion returns the version of the format that has introduced events such as e.
func firstVersion(e observe.Event) int {
	switch a := e.Action; {
	case a == observe.JournalSync, a == observe.Skip, a == RequestPurge, a == Reply && slices.Contains(newerReplies, e.Kind):
		return RequestVersion
	case concernsReply(a):
		return ReplyVersion
	}
	return Version
}

// journalReason explains why TLC rejected step s, if s breaks a rule of TraceJournals.tla, and otherwise returns "".
func journalReason(s step, f specState) string {
	switch applied := f.number("now", "applied"); {
	case f.text("fsyncs") != "":
		return fmt.Sprintf("op %d is not committed before %d replicas have fsynced it, but only %d have reported a JournalSync that covers it",
			s.Op, f.number("fsyncs", "needs"), f.number("fsyncs", "has"))
	case s.Action == observe.Skip && int64(s.Op) <= applied:
		return fmt.Sprintf("the replica skips to op %d, but has already applied op %d", s.Op, applied)
	case s.Action == observe.Skip && f.text("gaps") != "" && f.text("up") == "TRUE" && int64(s.Applied) == applied:
		return fmt.Sprintf("the skip leaves a majority whose journals all have gaps: replicas %s have skipped before", f.text("gaps"))
	case needsWholeJournal(s.Action) && f.holds("gaps", int64(s.Replica)):
		return "the replica has skipped ops, so it needs a snapshot before it applies any"
	}
	return ""
}

func needsWholeJournal(a observe.Action) bool {
	return a == Materialize || a == PurgeBegin || a == PurgeDuplicate
}
