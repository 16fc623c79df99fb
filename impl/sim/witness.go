package sim

import (
	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/gatherfs"
)

// A Witness follows the disks of a run. It is called once for each machine, before that is formatted.
type Witness func(c *Cluster, machine int) crashfs.Witness

// A BufferWitness is the witness of a disk that also follows the write buffers above it.
type BufferWitness interface {
	// Buffers is called whenever the replica of a partition boots. The result gives a witness to each of its buffered files.
	Buffers(below *crashfs.Disk, partition int) func(path string) gatherfs.Witness
}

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
