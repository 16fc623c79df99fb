package server

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"purgelab/impl/consensus"
	"purgelab/impl/node"
	"purgelab/impl/storage/record"
	"purgelab/model/op"
)

// The metadata plane numbers topics, partitions, incarnations and purges. If it loses committed ops, as when its
// directory is replaced by an older copy, it gives those numbers out again. Each of these checks notices that from
// data outside the metadata's directory, and relies on no other:
//
//	checkEnd       at a start: the journal reaches the op in the node record
//	checkMetadata  before the node is ready: the metadata knows the partitions and incarnations on this disk
//	checkOwners    before a partition's files are opened or removed: they are those of that topic; see owner.go
//	checkIntents   before each purge: the metadata knows every intent that the partition has decided

// ErrMetadataLost means that the metadata is older than the partitions. The request had no effect.
var ErrMetadataLost = errors.New("the metadata has lost committed changes")

// recordEvery is the shortest interval between the updates of nodeRecord.Applied that no partition needs.
const recordEvery = time.Second

func metadataLost(format string, args ...any) error {
	return fmt.Errorf("%w: %s; see \"Lost metadata\" in docs/operations.md", ErrMetadataLost, fmt.Sprintf(format, args...))
}

// checkEnd returns an error if the journal that was just opened ends before an op that this node has applied.
// It must run before the replica does, because each election adds an op.
func (p *plane) checkEnd() error {
	last, applied := p.machine.View().Last, p.b.identity.get().Applied
	if last >= applied || p.machine.Joining() {
		return nil
	}
	return metadataLost("the journal in %s/ ends at op %d, but this node has applied op %d", metaDir, last, applied)
}

// recordProgress keeps nodeRecord.Applied up to date, until the broker stops.
func (b *Broker) recordProgress() {
	for {
		if _, err := b.plane.until(b.ctx, func(s planeStatus) bool { return s.applied > b.identity.get().Applied }); err != nil {
			return
		}
		if _, err := await(b.ctx, b, time.After(recordEvery)); err != nil {
			return
		}
		b.recordApplied()
	}
}

// recordApplied updates nodeRecord.Applied. A full disk must not stop the node, so it tolerates a failed write.
func (b *Broker) recordApplied() {
	status, _ := b.plane.watch()
	if status.applied <= b.identity.get().Applied {
		return
	}
	err := b.identity.update(func(r *nodeRecord) { r.Applied = max(r.Applied, status.applied) })
	if errors.Is(err, record.ErrNotSynced) {
		b.fail(err)
	} else if err != nil {
		b.log.Debug("failed to record the progress of the metadata", "error", err)
	}
}

// checkMetadata brings the metadata up to date, and returns an error if it lacks a partition or an incarnation
// that was on this disk at the start.
func (b *Broker) checkMetadata(ctx context.Context) error {
	if err := b.Sync(ctx); err != nil {
		return err
	}
	c := b.catalog.Load()
	for _, id := range slices.Sorted(maps.Keys(b.found)) {
		if id >= c.next {
			return metadataLost("it does not know the partition in %s", b.partitionRoot(id))
		}
		p := c.numbered(id)
		if p == nil {
			continue
		}
		if t := p.currentTarget(); !t.Deleted && t.Incarnation < b.found[id] {
			return metadataLost("it does not know the incarnation in %s", b.replicaDir(id, b.found[id]))
		}
	}
	return nil
}

// checkIntents returns nil if the next intent of p will be new to the partition, which would otherwise take the
// purge for a retry. It asks the partition first, so that a concurrent purge cannot look like a loss. Its error is
// an ErrMetadataLost, an ErrUnknownTopic or an ErrNotReady.
func (b *Broker) checkIntents(ctx context.Context, p *partition) error {
	res, err := b.askLeader(ctx, b.leaderOf(p), &query{Purge: &op.Request{Kind: op.Purge, Partition: p.id}, Settled: true}, true)
	switch {
	case errors.Is(err, errDeleted):
		return ErrUnknownTopic
	case err != nil:
		return fmt.Errorf("%w: the partition has no leader: %w", ErrNotReady, err)
	}
	if t := p.currentTarget(); t.Highest() >= res.Settled {
		return nil
	}
	if err := b.Sync(ctx); err != nil {
		return err
	}
	switch t := p.currentTarget(); {
	case t.Deleted:
		return ErrUnknownTopic
	case t.Highest() < res.Settled:
		err = metadataLost("it knows %d purges of partition %d of topic %q, which has had %d", t.Highest(), p.index, p.topic.name, res.Settled)
		b.log.Error("refusing a purge", "error", err)
	}
	return err
}

// reportSettled answers query.Settled. A leader first applies the ops that its log has now, which may be purges.
// It does not wait for room or for its store, because the purge may be what they need.
func (b *Broker) reportSettled(ctx context.Context, n *node.Node) result {
	last := n.State().View.Last
	for {
		switch v := n.State().View; {
		case v.Role != consensus.Leader:
			return result{Refused: true}
		case v.Facts.Applied >= last, v.DiskFull, v.AwaitsRoom, v.Discarded, v.Outage != nil:
			return result{Settled: max(v.Facts.Settled, v.Facts.Generation)}
		}
		if _, err := await(ctx, b, time.After(time.Millisecond)); err != nil {
			return result{Refused: true}
		}
	}
}
