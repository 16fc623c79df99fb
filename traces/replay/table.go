package replay

import (
	"slices"

	"purgelab/impl/observe"
	"purgelab/traces/behaviours"
)

// This file maps each action of the specification to the driver's function and to the code
// that implements it. testdata/actions.md is generated from it.

// Row maps one TLA+ action to the handler that makes a single real replica perform it. Its text
// fields document that mapping.
type Row struct {
	Action observe.Action
	Call   string // what the driver does
	Code   string // where the implementation does it
	Note   string // how the implementation's steps differ from the action
	take   func(*driver, *localAct) error
}

// Design holds what is needed to test a single replica of one purge design against its TLA+
// specification: a handler for each action, and the functions that read the states to compare.
type Design struct {
	Name    string
	Rows    []Row
	InPlace bool // it is for that variant of the design
	// newState returns an empty state of the design's module, and readDisk reads localView.Disk
	// from the implementation.
	newState func() localState
	readDisk func(*driver) (any, error)
}

// Table lists, for each purge design, the handlers that make a single real replica perform the
// actions of the design's TLA+ specification.
var Table = []Design{
	{"ordered", orderedRows, false, func() localState { return new(orderedState) }, (*driver).readOrderedDisk},
	{"advance", advanceRows, false, func() localState { return new(advanceState) }, (*driver).readAdvanceDisk},
	{"reset-record", resetRows, false, func() localState { return new(resetState) }, (*driver).readResetDisk},
	{"ordered", inPlaceRows, true, func() localState { return new(inPlaceState) }, (*driver).readInPlaceDisk},
}

// GroupRow maps one TLA+ action to the handler that makes a group of real replicas perform it. The
// embedded Row names the action and documents the mapping.
type GroupRow struct {
	Row
	take func(*group, *groupAct) error
}

func groupRow(action observe.Action, call, code, note string, take func(*group, *groupAct) error) GroupRow {
	return GroupRow{Row{Action: action, Call: call, Code: code, Note: note}, take}
}

// Group holds what is needed to test a group of replicas against one TLA+ model: a handler for each
// action, and the type into which the model's states are decoded.
type Group struct {
	Name    string
	Rows    []GroupRow
	InPlace bool // it is for that variant of the design
	// newState returns an empty state of the group's module.
	newState func() groupState
}

// Groups lists the handlers that make a group of real replicas perform TLA+ actions. It has an entry
// for each purge design, and one for AgreedLog.tla, the model of quorum replication.
var Groups = []Group{
	{"ordered", slices.Concat(logGroupRows, transferGroupRows), false, newLogGroupState},
	{"advance", slices.DeleteFunc(slices.Concat(logGroupRows, transferGroupRows), func(r GroupRow) bool { return purging[r.Action] }), false, newLogGroupState},
	{"reset-record", slices.Concat(resetGroupRows, transferResetRows), false, func() groupState { return new(resetGroupState) }},
	{agreedName, agreedRows, false, func() groupState { return new(agreedState) }},
	{"ordered", inPlaceGroupRows, true, newLogGroupState},
}

// title names a design, and its variant in-place.
func title(design string, inPlace bool) string {
	if inPlace {
		return design + " in-place"
	}
	return design
}

func newLogGroupState() groupState { return new(logGroupState) }

// purging lists the specification's purge actions that do not exist in the design "advance", which
// purges with an ordinary DeleteRecords op.
var purging = map[observe.Action]bool{behaviours.RequestPurge: true, behaviours.Reconcile: true, observe.PurgeComplete: true, observe.PurgeDuplicate: true}

