package sim

import (
	"purgelab/impl/meta"
	"purgelab/model/op"
)

// A client recreates a partition through the metadata plane, and that is not an operation
// of the history. Other clients find out from the replies to their requests.

// renew makes a client start to delete and recreate a partition, unless the run has reached the
// limit Options.Recreations. Only one client at a time may recreate a whole topic: a deletion goes
// by the topic's name, so a second client could delete the first one's new topic.
func (c *Cluster) renew(cl *client) {
	if c.renewals == c.o.Recreations || c.o.Topics && c.renewing() {
		c.next(cl)
		return
	}
	c.renewals++
	cl.call = &Call{Client: cl.id, Process: cl.process, Request: &op.Request{Partition: cl.order.Request.Partition}}
	cl.order.Patience = 0
	cl.began, cl.sent, cl.copies = c.now, 0, 0
	cl.epoch++
	c.attempt(cl)
}

// renewal returns the next metadata command needed to delete and recreate a partition.
func (cl *client) renewal() meta.Kind {
	switch {
	case cl.order.Renew == Recreate:
		return meta.RecreatePartition
	case cl.deleted:
		return meta.CreatePartition
	}
	return meta.DeletePartition
}

// renewed handles the reply to a client's command to delete or recreate a partition. The command
// fails if another client has deleted or recreated the partition first.
func (c *Cluster) renewed(cl *client, r meta.Result) {
	if r.Code == op.OK && cl.order.Renew == DeleteAndMake && !cl.deleted {
		cl.deleted = true
		cl.sent, cl.copies = 0, 0
		c.attempt(cl)
		return
	}
	cl.deleted = false
	if r.Code == op.OK {
		c.Effects.Recreated++
		c.shards[r.Serial] = shard{r.Partition, r.Incarnation}
		c.lines[r.Serial].First = r.Incarnation
		c.moved(cl.call.Request.Partition, r.Incarnation)
	}
	c.next(cl)
}

// moved tells the workload that a partition was deleted and recreated. The simulator tracks the new
// partition under a new index, which moved looks up by the given incarnation. It passes the old and
// the new index to the workload, or does nothing if it finds no new one.
func (c *Cluster) moved(from op.Partition, incarnation op.Incarnation) {
	s, ok := c.script.(Mover)
	if !ok || incarnation == 0 {
		return
	}
	for h, at := range c.shards {
		if first := c.lines[h].First; first > 0 && at.partition == c.shards[from].partition && first <= incarnation && incarnation <= at.incarnation && op.Partition(h) != from {
			s.Moved(from, op.Partition(h), incarnation)
		}
	}
}

// movedAway reports whether request r was refused because its target is gone: the partition was
// deleted, or runs a different incarnation. A refusal that only concerns an offset from an earlier
// incarnation does not count.
func (c *Cluster) movedAway(r *op.Request, reply *op.Reply) bool {
	means := r.Incarnation
	if means == 0 {
		means = c.shards[r.Partition].incarnation
	}
	return reply.Code == op.UnknownPartition || reply.Code == op.StaleIncarnation && reply.Position.Incarnation != means
}

// abandon ends a call that was refused because its partition was deleted or runs another
// incarnation. The history records the first outcome that applies:
//   - unknown, if another copy of the request, or a committed purge, may still take effect;
//   - the refusal itself, if the incarnation changed;
//   - no effect, if the partition was deleted.
func (c *Cluster) abandon(cl *client, call *Call, reply *op.Reply) {
	c.Effects.Stale++
	o, answer := NoEffect, op.Reply{}
	if i := reply.Position.Incarnation; reply.Code == op.StaleIncarnation {
		if c.learnIncarnation(cl, call.Request.Partition, i) {
			o, answer = Answered, *reply
		} else {
			c.moved(call.Request.Partition, i)
		}
	}
	if r := call.Request; r.Mutates() && r.Kind != op.Register && (cl.copies > 0 || r.Intent != 0) {
		o, answer = Unknown, op.Reply{}
	}
	c.finish(cl, call, o, answer)
}

// known returns, for each partition of the topic, the index of its newest entry in c.shards. A
// partition gets a new entry whenever it is recreated.
func (c *Cluster) known() []int {
	latest := make([]int, c.o.Partitions)
	for h, s := range c.shards {
		if s.incarnation > 0 {
			latest[s.partition] = h
		}
	}
	return latest
}

// Latest returns the simulator's latest number for partition p of the topic. The simulator gives a
// partition a new number whenever it is recreated.
func (c *Cluster) Latest(p int) int { return c.known()[p] }
