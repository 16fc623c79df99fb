package group

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/model/op"
)

// partition identifies a partition by its topic's ID, so that a re-created topic does not inherit
// the committed offsets of the deleted one.
type partition struct {
	topic uint32
	index int32
}

// commit is a committed offset. The replica's own consumer offsets (bookmarks) cannot hold it,
// because Kafka accepts any offset and stores metadata with it.
type commit struct {
	offset      int64
	leaderEpoch int32
	metadata    string
	// origin is the log offset of the original commit. It orders version 1 records during replay.
	origin op.Offset
}

func commitSize(group, metadata string) int { return entryBytes + len(group) + len(metadata) }

// committed returns, sorted, the partitions for which the group has committed an offset.
func (g *group) committed() []partition {
	return slices.SortedFunc(maps.Keys(g.commits), func(a, b partition) int {
		return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.index, b.index))
	})
}

func (c *Coordinator) putCommit(g *group, p partition, next commit) {
	c.dropCommit(g, p)
	g.commits[p] = next
	c.commitBytes += commitSize(g.name, next.metadata)
}

func (c *Coordinator) dropCommit(g *group, p partition) (existed bool) {
	old, existed := g.commits[p]
	if existed {
		c.commitBytes -= commitSize(g.name, old.metadata)
		delete(g.commits, p)
	}
	return existed
}

func (c *Coordinator) resolve(topic string, index int32) (p partition, exists bool) {
	t := c.topics[topic]
	return partition{t.ID, index}, index >= 0 && index < t.Partitions
}

func (c *Coordinator) commitOffsets(req *kmsg.OffsetCommitRequest, from *Connection) *kmsg.OffsetCommitResponse {
	fenced, gone := c.checkCommitter(req), map[string]bool{}
	if m, err := c.groups[req.Group].identify(req.MemberID, req.InstanceID); err == nil {
		for _, t := range m.topics {
			gone[t.name] = c.replaced(t)
		}
	}
	resp := commitResponse(req, func(topic string, asked kmsg.OffsetCommitRequestTopicPartition) *kerr.Error {
		p, exists := c.resolve(topic, asked.Partition)
		switch {
		case !exists || gone[topic]:
			return kerr.UnknownTopicOrPartition
		case fenced != nil:
			return fenced
		case req.Generation < 0 && c.carriesOldPosition(from, req.Group, topic):
			return kerr.UnknownMemberID
		}
		next := commit{offset: asked.Offset, leaderEpoch: asked.LeaderEpoch, metadata: orEmpty(asked.Metadata)}
		switch surviving, known := c.surviving(topic, p, next); {
		case !known:
			return kerr.CoordinatorLoadInProgress
		case surviving < next.offset:
			// Clients report this error and go on. They would repeat the commit after FENCED_LEADER_EPOCH or
			// UNKNOWN_TOPIC_OR_PARTITION, and rejoin the group after ILLEGAL_GENERATION.
			return kerr.OffsetOutOfRange
		}
		return c.commit(req.Group, p, next)
	})
	if g := c.groups[req.Group]; g != nil {
		c.account(g)
	}
	return resp
}

// surviving returns a committed offset, lowered to the end of its leader epoch. Beyond that end, the consumer
// has read records that are gone, and other records have their offsets. It returns false if the end is not known.
func (c *Coordinator) surviving(topic string, p partition, at commit) (int64, bool) {
	if at.leaderEpoch < 0 || at.offset <= 0 || c.epochEnd == nil {
		return at.offset, true
	}
	end, known := c.epochEnd(topic, p.index, at.leaderEpoch)
	return min(at.offset, end), known
}

// checkCommitter returns an error unless the sender may commit offsets. Members of the current
// generation may, even while a rebalance is being prepared, because they still own their partitions
// then. A client outside the group may commit only if the group has no members.
func (c *Coordinator) checkCommitter(req *kmsg.OffsetCommitRequest) *kerr.Error {
	g := c.groups[req.Group]
	switch {
	case len(req.Group) > maxNameBytes:
		return kerr.InvalidGroupID
	case req.Generation < 0 && (g == nil || g.state == empty):
		return nil
	case g == nil:
		return kerr.IllegalGeneration
	}
	m, err := g.current(req.MemberID, req.InstanceID, req.Generation)
	if err != nil {
		return err
	}
	if g.state == completingRebalance {
		return kerr.RebalanceInProgress
	}
	// If the member's topic was re-created, shorten its session: a client may stop sending
	// heartbeats while it retries the refused commit.
	if c.outlived(m) {
		m.expires = min(m.expires, c.now+minSessionTimeout)
	} else {
		c.keepAlive(m)
	}
	return nil
}

