package defect

// The catalog at the end of this file describes each defect. The numeric values are
// part of the API and must not change.

// Defects of the ordered design, in which a purge is an entry of the Raft log.
const (
	LocalBoundary             Set = 1
	DuplicatePurgeWipes       Set = 2
	MarkerNoDirSync           Set = 3
	BookmarkGenerationIgnored Set = 4
	ReplayBelowBoundary       Set = 5
	SessionsLostAtPurge       Set = 6
	StaleAutoCommit           Set = 7
	ApplyPastPurge            Set = 8
	ReclaimNotResumed         Set = 22
	CompletionStartedOver     Set = 51
	CompleteEarly             Set = 55
)

// Defects that break Raft's rules.
const (
	AckBeforeSync  Set = 9
	VoteBeforeSync Set = 10
	StaleRead      Set = 11
	AckCarried     Set = 33
	AnyoneLeads    Set = 110
	NoFirstEntry   Set = 111
)

// Defects in the handling of client requests.
const (
	OffsetAtProposal     Set = 12
	BookmarkUnbounded    Set = 13
	StartNotStored       Set = 14
	EndFromRecords       Set = 15
	StartNotReplayed     Set = 16
	DeletionNotReplayed  Set = 17
	RepeatExecuted       Set = 18
	ReadMoved            Set = 19
	IncarnationIgnored   Set = 20
	WholeBatchDeleted    Set = 80
	EarliestFromRecords  Set = 81
	DeleteMovesBookmarks Set = 82
	ReversedRange        Set = 83
)

// Defects in durability and in the handling of disk errors.
const (
	JournalRollNoDirSync  Set = 21
	RecoveredNotSynced    Set = 50
	ChecksumIgnored       Set = 52
	SyncRetried           Set = 53
	CheckpointBeforeSync  Set = 54
	FutureBookmarks       Set = 56
	CompactPastCheckpoint Set = 109
)

// Defects in recovery from data loss, including the restart of a partition as a new incarnation.
const (
	SuspectVotes      Set = 30
	SuspectAcks       Set = 31
	CommitClamped     Set = 32
	TwoIncarnations   Set = 34
	BoundaryOutlives  Set = 35
	LostDiskUnnoticed Set = 36
	JoinOnce          Set = 37
	AgreedToTheEnd    Set = 38
	FewShown          Set = 47
	SuspectsUnheard   Set = 48
)

// Defects of the metadata plane, and in handling the purge requests that it commits (intents).
const (
	IntentForgotten    Set = 40
	TwoOutstanding     Set = 41
	TopicFailsTogether Set = 42
	IntentRepeated     Set = 43
	NamesakeBookmarks  Set = 44
	PlaneForgets       Set = 45
	SettledAtProposal  Set = 46
)

// Defects of the reset-record design, in which each replica purges on its own.
const (
	RetryResetsAgain            Set = 60
	CompleteBeforeCleanup       Set = 61
	BookmarkNoDirSync           Set = 62
	HeldDropped                 Set = 63
	FloorNotKept                Set = 64
	FloorKeptAcrossSequences    Set = 65
	CompletionFailureIgnored    Set = 66
	UnlinkFailureIgnored        Set = 67
	DirsyncFailureIgnored       Set = 68
	CommitDuringCleanup         Set = 69
	DamagedRecordAbsent         Set = 70
	HeldReordered               Set = 71
	AdvancedOnFailure           Set = 72
	FloorKeptAcrossIncarnations Set = 73
)

// Defects in state transfer, which sends a snapshot to a lagging replica.
const (
	InstallBeforeSync                 Set = 90
	StagedRenameWithoutSync           Set = 91
	SessionsNotTransferred            Set = 92
	OldGenerationBookmarksTransferred Set = 93
	OlderOfferAccepted                Set = 94
	BoundaryNotRebased                Set = 95
	PurgeRacesInstall                 Set = 96
	DeletedTravels                    Set = 97
	OlderGenerationInstalled          Set = 98
	StalePullKept                     Set = 99
	EmptyLeaderOverwrites             Set = 100
	JournaledOpsDropped               Set = 101
)

