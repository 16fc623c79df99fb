package scenario

import (
	"purgelab/impl/host"
	"purgelab/impl/replica"
)

// drain runs the cluster without advancing time, until done returns true or it is idle.
func (c *cluster) drain(done func() bool) bool {
	reached, err := c.Drain(drainLimit, done)
	c.livelock = c.livelock || err != nil // the steps themselves return no errors
	return reached
}

func never() bool { return false }

// until runs the simulated cluster for at most the given number of clock ticks. It stops as soon as
// done() returns true, and reports whether that happened.
func (c *cluster) until(ticks int, done func() bool) bool {
	for range ticks {
		if c.drain(done) {
			return true
		}
		if c.livelock {
			return false
		}
		c.now += tickMillis
		for _, w := range c.all {
			for _, n := range w.nodes[1:] {
				w.step(n, replica.Input{Tick: true})
				if c.drain(done) {
					return true
				}
			}
			w.resend()
		}
		if c.Plane != nil {
			c.tickPlane()
			if c.drain(done) {
				return true
			}
		}
	}
	return done()
}

// settle advances time until every replica has learned what is committed.
func (c *cluster) settle() { c.until(restTicks, never) }

// elect tries to make a replica the leader, and returns the name of the resulting leader. The old
// leader gets no ticks, so it sends no heartbeats. The other followers get enough ticks to consider
// the old leader gone, but too few to campaign themselves.
func (w *partition) elect(id int) string {
	old := w.Leader()
	if old == id {
		return "r" + string(rune('0'+id))
	}
	won := func() bool { return w.Leader() == id }
	for tick := range 4 * host.ElectionTicks {
		w.now += tickMillis
		w.step(w.nodes[id], replica.Input{Tick: true})
		if w.drain(won) {
			break
		}
		for _, n := range w.nodes[1:] {
			if n.ID == id || n.ID == old || tick >= host.ElectionTicks {
				continue
			}
			w.step(n, replica.Input{Tick: true})
			if w.drain(won) {
				break
			}
		}
	}
	if l := w.Leader(); l != 0 {
		return "r" + string(rune('0'+l))
	}
	return "nobody"
}
