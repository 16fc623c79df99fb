package invariant

import (
	"slices"

	"purgelab/impl/meta"
	"purgelab/model/op"
)

// Planned checks the metadata plane's reply to a command, given the plane's state s after the
// command. A retry must get the original reply. A purge of a whole topic must succeed for the
// partitions that exist, even if another partition has been deleted.
func (c *Checker) Planned(at int64, token uint64, reply *meta.Reply, s *meta.State) {
	if reply.Code != op.OK || len(reply.Results) == 0 {
		return
	}
	c.now = at
	for _, r := range reply.Results {
		c.recordIntent(token, r)
	}
	first, again := c.planned[token]
	if !again {
		c.planned[token] = slices.Clone(reply.Results)
	} else if !slices.Equal(first, reply.Results) {
		c.report(c.parts[reply.Results[0].Partition], wholeCluster, "RetryIdempotent", "plane-retry-differs",
			"the metadata plane answered a command with %v and its retry with %v", expected(first), actual(reply.Results))
	}
	if len(reply.Results) == 1 {
		return
	}
	for _, r := range reply.Results {
		// A partition in its first incarnation has never been deleted.
		refused := r.Code == op.UnknownPartition || r.Code == op.StaleIncarnation
		if p := s.Partition(r.Partition); refused && p != nil && !p.Deleted && p.Incarnation == 1 {
			c.report(c.parts[r.Partition], wholeCluster, "SiblingsIndependent", "topic-purge-refused",
				"a topic purge was refused for this partition, although it exists: %v", reply.Results)
		}
	}
}

// intent identifies a purge request that the cluster's metadata group has acknowledged.
type intent struct {
	partition   op.Partition
	incarnation op.Incarnation
	generation  op.Generation
}

// recordIntent records the reply to a purge command, and checks that no other command was assigned
// the same purge generation.
func (c *Checker) recordIntent(token uint64, r meta.Result) {
	if r.Code != op.OK {
		return
	}
	last := c.last[r.Partition]
	if r.Incarnation > last.incarnation {
		last = intent{incarnation: r.Incarnation}
	}
	if r.Incarnation == last.incarnation {
		last.generation = max(last.generation, r.Generation)
	}
	c.last[r.Partition] = last
	if r.Generation == 0 {
		return
	}
	in := intent{r.Partition, r.Incarnation, r.Generation}
	if by, again := c.intents[in]; again && by != token {
		c.report(c.parts[r.Partition], wholeCluster, "AckDurable", "plane-reuses-intent",
			"the metadata plane assigned purge intent %d of incarnation %d to two commands, so it lost the first", r.Generation, r.Incarnation)
	}
	c.intents[in] = token
}

// Promised checks that the metadata group, once idle, still has every purge request and partition
// incarnation that it acknowledged.
func (c *Checker) Promised(at int64, s *meta.State) {
	c.now = at
	s.Each(func(p *meta.Partition) {
		last := c.last[p.ID]
		if p.Incarnation < last.incarnation || p.Incarnation == last.incarnation && !p.Deleted && p.Highest() < last.generation {
			c.report(c.parts[p.ID], wholeCluster, "AckDurable", "plane-loses-intent",
				"the metadata plane acknowledged incarnation %d and purge intent %d, but now has incarnation %d and intent %d", last.incarnation, expected(last.generation), p.Incarnation, actual(p.Highest()))
		}
	})
}
