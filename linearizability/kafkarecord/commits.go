package kafkarecord

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// none is the offset of an absent commit. Kafka stores and returns any negative offset, and clients take each for none.
const none = -1

// defaultCommitMillis is Kafka's default of offsets.retention.minutes.
const defaultCommitMillis = int64(7 * 24 * time.Hour / time.Millisecond)

// commit is what the rules need to know of a group's committed offset in one partition.
type commit struct {
	// sentAt is the call of the last request that may have stored it, and knownFrom the return of the first that
	// has stored or deleted it for certain, or has shown that there is none. Either is 0 if there is none.
	sentAt, knownFrom int64
	// transactional is set if a transaction has stored it. That takes effect some time after the reply to EndTxn, and
	// only an OffsetFetch with RequireStable waits for it (OffsetMetadataManager.fetchOffsets).
	transactional bool
	// usedAt is the last call or return of a request that stores it, and readAt the call of the last successful read.
	usedAt, readAt int64
	// expiries holds when the last two commits may expire, the last one first.
	expiries [2]period
}

// period holds the times from one to another. It is empty if from is 0.
type period struct{ from, to int64 }

func (c *cluster) commitOf(p *partition, group string) *commit {
	if p.commits[group] == nil {
		p.commits[group], c.groups[group] = &commit{}, append(c.groups[group], p)
	}
	return p.commits[group]
}

// groupKey returns the name of a group in the history, which cannot be empty.
func groupKey(group string) string {
	if group == "" {
		return "(empty group ID)"
	}
	return group
}

// noteExpiry records a request that may have stored the commit for some milliseconds from its call. Unless it certainly
// has, the previous commit may still expire.
func (c *commit) noteExpiry(call, now, millis int64, certain bool) {
	const longest = math.MaxInt64 / 2000
	next := period{call + 1000*min(max(millis, 0), longest), math.MaxInt64}
	if last := &c.expiries[0]; !certain && last.from != 0 {
		last.from = min(last.from, next.from)
	} else {
		c.expiries = [2]period{next, {last.from, now}}
	}
}

// writeExpiry writes a deletion of a commit that a read has not found, if its retention time has passed.
func (c *connection) writeExpiry(read *part[*commit], now int64) {
	if read.partition.topic.deletedAt > read.detail.sentAt { // that explains it too
		return
	}
	for i, e := range read.detail.expiries {
		if e.from != 0 && e.from < min(now, e.to) && read.call < e.to {
			o := &operation{from: c, partition: read.partition, key: kmsg.OffsetDelete, call: e.from, ask: read.ask, detached: true}
			o.wire = fields(nil).number("held", 1) // nothing could have read the commit in time
			o.complete(min(now, e.to), answered, fields(nil).text("note", "its retention time has passed"))
			read.detail.expiries[i] = period{}
			return
		}
	}
}

// addCommit adds an operation on a committed offset. It returns nil if that cannot be recorded.
func addCommit(r *request[*commit], at address, ask fields) *part[*commit] {
	o := r.add(at, ask.text("key", groupKey(at.group)), nil)
	if o != nil {
		o.detail = r.from.commitOf(o.partition, at.group)
	}
	return o
}

// completeChange completes a request that stores or deletes a commit. The operation may be nil.
func completeChange(o *part[*commit], code int16, now int64) {
	switch {
	case o == nil:
	case code != 0:
		o.refuse(now, code)
	default:
		if o.detail.knownFrom == 0 {
			o.detail.knownFrom = now
		}
		o.complete(now, answered, nil)
	}
}

func (c *connection) offsetCommit(req *kmsg.OffsetCommitRequest) (func(*kmsg.OffsetCommitResponse) error, error) {
	commits := newRequest[*commit](c, kmsg.OffsetCommit, c.lock())
	defer c.mu.Unlock()
	retention := map[*commit]int64{}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			if o := addCommit(commits, address{req.Group, t.Topic, t.TopicID, p.Partition}, fields(nil).number("at", p.Offset)); o != nil {
				o.detail.sentAt, o.detail.usedAt, retention[o.detail] = o.call, o.call, c.retentionOf(req, p.Timestamp)
			}
		}
	}
	return func(resp *kmsg.OffsetCommitResponse) error {
		now := c.lock()
		defer c.mu.Unlock()
		for i := 0; resp != nil && i < len(resp.Topics); i++ {
			t := &resp.Topics[i]
			for _, p := range t.Partitions {
				at := address{req.Group, t.Topic, t.TopicID, p.Partition}
				commits.checkRecorded(at, p.ErrorCode)
				o := commits.take(at)
				if o != nil && !isRefusal(p.ErrorCode) {
					o.detail.usedAt = now
					o.detail.noteExpiry(o.call, now, retention[o.detail], p.ErrorCode == 0)
				}
				missing := p.ErrorCode == kerr.UnknownTopicOrPartition.Code || p.ErrorCode == kerr.UnknownTopicID.Code
				if o != nil && missing && req.Generation >= 0 && c.joined[member{req.Group, req.MemberID}] < o.partition.topic.deletedAt {
					c.omit(outdatedCommits)
				} else {
					completeChange(o, p.ErrorCode, now)
				}
			}
		}
		for o := range commits.rest {
			o.detail.noteExpiry(o.call, now, retention[o.detail], false)
			o.complete(now, unknown, nil)
		}
		return nil
	}, nil
}

