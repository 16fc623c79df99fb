package sim

import "purgelab/model/op"

// sendWithoutAck sends a request once and does not wait for the reply. The request has no
// sequence number, so the network must not duplicate it.
func (c *Clients) sendWithoutAck(cl *client) {
	r := cl.order.Request
	c.setIncarnation(cl, r)
	cl.call = &Call{Client: cl.id, Process: cl.process, Request: r, Asked: c.shards.committed[r.Partition]}
	c.newToken(cl)
	c.script.Invoked(c.now, cl.call)
	to := cl.leader[r.Partition]
	if to == 0 {
		to = 1 + cl.rand.IntN(c.o.Replicas)
	}
	c.links.sendRequest(to, requestPacket{cl.token, r}, false)
	c.Effects.Unacknowledged++
	c.finish(cl, cl.call, Unknown, op.Reply{})
}