var orderedRows = []Row{
	{observe.Boot, "open the replica on its disk", "impl/replica: Open", "", takeBoot},
	{observe.Serve, "none", "impl/replica: checkServing", "The replica starts serving in the step that enables it; `up` is compared as if the specification did too.", takeNothing},
	{observe.Materialize, "replicate op `n` if the journal lacks it, commit it, apply one op", "impl/replica: apply, materialize", "Includes the journal write, its fsync and the commit.", takeMaterialize},
	{observe.PurgeBegin, "replicate and apply op `n`, run purge steps", "impl/storage/engine/tagged: Task.begin", "Does nothing if the purge has begun, because the marker is the same.", takePurgeBegin},
	{observe.PurgeSwitch, "run purge steps", "impl/storage/engine/tagged: Task.change", "After a boot the marker is rewritten first. Does nothing if the directory has been switched.", takePurgeSwitch},
	{observe.PurgeComplete, "run purge steps", "impl/storage/engine/tagged: Task.complete", "After a boot the marker and the directory are recreated first.", takePurgeComplete},
	{observe.PurgeDuplicate, "replicate and apply op `n`", "impl/replica: applyPurge", "", takePurgeDuplicate},
	{observe.Checkpoint, "run checkpoint steps", "impl/storage/engine/tagged: Task.record", "The fsyncs before the checkpoint record are separate steps.", takeCheckpoint},
	{observe.Reclaim, "run reclaim steps until a directory is removed", "impl/storage/engine/tagged: Reclaim", "One step per file and one for the directory. Files that the specification does not model are removed on the way.", takeReclaimDirectory},
	{observe.ProcessCrash, "crash the process", "impl/vfs/crashfs: ProcessCrash", "", takeProcessCrash},
	{observe.PowerLoss, "power loss that keeps the first `s` batches and `b` bookmarks of the live directory, marker `m`, and all directory removals except those in `back`", "impl/vfs/crashfs: PowerLossKeeping", "The journal and old directories survive intact.", takePowerLossOrdered},
	{observe.Answer, "run read `q` without confirming leadership", "impl/replica: reads.advance", "Only group models confirm leadership.", takeAnswer},
	{behaviours.CommitElsewhere, "none", "impl/replica: consensusStage", "The op is replicated when the replica applies it.", takeCommitElsewhere},
	{observe.Compact, "run journal compaction steps", "impl/replica: compactStep", "Each op has its own journal file, so a new term begins first to roll the last one. The data directory from before an install is not compacted.", takeCompact},
	{observe.StageManifest, "offer a snapshot at op `n`", "impl/replica: download.request, beginPull", "The snapshot comes from a second replica that has applied all ops up to `n`.", takeStageManifest},
	{observe.RefuseTransfer, "offer a snapshot at op `n`", "impl/transfer: Own.Fresh; impl/replica: checkFresh", "", takeRefuseTransfer},
	{behaviours.StageChunk, "deliver the requested chunk", "impl/transfer: Pull.Take", "After a boot the offer is repeated first. The same step fsyncs the last chunk; a crash in the next action sees the disk before that fsync.", takeStageChunk},
	{behaviours.SyncPiece, "none", "impl/storage/segment: Intake.sync", "Happens with the last chunk, or with the repeated offer after a boot.", takeSyncPiece},
	{observe.StageState, "run staging steps", "impl/storage/engine/tagged: imported", "", takeStageState},
	{observe.CommitInstall, "run staging steps and install", "impl/replica: install", "The same step reboots the replica; a power loss in the next action sees the disk before that boot.", takeCommitInstall},
	{observe.DropTransfer, "fail the transfer's next disk call; remove the staged snapshot", "impl/replica: download.failed, removeOldDirStep", "The replica itself drops a transfer that the log has overtaken.", takeDropTransfer},
}

// inPlaceRows are the rows of ordered, except for those that differ in place. Reclaim is never enabled.
var inPlaceRows = slices.Concat(cleanupRows, slices.DeleteFunc(slices.Clone(orderedRows), func(r Row) bool {
	return r.Action == observe.Reclaim || slices.ContainsFunc(cleanupRows, func(own Row) bool { return own.Action == r.Action })
}))

