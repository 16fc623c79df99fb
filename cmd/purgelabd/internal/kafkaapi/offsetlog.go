package kafkaapi

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"

	"purgelab/model/op"
)

// OffsetsTopic is the internal topic that holds committed offsets. A bookmark cannot hold
// them: Kafka accepts any offset, and stores metadata with it.
const OffsetsTopic = "__consumer_offsets"

const (
	maxGroupBytes = 1 << 10
	// maxCommitBytes bounds the size of all current commits.
	maxCommitBytes = 32 << 20
	// compactSlack is how far the log may exceed twice the size of the current commits.
	compactSlack = 256 << 10
	// commitVersion is the first byte of a record of the offsets topic.
	commitVersion = 1
)

var offsetsPartition = partition{topic: OffsetsTopic}

// partitionID names a partition by the ID of its topic, which is never reused.
type partitionID struct {
	topic uint32
	index int32
}

// commit is one record of the offsets topic.
type commit struct {
	// origin is the offset at which the commit was first appended. That first record holds
	// -1 instead. Of the commits of one group and partition, the highest origin is current.
	origin      op.Offset
	group       string
	partition   partitionID
	offset      int64
	leaderEpoch int32
	metadata    string
}

// size estimates the memory of a commit.
func (c commit) size() int { return 256 + len(c.group) + len(c.metadata) }

func (c commit) encode() op.Payload {
	b := kbin.AppendInt64([]byte{commitVersion}, int64(c.origin))
	b = kbin.AppendString(b, c.group)
	b = kbin.AppendInt32(kbin.AppendUint32(b, c.partition.topic), c.partition.index)
	b = kbin.AppendInt32(kbin.AppendInt64(b, c.offset), c.leaderEpoch)
	return op.Payload(kbin.AppendString(b, c.metadata))
}

func decodeCommit(p op.Payload) (commit, error) {
	in := kbin.Reader{Src: []byte(p)}
	if version := uint8(in.Int8()); version != commitVersion {
		return commit{}, fmt.Errorf("unsupported version %d of a commit", version)
	}
	c := commit{
		origin: op.Offset(in.Int64()), group: in.String(), partition: partitionID{in.Uint32(), in.Int32()},
		offset: in.Int64(), leaderEpoch: in.Int32(), metadata: in.String(),
	}
	if !in.Ok() || len(in.Src) > 0 {
		return commit{}, errors.New("malformed commit")
	}
	return c, nil
}

// offsetLog stores commits in the offsets topic. Every call first reads that topic to its
// end, which only its leader can do, so the cache is never stale.
//
// Compaction appends a copy of each current commit and then deletes the records that it has
// read. A copy keeps its origin, so it cannot override a commit that was appended meanwhile,
// even by another leader. A compaction may therefore stop at any point.
type offsetLog struct {
	*Server
	lock  chan struct{} // held while it contains a value
	cache offsetCache
}

// offsetCache is the result of reading the offsets topic from start to next.
type offsetCache struct {
	incarnation op.Incarnation
	start, next op.Offset
	groups      map[string]map[partitionID]commit
	liveBytes   int // size of the commits in groups
	logBytes    int // size of all commits read
}

func newOffsetLog(s *Server) *offsetLog { return &offsetLog{Server: s, lock: make(chan struct{}, 1)} }

// load returns the current commits of a group.
func (l *offsetLog) load(ctx context.Context, group string) (commits map[partitionID]commit, err error) {
	err = l.withCache(ctx, func(context.Context) error {
		commits = maps.Clone(l.cache.groups[group])
		return nil
	})
	return commits, err
}

