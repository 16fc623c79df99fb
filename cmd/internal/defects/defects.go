// Package defects describes, for users, the bugs that package impl/defect can
// switch on. A test keeps the two lists identical.
package defects

// Defect is one entry of "purgelab defects".
type Defect struct {
	Name        string `json:"name"`
	Area        string `json:"area"`
	Description string `json:"description"`
}

// All returns every defect, grouped by area.
func All() []Defect {
	var all []Defect
	for _, area := range catalog {
		for _, d := range area.defects {
			all = append(all, Defect{Name: d.name, Area: area.name, Description: d.description})
		}
	}
	return all
}

type entry struct{ name, description string }

var catalog = []struct {
	name    string
	defects []entry
}{
	{"purge", []entry{
		{"apply-past-purge", "Ops that follow a purge are applied before the purge completes."},
		{"bookmark-generation-ignored", "Startup loads bookmarks of older generations."},
		{"complete-early", "The marker records a purge as complete before the new directory exists."},
		{"completion-started-over", "After an uncertain write of the completion, the new directory is created again."},
		{"duplicate-purge-wipes", "A retried purge that was already applied deletes data again."},
		{"local-boundary", "Each replica takes its own last journaled op as the purge boundary."},
		{"marker-no-dirsync", "The purge marker is renamed into place without an fsync of its directory."},
		{"reclaim-not-resumed", "Obsolete files left by a crash or a failed unlink stay until the next purge or deletion."},
		{"replay-below-boundary", "Recovery applies ops at or below the boundary of a completed purge."},
		{"sessions-lost-at-purge", "A purge clears the session table that deduplicates retries."},
		{"stale-auto-commit", "An auto-commit computed before a purge is stored after it."},
	}},
	{"requests", []entry{
		{"bookmark-unbounded", "A bookmark at or beyond the end of the log is stored."},
		{"deletion-not-replayed", "A bookmark deletion takes effect only on the replica that proposed it, and not on replay."},
		{"incarnation-ignored", "A request for a deleted partition is served by the new partition of the same name."},
		{"offset-at-proposal", "An append gets its offset when it is proposed instead of when it is applied."},
		{"read-moved", "A poll below the start offset reads from the start instead of being rejected."},
		{"repeat-executed", "A retry of a session's last request is executed again."},
	}},
	{"delete-records", []entry{
		{"delete-moves-bookmarks", "Deleting records moves every bookmark to the last message."},
		{"earliest-from-records", "The start offset is taken from the first stored batch."},
		{"end-from-records", "The end offset is taken from the newest stored record, or is 0 if there is none."},
		{"start-not-replayed", "The start offset moves only on the replica that proposed the deletion, and not on replay."},
		{"start-not-stored", "The new start offset is returned to the client but not stored."},
		{"whole-batch-deleted", "A deletion that ends inside a batch removes the whole batch."},
	}},
	{"consensus", []entry{
		{"ack-before-sync", "A follower acknowledges entries before fsync."},
		{"ack-carried", "Entries carried over from an older term are acknowledged before fsync."},
		{"anyone-leads", "A replica votes for a candidate whose log is behind its own."},
		{"no-first-entry", "A new leader's first entry is not replicated until a client writes."},
		{"stale-read", "A leader serves reads before it has applied an entry of its own term."},
		{"vote-before-sync", "A vote is sent before the term and the vote are fsynced."},
	}},
	{"storage", []entry{
		{"checkpoint-before-sync", "A checkpoint is recorded before the messages that it covers are fsynced."},
		{"checksum-ignored", "Checksums of message batches are not verified."},
		{"compact-past-checkpoint", "Journal compaction drops ops that no durable checkpoint covers."},
		{"future-bookmarks", "Startup uses bookmarks written by ops that it has not replayed yet."},
		{"journal-roll-no-dirsync", "A new journal file is fsynced but its directory is not."},
		{"recovered-not-synced", "Startup treats the journal as durable without an fsync."},
		{"sync-retried", "A failed fsync is retried and the second result is trusted."},
	}},
	{"data loss", []entry{
		{"agreed-to-the-end", "A new incarnation treats the uncommitted tail of its source log as committed."},
		{"boundary-outlives", "A purge boundary is compared with the op numbers of a later incarnation."},
		{"commit-clamped", "A replica that lost writes lowers the commit index to the end of its log and continues."},
		{"few-shown", "A new incarnation starts without an operator's approval after a majority of disks is lost."},
		{"join-once", "A replica that must rejoin sends the request once and never retries."},
		{"lost-disk-unnoticed", "A replica whose disk was replaced keeps its old identity with an empty log."},
		{"suspect-acks", "A replica that may have lost acknowledged writes keeps acknowledging entries."},
		{"suspect-votes", "A replica that may have lost acknowledged writes keeps voting."},
		{"suspects-unheard", "A new incarnation ignores the logs of replicas that may have lost writes."},
		{"two-incarnations", "The same incarnation starts twice, the second time from a longer log."},
	}},
	{"metadata plane", []entry{
		{"intent-forgotten", "A new leader forgets the purge intents that it had learned."},
		{"intent-repeated", "A retried purge command is assigned another generation."},
		{"namesake-bookmarks", "A recreated partition loads the bookmarks of the deleted one."},
		{"plane-forgets", "A metadata replica whose disk was replaced keeps its old identity with an empty log."},
		{"settled-at-proposal", "A purge proposal that was dropped in a leader change is not proposed again."},
		{"topic-fails-together", "A topic purge is rejected for all partitions if one of them is gone."},
		{"two-outstanding", "A leader proposes the next purge before it knows the outcome of the previous one."},
	}},
	{"state transfer", []entry{
		{"boundary-not-rebased", "The receiver keeps its own purge boundary after it installs a snapshot."},
		{"deleted-travels", "Records deleted after a snapshot was offered are still sent with it."},
		{"empty-leader-overwrites", "A lagging replica offers its state as a snapshot of its commit index."},
		{"install-before-sync", "A snapshot install is committed before the received messages are fsynced."},
		{"journaled-ops-dropped", "A snapshot is accepted although the receiver's journal holds later ops."},
		{"old-generation-bookmarks-transferred", "A snapshot includes bookmarks of older generations."},
		{"older-generation-installed", "A snapshot of an older generation is installed if its op number is higher."},
		{"older-offer-accepted", "A snapshot is accepted although the receiver has committed later ops."},
		{"purge-races-install", "A snapshot is checked for staleness before the download but not before the install."},
		{"sessions-not-transferred", "A snapshot omits the session table."},
		{"staged-rename-without-sync", "A snapshot install is committed before the staged directories are fsynced."},
		{"stale-pull-kept", "The receiver keeps waiting for a snapshot that no replica offers any more."},
	}},
	{"reset-record", []entry{
		{"advanced-on-failure", "The generation advances even if writing the reset record fails."},
		{"bookmark-no-dirsync", "Bookmark directories are not fsynced after the unlinks."},
		{"commit-during-cleanup", "A poll with auto-commit is accepted during bookmark cleanup."},
		{"complete-before-cleanup", "A purge is recorded as complete before the bookmarks are removed."},
		{"completion-failure-ignored", "A purge counts as complete although writing its completion failed."},
		{"damaged-record-absent", "A corrupt record is treated as a missing one."},
		{"dirsync-failure-ignored", "A failed fsync of a bookmark directory is ignored."},
		{"floor-kept-across-incarnations", "A recreated partition uses the replay floor of the deleted one."},
		{"floor-kept-across-sequences", "The replay floor survives a restart of op numbering and hides new ops."},
		{"floor-not-kept", "Startup forgets the replay floor, so replay restores purged ops."},
		{"held-dropped", "Bookmark changes held during cleanup are dropped when it ends."},
		{"held-reordered", "Bookmark changes held during cleanup are released in reverse order."},
		{"retry-resets-again", "Retrying an unfinished cleanup deletes the messages again."},
		{"unlink-failure-ignored", "Cleanup skips bookmark files that it cannot remove."},
	}},
}