var cleanupRows = []Row{
	{observe.Boot, "open the replica; if a purge has begun, stop where its cleanup resumes", "impl/storage/engine/flat: Engine.openInPlace", "Boot finishes the purge, so the driver repeats it for each step on a copy of the disk and stops it at that step's disk call.", takeBootInPlace},
	{observe.PurgeBegin, "replicate and apply op `n`, run purge steps", "impl/storage/engine/flat: erase.begin", "", takePurgeBegin},
	{behaviours.Unlink, "run purge steps until subdirectory `k` is empty", "impl/storage/engine/flat: erase.clear", "", takeUnlink},
	{behaviours.SyncDir, "run purge steps until subdirectory `k` is fsynced", "impl/storage/engine/flat: erase.clear", "The directory of the consumer groups' bookmarks is empty here, and is fsynced with the next action.", takeSyncDir},
	{observe.SyncFails, "fail the fsync of subdirectory `k`; the replica must stop", "impl/storage/engine/flat: Options.fenced", "Never during a boot.", takeSyncFailsInPlace},
	{observe.PurgeSwitch, "run purge steps", "impl/storage/engine/flat: erase.reset", "Does nothing if this process has written the checkpoint.", takePurgeSwitchInPlace},
	{observe.PurgeComplete, "run purge steps; during a boot, let the boot finish", "impl/storage/engine/flat: erase.complete", "", takePurgeCompleteReset},
	{observe.Checkpoint, "run checkpoint steps", "impl/storage/engine/flat: save.record", "The fsyncs before the checkpoint record are separate steps.", takeCheckpoint},
	{observe.StageState, "run staging steps", "impl/storage/engine/flat: imported", "", takeStageState},
	{observe.ProcessCrash, "crash the process; during a boot, on the copy of the disk", "impl/vfs/crashfs: ProcessCrash", "", takeProcessCrashReset},
	{observe.PowerLoss, "power loss that keeps the first `s` batches and `b` bookmarks, and brings back the files of the ops in `back`", "impl/vfs/crashfs: PowerLossKeeping", "The journal and the records survive intact.", takePowerLossInPlace},
}

var advanceRows = []Row{
	{observe.Boot, "open the replica on its disk", "impl/replica: Open", "", takeBoot},
	{observe.Serve, "none", "impl/replica: checkServing", "As in ordered.", takeNothing},
	{observe.Materialize, "replicate op `n` if the journal lacks it, commit it, apply one op", "impl/replica: apply, materialize", "Includes the journal write, its fsync and the commit. Each segment file holds one batch.", takeMaterialize},
	{observe.Checkpoint, "run checkpoint steps", "impl/storage/engine/tagged: Task.record", "The fsyncs before the checkpoint record are separate steps.", takeCheckpoint},
	{observe.Reclaim, "run reclaim steps until a segment is removed", "impl/storage/engine/tagged: Reclaim", "", takeReclaimSegment},
	{behaviours.ListOffsets, "ask for the earliest and the latest offset", "impl/replica: reads.advance", "Like Answer in ordered.", takeListOffsets},
	{observe.Answer, "run read `q` without confirming leadership", "impl/replica: reads.advance", "Defined in SIMAdvance, from the contract.", takeAnswer},
	{observe.ProcessCrash, "crash the process", "impl/vfs/crashfs: ProcessCrash", "", takeProcessCrash},
	{observe.PowerLoss, "power loss that keeps the first `s` batches and `b` bookmarks, and all segment removals except those in `back`", "impl/vfs/crashfs: PowerLossKeeping", "The journal survives intact.", takePowerLossAdvance},
	{behaviours.CommitElsewhere, "none", "impl/replica: consensusStage", "As in ordered, like all transfer actions.", takeCommitElsewhere},
	{observe.Compact, "run journal compaction steps", "impl/replica: compactStep", "", takeCompact},
	{observe.StageManifest, "offer a snapshot at op `n`", "impl/replica: download.request, beginPull", "", takeStageManifest},
	{observe.RefuseTransfer, "offer a snapshot at op `n`", "impl/transfer: Own.Fresh; impl/replica: checkFresh", "", takeRefuseTransfer},
	{behaviours.StageChunk, "deliver the requested chunk", "impl/transfer: Pull.Take", "Each chunk is a file that the same step fsyncs; a crash in the next action sees the disk before that fsync.", takeStageChunk},
	{behaviours.SyncPiece, "none", "impl/storage/segment: Intake.sync", "", takeSyncPiece},
	{observe.StageState, "run staging steps", "impl/storage/engine/tagged: imported", "", takeStageState},
	{observe.CommitInstall, "run staging steps and install", "impl/replica: install", "", takeCommitInstall},
	{observe.DropTransfer, "fail the transfer's next disk call; remove the staged snapshot", "impl/replica: download.failed, removeOldDirStep", "", takeDropTransfer},
}

