package sim

import "purgelab/model/op"

// ReplySink is an Options.Sink that also takes the replies to writes.
type ReplySink interface{ Replied(Reply) }

// Reply is the reply to a client's write, as a machine sends it.
type Reply struct {
	Time    int64 // in milliseconds
	Replica int
	Request *op.Request
	Reply   op.Reply
	Op      op.Number // as the replica names it, or 0
	Promise bool      // the metadata plane has accepted a purge
}

// noteReply passes on a reply, if its request is a write.
func (c *Clients) noteReply(r Reply) {
	sink, wanted := c.o.Sink.(ReplySink)
	if wanted && r.Request.Mutates() {
		r.Time = c.now / Millisecond
		sink.Replied(r)
	}
}
