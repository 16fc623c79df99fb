package sim

import "purgelab/impl/vfs/crashfs"

// A Witness follows the disks of a run. It is called once for each machine, before that is formatted.
type Witness func(c *Cluster, machine int) crashfs.Witness

func (c *Cluster) addWitness(m *machine) {
	if c.o.Witness != nil {
		m.Disk.SetWitness(c.o.Witness(c, m.ID))
	}
}

// Jitter gives the rest of the run another timing of disk work and messages, by skipping n random draws of each.
// The value 0 changes nothing.
func (c *Cluster) Jitter(n int) {
	for range n {
		c.diskRand.Uint64()
		for _, r := range c.Links.rand {
			r.Uint64()
		}
	}
}