func (c *Coordinator) commit(name string, p partition, next commit) *kerr.Error {
	old, exists := c.lookUp(name, p)
	growth := commitSize(name, next.metadata)
	if old.origin = 0; exists {
		growth -= commitSize(name, old.metadata)
	}
	switch {
	case len(next.metadata) > maxMetadataBytes:
		return kerr.OffsetMetadataTooLarge
	case growth > 0 && c.commitBytes+growth > maxCommitBytes:
		return kerr.InvalidCommitOffsetSize
	case !exists || old != next: // idle consumers repeat their commits
		g := c.ensure(name)
		c.putCommit(g, p, next)
		c.recordCommit(g, p)
	}
	return nil
}

func (c *Coordinator) lookUp(name string, p partition) (found commit, ok bool) {
	if g := c.groups[name]; g != nil {
		found, ok = g.commits[p]
	}
	return found, ok
}

// fetchOffsets handles OffsetFetch. An epoch can end after a commit, and not every client checks that,
// so the response has the surviving offsets.
func (c *Coordinator) fetchOffsets(req *kmsg.OffsetFetchRequest) kmsg.Response {
	undecided := false
	find := func(topic string, index int32) (commit, bool) {
		p, exists := c.resolve(topic, index)
		found, ok := c.lookUp(req.Group, p)
		if !exists || !ok {
			return found, false
		}
		found.offset, ok = c.surviving(topic, p, found)
		undecided = undecided || !ok
		return found, true
	}
	topics := req.Topics
	if topics == nil { // all that the group has committed
		for _, name := range slices.Sorted(maps.Keys(c.topics)) {
			asked := kmsg.OffsetFetchRequestTopic{Topic: name}
			for index := range c.topics[name].Partitions {
				if _, ok := find(name, index); ok {
					asked.Partitions = append(asked.Partitions, index)
				}
			}
			if asked.Partitions != nil {
				topics = append(topics, asked)
			}
		}
	}
	resp := fetchResponse(topics, nil, find)
	if undecided {
		return Refuse(req, kerr.CoordinatorLoadInProgress)
	}
	return resp
}

// deleteOffsets handles OffsetDelete, which spares the topics that members subscribe to.
func (c *Coordinator) deleteOffsets(req *kmsg.OffsetDeleteRequest) *kmsg.OffsetDeleteResponse {
	g := c.groups[req.Group]
	switch {
	case g == nil:
		return &kmsg.OffsetDeleteResponse{ErrorCode: kerr.GroupIDNotFound.Code}
	case g.state != empty && g.protocolType != consumerProtocol:
		return &kmsg.OffsetDeleteResponse{ErrorCode: kerr.NonEmptyGroup.Code}
	}
	resp, subscribed := &kmsg.OffsetDeleteResponse{}, map[string]bool{}
	for _, t := range req.Topics {
		if _, known := subscribed[t.Topic]; !known && c.topics[t.Topic].Partitions > 0 {
			subscribed[t.Topic] = g.subscribes(t.Topic)
		}
		answers := kmsg.OffsetDeleteResponseTopic{Topic: t.Topic}
		for _, asked := range t.Partitions {
			var err *kerr.Error
			switch p, exists := c.resolve(t.Topic, asked.Partition); {
			case !exists:
				err = kerr.UnknownTopicOrPartition
			case subscribed[t.Topic]:
				err = kerr.GroupSubscribedToTopic
			case c.dropCommit(g, p):
				c.record(commitDeletionRecord, g, appendPartition(nil, p))
			}
			answers.Partitions = append(answers.Partitions, kmsg.OffsetDeleteResponseTopicPartition{Partition: asked.Partition, ErrorCode: codeOf(err)})
		}
		resp.Topics = append(resp.Topics, answers)
	}
	c.account(g)
	return resp
}
