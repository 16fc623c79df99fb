package segment

import "purgelab/model/op"

// Each new file costs an fsync, so a log that is emptied again and again continues its last file once that many
// await removal. A purge costs several fsyncs in the other designs too.
const (
	filesAfterDeletion = 4
	filesAfterPurge    = 64
)

// Emptied tells the log that a deletion or a purge has moved the start to the end offset. The next batch then begins
// a new file. Otherwise it would keep Reclaim from removing the last file, with the deleted messages in it.
func (l *Log) Emptied(end op.Offset, purge bool) {
	limit := filesAfterDeletion
	if purge {
		limit = filesAfterPurge
	}
	if len(l.below)+len(l.files) < limit {
		l.emptiedAt = end
	}
}