var resetRows = []Row{
	{observe.Boot, "open the replica; if a cleanup is pending, stop where it begins", "impl/replica: Open", "Boot finishes a pending cleanup, so the driver repeats it for each step on a copy of the disk and stops it after that step's disk call.", takeBootReset},
	{observe.Serve, "none", "impl/replica: checkServing", "As in ordered.", takeNothing},
	{observe.Journal, "replicate op `n` without committing it", "impl/replica: consensusStage", "Includes the write and its fsync.", takeJournal},
	{behaviours.Cut, "none", "impl/consensus: Ready", "A new leader whose log ends at op `n` later overwrites the ops above it.", takeCut},
	{observe.Filtered, "commit op `n`, apply one op", "impl/replica: applyFiltered", "", takeFiltered},
	{observe.Materialize, "commit op `n`, apply one op", "impl/replica: apply, materialize", "", takeMaterializeReset},
	{observe.Checkpoint, "run checkpoint steps", "impl/storage/engine/flat: save.record", "The fsyncs before the checkpoint record are separate steps.", takeCheckpoint},
	{observe.ResetFrontier, "deliver intent `g`, run purge steps", "impl/storage/engine/flat: wipe.frontier", "", takeResetFrontier},
	{observe.UnlinkSegments, "run purge steps", "impl/storage/engine/flat: wipe.unlinkSegments", "One step per file.", takePurgeStep},
	{observe.SyncSegments, "run purge steps", "impl/storage/engine/flat: wipe.syncSegments", "", takePurgeStep},
	{observe.ResetRecord, "run purge steps", "impl/storage/engine/flat: wipe.record", "", takePurgeStep},
	{observe.UnlinkBookmarks, "run one purge step; during a boot, stop after the unlink", "impl/storage/engine/flat: wipe.unlinkBookmarks", "", takeUnlinkBookmarks},
	{observe.SyncBookmarks, "run purge steps; during a boot, stop after the second directory", "impl/storage/engine/flat: wipe.syncBookmarks", "One step per directory.", takeSyncBookmarks},
	{observe.PurgeComplete, "run purge steps; during a boot, let the boot finish", "impl/storage/engine/flat: wipe.complete", "", takePurgeCompleteReset},
	{observe.StepFails, "fail the next step's disk call, run the step", "impl/replica: purgeStep", "A failed fsync stops the replica instead. In counterexamples only.", takeStepFails},
	{observe.SyncFails, "fail the next step's directory fsync and lose its changes, run the step", "impl/replica: purgeStep", "Variant retry-sync only; any other replica stops, which is a PowerLoss. In counterexamples only.", takeSyncFails},
	{observe.RetryPurge, "none", "impl/replica: purgeStep", "Happens in the next step. In counterexamples only.", takeNothing},
	{observe.Hold, "tick until the replica leads, then submit `o`", "impl/replica: hold", "In counterexamples only.", takeHold},
	{observe.Release, "none", "impl/replica: release", "Happens in the last purge step. In counterexamples only.", takeNothing},
	{observe.Answer, "run read `q` without confirming leadership", "impl/replica: reads.advance", "Defined in SIMResetRecord, from the contract.", takeAnswer},
	{behaviours.CommitElsewhere, "none", "impl/replica: consensusStage", "As in ordered, like all transfer actions.", takeCommitElsewhere},
	{observe.Compact, "run journal compaction steps", "impl/replica: compactStep", "", takeCompact},
	{observe.StageManifest, "offer snapshot `x`", "impl/replica: download.request, beginPull", "The snapshot comes from a second replica that purged when its journal ended at the floor, then applied all ops up to the offered one.", takeStageManifest},
	{observe.RefuseTransfer, "offer snapshot `x`", "impl/transfer: Own.Fresh; impl/replica: checkFresh", "", takeRefuseTransfer},
	{behaviours.StageChunk, "deliver the requested chunk", "impl/transfer: Pull.Take", "", takeStageChunk},
	{behaviours.SyncPiece, "none", "impl/storage/segment: Intake.sync", "", takeSyncPiece},
	{observe.StageState, "run staging steps", "impl/storage/engine/flat: imported", "", takeStageState},
	{observe.CommitInstall, "run staging steps and install", "impl/replica: install", "", takeCommitInstall},
	{observe.DropTransfer, "fail the transfer's next disk call; remove the staged snapshot", "impl/replica: download.failed, removeOldDirStep", "", takeDropTransfer},
	{observe.ProcessCrash, "crash the process; during a boot, on the copy of the disk", "impl/vfs/crashfs: ProcessCrash", "", takeProcessCrashReset},
	{observe.BeginSequence, "power loss that keeps nothing unsynced; boot until op numbers have restarted", "impl/replica: restartOpNumbers", "Requires the replicated policy for messages and bookmarks. In counterexamples only.", takeBeginSequence},
	{behaviours.Recreate, "crash the process; create the next incarnation's directory and leave the old one", "impl/replica: Format", "In counterexamples only.", takeRecreate},
	{observe.PowerLoss, "power loss that keeps what the next state shows: a prefix of each file, or a removed file", "impl/vfs/crashfs: PowerLossKeeping", "The journal and the records survive intact.", takePowerLossReset},
}

