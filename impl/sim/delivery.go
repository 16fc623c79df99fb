package sim

import (
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/host"
	"purgelab/impl/meta"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// This file connects the machines to the network.

// send shows a replica's message to the watcher, and sends it.
func (c *Cluster) send(h int, m replica.Message) {
	if c.o.Watch != nil {
		if index, ok := host.Acknowledges(m.Raft); ok {
			c.o.Watch.Acknowledged(m.From, op.Partition(h), index+c.machines[m.From].members[h].Shift)
		} else if m.Raft.GetType() == raftpb.MsgVoteResp && !m.Raft.GetReject() {
			c.o.Watch.Voted(m.From, m.Partition, m.Raft.GetTerm())
		}
		if m.Transfer != nil && m.Transfer.Chunk != nil {
			c.o.Watch.Served(c.now/Millisecond, m.From, op.Partition(h), m.Transfer.Chunk.Data)
		}
	}
	c.Links.sendMessage(packet{m, h})
}

func (c *Cluster) deliver(slot int32) {
	p := c.Links.messages.take(slot)
	if !c.machines[p.m.To].up {
		c.Effects.ToDead++
		return
	}
	c.inMessage = p.m
	if h := c.machines[p.m.To].current[p.m.Partition]; h != noShard && !c.shards.superseded(p.shard) && (c.floors == nil || c.floors.admitEntries(h, &c.inMessage)) {
		c.step(p.m.To, h, replica.Input{Message: &c.inMessage})
	}
}

// deliverRequest gives a request to a replica; a dead machine does not answer.
func (c *Cluster) deliverRequest(to int, slot int32) {
	q := c.Links.requests.take(slot)
	if !c.machines[to].up {
		c.Effects.ToDead++
		return
	}
	if !c.o.mayRepeat(q.req, c.now) && !c.Clients.hasClosed(q) {
		c.serve(&c.machines[to], q)
	}
}

// serve delivers a client's request to machine m's replica of the partition. It leaves it to the
// replica to reject a request for the wrong incarnation. If m has no replica of the partition,
// serve replies UnknownPartition or NotReady.
func (c *Cluster) serve(m *machine, q requestPacket) {
	if c.shards.superseded(int(q.req.Partition)) {
		return // the connection did not survive the power loss
	}
	if m.delayedIntents > 0 && q.req.Intent != 0 {
		m.intentDelayed()
		return
	}
	asked := c.shards.list[q.req.Partition]
	if h := m.current[asked.partition]; h != noShard {
		if q.req.Incarnation != 0 {
			asked.incarnation = q.req.Incarnation
		}
		c.inRequest = replica.Request{Token: q.token, Incarnation: asked.incarnation, Op: q.req}
		if r := m.members[h].Replica; c.o.Audit != nil && r != nil {
			c.o.Audit.Delivered(m.ID, op.Partition(h), &c.inRequest, r)
		}
		c.step(m.ID, h, replica.Input{Request: &c.inRequest})
		return
	}
	code := op.NotReady
	if m.tombs[asked.partition] >= asked.incarnation {
		code = op.UnknownPartition
	}
	c.Links.sendAnswer(m.ID, answerPacket{q.token, op.Reply{Code: code}, 0})
}

func (c *Cluster) deliverMeta(slot int32) {
	x := c.Links.metaMessages.take(slot)
	if !c.machines[x.To].up {
		c.Effects.ToDead++
		return
	}
	c.stepMeta(x.To, meta.Input{Message: &x})
}

// deliverCommand gives a command to a metadata replica.
func (c *Cluster) deliverCommand(to int, slot int32) {
	q := c.Links.asks.take(slot)
	if !c.machines[to].up {
		c.Effects.ToDead++
		return
	}
	c.stepMeta(to, meta.Input{Call: &meta.Call{Token: q.token, Request: q.req}})
}
