package sim

import (
	"slices"

	"purgelab/impl/meta"
	"purgelab/model/op"
)

// With Options.Topics, a recreation deletes the run's topic and creates it again, as a server does.
// The plane then gives the topic and its partitions new numbers. The machines still number partitions
// by their index in the topic, so late messages for a deleted partition reach its successor. This
// file translates between the two numberings. The nth creation's first shard is n*Options.Partitions.

const topicName = "run"

// creation holds the IDs that the metadata plane assigned to the simulated topic and to its first
// partition. The topic gets new IDs each time that it is recreated.
type creation struct {
	topic meta.Topic
	first op.Partition
}

// topicOf returns the ID, in the cluster metadata, of the topic that partition h belongs to. h is
// an index in c.shards.
func (c *Cluster) topicOf(h int) meta.Topic {
	if !c.o.Topics {
		return topic
	}
	return c.creations[h/c.o.Partitions].topic
}

// planeID returns the metadata plane's number for the simulator's partition h.
func (c *Cluster) planeID(h int) op.Partition {
	if n := h / c.o.Partitions; c.o.Topics && n < len(c.creations) {
		return c.creations[n].first + c.shards[h].partition
	}
	return c.shards[h].partition
}

// shardWithID converts the metadata plane's ID of a partition to the number under which the
// simulator tracks it. It returns false if no machine runs that partition.
func (c *Cluster) shardWithID(id op.Partition, serial meta.Serial) (int, bool) {
	if !c.o.Topics {
		return int(serial), true
	}
	for n, x := range c.creations {
		if id >= x.first && int(id-x.first) < c.o.Partitions {
			return n*c.o.Partitions + int(id-x.first), true
		}
	}
	return 0, false
}

// planned looks up a partition of the simulated topic in the metadata state s, by its index in the
// topic. Two fields of the result are translated for the simulator: ID is the index in the topic,
// and Serial is the index in c.shards.
func (c *Cluster) planned(s *meta.State, index op.Partition) *meta.Partition {
	if !c.o.Topics {
		return s.Partition(index)
	}
	n := len(c.creations) - 1
	for n > 0 && c.creations[n].first >= s.NextPartition() {
		n--
	}
	h := n*c.o.Partitions + int(index)
	p := meta.Partition{Deleted: true, First: c.lines[h].First, Incarnation: c.shards[h].incarnation}
	if found := s.Partition(c.planeID(h)); found != nil {
		p = *found
	}
	p.ID, p.Serial = index, meta.Serial(h)
	return &p
}

// byIndex translates the partition IDs in the results of a metadata command. The metadata plane
// uses IDs that are unique across all topics. The returned results use indexes within the topic.
func (c *Cluster) byIndex(results []meta.Result) []meta.Result {
	if !c.o.Topics {
		return results
	}
	results = slices.Clone(results)
	for i := range results {
		if h, ok := c.shardWithID(results[i].Partition, 0); ok {
			results[i].Partition = c.shards[h].partition
		}
	}
	return results
}

// topicCreated registers the partitions of a recreated topic with the simulator, when the first
// metadata replica applies the creation.
func (c *Cluster) topicCreated(results []meta.Result, s *meta.State) {
	n, first := len(c.creations), s.Partition(results[0].Partition)
	if first == nil || first.ID <= c.creations[n-1].first || n > c.o.Recreations {
		return
	}
	c.creations = append(c.creations, creation{first.Topic, first.ID})
	c.Effects.Recreated += len(results)
	for i, r := range results {
		h := n*c.o.Partitions + i
		c.shards[h], c.lines[h].First = shard{op.Partition(i), r.Incarnation}, r.Incarnation
	}
}

// renewing reports whether a client is recreating the topic.
func (c *Cluster) renewing() bool {
	return slices.ContainsFunc(c.clients, func(cl client) bool { return cl.order.Renew != NoRenewal && cl.call != nil })
}

// topicCommand returns the client's next metadata command for deleting and recreating the topic.
func (c *Cluster) topicCommand(cl *client) *meta.Request {
	r := &meta.Request{Kind: meta.DeleteTopic, Name: topicName, Session: cl.metaSession, Sequence: cl.metaSequence}
	if cl.deleted {
		// The topic is internal, so the other topics' partitions cannot make it exceed the limit.
		r.Kind, r.Spec = meta.CreateTopic, &meta.TopicSpec{Partitions: c.o.Partitions, Internal: true}
	}
	return r
}

// topicRenewed handles the reply to a command that deletes or recreates the topic. NotFound and
// Mismatch mean that an earlier copy of the command took effect before its session expired.
func (c *Cluster) topicRenewed(cl *client, code op.Code) {
	if !cl.deleted || code == op.PolicyViolation {
		cl.deleted, cl.sent, cl.copies = true, 0, 0
		c.attempt(cl)
		return
	}
	cl.deleted = false
	for h := range (len(c.creations) - 1) * c.o.Partitions {
		c.moved(op.Partition(h), c.lines[c.Latest(int(c.shards[h].partition))].First)
	}
	c.next(cl)
}