// store appends commits, all or none.
func (l *offsetLog) store(ctx context.Context, commits []commit) error {
	req := &op.Request{Kind: op.Append}
	for _, c := range commits {
		c.origin = -1
		req.Payloads = append(req.Payloads, c.encode())
	}
	err := l.withCache(ctx, func(ctx context.Context) error {
		if l.cache.logBytes > 2*l.cache.liveBytes+compactSlack {
			if err := l.compact(ctx); err != nil {
				l.log.Warn("failed to compact committed offsets", "error", err)
			}
		}
		if l.cache.fits(commits) {
			return nil
		}
		if err := l.dropDeletedTopics(ctx); err != nil || l.cache.fits(commits) {
			return err
		}
		return kerr.InvalidCommitOffsetSize
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, maxTimeout)
	defer cancel()
	return l.mutate(ctx, req)
}

func (l *offsetLog) mutate(ctx context.Context, req *op.Request) error {
	_, err := outcome(l.broker.Do(ctx, OffsetsTopic, 0, req))
	return err
}

// withCache calls f while the cache is locked and up to date.
func (l *offsetLog) withCache(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, maxTimeout)
	defer cancel()
	select {
	case l.lock <- struct{}{}:
		defer func() { <-l.lock }()
	case <-ctx.Done():
		return kerr.RequestTimedOut
	}
	bounds, err := l.bounds(ctx, offsetsPartition)
	if err != nil {
		return err
	}
	c := &l.cache
	if c.incarnation != bounds.Position.Incarnation || c.start != bounds.Start {
		*c = offsetCache{
			incarnation: bounds.Position.Incarnation, start: bounds.Start, next: bounds.Start,
			groups: map[string]map[partitionID]commit{},
		}
	}
	if err := l.scan(ctx, offsetsPartition, c.next, bounds.End, 64<<10, c.apply); err != nil {
		return err
	}
	return f(ctx)
}

func (c *offsetCache) apply(at op.Offset, record op.Record) (bool, error) {
	next, err := decodeCommit(record.Payload)
	if err != nil {
		return false, fmt.Errorf("offset %d of %s: %w", at, OffsetsTopic, err)
	}
	if next.origin < 0 {
		next.origin = at
	}
	c.next, c.logBytes = at+1, c.logBytes+next.size()
	if old, ok := c.groups[next.group][next.partition]; ok && old.origin >= next.origin {
		return true, nil
	}
	c.liveBytes += c.growth(next)
	if c.groups[next.group] == nil {
		c.groups[next.group] = map[partitionID]commit{}
	}
	c.groups[next.group][next.partition] = next
	return true, nil
}

// growth is the change of liveBytes if next becomes current.
func (c *offsetCache) growth(next commit) int {
	if old, ok := c.groups[next.group][next.partition]; ok {
		return next.size() - old.size()
	}
	return next.size()
}

func (c *offsetCache) fits(commits []commit) bool {
	growth := 0
	for _, next := range commits {
		growth += max(c.growth(next), 0)
	}
	return growth == 0 || c.liveBytes+growth <= maxCommitBytes
}

// dropDeletedTopics removes their commits from the cache. After Sync, a topic that the cache
// mentions and the node does not know can only have been deleted.
func (l *offsetLog) dropDeletedTopics(ctx context.Context) error {
	if err := l.broker.Sync(ctx); err != nil {
		return kerr.CoordinatorNotAvailable
	}
	exists := map[uint32]bool{}
	for _, t := range l.broker.Topics() {
		exists[t.ID] = true
	}
	for group, commits := range l.cache.groups {
		for id, c := range commits {
			if !exists[id.topic] {
				delete(commits, id)
				l.cache.liveBytes -= c.size()
			}
		}
		if len(commits) == 0 {
			delete(l.cache.groups, group)
		}
	}
	return nil
}

func (l *offsetLog) compact(ctx context.Context) error {
	if err := l.dropDeletedTopics(ctx); err != nil {
		return err
	}
	c := &l.cache
	var batches [][]op.Payload
	size := pollBytes // of the last batch
	for _, commits := range c.groups {
		for _, current := range commits {
			if size >= pollBytes {
				batches, size = append(batches, nil), 0
			}
			last := &batches[len(batches)-1]
			*last, size = append(*last, current.encode()), size+current.size()
		}
	}
	for _, payloads := range batches {
		if err := l.mutate(ctx, &op.Request{Kind: op.Append, Incarnation: c.incarnation, Payloads: payloads}); err != nil {
			return err
		}
	}
	return l.mutate(ctx, &op.Request{Kind: op.DeleteRecords, Incarnation: c.incarnation, At: op.Position{Offset: c.next}, Bare: true})
}
