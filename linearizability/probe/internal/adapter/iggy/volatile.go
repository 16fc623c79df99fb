package iggy

import (
	"context"
	"reflect"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

// With durability=replicated, each node keeps a partition's journal in memory. It writes an op to its files only when it
// learns of the commit, which the primary of an idle partition announces twice a second.

// commitDelay is generous for the time until the next such announcement.
const commitDelay = time.Second

// hasVolatileJournals reports whether the topic is in a cluster whose nodes lose its journal when they stop.
func (b *broker) hasVolatileJournals() bool { return isReplicated(&b.Config) && len(b.Addrs) > 1 }

// Offers implements adapter.Declaring. The servers that have no purge elect no primary after a snapshot by restart: they
// wait for every replica once a majority has lost its journal.
func (b *broker) Offers(f operation.Feature) bool {
	return f != adapter.Snapshot || b.hasVolatileJournals() && b.Local && b.segments == nil
}

// Snapshots implements adapter.Snapshotting. Iggy's log names no topic, so the probe cannot tell which one has caught up.
func (b *broker) Snapshots() adapter.Snapshots {
	return adapter.Snapshots{ByRestart: true, CommitDelay: commitDelay}
}

// Flushed implements adapter.Flushing. A node shows only what it has applied, so all have applied the acknowledged
// writes when they show the same messages and consumer offsets.
func (b *broker) Flushed(ctx context.Context) (bool, error) {
	if !b.hasVolatileJournals() {
		return true, nil
	}
	c, err := b.connect(ctx)
	if err != nil {
		return false, err
	}
	defer c.Close()
	first, err := c.readState(ctx, 0)
	if err != nil {
		return false, err
	}
	for node := 1; node < len(c.nodes); node++ {
		if other, err := c.readState(ctx, node); err != nil || !reflect.DeepEqual(first, other) {
			return false, err
		}
	}
	return true, nil
}

// replicaState is what one node has applied.
type replicaState struct {
	log       []operation.Record
	bookmarks []operation.Answer
}

func (c *client) readState(ctx context.Context, node int) (state replicaState, err error) {
	for i := range adapter.Keys {
		bookmark, err := c.getBookmarkOn(ctx, node, i+1)
		if err != nil {
			return state, err
		}
		state.bookmarks = append(state.bookmarks, bookmark)
	}
	state.log, err = c.readLog(ctx, node)
	return state, err
}
