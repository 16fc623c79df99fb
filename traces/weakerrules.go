package traces

import "purgelab/impl/observe"

// weakerRules documents the trace events that are not checked in the usual way, against the
// specification's action of the same name. It is keyed by the TLA+ module that validates the trace,
// and then by event. Each value says what that event is checked against instead.
var weakerRules = map[string]map[observe.Action]string{
	"TraceOrdered": {
		observe.Discard: discards,
		StageState:      allChunks,
		CopyState:       "the result of applying the ops up to there to an empty disk (no such action is specified)",
	},
	"TraceAdvance": {
		observe.Discard: discards,
		CommitElsewhere: uponAdvance,
		Compact:         uponAdvance,
		StageManifest:   uponAdvance,
		StageState:      uponAdvance,
		CommitInstall:   uponAdvance,
		DropTransfer:    uponAdvance,
		CopyState:       "the result of applying the ops up to there to an empty disk (no such action is specified)",
	},
	"TraceResetRecord": {
		StageState: allChunks,
	},
	"TraceOrderedGroup": {
		MaterializeFails:    noChange,
		Answer:              boundsOnly,
		Reply:               "Agreement!MayAcknowledge, and the outcome that TraceRequests.tla decides (a reply changes no state)",
		StageManifest:       anyOffer,
		observe.JournalSync: journals,
		observe.Skip:        journals,
		Propose:             "all ops that the incarnation adds, in one step",
		NewIncarnation:      "the inherited log, which each replica replays (the action starts all replicas at its end)",
		ChangeMembers:       "the same number of voters on every replica (no such action is specified)",
		Joined:              "a Rejoin and a reported membership change (no such action is specified)",
		CopyState:           "the result of the ops up to there (no such action is specified)",
	},
	"TraceResetRecordGroup": {
		MaterializeFails:    noChange,
		Answer:              boundsOnly,
		observe.JournalSync: journals,
		Reply:               "the commit index and the outcome on that replica, or for a purge the replica's generation (a reply changes no state)",
		StageManifest:       anyOffer,
	},
}

const (
	boundsOnly  = "the replica's offsets and bookmark at that moment (ops can interleave with a read)"
	noChange    = "the replica's next committed op, with no change of state"
	anyOffer    = "any replica's offer for that op"
	journals    = "the rules in TraceJournals.tla (the group's specification leaves journals to consensus)"
	allChunks   = "all chunks and their fsyncs, in one step"
	discards    = "the rules in TraceDiscard.tla (Space specifies the action, on a simpler disk)"
	uponAdvance = "the rules of Transfer, restated for the disk of Advance"
)