var logGroupRows = []GroupRow{
	groupRow(behaviours.RequestPurge, "none", "impl/meta", "No replica learns the intent before Reconcile.", func(*group, *groupAct) error { return nil }),
	groupRow(behaviours.Reconcile, "deliver the intent to the leader, which journals its proposal", "impl/replica/internal/design: Reconcile", "The leader has already proposed an intent that it knew.", takeReconcile),
	groupRow(behaviours.Propose, "submit the request to the leader, which journals it", "impl/replica: request, propose", "A leader's first, empty op already exists.", takePropose),
	groupRow(observe.Commit, "replicate exactly up to op `n` to every running replica that needs no compacted op; deliver the acknowledgements", "impl/consensus: Ready", "A leader knows the commit index only once an op of its own term commits.", takeCommit),
	groupRow(observe.BecomeLeader, "replicate exactly the surviving log to replica `r`, then elect it", "impl/consensus: Tick; impl/replica: followRole", "", takeBecomeLeader),
	groupRow(observe.Materialize, "commit op `n` on replica `r`, apply one op", "impl/replica: apply, materialize", "", takeGroupMaterialize),
	groupRow(observe.PurgeComplete, "as Materialize, then run the whole purge", "impl/storage/engine/tagged: Task", "", takeGroupPurge),
	groupRow(observe.PurgeDuplicate, "as Materialize", "impl/replica: applyPurge", "", takeGroupMaterialize),
	groupRow(observe.Answer, "run read `q` without confirming leadership", "impl/replica: reads.advance", "", takeGroupAnswer),
	groupRow(observe.ProcessCrash, "crash the process of replica `r`", "impl/vfs/crashfs: ProcessCrash", "", takeGroupCrash),
	groupRow(observe.PowerLoss, "power loss that keeps nothing unsynced", "impl/vfs/crashfs: PowerLossKeeping", "Of an unsynced journal, the prefix that the model chose survives.", takeGroupPowerLoss),
	groupRow(observe.Boot, "open replica `r` on its disk", "impl/replica: Open", "It starts from its last checkpoint: the boundary, unless it took one for a snapshot offer.", takeGroupBoot),
	groupRow(observe.Rejoin, "none if replica `r` lost power under a replicated policy; otherwise replace its disk", "impl/replica: openNewMember, membership.join, membership.admit", "The replica detects the loss at boot. Three membership ops readmit it: it requests two, and the leader adds the third.", takeRejoin),
	groupRow(observe.NewIncarnation, "boot all stopped replicas, seal them, and let them copy and apply the log that the metadata plane chose", "impl/meta: begin; impl/replica: seal, openCopying", "The implementation has no op for the start of an incarnation. The position up to which a replica claims agreement with the previous incarnation must be committed in the chosen log.", takeNewIncarnation),
}

