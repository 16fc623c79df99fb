package purgelabd

import (
	"cmp"
	"context"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// fillerKey is a consumer that no history mentions. An op on its bookmark takes at least fillerBytes in the journal.
const fillerKey, fillerBytes = "consumer-99", 32

// maxFillerOps bounds the ops with which the probe forces a snapshot.
const maxFillerOps = 2000

// fillerOps is enough ops to end the journal's current file, and then for a checkpoint and a compaction beyond it.
func (b *broker) fillerOps() int {
	return cmp.Or(b.Settings.Int("file-kib"), fileKiB)<<10/fillerBytes + 2*cmp.Or(b.Settings.Int("compact-ops"), compactOps)
}

// Snapshots implements adapter.Snapshotting.
func (b *broker) Snapshots() adapter.Snapshots {
	return adapter.Snapshots{Request: b.fillJournal, LogText: "installed a snapshot", LogTopic: b.Topic}
}

// fillJournal commits ops without an effect, until compaction has dropped all earlier ones.
func (b *broker) fillJournal(ctx context.Context, stopped []int) error {
	c := b.connect(stopped[0] + 1)
	defer c.Close()
	for range b.fillerOps() {
		if r, err := c.send(ctx, c.operation(operation.DeleteBookmark, map[string]any{"key": fillerKey})); err != nil && r.Code != op.NotFound.String() {
			return err
		}
	}
	return nil
}
