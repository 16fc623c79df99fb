package sim

import "purgelab/model/op"

// This file has what the driver of a run may ask of the clients.

// Idle reports whether every client has finished.
func (c *Clients) Idle() bool {
	for i := range c.list {
		if c.list[i].state != finished {
			return false
		}
	}
	return true
}

// Resume makes clients that had finished ask the script for more operations.
func (c *Clients) Resume() {
	for i := range c.list {
		if c.list[i].state == finished {
			c.next(&c.list[i])
		}
	}
}

// GiveUp makes clients abandon all their open calls to partition p. That includes calls to the deleted
// partitions of the same name, because the replicas of p would have to refuse them.
func (c *Clients) GiveUp(p int) {
	needsP := func(h op.Partition) bool {
		return int(h) <= p && c.shards.list[h].partition == c.shards.list[p].partition
	}
	for i := range c.list {
		cl := &c.list[i]
		switch cl.state {
		case asking, waiting, pausing:
			// A recreation waits for the metadata plane, not for the partition.
			if call := cl.current(); call != nil && needsP(call.Request.Partition) && cl.order.Renew == NoRenewal {
				c.giveUp(cl)
			}
		}
	}
}

// LongestWait returns the age of the oldest call that has no reply, in microseconds.
func (c *Clients) LongestWait() int64 {
	if cl := c.longestWaiting(); cl != nil {
		return c.now - cl.began
	}
	return 0
}

func (c *Clients) longestWaiting() (cl *client) {
	for i := range c.list {
		if x := &c.list[i]; x.state != finished && x.current() != nil && (cl == nil || x.began < cl.began) {
			cl = x
		}
	}
	return cl
}

// lowerAsked is called when a new incarnation of shard h keeps only the ops up to last. A call that is still in
// progress cannot be required to see those that were lost.
func (c *Clients) lowerAsked(h int, last op.Number) {
	for i := range c.list {
		if call := c.list[i].call; call != nil && int(call.Request.Partition) == h {
			call.Asked = min(call.Asked, last)
		}
	}
}
