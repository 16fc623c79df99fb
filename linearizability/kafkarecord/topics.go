package kafkarecord

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The history has the deletions and creations of a topic in its partition 0. The checker applies them to the others.

func (c *connection) metadata(*kmsg.MetadataRequest) (func(*kmsg.MetadataResponse) error, error) {
	return func(resp *kmsg.MetadataResponse) error {
		if resp == nil {
			return nil
		}
		c.lock()
		defer c.mu.Unlock()
		c.replicated = c.replicated || len(resp.Brokers) > 1
		misses := len(resp.Brokers) < c.brokers
		if misses || c.missesBroker {
			c.disturbedAt = c.now
		}
		c.brokers, c.missesBroker, c.lostBroker = max(c.brokers, len(resp.Brokers)), misses, c.lostBroker || misses
		if len(resp.Brokers) > 0 {
			c.someBroker = resp.Brokers[0].NodeID
		}
		for _, listed := range resp.Topics {
			if listed.Topic == nil || *listed.Topic == "" || len(listed.Partitions) == 0 {
				continue
			}
			t := c.topicOf(*listed.Topic, listed.TopicID)
			c.learnID(t, listed.TopicID)
			t.internal = t.internal || listed.IsInternal
			for _, p := range listed.Partitions {
				c.replicated = c.replicated || len(p.Replicas) > 1
				if !t.retired[listed.TopicID] && p.Partition >= 0 {
					c.learnLeader(t.partition(p.Partition), p.Leader, p.LeaderEpoch)
				}
			}
		}
		return nil
	}, nil
}

// electLeaders notes an unclean election, with which a client accepts the loss of acknowledged records.
func (c *connection) electLeaders(req *kmsg.ElectLeadersRequest) (func(*kmsg.ElectLeadersResponse) error, error) {
	const unclean = 1
	if req.ElectionType != unclean {
		return nil, nil
	}
	return func(resp *kmsg.ElectLeadersResponse) error {
		c.lock()
		defer c.mu.Unlock()
		if resp == nil {
			c.missWrite(nil, errUncleanElection)
		}
		for i := 0; resp != nil && i < len(resp.Topics); i++ {
			t := &resp.Topics[i]
			if slices.ContainsFunc(t.Partitions, func(p kmsg.ElectLeadersResponseTopicPartition) bool {
				return p.ErrorCode == 0 || p.ErrorCode == kerr.RequestTimedOut.Code
			}) {
				c.missWrite(c.topicOf(t.Topic, topicID{}), errUncleanElection)
			}
		}
		return nil
	}, nil
}

var errUncleanElection = errors.New("a client has asked for an unclean election, which may lose records")

func (c *connection) createTopics(req *kmsg.CreateTopicsRequest) (func(*kmsg.CreateTopicsResponse) error, error) {
	if req.ValidateOnly {
		return nil, nil
	}
	creations := newRequest[settings](c, kmsg.CreateTopics, c.lock())
	defer c.mu.Unlock()
	for _, t := range req.Topics {
		s := defaultSettings
		for _, config := range t.Configs {
			s.set(config.Name, config.Value)
		}
		creations.add(address{topic: t.Topic}, nil, s)
	}
	return func(resp *kmsg.CreateTopicsResponse) error {
		now := c.lock()
		defer c.mu.Unlock()
		for i := 0; resp != nil && i < len(resp.Topics); i++ {
			if o := creations.take(address{topic: resp.Topics[i].Topic}); o != nil {
				c.completeCreation(o, &resp.Topics[i], now)
			}
		}
		for o := range creations.rest {
			c.alter(o.partition.topic, o.detail, o.call, now)
			o.complete(now, unknown, nil)
		}
		return nil
	}, nil
}

func (c *connection) completeCreation(o *part[settings], reply *kmsg.CreateTopicsResponseTopic, now int64) {
	t, s := o.partition.topic, o.detail
	if reply.ErrorCode != 0 {
		if !isRefusal(reply.ErrorCode) {
			c.alter(t, s, o.call, now)
		}
		o.refuse(now, reply.ErrorCode)
		return
	}
	c.learnID(t, reply.TopicID)
	c.beginLife(t, now)
	t.exists = o.call > t.deletedAt
	if t.deletions > 0 { // a record of another writer must not change its name with the first recorded write
		for _, p := range t.partitions {
			p.earlier = 0
		}
	}
	for _, config := range reply.Configs {
		s.set(config.Name, config.Value)
	}
	c.beginSettings(t, s, o.call)
	if len(reply.Configs) > 0 {
		t.describedAt = o.call
	}
	o.complete(now, answered, nil)
}

