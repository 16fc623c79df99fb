package sim

import (
	"slices"

	"purgelab/impl/meta"
	"purgelab/model/op"
)

// A client recreates a partition through the metadata plane, and that is not an operation
// of the history. Other clients find out from the replies to their requests.

// renew makes a client start to delete and recreate a partition, unless the run has reached the
// limit Options.Recreations. Only one client at a time may recreate a whole topic: a deletion goes
// by the topic's name, so a second client could delete the first one's new topic.
func (c *Clients) renew(cl *client) {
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
func (c *Clients) renewed(cl *client, r meta.Result) {
	if r.Code == op.OK && cl.order.Renew == DeleteAndMake && !cl.deleted {
		cl.deleted = true
		cl.sent, cl.copies = 0, 0
		c.attempt(cl)
		return
	}
	cl.deleted = false
	if r.Code == op.OK {
		c.Effects.Recreated++
		c.shards.list[r.Serial] = shard{r.Partition, r.Incarnation}
		c.shards.lines[r.Serial].First = r.Incarnation
		c.shards.moved(cl.call.Request.Partition, r.Incarnation)
	}
	c.next(cl)
}

// abandon ends a call that was refused because its partition was deleted or runs another
// incarnation. The history records the first outcome that applies:
//   - unknown, if another copy of the request, or a committed purge, may still take effect;
//   - the refusal itself, if the incarnation changed;
//   - no effect, if the partition was deleted.
func (c *Clients) abandon(cl *client, call *Call, reply *op.Reply) {
	c.Effects.Stale++
	o, answer := NoEffect, op.Reply{}
	if i := reply.Position.Incarnation; reply.Code == op.StaleIncarnation {
		if c.learnIncarnation(cl, call.Request.Partition, i) {
			o, answer = Answered, *reply
		} else {
			c.shards.moved(call.Request.Partition, i)
		}
	}
	if r := call.Request; r.Mutates() && r.Kind != op.Register && (cl.copies > 0 || r.Intent != 0) {
		o, answer = Unknown, op.Reply{}
	}
	c.finish(cl, call, o, answer)
}

// renewing reports whether a client is recreating the topic.
func (c *Clients) renewing() bool {
	return slices.ContainsFunc(c.list, func(cl client) bool { return cl.order.Renew != NoRenewal && cl.call != nil })
}

// topicCommand returns the client's next metadata command for deleting and recreating the topic.
func (c *Clients) topicCommand(cl *client) *meta.Request {
	r := &meta.Request{Kind: meta.DeleteTopic, Name: topicName, Session: cl.metaSession, Sequence: cl.metaSequence}
	if cl.deleted {
		// The topic is internal, so the other topics' partitions cannot make it exceed the limit.
		r.Kind, r.Spec = meta.CreateTopic, &meta.TopicSpec{Partitions: c.o.Partitions, Internal: true}
	}
	return r
}

// topicRenewed handles the reply to a command that deletes or recreates the topic. NotFound and
// Mismatch mean that an earlier copy of the command took effect before its session expired.
func (c *Clients) topicRenewed(cl *client, code op.Code) {
	if !cl.deleted || code == op.PolicyViolation {
		cl.deleted, cl.sent, cl.copies = true, 0, 0
		c.attempt(cl)
		return
	}
	cl.deleted = false
	for h := range (len(c.shards.creations) - 1) * c.o.Partitions {
		c.shards.moved(op.Partition(h), c.shards.lines[c.shards.known()[c.shards.list[h].partition]].First)
	}
	c.next(cl)
}

// cachedIncarnation returns the incarnation of partition p that the client last saw.
func (c *Clients) cachedIncarnation(cl *client, p op.Partition) op.Incarnation {
	if i := cl.incarnations[p]; i != 0 {
		return i
	}
	if first := c.shards.lines[p].First; first != 0 {
		return first
	}
	return c.shards.list[p].incarnation
}

// setIncarnation stamps request r with the incarnation that the client last saw, if the run's
// partitions can restart as new incarnations.
func (c *Clients) setIncarnation(cl *client, r *op.Request) {
	if c.o.mayIncarnate() && !c.o.volatile() {
		r.Incarnation = c.cachedIncarnation(cl, r.Partition)
	}
}

// learnIncarnation updates a client that a reply has told of incarnation i: the client switches to
// i and drops its session with partition p. It returns false and changes nothing if i is not an
// incarnation of p, for example because p was deleted and i belongs to its replacement.
func (c *Clients) learnIncarnation(cl *client, p op.Partition, i op.Incarnation) bool {
	if l := &c.shards.lines[p]; l.First == 0 || i < l.First || i > c.shards.list[p].incarnation {
		return false
	}
	cl.incarnations[p], cl.sessions[p], cl.sequence[p] = max(cl.incarnations[p], i), 0, 0
	return true
}