// inPlaceGroupRows are the rows of a group, with a purge in two steps.
var inPlaceGroupRows = append(slices.DeleteFunc(slices.Clone(logGroupRows), func(r GroupRow) bool { return r.Action == observe.PurgeComplete }),
	groupRow(observe.PurgeBegin, "as Materialize, then run the first step of the purge", "impl/storage/engine/flat: erase.begin", "", takeGroupPurge),
	groupRow(observe.PurgeComplete, "run the rest of the purge", "impl/storage/engine/flat: erase", "A boot has already done that.", takeGroupPurgeSteps),
)

var transferGroupRows = []GroupRow{
	groupRow(observe.OfferTransfer, "checkpoint at op `n` if needed; request an offer on behalf of each other replica", "impl/replica: serveSnapshot", "The specification has one offer for all followers; the implementation has one per follower.", takeOfferTransfer),
	groupRow(observe.Compact, "run journal compaction steps", "impl/replica: compactStep", "Only the leader compacts, by whole files, so the active file may still hold op `n`. The driver never replicates an op that the specification has compacted.", takeGroupCompact),
	groupRow(observe.StageManifest, "announce the snapshot to replica `r`, deliver its request and the offer", "impl/replica: download.request, beginPull", "The driver sends the raft snapshot message itself, for an op beyond the log of `r`.", takeGroupManifest),
	groupRow(observe.RefuseTransfer, "as StageManifest, or deliver an offer that replica `s` made in an earlier incarnation", "impl/transfer: Own.Fresh; impl/replica: checkFresh, download.refuseForeign", "", takeGroupRefuse),
	groupRow(behaviours.StageChunk, "deliver the requests of replica `r` and the leader's chunks: first all batches but the last, then the last", "impl/transfer: Pull.Take; impl/replica: sendChunk", "Everything except messages travels in the offer. After a boot or a leader change the offer is repeated first.", takeGroupChunk),
	groupRow(observe.CommitInstall, "run staging steps, install, and notify the leader", "impl/replica: install", "Includes all durable steps and the reboot.", takeGroupInstall),
	groupRow(observe.DropTransfer, "fail the transfer's next disk call or, if replica `r` caught up from the log, run a staging step or tick; remove the staged snapshot", "impl/replica: download.failed, download.tick, removeOldDirStep", "", takeGroupDropTransfer),
	groupRow(behaviours.DropOffer, "tick until the offer expires", "impl/transfer: Sender.Tick; impl/replica: offers.withdraw", "A former leader dropped its offer when it stepped down.", takeDropOffer),
}

var resetGroupRows = []GroupRow{
	groupRow(behaviours.Propose, "submit the request to the leader, which journals it", "impl/replica: request, propose", "A leader's first, empty op already exists.", takeResetPropose),
	groupRow(behaviours.StoreProgress, "as Propose, with the consumer's current bookmark", "impl/replica: request, propose", "", takeResetPropose),
	groupRow(behaviours.Receive, "replicate exactly the next op to replica `r`", "impl/replica: consensusStage", "", takeReceive),
	groupRow(observe.Commit, "deliver acknowledgements from the replicas that have the op", "impl/consensus: Ready", "A leader knows the commit index only once an op of its own term commits.", takeResetCommit),
	groupRow(behaviours.RequestPurge, "none", "impl/meta", "No replica learns the intent before its PurgeLocally.", func(*group, *groupAct) error { return nil }),
	groupRow(behaviours.Apply, "commit the op on replica `r`, apply one op", "impl/replica: apply, applyFiltered", "", takeApply),
	groupRow(behaviours.PurgeLocally, "deliver the intent to replica `r`, run the whole purge", "impl/storage/engine/flat: wipe", "", takePurgeLocally),
	groupRow(observe.Answer, "poll from the bookmark without confirming leadership", "impl/replica: reads.advance", "", takeResetAnswer),
	groupRow(observe.BecomeLeader, "elect replica `r`", "impl/consensus: Tick; impl/replica: followRole", "", func(g *group, a *groupAct) error { return g.elect(a.Replica) }),
	groupRow(observe.ProcessCrash, "crash the processes of the replicas in `s`", "impl/vfs/crashfs: ProcessCrash", "", takeResetCrash),
	groupRow(observe.PowerLoss, "power loss that keeps nothing unsynced", "impl/vfs/crashfs: PowerLossKeeping", "Changes to a staged snapshot, including its removal, all survive.", takeResetPowerLoss),
	groupRow(observe.Boot, "open replica `r` and reapply the ops that it had applied", "impl/replica: Open", "", takeResetBoot),
}

