package teeth

import "purgelab/linearizability/run/faults"

// Each of these lists names the checking methods that must catch a defect. A method is left out if it
// cannot reliably detect the defect:
//
//   - Spec (model checking), if the defect has no TLC model
//   - History (linearizability), if clients rarely observe the defect
//   - Trace (trace validation), if traces do not record its effect
//   - Boot (invariants that compare replicas), if all replicas make the same mistake
var (
	specHistoryTraceBoot = []Layer{Spec, History, Trace, Boot}
	specTraceBoot        = []Layer{Spec, Trace, Boot}
	specHistoryBoot      = []Layer{Spec, History, Boot}
	specHistoryTrace     = []Layer{Spec, History, Trace}
	historyTraceBoot     = []Layer{History, Trace, Boot}
	specHistory          = []Layer{Spec, History}
	specBoot             = []Layer{Spec, Boot}
	historyBoot          = []Layer{History, Boot}
	historyTrace         = []Layer{History, Trace}
	traceBoot            = []Layer{Trace, Boot}
	onlyHistory          = []Layer{History}
	onlySpec             = []Layer{Spec} // the implementation has no such defect
	onlyBoot             = []Layer{Boot}
	onlyScenario         = []Layer{Scenario} // random faults rarely trigger the defect
)

// transfers lists the defects that need a snapshot transfer to have an effect.
var transfers = []string{"boundary-not-rebased", "install-before-sync", "old-generation-bookmarks-transferred", "older-offer-accepted", "sessions-not-transferred",
	"purge-races-install", "deleted-messages-transferred", "withdrawn-snapshot-fetched", "older-generation-installed"}