// deletion holds the state of a topic before a request to delete it.
type deletion struct {
	id      topicID
	existed bool
	// answered holds partition.answered.
	answered map[*partition]int64
}

// deletedBy returns the known topics that a request may delete.
func (c *cluster) deletedBy(req *kmsg.DeleteTopicsRequest) (all []*topic) {
	for _, name := range req.TopicNames {
		all = append(all, c.topicOf(name, topicID{}))
	}
	for _, t := range req.Topics {
		if t.Topic != nil || !c.isRetired(t.TopicID) { // the request cannot delete a later topic of that name
			all = append(all, c.topicOf(orEmpty(t.Topic), t.TopicID))
		}
	}
	return slices.DeleteFunc(all, func(t *topic) bool { return t == nil })
}

func (c *connection) deleteTopics(req *kmsg.DeleteTopicsRequest) (func(*kmsg.DeleteTopicsResponse) error, error) {
	deletions := newRequest[deletion](c, kmsg.DeleteTopics, c.lock())
	defer c.mu.Unlock()
	deletions.held = c.held
	for _, t := range c.deletedBy(req) {
		if o := deletions.add(address{topic: t.name}, nil, deletion{t.id, t.exists, map[*partition]int64{}}); o != nil {
			t.deletions, t.deletedAt, t.exists, c.deletedTopic = t.deletions+1, deletions.call, false, true
			for _, p := range t.sortedPartitions() {
				o.detail.answered[p] = p.answered
				c.writeWithheld(p)
			}
		}
	}
	return func(resp *kmsg.DeleteTopicsResponse) error {
		now := c.lock()
		defer c.mu.Unlock()
		for i := 0; resp != nil && i < len(resp.Topics); i++ {
			reply := &resp.Topics[i]
			if t := c.topicOf(orEmpty(reply.Topic), reply.TopicID); t != nil {
				if o := deletions.take(address{topic: t.name}); o != nil {
					c.completeDeletion(o, reply, now)
				}
			}
		}
		deletions.fail(now, 0)
		return nil
	}, nil
}

func (c *connection) completeDeletion(o *part[deletion], reply *kmsg.DeleteTopicsResponseTopic, now int64) {
	switch t := o.partition.topic; reply.ErrorCode {
	case 0:
		t.deletedAt, t.goneAt, t.exists = now, now, false
		for _, p := range t.partitions {
			p.unacknowledged.previous, p.sentToDeleted = p.unacknowledged.next, o.detail.answered[p]
			p.deletedEnd = max(p.end, p.earlier)
		}
		t.goneMillis = time.Now().Add(-time.Duration(now-o.call) * time.Microsecond).UnixMilli()
		c.beginLife(t, now)
		// A request may create the topic again, with the broker's defaults. Until then, a broker may serve the old one.
		t.bornAt, t.describedAt, t.alteredAt = now, 0, 0
		for _, id := range []topicID{o.detail.id, reply.TopicID} {
			if id != (topicID{}) {
				t.retired[id] = true
			}
		}
		o.complete(now, answered, nil)
	case kerr.TopicDeletionDisabled.Code, kerr.TopicAuthorizationFailed.Code:
		t.deletions, t.exists = t.deletions-1, o.detail.existed && t.deletedAt == o.call
		o.refuse(now, reply.ErrorCode)
	case kerr.UnknownTopicOrPartition.Code:
		// A test may begin by deleting its topic, in case that exists. The checker would have to search for whether it did.
		if t.addressed {
			o.refuse(now, reply.ErrorCode)
		} else if !o.partition.hasLeader {
			t.deletions--
		}
	default:
		o.refuse(now, reply.ErrorCode)
	}
}

func (c *cluster) isRetired(id topicID) bool { return c.byID[id] != nil && c.byID[id].retired[id] }

func orEmpty(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
