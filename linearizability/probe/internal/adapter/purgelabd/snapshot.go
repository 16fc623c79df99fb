package purgelabd

import (
	"cmp"
	"context"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

// fillerKey is a consumer that no history mentions.
const fillerKey = "filler"

// maxFilledOps is the largest setting of compact-ops at which the probe forces a snapshot.
const maxFilledOps = 1000

// Snapshots implements adapter.Snapshotting.
func (b *broker) Snapshots() adapter.Snapshots {
	return adapter.Snapshots{Request: b.fillJournal, LogText: "installed a snapshot", LogTopic: b.Topic}
}

// fillJournal commits ops without an effect, until compaction has dropped all earlier ones.
func (b *broker) fillJournal(ctx context.Context, stopped []int) error {
	c := b.connect(stopped[0] + 1)
	defer c.Close()
	for range 2 * cmp.Or(b.Settings.Int("compact-ops"), compactOps) {
		if r, err := c.send(ctx, c.operation(operation.DeleteBookmark, map[string]any{"key": fillerKey})); !r.final() {
			return err
		}
	}
	return nil
}
