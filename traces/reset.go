package traces

import (
	"fmt"
	"slices"
	"strings"

	"purgelab/impl/observe"
)

// The actions that only the reset-record design has.
const (
	Journal         observe.Action = observe.Journal
	Filtered        observe.Action = observe.Filtered
	ResetFrontier   observe.Action = observe.ResetFrontier
	UnlinkSegments  observe.Action = observe.UnlinkSegments
	SyncSegments    observe.Action = observe.SyncSegments
	ResetRecord     observe.Action = observe.ResetRecord
	UnlinkBookmarks observe.Action = observe.UnlinkBookmarks
	SyncBookmarks   observe.Action = observe.SyncBookmarks
	StepFails       observe.Action = observe.StepFails
	SyncFails       observe.Action = observe.SyncFails
	RecordNotSynced observe.Action = observe.RecordNotSynced
	RetryPurge      observe.Action = observe.RetryPurge
	Hold            observe.Action = observe.Hold
	Release         observe.Action = observe.Release
	Refuse          observe.Action = observe.Refuse
	BeginSequence   observe.Action = observe.BeginSequence
)

// resetRecord configures trace validation for the reset-record design. The events of each replica,
// including its journal writes, are checked against ResetRecord.tla. The events of the whole group
// are checked against ResetRecordGroup.tla.
var resetRecord = design{
	name:     "reset-record",
	variants: words("tagged-bookmarks keep-floor retry-sync"),
	resets:   true,
	local: traceModule{level: Local, transfer: "TransferReset", root: "TraceResetRecord", spec: "ResetRecord", starts: resetStart, log: resetLocalLogs, reason: resetReason,
		constants: []constant{{"TraceTagged", "tagged-bookmarks"}, {"TraceKeepFloor", "keep-floor"}, {"TraceRetrySync", "retry-sync"}}},
	group: traceModule{level: Group, transfer: "TransferResetGroup", root: "TraceResetRecordGroup", spec: "ResetRecordGroup", starts: resetGroupStart, log: resetGroupLogs, reason: resetGroupReason},
	rules: append([]Rule{
		{Action: Commit, Needs: words("op term kind"), May: words("count key offset"), Kinds: opKinds,
			Group: words("r op t k key o n u ap st en"),
			Spec:  "ResetRecordGroup!Commit", Code: "impl/replica: apply"},
		{Action: Journal, Needs: words("op last"),
			Local: words("op does u n g ap st en"),
			Spec:  "ResetRecord!Journal", Code: "impl/replica: consensusStage"},
		journalSyncRule,
		materializeFailsRule,
		{Action: Materialize, Needs: words("op kind"), May: words("offset count key"), Kinds: effectKinds,
			Local: words("op k key o n ap st en g"), Group: words("r op k key o n ap st en g"),
			Spec: "ResetRecord!Materialize", Code: "impl/replica: materialize"},
		{Action: Filtered, Needs: words("op kind"), May: words("offset count key"), Kinds: effectKinds,
			Local: words("op ap st en g"), Group: words("r op k n ap st en g"),
			Spec: "ResetRecord!Filtered", Code: "impl/replica: applyFiltered"},
		{Action: Checkpoint, Needs: words("op"),
			Local: words("op g ap st en"),
			Spec:  "ResetRecord!Checkpoint", Code: "impl/storage/engine/flat: save"},
		{Action: RequestPurge, Needs: words("gen"),
			Group: words("r g"),
			Spec:  "ResetRecordGroup!RequestPurge", Code: "impl/sim: noteIntent"},
		{Action: ResetFrontier, Needs: words("op gen"),
			Local: words("op g ap st en"),
			Spec:  "ResetRecord!ResetFrontier", Code: "impl/storage/engine/flat: wipe"},
		{Action: UnlinkSegments, Needs: words("op gen"),
			Local: words("op g ap st en"),
			Spec:  "ResetRecord!UnlinkSegments", Code: "impl/storage/engine/flat: wipe"},
		{Action: SyncSegments, Needs: words("op gen"),
			Local: words("op g ap st en"),
			Spec:  "ResetRecord!SyncSegments", Code: "impl/storage/engine/flat: wipe"},
		{Action: ResetRecord, Needs: words("op gen"),
			Local: words("op g ap st en"), Group: words("r op g ap st en"),
			Spec: "ResetRecord!ResetRecord", Code: "impl/storage/engine/flat: wipe"},
		{Action: UnlinkBookmarks, Needs: words("gen"), May: words("op"),
			Local: words("op g ap st en"),
			Spec:  "ResetRecord!UnlinkBookmarks", Code: "impl/storage/engine/flat: wipe"},
		{Action: SyncBookmarks, Needs: words("gen"), May: words("op"),
			Local: words("op g ap st en"),
			Spec:  "ResetRecord!SyncBookmarks", Code: "impl/storage/engine/flat: wipe"},
		{Action: PurgeComplete, Needs: words("gen"), May: words("op"),
			Local: words("op g ap st en"),
			Spec:  "ResetRecord!PurgeComplete", Code: "impl/storage/engine/flat: wipe"},
		{Action: StepFails,
			Local: words("g ap st en"),
			Spec:  "ResetRecord!StepFails", Code: "impl/replica: purgeStep"},
		{Action: SyncFails,
			Local: words("g ap st en"),
			Spec:  "ResetRecord!SyncFails", Code: "impl/replica: purgeStep"},
		{Action: RecordNotSynced, Needs: words("gen"),
			Local: words("g ap st en"),
			Spec:  "ResetRecord!RecordNotSynced", Code: "impl/replica: purgeStep"},
		{Action: RetryPurge, Needs: words("gen"),
			Local: words("g ap st en"),
			Spec:  "ResetRecord!RetryPurge", Code: "impl/replica: purgeStep"},
		{Action: Hold, Needs: words("kind"), May: words("key offset count"), Kinds: effectKinds,
			Local: words("k key o n"),
			Spec:  "ResetRecord!Hold", Code: "impl/replica: hold"},
		{Action: Release, Needs: words("kind"), May: words("key offset count"), Kinds: effectKinds,
			Local: words("k key o n"),
			Spec:  "ResetRecord!Release", Code: "impl/replica: release"},
		{Action: Refuse, Needs: words("kind"), May: words("key offset count"), Kinds: effectKinds,
			Local: words("k key o n"),
			Spec:  "ResetRecord!Refuse", Code: "impl/replica: refuseHeld"},
		{Action: ProcessCrash,
			Local: words("l f"), Group: words("r"),
			Spec: "ResetRecord!ProcessCrash", Code: "impl/sim: down"},
		{Action: PowerLoss,
			Local: words("l f k n x g ap"), Group: words("r"),
			Spec: "ResetRecord!PowerLoss", Code: "impl/sim: down"},
		{Action: Boot, Needs: words("kind front last"), May: words("op count key resetting"), Kinds: bootKinds,
			Local: words("op k n f l x g ap st en"), Group: words("r ap g"),
			Spec: "ResetRecord!Boot", Code: "impl/replica: Open"},
		{Action: BeginSequence,
			Local: words(""), Group: words("r"),
			Spec: "ResetRecord!BeginSequence", Code: "impl/sim: beginSequence"},
		{Action: Serve,
			Local: words("g ap st en"),
			Spec:  "ResetRecord!Serve", Code: "impl/replica: checkServing"},
		{Action: BecomeLeader, Needs: words("term"),
			Group: words("r t g ap st en"),
			Spec:  "ResetRecordGroup!BecomeLeader", Code: "impl/replica: followRole"},
		{Action: Answer, Needs: words("kind"), May: words("key offset count"),
			Group: words("r k key o n g ap st en"),
			Spec:  "ResetRecordGroup!Answer", Code: "impl/replica: served"},
	}, slices.Concat(replyRules, resetTransferRules())...),
}