// retentionOf returns the milliseconds for which the broker must keep a commit (OffsetExpirationConditionImpl).
func (c *cluster) retentionOf(req *kmsg.OffsetCommitRequest, timestamp int64) int64 {
	switch {
	case req.Version == 1 && timestamp >= 0:
		return c.commitMillis - max(time.Now().UnixMilli()-timestamp, 0)
	case 2 <= req.Version && req.Version <= 4 && req.RetentionTimeMillis != -1:
		return req.RetentionTimeMillis
	}
	return c.commitMillis
}

func (c *connection) offsetDelete(req *kmsg.OffsetDeleteRequest) (func(*kmsg.OffsetDeleteResponse) error, error) {
	deletions := newRequest[*commit](c, kmsg.OffsetDelete, c.lock())
	defer c.mu.Unlock()
	deletions.held = c.held
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			addCommit(deletions, address{group: req.Group, topic: t.Topic, index: p.Partition}, nil)
		}
	}
	return func(resp *kmsg.OffsetDeleteResponse) error {
		now := c.lock()
		defer c.mu.Unlock()
		if resp != nil && resp.ErrorCode != 0 {
			failGroup(deletions, resp.ErrorCode, now)
		}
		for i := 0; resp != nil && i < len(resp.Topics); i++ {
			for _, p := range resp.Topics[i].Partitions {
				completeChange(deletions.take(address{group: req.Group, topic: resp.Topics[i].Topic, index: p.Partition}), p.ErrorCode, now)
			}
		}
		deletions.fail(now, 0)
		return nil
	}, nil
}

// failGroup completes the deletions of a group's commits. A correct broker refuses them for a group that is absent or
// in use, and the checker does not know groups, so the history omits them then.
func failGroup(deletions *request[*commit], code int16, now int64) {
	if code == kerr.GroupIDNotFound.Code || code == kerr.NonEmptyGroup.Code {
		clear(deletions.open)
	}
	deletions.fail(now, code)
}

// deleteGroups records an OffsetDelete for each commit of a group that any request has named.
func (c *connection) deleteGroups(req *kmsg.DeleteGroupsRequest) (func(*kmsg.DeleteGroupsResponse) error, error) {
	call, held := c.lock(), c.held
	defer c.mu.Unlock()
	return func(resp *kmsg.DeleteGroupsResponse) error {
		now := c.lock()
		defer c.mu.Unlock()
		codes := map[string]int16{}
		for i := 0; resp != nil && i < len(resp.Groups); i++ {
			codes[resp.Groups[i].Group] = resp.Groups[i].ErrorCode
		}
		for _, group := range req.Groups {
			deletions := newRequest[*commit](c, kmsg.OffsetDelete, call)
			deletions.held = held
			c.addKnownCommits(deletions, group)
			if code, replied := codes[group]; code != 0 || !replied {
				failGroup(deletions, code, now)
			}
			for o := range deletions.rest {
				completeChange(o, 0, now)
			}
		}
		return nil
	}, nil
}

func (c *connection) addKnownCommits(r *request[*commit], group string) {
	for _, p := range c.groups[group] {
		// The deletion of a group succeeds without a deleted topic, which the checker would take to exist again.
		if gone := !p.topic.exists && p.commits[group].usedAt < p.topic.goneAt; !gone || r.key != kmsg.OffsetDelete {
			addCommit(r, address{group: group, topic: p.topic.name, index: p.index}, nil)
		}
	}
}

