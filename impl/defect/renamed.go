package defect

// renamed lists the defects that had another name before version 0.3.0. Stored runs and
// scenarios, and the models of the specification, still use the former names.
var renamed = []struct{ former, current string }{
	{"ack-carried", "old-term-ack-before-sync"},
	{"agreed-to-the-end", "uncommitted-tail-committed"},
	{"anyone-leads", "stale-candidate-elected"},
	{"boundary-outlives", "boundary-kept-across-incarnations"},
	{"completion-started-over", "purge-directory-recreated"},
	{"deleted-travels", "deleted-messages-transferred"},
	{"few-shown", "incarnation-without-majority"},
	{"join-once", "join-not-retried"},
	{"namesake-bookmarks", "bookmarks-survive-recreation"},
	{"plane-forgets", "metadata-disk-loss-unnoticed"},
	{"read-moved", "poll-below-start-accepted"},
	{"settled-at-proposal", "purge-not-reproposed"},
	{"stale-pull-kept", "withdrawn-snapshot-fetched"},
	{"suspects-unheard", "suspect-logs-ignored"},
	{"topic-fails-together", "partition-failure-fails-topic"},
	{"two-outstanding", "concurrent-purge-proposals"},
}

// CurrentName translates a former name of a defect. It returns any other name unchanged.
func CurrentName(name string) string {
	for _, r := range renamed {
		if r.former == name {
			return r.current
		}
	}
	return name
}