// Table lists every defect of package defect, with the checking methods (layers) that must catch it.
var Table = []Tooth{
	{"ack-before-sync", "ordered", "CommittedPrefixSafe", specBoot, []string{"AckDurable"}, faults.PowerOff},
	{"old-term-ack-before-sync", "ordered", "AckDurable", specBoot, []string{"CommittedPrefixSafe"}, faults.All},
	{"uncommitted-tail-committed", "ordered", "OffsetUnique", onlyScenario, nil, faults.None},
	{"stale-candidate-elected", "ordered", "CommittedPrefixSafe", onlyScenario, nil, faults.None},
	{"apply-past-purge", "ordered", "NoHiddenFresh", specHistoryTraceBoot, []string{"BoundaryAgreement"}, faults.PowerOff},
	{"bookmark-generation-ignored", "ordered", "NoResurrectedBookmark", specHistoryTraceBoot, []string{"BookmarkBound", "HistoryAgreement"}, faults.PowerOff},
	{"bookmark-unbounded", "ordered", "BookmarkBound", historyTraceBoot, nil, faults.Network},
	{"boundary-not-rebased", "ordered", "BoundaryAgreement", traceBoot, []string{"HistoryAgreement"}, faults.All},
	{"boundary-kept-across-incarnations", "ordered", "NoHiddenFresh", specHistory, []string{"LatestMonotone", "OffsetUnique"}, faults.PowerAll},
	{"checkpoint-before-sync", "ordered", "NoFreshLoss", specBoot, []string{"AckDurable", "NoStuckReplica"}, faults.PowerOff},
	{"checksum-ignored", "ordered", "OffsetUnique", historyBoot, nil, faults.Storage},
	{"commit-clamped", "ordered", "AckDurable", specBoot, []string{"CommittedPrefixSafe", "NoStuckReplica"}, faults.PowerMinority},
	{"compact-past-checkpoint", "ordered", "AckDurable", specTraceBoot, []string{"NoStuckReplica"}, faults.PowerOff},
	{"complete-early", "ordered", "CompletionLast", specTraceBoot, []string{"NoErrorNoAdvance"}, faults.PowerOff},
	{"purge-directory-recreated", "ordered", "NoStuckReplica", onlyScenario, nil, faults.None},
	{"duplicate-purge-wipes", "ordered", "NoFreshLoss", specHistoryTraceBoot, []string{"RetryIdempotent"}, faults.PowerOff},
	{"empty-leader-overwrites", "ordered", "NoPhantomEmpty", onlyScenario, nil, faults.None},
	{"incarnation-without-majority", "ordered", "AckDurable", onlyScenario, nil, faults.None},
	{"future-bookmarks", "ordered", "NextContract", specTraceBoot, []string{"NoStuckReplica"}, faults.Process},
	{"incarnation-ignored", "ordered", "IncarnationIsolation", onlyHistory, nil, faults.Network},
	{"install-before-sync", "ordered", "AckDurable", onlyBoot, []string{"InstallAtomic", "NoStuckReplica"}, faults.PowerOff},
	{"intent-forgotten", "ordered", "PurgeEventuallyApplied", onlyBoot, nil, faults.Network},
	{"intent-repeated", "ordered", "RetryIdempotent", historyBoot, nil, faults.Network},
	{"join-not-retried", "ordered", "NoStuckReplica", onlyBoot, nil, faults.Memory},
	{"journal-roll-no-dirsync", "ordered", "AckDurable", onlyBoot, []string{"CommittedPrefixSafe"}, faults.PowerOff},
	{"journaled-ops-dropped", "ordered", "AckDurable", onlyScenario, nil, faults.None},
	{"local-boundary", "ordered", "BoundaryAgreement", specHistoryTraceBoot, []string{"NoErrorNoAdvance", "GenerationMonotone"}, faults.PowerOff},
	{"lost-disk-unnoticed", "ordered", "CommittedPrefixSafe", onlyBoot, []string{"AckDurable", "GenerationMonotone", "NoStuckReplica"}, faults.Memory},
	{"marker-no-dirsync", "ordered", "GenerationMonotone", specTraceBoot, []string{"AckDurable"}, faults.PowerOff},
	{"bookmarks-survive-recreation", "ordered", "IncarnationIsolation", historyBoot, []string{"NoResurrectedBookmark"}, faults.Network},
	{"no-first-entry", "ordered", "NoStuckReplica", onlyScenario, nil, faults.None},
	{"offset-at-proposal", "ordered", "OffsetUnique", historyBoot, []string{"SessionOnce"}, faults.Network},
	{"old-generation-bookmarks-transferred", "ordered", "NoResurrectedBookmark", traceBoot, []string{"HistoryAgreement", "BookmarkBound"}, faults.All},
	{"older-offer-accepted", "advance", "OfferFreshness", traceBoot, []string{"NoRewindInstall", "NoStuckReplica", "AckDurable"}, faults.All},
	{"metadata-disk-loss-unnoticed", "ordered", "AckDurable", onlyBoot, []string{"RetryIdempotent", "NoStuckReplica"}, faults.Memory},
	{"purge-races-install", "ordered", "NoResurrectedMessage", specTraceBoot, []string{"OfferFreshness", "NoRewindInstall", "NoStuckReplica", "AckDurable"}, faults.Process},
	{"reclaim-not-resumed", "ordered", "SpaceReclaimed", onlyScenario, nil, faults.None},
	{"recovered-not-synced", "ordered", "AckDurable", onlyScenario, nil, faults.None},
	{"repeat-executed", "ordered", "SessionOnce", historyBoot, nil, faults.Network},
	{"replay-below-boundary", "ordered", "NoResurrectedMessage", specHistoryTraceBoot, []string{"BoundaryScope"}, faults.PowerOff},
	{"sessions-lost-at-purge", "ordered", "SessionOnce", specHistory, nil, faults.Network},
	{"sessions-not-transferred", "ordered", "HistoryAgreement", traceBoot, []string{"SessionOnce"}, faults.All},
	{"purge-not-reproposed", "ordered", "PurgeEventuallyApplied", specBoot, []string{"NoStuckReplica"}, faults.Network},
	{"staged-rename-without-sync", "ordered", "AckDurable", onlyScenario, nil, faults.None},
	{"stale-auto-commit", "ordered", "NoLateProgress", specHistoryTraceBoot, []string{"BookmarkBound"}, faults.Network},
	{"withdrawn-snapshot-fetched", "ordered", "NoStuckReplica", specBoot, nil, faults.All},
	{"stale-read", "ordered", "NoPhantomEmpty", specHistoryBoot, []string{"NoHiddenFresh"}, faults.All},
	{"suspect-acks", "ordered", "AckDurable", specBoot, []string{"CommittedPrefixSafe", "NoStuckReplica"}, faults.PowerMinority},
	{"suspect-votes", "ordered", "AckDurable", specBoot, []string{"CommittedPrefixSafe", "NoStuckReplica"}, faults.PowerMinority},
	{"sync-retried", "ordered", "AckDurable", onlyBoot, []string{"NoStuckReplica"}, faults.SyncError},
	{"suspect-logs-ignored", "ordered", "NoStuckReplica", onlyBoot, nil, faults.PowerAll},
	{"partition-failure-fails-topic", "ordered", "SiblingsIndependent", onlyBoot, nil, faults.Network},
	{"two-incarnations", "ordered", "AckDurable", specTraceBoot, []string{"CommittedPrefixSafe", "NoStuckReplica"}, faults.PowerAll},
	{"concurrent-purge-proposals", "ordered", "OnePurgeOutstanding", onlyBoot, nil, faults.Network},
	{"vote-before-sync", "ordered", "CommittedPrefixSafe", onlyBoot, []string{"AckDurable"}, faults.PowerOff},
	{"delete-moves-bookmarks", "advance", "NextContract", historyTraceBoot, []string{"NoResurrectedBookmark", "HistoryAgreement"}, faults.Network},
	{"deleted-messages-transferred", "advance", "PurgedNeverTravels", onlyBoot, nil, faults.All},
	{"deletion-not-replayed", "advance", "HistoryAgreement", historyTraceBoot, []string{"NoResurrectedBookmark"}, faults.All},
	{"earliest-from-records", "advance", "EarliestIsStart", historyTrace, nil, faults.Network},
	{"end-from-records", "advance", "LatestMonotone", historyBoot, nil, faults.Network},
	{"poll-below-start-accepted", "advance", "NextContract", onlyHistory, nil, faults.Network},
	{"reversed-range", "advance", "NoStuckReplica", onlyBoot, []string{"NoHiddenFresh"}, faults.Network},
	{"start-not-replayed", "advance", "HistoryAgreement", historyTraceBoot, []string{"StartMonotone"}, faults.All},
	{"start-not-stored", "advance", "StartMonotone", specHistory, nil, faults.Network},
	{"whole-batch-deleted", "advance", "StartMonotone", specHistoryTrace, []string{"NoFreshLoss"}, faults.Network},
	{"advanced-on-failure", "reset-record", "NoErrorNoAdvance", specHistoryTraceBoot, []string{"CompletionLast"}, faults.Storage},
	{"bookmark-no-dirsync", "reset-record", "NoResurrectedBookmark", specHistoryTraceBoot, nil, faults.All},
	{"commit-during-cleanup", "reset-record", "HeldCommits", traceBoot, nil, faults.All},
	{"complete-before-cleanup", "reset-record", "CompletionLast", specHistoryTraceBoot, nil, faults.All},
	{"completion-failure-ignored", "reset-record", "NextContract", specTraceBoot, []string{"NoStuckReplica"}, faults.Cleanup},
	{"damaged-record-absent", "reset-record", "GenerationMonotone", historyTraceBoot, []string{"HistoryAgreement"}, faults.Damaged},
	{"dirsync-failure-ignored", "reset-record", "NoResurrectedBookmark", specHistoryTraceBoot, []string{"NextContract"}, faults.Cleanup},
	{"floor-kept-across-incarnations", "reset-record", "IncarnationIsolation", specHistoryTraceBoot, []string{"NoHiddenFresh", "BoundaryScope"}, faults.Network},
	{"floor-kept-across-sequences", "reset-record", "NoHiddenFresh", specHistoryTraceBoot, nil, faults.PowerAll},
	{"floor-not-kept", "reset-record", "BoundaryScope", specHistoryTraceBoot, []string{"NoResurrectedMessage"}, faults.All},
	{"held-dropped", "reset-record", "HeldCommits", specTraceBoot, nil, faults.All},
	{"held-reordered", "reset-record", "HeldCommits", specTraceBoot, nil, faults.All},
	{"older-generation-installed", "reset-record", "GenerationMonotone", specTraceBoot, []string{"NoStuckReplica"}, faults.All},
	{"retry-resets-again", "reset-record", "RetryIdempotent", specHistoryTraceBoot, nil, faults.All},
	{"unlink-failure-ignored", "reset-record", "NoResurrectedBookmark", historyTraceBoot, []string{"NextContract"}, faults.Cleanup},
}