func (c *connection) offsetFetch(req *kmsg.OffsetFetchRequest) (func(*kmsg.OffsetFetchResponse) error, error) {
	call := c.lock()
	defer c.mu.Unlock()
	return func(resp *kmsg.OffsetFetchResponse) error {
		now := c.lock()
		defer c.mu.Unlock()
		replies := repliedGroups(req, resp)
		for _, asked := range askedGroups(req) {
			reads := newRequest[*commit](c, kmsg.OffsetFetch, call)
			if asked.Topics == nil {
				c.addKnownCommits(reads, asked.Group)
			}
			for _, t := range asked.Topics {
				for _, index := range t.Partitions {
					addCommit(reads, c.commitAddress(asked.Group, t.Topic, t.TopicID, index), nil)
				}
			}
			if i := slices.IndexFunc(replies, func(g kmsg.OffsetFetchResponseGroup) bool { return g.Group == asked.Group }); i >= 0 {
				c.completeGroup(reads, &replies[i], asked.Topics == nil, req.RequireStable, now)
			}
			reads.fail(now, 0)
		}
		return nil
	}, nil
}

// commitAddress has the name of a topic if that is known, because the reply for all topics of a group may have only IDs.
func (c *connection) commitAddress(group, name string, id topicID, index int32) address {
	if t := c.topicOf(name, id); t != nil && !t.retired[id] {
		return address{group: group, topic: t.name, index: index}
	}
	return address{group, name, id, index}
}

// completeGroup completes the reads of one group. With all, they ask for every commit, and the reply omits the absent ones.
func (c *connection) completeGroup(reads *request[*commit], reply *kmsg.OffsetFetchResponseGroup, all, stable bool, now int64) {
	absent := reply.ErrorCode == kerr.GroupIDNotFound.Code // Kafka itself answers that it has no commit
	if reply.ErrorCode != 0 && !absent {
		reads.fail(now, reply.ErrorCode)
		return
	}
	for _, t := range reply.Topics {
		for _, p := range t.Partitions {
			at := c.commitAddress(reply.Group, t.Topic, t.TopicID, p.Partition)
			if all && reads.open[at] == nil {
				addCommit(reads, at, nil)
			}
			switch o := reads.take(at); {
			case o == nil, c.isRetired(t.TopicID):
			case p.ErrorCode != 0 && p.ErrorCode != kerr.GroupIDNotFound.Code:
				o.refuse(now, p.ErrorCode)
			default:
				c.completeCommitRead(o, p.Offset, stable, now)
			}
		}
	}
	if all || absent {
		for o := range reads.rest {
			// Such a reply omits a partition that only an open transaction has stored (OffsetMetadataManager.fetchAllOffsets).
			c.completeCommitRead(o, none, stable && !all, now)
		}
	}
}

func (c *connection) completeCommitRead(o *part[*commit], offset int64, stable bool, now int64) {
	t := o.partition.topic
	stored := o.detail.knownFrom != 0 && o.detail.knownFrom < o.call
	if stable && o.detail.transactional {
		o.wire = o.wire.flag("stable")
	}
	switch {
	case !stable && o.detail.transactional && c.mayLackCoordinator():
		c.omit(unstableCommits)
	// The checker takes a log that begins empty to have no commits, but a consumer also commits its position there.
	case offset >= 0 && min(o.partition.earlier, o.partition.lowestEnd) == 0 && !stored && t.changedAt == 0:
		c.omit(earlierCommits)
	default:
		if offset < 0 {
			c.writeExpiry(o, now)
			o.detail.knownFrom = cmp.Or(o.detail.knownFrom, now)
		}
		o.detail.readAt = max(o.detail.readAt, o.call)
		o.complete(now, answered, fields(nil).number("position", max(offset, none)))
	}
}

// askedGroups returns the groups of a request in the form that it has from version 8 on.
func askedGroups(req *kmsg.OffsetFetchRequest) []kmsg.OffsetFetchRequestGroup {
	if req.Version >= 8 {
		return req.Groups
	}
	g := kmsg.OffsetFetchRequestGroup{Group: req.Group}
	if req.Topics != nil {
		g.Topics = []kmsg.OffsetFetchRequestGroupTopic{}
	}
	for _, t := range req.Topics {
		g.Topics = append(g.Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	return []kmsg.OffsetFetchRequestGroup{g}
}

// repliedGroups is askedGroups for the reply, which may be nil.
func repliedGroups(req *kmsg.OffsetFetchRequest, resp *kmsg.OffsetFetchResponse) []kmsg.OffsetFetchResponseGroup {
	if resp == nil {
		return nil
	} else if req.Version >= 8 {
		return resp.Groups
	}
	g := kmsg.OffsetFetchResponseGroup{Group: req.Group, ErrorCode: resp.ErrorCode}
	for _, t := range resp.Topics {
		topic := kmsg.OffsetFetchResponseGroupTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetFetchResponseGroupTopicPartition{Partition: p.Partition, Offset: p.Offset, ErrorCode: p.ErrorCode})
		}
		g.Topics = append(g.Topics, topic)
	}
	return []kmsg.OffsetFetchResponseGroup{g}
}

func (p *partition) groups() []string { return slices.Sorted(maps.Keys(p.commits)) }
