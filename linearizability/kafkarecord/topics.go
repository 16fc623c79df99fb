package kafkarecord

import (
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

func (c *connection) createTopics(req *kmsg.CreateTopicsRequest) (func(*kmsg.CreateTopicsResponse) error, error) {
	if req.ValidateOnly {
		return nil, nil
	}
	creations := newRequest[[]kmsg.CreateTopicsRequestTopicConfig](c, kmsg.CreateTopics, c.lock())
	defer c.mu.Unlock()
	for _, t := range req.Topics {
		if o := creations.add(address{topic: t.Topic}, nil, t.Configs); o != nil {
			for _, config := range t.Configs { // the topic may serve requests before the reply
				o.partition.topic.setRemovals(config.Name, config.Value)
			}
		}
	}
	return func(resp *kmsg.CreateTopicsResponse) error {
		now := c.lock()
		defer c.mu.Unlock()
		for i := 0; resp != nil && i < len(resp.Topics); i++ {
			if o := creations.take(address{topic: resp.Topics[i].Topic}); o != nil {
				c.completeCreation(o, &resp.Topics[i], now)
			}
		}
		creations.fail(now, 0)
		return nil
	}, nil
}

func (c *connection) completeCreation(o *part[[]kmsg.CreateTopicsRequestTopicConfig], reply *kmsg.CreateTopicsResponseTopic, now int64) {
	if reply.ErrorCode != 0 {
		o.refuse(now, reply.ErrorCode)
		return
	}
	t := o.partition.topic
	c.learnID(t, reply.TopicID)
	c.beginLife(t, now)
	t.exists, t.appendTime = o.call > t.deletedAt, false
	for _, config := range o.detail {
		t.set(config.Name, config.Value)
	}
	for _, config := range reply.Configs {
		t.set(config.Name, config.Value)
	}
	o.complete(now, answered, nil)
}

// deletion holds the state of a topic before a request to delete it.
type deletion struct {
	id      topicID
	existed bool
}

func (c *connection) deleteTopics(req *kmsg.DeleteTopicsRequest) (func(*kmsg.DeleteTopicsResponse) error, error) {
	deletions := newRequest[deletion](c, kmsg.DeleteTopics, c.lock())
	defer c.mu.Unlock()
	add := func(t *topic) {
		if t == nil {
			c.omit(unknownPartitions)
		} else if deletions.add(address{topic: t.name}, nil, deletion{t.id, t.exists}) != nil {
			t.deletions, t.deletedAt, t.exists = t.deletions+1, deletions.call, false
			for _, p := range t.sortedPartitions() {
				c.writeWithheld(p)
			}
		}
	}
	for _, name := range req.TopicNames {
		add(c.topicOf(name, topicID{}))
	}
	for _, t := range req.Topics {
		if t.Topic != nil || !c.isRetired(t.TopicID) { // the request cannot delete a later topic of that name
			add(c.topicOf(orEmpty(t.Topic), t.TopicID))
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
		t.deletedAt, t.exists = now, false
		for _, p := range t.partitions {
			p.unacknowledged.previous = p.unacknowledged.next
		}
		c.beginLife(t, now)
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
