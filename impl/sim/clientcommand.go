package sim

import (
	"purgelab/impl/meta"
	"purgelab/model/op"
)

// A client asks the metadata plane for the intent of a purge, and for the recreation of a partition.

// sendCommand sends or resends a client's command to the metadata plane. A client without a session
// there registers first.
func (c *Clients) sendCommand(cl *client) {
	if cl.metaSession == 0 {
		// A registration is not idempotent. If an earlier one took effect, its session
		// stays unused.
		c.newToken(cl)
		cl.asked = &meta.Request{Kind: meta.Register}
	} else if cl.asked == nil {
		c.newToken(cl)
		cl.metaSequence++
		r := cl.call.Request
		cl.asked = &meta.Request{
			Kind: meta.PurgePartition, Topic: c.shards.topicOf(int(r.Partition)), Partition: c.shards.planeID(int(r.Partition)), Incarnation: c.cachedIncarnation(cl, r.Partition),
			Session: cl.metaSession, Sequence: cl.metaSequence, Expected: r.Expected,
		}
		switch {
		case cl.siblings != nil:
			cl.asked.Kind, cl.asked.Incarnation = meta.PurgeTopic, 0
			for _, call := range append(cl.siblings, cl.call) {
				h := call.Request.Partition
				cl.asked.Believed = append(cl.asked.Believed, meta.Belief{Partition: c.shards.planeID(int(h)), Incarnation: c.cachedIncarnation(cl, h)})
			}
		case cl.order.Renew != NoRenewal && c.o.Topics:
			cl.asked = c.topicCommand(cl)
		case cl.order.Renew != NoRenewal:
			cl.asked.Kind = cl.renewal()
			if cl.asked.Kind == meta.CreatePartition {
				cl.asked.Incarnation = 0
			}
		}
		for _, call := range append(cl.siblings, cl.call) {
			call.MetaSession, call.MetaSequence = cl.metaSession, cl.metaSequence
		}
	}
	if cl.metaLeader == 0 {
		cl.metaLeader = 1 + cl.rand.IntN(c.o.Replicas)
	}
	cl.state = asking
	cl.sent++
	numbered := cl.asked.Kind != meta.Register
	copies := c.links.sendCommand(cl.metaLeader, metaRequest{cl.token, cl.asked}, numbered)
	if numbered {
		cl.copies += copies
	}
	c.startTimer(cl)
}

// deliverMetaReply handles a reply of the metadata plane: the client continues or retries.
func (c *Clients) deliverMetaReply(id int, g metaReply) {
	cl := &c.list[id]
	if g.token != cl.token || cl.asked == nil {
		return // the reply to an earlier command
	}
	if g.reply.Code.Retriable() {
		if cl.asked.Kind != meta.Register {
			cl.copies--
		}
		if cl.state != asking {
			return // the refusal of another copy was already handled
		}
		pause := retryPause
		if g.reply.Code == op.NotLeader {
			c.otherMeta(cl, g.leader)
			if g.leader == 0 {
				pause = electionPause
			}
		}
		cl.state = pausing
		c.schedule(pause+cl.rand.Int64N(pause), event{kind: evWake, who: uint16(id), epoch: cl.epoch})
		return
	}
	registered := cl.asked.Kind == meta.Register
	cl.asked = nil
	cl.epoch++ // cancels a pending pause
	if registered {
		cl.metaSession, cl.metaSequence = g.reply.Session, 0
		cl.sent = 0
		c.attempt(cl)
		return
	}
	if c.o.Topics && cl.order.Renew != NoRenewal && g.reply.Code != op.SessionExpired {
		c.topicRenewed(cl, g.reply.Code)
		return
	}
	if g.reply.Code != op.OK {
		// The session expired, possibly after an earlier copy was executed.
		cl.metaSession = 0
		if cl.order.Renew != NoRenewal {
			// A retry is safe: the command names the incarnation, or is the only recreation.
			c.attempt(cl)
			return
		}
		o := NoEffect
		if cl.sent > 1 || cl.copies > 1 {
			o = Unknown
		}
		c.finish(cl, cl.call, o, op.Reply{})
		return
	}
	if cl.order.Renew != NoRenewal {
		c.renewed(cl, g.reply.Results[0])
		return
	}
	for _, s := range cl.siblings {
		c.accept(cl, s, g.reply.Results)
	}
	siblings := cl.siblings
	cl.siblings = nil
	accepted := c.shards.resultOf(g.reply.Results, cl.call.Request.Partition)
	switch {
	case accepted.Code != op.OK: // the partition does not exist
		if !c.learnIncarnation(cl, cl.call.Request.Partition, accepted.Incarnation) {
			c.shards.moved(cl.call.Request.Partition, accepted.Incarnation)
		}
		c.finish(cl, cl.call, NoEffect, op.Reply{})
	case cl.order.Accepted || siblings != nil:
		cl.call.Request.Intent = accepted.Generation
		reply := promise(accepted)
		if cl.order.Accepted {
			c.noteReply(Reply{Replica: max(cl.metaLeader, 1), Request: cl.call.Request, Reply: reply, Promise: true})
		}
		c.finish(cl, cl.call, Accepted, reply)
	default:
		cl.call.Request.Intent = accepted.Generation
		cl.sent, cl.copies = 0, 0
		c.attempt(cl)
	}
}

// invokeSiblings records that a client's purge of a whole topic also purges the topic's other
// partitions. The history needs one operation per partition. These operations are concurrent, and a
// process has only one operation in progress, so each gets a new process ID.
func (c *Clients) invokeSiblings(cl *client) {
	cl.siblings = []*Call{}
	for _, p := range c.shards.known() {
		if c.shards.list[p].partition == c.shards.list[cl.call.Request.Partition].partition {
			continue
		}
		s := &Call{
			Client: cl.id, Process: c.processes, Sibling: true, Asked: c.shards.committed[p],
			Request: &op.Request{Kind: op.Purge, Partition: op.Partition(p)},
		}
		c.processes++
		c.setIncarnation(cl, s.Request)
		cl.siblings = append(cl.siblings, s)
		c.script.Invoked(c.now, s)
	}
}

// accept completes a client's purge of one partition as soon as the metadata plane replies, without
// waiting for the partition to apply the purge. If the reply says that the purge request is
// committed, the history records it as accepted. Otherwise it records that it had no effect.
func (c *Clients) accept(cl *client, call *Call, results []meta.Result) {
	r := c.shards.resultOf(results, call.Request.Partition)
	if r.Code != op.OK {
		c.learnIncarnation(cl, call.Request.Partition, r.Incarnation)
		c.script.Returned(c.now, call, NoEffect, op.Reply{})
		return
	}
	call.Request.Intent = r.Generation
	c.script.Returned(c.now, call, Accepted, promise(r))
}

// otherMeta chooses the next metadata replica to ask: the hinted one, or a random other.
func (c *Clients) otherMeta(cl *client, hint int) {
	switch {
	case hint != 0 && hint != cl.metaLeader:
		cl.metaLeader = hint
	case c.o.Replicas > 1:
		n := 1 + cl.rand.IntN(c.o.Replicas-1)
		if n >= cl.metaLeader {
			n++
		}
		cl.metaLeader = n
	}
}

// promise predicts a partition's reply to a purge that is committed but may not be applied yet. r is the
// metadata plane's result for that purge. The reply names the generation that the purge starts.
func promise(r meta.Result) op.Reply {
	return op.Reply{Position: op.Position{Incarnation: r.Incarnation, Generation: r.Generation}}
}
