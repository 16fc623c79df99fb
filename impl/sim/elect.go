package sim

import "purgelab/impl/replica"

// Elect makes each running replica of a machine ask its leader for the leadership.
func (c *Cluster) Elect(id int) {
	if c.machines[id].paused() {
		return
	}
	for p := range c.machines[id].members {
		c.step(id, p, replica.Input{Elect: true})
	}
}
