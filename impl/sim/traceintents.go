package sim

import (
	"purgelab/impl/meta"
	"purgelab/model/op"
)

// IntentSink is an Options.Sink that also takes the purge intents that the metadata plane commits, in ascending order for each
// partition. It gets them only under reset-record, where no op shows that a purge was requested. at is in milliseconds.
type IntentSink interface {
	Intended(at int64, replica int, p op.Partition, g op.Generation)
}

// noteIntents passes on the intents of a command that the plane's replica on machine id has executed.
func (r *recorder) noteIntents(id int, q *meta.Request, results []meta.Result) {
	if q.Kind != meta.PurgePartition && q.Kind != meta.PurgeTopic {
		return
	}
	for _, x := range results {
		if h, ok := r.c.shards.shardWithID(x.Partition, x.Serial); ok && x.Code == op.OK && h < r.c.o.creatable() {
			r.noteIntent(id, r.c.shards.latestOf(h), x.Generation)
		}
	}
}

// noteIntent passes on the intent g of shard h, unless it or a later one is known.
func (r *recorder) noteIntent(id, h int, g op.Generation) {
	if sink, wanted := r.sink.(IntentSink); wanted && !r.c.o.Design.Agrees() && g > r.intended[h] {
		r.intended[h] = g
		sink.Intended(r.c.now/Millisecond, id, op.Partition(h), g)
	}
}