// resetStart returns the initial purge state of a reset-record replica, as a TLA+ record, for
// validating the part p of a trace. Normally no purge has happened yet, and all fields are 0. But if
// a power loss wiped the log (restarted is true), earlier purges are still recorded on disk. The
// values then come from the replica's first Boot event.
func resetStart(p Piece, restarted bool) string {
	var e observe.Event
	if restarted && len(p.Lines) > 0 && p.Lines[0].Action == Boot {
		e = p.Lines[0].Event
	}
	done := e.Generation
	if e.Kind == "begun" {
		done-- // the last completed purge may be older; any lower generation will do
	}
	return fmt.Sprintf("[g |-> %d, floor |-> %d, done |-> %d]", e.Generation, e.Op, done)
}

// resetGroupStart returns the initial purge state of each replica in the reset-record design, as TLA+
// records, for validating the part p of a trace. Normally no purge has happened yet, and all fields
// are 0. If a power loss wiped the logs (restarted is true), each record holds the last purge that
// the replica found on disk at its first boot.
func resetGroupStart(p Piece, restarted bool) string {
	at := make([]observe.Event, p.Replicas)
	seen := make([]bool, p.Replicas)
	for _, l := range p.Lines {
		if i := l.Replica - 1; restarted && !seen[i] && l.Action == Boot {
			at[i], seen[i] = l.Event, true
		}
	}
	var out []string
	for _, e := range at {
		out = append(out, fmt.Sprintf("[g |-> %d, floor |-> %d]", e.Generation, e.Op))
	}
	return strings.Join(out, ", ")
}
