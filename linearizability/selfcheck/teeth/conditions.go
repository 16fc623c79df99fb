package teeth

import "regexp"

// conditions maps each defect to a pattern for the error message with which trace validation should
// reject a run that has the defect. A rejection with any other message does not count as catching it.
var conditions = compiled(map[string]string{
	"apply-past-purge":                     `(does not match the agreed log), which has a purge`,
	"bookmark-generation-ignored":          `bookmarks, but the disk holds`,
	"bookmark-unbounded":                   `bookmark at offset \d+ is not below the end offset`,
	"boundary-not-rebased":                 `the purge marker on disk is`,
	"compact-past-checkpoint":              `the checkpoint only covers`,
	"complete-early":                       `the new generation's directory does not exist`,
	"duplicate-purge-wipes":                `is already settled`,
	"future-bookmarks":                     `bookmarks, but the disk holds`,
	"local-boundary":                       `the value after Materialize must be|the next op to apply is|recorded op \d+ as the boundary`,
	"marker-no-dirsync":                    `the purge marker on disk is`,
	"old-generation-bookmarks-transferred": `bookmarks, but the disk holds`,
	"older-offer-accepted":                 `the snapshot at op \d+ is stale`,
	"purge-races-install":                  `the snapshot at op \d+ is stale`,
	"replay-below-boundary":                `recovery from the disk yields|the highest op on disk is`,
	"sessions-not-transferred":             `does not match the agreed log`,
	"stale-auto-commit":                    `bookmark at offset \d+ is not below the end offset`,
	"two-incarnations":                     `another replica reported a different starting point|op \d+ is not committed`,
	"delete-moves-bookmarks":               `the replica holds`,
	"deletion-not-replayed":                `(does not match the agreed log), which has a delete`,
	"earliest-from-records":                `reports start \d+, but the value after Materialize must be`,
	"start-not-replayed":                   `(does not match the agreed log), which has an advance`,
	"whole-batch-deleted":                  `committed as|reports start \d+, but the value after|the start offset cannot advance to`,
	"advanced-on-failure":                  `the purge is at stage "none"|reports gen \d+, but the value after StepFails must be`,
	"bookmark-no-dirsync":                  `bookmarks, but the disk holds`,
	"commit-during-cleanup":                `changes during the bookmark cleanup`,
	"complete-before-cleanup":              `the purge is at stage "clean"`,
	"completion-failure-ignored":           `on disk, but the event reports|bookmarks, but the disk holds`,
	"damaged-record-absent":                `recovery from the disk yields|on disk, but the event reports|reports floor \d+, but the disk holds`,
	"dirsync-failure-ignored":              `bookmarks, but the disk holds`,
	"floor-kept-across-incarnations":       `reports floor \d+, but the disk holds floor 0`,
	"floor-kept-across-sequences":          `reports floor \d+, but the disk holds floor 0`,
	"floor-not-kept":                       `reports floor 0, but the disk holds`,
	"held-dropped":                         `held during the previous purge was never released`,
	"held-reordered":                       `the oldest held request is`,
	"older-generation-installed":           `the snapshot at op \d+ of generation \d+`,
	"retry-resets-again":                   `the purge to generation \d+ is still in progress|the replica is already at generation|reports floor \d+, but the disk holds`,
	"unlink-failure-ignored":               `bookmarks, but the disk holds`,
})

func compiled(list map[string]string) map[string]*regexp.Regexp {
	out := map[string]*regexp.Regexp{}
	for name, says := range list {
		out[name] = regexp.MustCompile(says)
	}
	return out
}

// condition matches reason, the error message for a rejected trace, against the message that the
// given defect should cause. It returns the matching text, which names the broken rule of the
// specification, or "" if there is no match.
func condition(defect, reason string) string {
	r := conditions[defect]
	if r == nil {
		return ""
	}
	found := r.FindStringSubmatch(reason)
	if found == nil {
		return ""
	}
	return found[len(found)-1]
}
