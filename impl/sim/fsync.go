package sim

import (
	"purgelab/impl/host"
	"purgelab/impl/replica"
	"purgelab/impl/vfs"
)

// syncBeside simulates an fsync that runs in the background while the replica keeps working
// (Options.SyncBeside). The data becomes durable only after the simulated disk latency.
func (c *Cluster) syncBeside(m *machine, h int, fsync func() error) {
	s := &m.members[h]
	member := s.Replica
	s.syncing = member
	c.afterOn(m, c.diskDelay(true), func() {
		if s.Replica == member {
			s.syncing = nil
			c.step(m.ID, h, replica.Input{Sync: &replica.SyncResult{Err: fsync()}})
		}
	})
}

// buffered wraps the file system of m's replica h, so that appends to segment files and bookmark logs are buffered in
// process memory, as they are in the real server. It returns fs itself if Options.WriteBuffer is 0.
func (c *Cluster) buffered(m *machine, h int, fs vfs.FS) vfs.FS {
	if c.o.WriteBuffer == 0 {
		return fs
	}
	buffers := host.Buffered(fs, c.o.WriteBuffer)
	if w, ok := m.Disk.Witness().(BufferWitness); ok {
		buffers.SetWitnesses(w.Buffers(m.Disk, h))
	}
	return buffers
}
