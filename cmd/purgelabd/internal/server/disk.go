package server

import (
	"sync"

	"purgelab/impl/replica"
	"purgelab/impl/storage/engine"
	"purgelab/impl/vfs"
)

// wrapDisk wraps a file system of the data directory so that it can use the space that the node
// reserves for a full disk.
func (b *Broker) wrapDisk(fs vfs.FS) vfs.FS {
	if fs = b.reserve.Wrap(fs); b.cfg.WrapDisk != nil {
		fs = b.cfg.WrapDisk(fs)
	}
	return fs
}

// space reports the disk space available to the partition's replica; it implements
// replica.Config.Space. The node keeps some space in reserve for when the disk is full. An internal
// topic, such as that of committed offsets, may use a quarter of it, so that consumer groups keep
// working. For other topics, a full database counts as a full disk.
func (p *partition) space() replica.Space {
	s := p.b.reserve.Space()
	if p.topic.internal {
		s.Spare, s.Reserve = s.Spare+s.Reserve/4, s.Reserve-s.Reserve/4
	} else if p.b.overflow != nil && p.b.overflow.Full() {
		s.Spare = min(s.Spare, -1)
	}
	return s
}

// deletions is the progress of removing the directories and logs of deleted topics.
type deletions struct {
	mu     sync.Mutex
	status engine.Removal
}

func (d *deletions) setBytes(bytes int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.status.Bytes = bytes
}

// attempted records the result of one attempt to remove the data of a deleted topic.
func (d *deletions) attempted(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.status.Err = err; err != nil {
		d.status.Failures++
	}
}

// total returns the combined status of the background deletion of obsolete data. It covers the data
// of deleted topics, and purged or deleted messages in the given topics.
func (d *deletions) total(topics []Topic) engine.Removal {
	d.mu.Lock()
	defer d.mu.Unlock()
	sum := d.status
	for _, t := range topics {
		for _, p := range t.Partitions {
			sum = sum.Add(p.Removal)
		}
	}
	return sum
}