var transferResetRows = []GroupRow{
	groupRow(observe.OfferTransfer, "release the previous offer; checkpoint at op `n` if needed; request an offer on behalf of each other replica", "impl/replica: serveSnapshot", "", takeResetOffer),
	groupRow(observe.StageManifest, "announce the snapshot to replica `r`, deliver its request, the offer and all chunks", "impl/replica: download.request, beginPull, sendChunk", "The log still has every offered op, so the driver sends the raft snapshot message itself.", takeResetManifest),
	groupRow(observe.CommitInstall, "run staging steps, install, and notify the leader", "impl/replica: install", "", takeGroupInstall),
	groupRow(observe.DropTransfer, "run staging steps; remove the staged snapshot", "impl/replica: checkFresh, removeOldDirStep", "The receiver has a newer generation and notices just before the install.", takeResetDropTransfer),
}

var agreedRows = []GroupRow{
	groupRow(behaviours.ProposeAt, "submit a request with durability `v`; the leader writes it", "impl/replica: request, propose, consensusStage", "A leader's first, empty op already exists.", takeProposeAt),
	groupRow(behaviours.Receive, "replicate the next op to replica `r`, which writes it", "impl/replica: consensusStage", "A replica that does not know the term learns and fsyncs it first.", takeReceiveOne),
	groupRow(behaviours.SyncJournal, "run the consensus step that fsyncs, or tell replica `r` of a later term", "impl/replica: consensusStage", "Does nothing if a vote, a new term or a boot already synced everything.", takeSyncJournal),
	groupRow(behaviours.CommitBy, "deliver acknowledgements of op `n` from the replicas in `by`", "impl/consensus: Ready", "A rebooted replica acknowledges again; if it lost the op, its earlier acknowledgement arrives late. A leader knows the commit index only once an op of its own term commits.", takeCommitBy),
	groupRow(behaviours.LosePower, "power loss on replica `r` that keeps the first `n` journaled ops; reboot it", "impl/vfs/crashfs: PowerLossKeeping; impl/replica: openNewMember", "", takeLosePower),
	groupRow(behaviours.ReplaceDisk, "replace the disk of replica `r` and open it", "impl/replica: Open, openNewMember", "", takeReplaceDisk),
	groupRow(behaviours.Stop, "crash the process of replica `r`", "impl/vfs/crashfs: ProcessCrash", "", takeStop),
	groupRow(behaviours.Return, "open replica `r` on its disk", "impl/replica: Open", "", takeReturn),
	groupRow(observe.Rejoin, "deliver all messages and tick, without elections, until replica `r` is a voter", "impl/replica: membership.join, membership.admit", "AgreedLog does not model the three membership ops that readmit it.", takeAdmission),
	groupRow(behaviours.Elect, "elect replica `r` with the votes of `by`", "impl/consensus: Tick; impl/replica: followRole", "The previous leader steps down.", takeElect),
	groupRow(observe.NewIncarnation, "seal all replicas and let them copy the log that the metadata plane chose", "impl/meta: begin; impl/replica: seal, openCopying", "In counterexamples the replicas in `without` stay down; at the next NewIncarnation they report their logs and follow the plane's new choice.", takeNewIncarnation),
}