var catalog = []Group{
	{"Purges in the ordered design", []Info{
		{LocalBoundary, "local-boundary", "The purge boundary is the last op in the local journal instead of the op number of the purge."},
		{DuplicatePurgeWipes, "duplicate-purge-wipes", "A purge whose generation was already applied empties the partition again."},
		{MarkerNoDirSync, "marker-no-dirsync", "The purge marker is renamed into place without an fsync of its directory."},
		{BookmarkGenerationIgnored, "bookmark-generation-ignored", "Startup also loads the bookmarks of purged generations."},
		{ReplayBelowBoundary, "replay-below-boundary", "Startup replays ops from before a completed purge into the new generation."},
		{SessionsLostAtPurge, "sessions-lost-at-purge", "A purge clears the session table."},
		{StaleAutoCommit, "stale-auto-commit", "An auto-commit poll computes its bookmark when it is proposed and stores it even after a purge."},
		{ApplyPastPurge, "apply-past-purge", "Ops that follow a purge in the log are applied before the purge completes."},
		{ReclaimNotResumed, "reclaim-not-resumed", "Startup does not resume the removal of purged or deleted files."},
		{CompletionStartedOver, "purge-directory-recreated", "After a failed write of the completion marker, the purge recreates the directory that the marker may already name."},
		{CompleteEarly, "complete-early", "The marker records a purge as complete before the new generation's directory exists."},
	}},
	{"Raft's rules", []Info{
		{AckBeforeSync, "ack-before-sync", "A follower acknowledges entries before it fsyncs them."},
		{VoteBeforeSync, "vote-before-sync", "A replica sends its vote before it fsyncs the term and the vote."},
		{StaleRead, "stale-read", "A leader serves reads without confirming its leadership or waiting for committed ops."},
		{AckCarried, "old-term-ack-before-sync", "A follower acknowledges entries of an earlier term before it fsyncs them."},
		{AnyoneLeads, "stale-candidate-elected", "A replica grants its vote without checking that the candidate's log is up to date."},
		{NoFirstEntry, "no-first-entry", "A new leader withholds the first entry of its term until a client writes, so earlier entries stay uncommitted."},
	}},
	{"Client requests", []Info{
		{OffsetAtProposal, "offset-at-proposal", "An append gets its offset when it is proposed instead of when it is applied."},
		{BookmarkUnbounded, "bookmark-unbounded", "A bookmark at or beyond the end offset is accepted."},
		{StartNotStored, "start-not-stored", "Deleting records returns the new start offset but does not store it."},
		{EndFromRecords, "end-from-records", "The latest offset is derived from the stored records, so an emptied partition reports 0."},
		{StartNotReplayed, "start-not-replayed", "Deleting records moves the start offset only on the proposing leader, and not on followers or during replay."},
		{DeletionNotReplayed, "deletion-not-replayed", "A bookmark is deleted only on the proposing leader, and not on followers or during replay."},
		{RepeatExecuted, "repeat-executed", "A retry of a session's last request is executed again."},
		{ReadMoved, "poll-below-start-accepted", "A poll below the start offset reads from the start instead of failing."},
		{IncarnationIgnored, "incarnation-ignored", "A request for a deleted partition is served by the partition that was created under the same name."},
		{WholeBatchDeleted, "whole-batch-deleted", "Deleting records up to the middle of a batch deletes the whole batch."},
		{EarliestFromRecords, "earliest-from-records", "The earliest offset is that of the first stored batch instead of the stored start offset."},
		{ReversedRange, "reversed-range", "Deleting records removes the stored batches above the cutoff instead of those below it."},
		{DeleteMovesBookmarks, "delete-moves-bookmarks", "Deleting records moves every bookmark to the last message."},
	}},
	{"Durability and disk errors", []Info{
		{JournalRollNoDirSync, "journal-roll-no-dirsync", "A new journal file is fsynced, but its directory is not."},
		{RecoveredNotSynced, "recovered-not-synced", "Startup treats the recovered journal as durable without fsyncing it."},
		{ChecksumIgnored, "checksum-ignored", "Message batches are read without verifying their checksums."},
		{SyncRetried, "sync-retried", "A failed fsync of the journal or of a directory is retried, and the retry is trusted."},
		{CheckpointBeforeSync, "checkpoint-before-sync", "A checkpoint is written before the messages that it covers are fsynced."},
		{FutureBookmarks, "future-bookmarks", "Startup exposes bookmarks written by ops that it has not replayed yet."},
		{CompactPastCheckpoint, "compact-past-checkpoint", "Compaction drops applied ops that no durable checkpoint covers."},
	}},
	{"Recovery from data loss, and new incarnations", []Info{
		{SuspectVotes, "suspect-votes", "A replica that may have lost acknowledged writes keeps voting under its old member ID."},
		{SuspectAcks, "suspect-acks", "A replica that may have lost acknowledged writes keeps acknowledging entries under its old member ID."},
		{CommitClamped, "commit-clamped", "A replica that may have lost acknowledged writes lowers its commit index to the end of its log and carries on."},
		{TwoIncarnations, "two-incarnations", "A new incarnation starts once a majority has reported, and starts again under the same number if a better log is reported later."},
		{BoundaryOutlives, "boundary-kept-across-incarnations", "The purge boundary of an earlier incarnation is compared with op numbers of the current one."},
		{LostDiskUnnoticed, "lost-disk-unnoticed", "A replica whose disk was replaced restarts empty under its old member ID."},
		{JoinOnce, "join-not-retried", "A rejoining replica sends its join request once and never retries."},
		{AgreedToTheEnd, "uncommitted-tail-committed", "A new incarnation treats all of the log that it inherits as committed, including the uncommitted tail."},
		{FewShown, "incarnation-without-majority", "A new incarnation starts without an operator's consent although a majority of the logs is lost."},
		{SuspectsUnheard, "suspect-logs-ignored", "Logs of replicas that may have lost writes are ignored when the log for a new incarnation is chosen."},
	}},
	{"The metadata plane and its purge intents", []Info{
		{IntentForgotten, "intent-forgotten", "A new leader forgets the purge intents that it learned as a follower."},
		{TwoOutstanding, "concurrent-purge-proposals", "A leader proposes a purge while its previous purge proposal is still outstanding."},
		{TopicFailsTogether, "partition-failure-fails-topic", "A topic purge reports failure for every partition if it fails for one."},
		{IntentRepeated, "intent-repeated", "A retried purge command is assigned a second generation."},
		{NamesakeBookmarks, "bookmarks-survive-recreation", "A recreated partition loads the bookmarks of the deleted partition of the same name."},
		{PlaneForgets, "metadata-disk-loss-unnoticed", "A metadata replica whose disk was replaced restarts empty under its old member ID."},
		{SettledAtProposal, "purge-not-reproposed", "A leader never proposes a purge again after a leader change dropped its proposal."},
	}},
	{"Purges in the reset-record design", []Info{
		{RetryResetsAgain, "retry-resets-again", "A retried purge resets the messages again although only the bookmark cleanup was left."},
		{CompleteBeforeCleanup, "complete-before-cleanup", "A purge is recorded as complete before the bookmarks are removed."},
		{BookmarkNoDirSync, "bookmark-no-dirsync", "The bookmark directories are not fsynced after the bookmarks are unlinked."},
		{HeldDropped, "held-dropped", "Requests that were held during a purge are dropped when it completes."},
		{FloorNotKept, "floor-not-kept", "Startup forgets the purge floor, so replay restores purged ops."},
		{FloorKeptAcrossSequences, "floor-kept-across-sequences", "The purge floor is kept when op numbers restart after a power loss, so it hides new ops."},
		{CompletionFailureIgnored, "completion-failure-ignored", "A purge counts as complete although writing its completion record failed."},
		{UnlinkFailureIgnored, "unlink-failure-ignored", "The bookmark cleanup skips files that it fails to unlink."},
		{DirsyncFailureIgnored, "dirsync-failure-ignored", "The bookmark cleanup ignores a failed fsync of a bookmark directory."},
		{CommitDuringCleanup, "commit-during-cleanup", "An auto-commit poll is accepted during the bookmark cleanup."},
		{DamagedRecordAbsent, "damaged-record-absent", "A corrupt checkpoint or purge record is treated as missing."},
		{HeldReordered, "held-reordered", "Requests that were held during a purge are proposed in reverse order."},
		{AdvancedOnFailure, "advanced-on-failure", "The generation advances before the reset record is written, and stays advanced if the write fails."},
		{FloorKeptAcrossIncarnations, "floor-kept-across-incarnations", "A recreated partition uses the purge floor of the deleted partition of the same name."},
	}},
	{"State transfer", []Info{
		{InstallBeforeSync, "install-before-sync", "A snapshot is installed before its messages are fsynced."},
		{StagedRenameWithoutSync, "staged-rename-without-sync", "A snapshot is installed before the directories that hold its files are fsynced."},
		{SessionsNotTransferred, "sessions-not-transferred", "A snapshot omits the session table."},
		{OldGenerationBookmarksTransferred, "old-generation-bookmarks-transferred", "A snapshot includes bookmarks of purged generations."},
		{OlderOfferAccepted, "older-offer-accepted", "A replica accepts a snapshot that is older than what it has committed."},
		{BoundaryNotRebased, "boundary-not-rebased", "A replica keeps its own purge boundary when it installs a snapshot."},
		{PurgeRacesInstall, "purge-races-install", "A replica checks that a snapshot is newer than its state before fetching it, but not again before installing it."},
		{DeletedTravels, "deleted-messages-transferred", "A snapshot transfer sends messages that were deleted after the snapshot was offered."},
		{OlderGenerationInstalled, "older-generation-installed", "A replica installs a snapshot of an older generation if its op number is higher."},
		{StalePullKept, "withdrawn-snapshot-fetched", "A replica keeps fetching a snapshot that is no longer offered."},
		{EmptyLeaderOverwrites, "empty-leader-overwrites", "A leader that has not applied all committed ops offers its stale state under the committed op number."},
		{JournaledOpsDropped, "journaled-ops-dropped", "A replica accepts any snapshot above its applied op, discarding acknowledged ops in its journal."},
	}},
}
