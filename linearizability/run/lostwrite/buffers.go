package lostwrite

import (
	"bytes"
	"slices"

	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/gatherfs"
)

// A buffered append can be lost in two ways. If it was flushed, the disk drops it as a part of that flush, and the report
// names the append in place of the flush. Otherwise it is lost with its process, and never reaches the disk. That counts as a
// loss of its own, which precedes the power loss if there is one. An experiment spares such an append by writing it to the disk.

// A buffer is the witness of one open file's write buffer.
type buffer struct {
	disk      *disk
	partition int
	path      string
	inode     uint64
	held      []heldWrite
}

// A heldWrite is an append that is only in a buffer.
type heldWrite struct {
	call   *call
	data   []byte
	offset int64
}

// Buffers implements sim.BufferWitness.
func (d *disk) Buffers(below *crashfs.Disk, partition int) func(path string) gatherfs.Witness {
	// The replica that ran before may have stopped while its machine stayed up.
	d.buffers = slices.DeleteFunc(d.buffers, func(b *buffer) bool { return b.partition == partition })
	return func(path string) gatherfs.Witness {
		inode, _ := below.Inode(path) // the file has just been opened
		return &buffer{disk: d, partition: partition, path: path, inode: inode}
	}
}

// Buffered implements gatherfs.Witness.
func (b *buffer) Buffered(label vfs.Label, p []byte, off int64) {
	if len(p) == 0 {
		return
	}
	if len(b.held) == 0 {
		b.disk.buffers = append(b.disk.buffers, b)
	}
	c := b.disk.newCall(crashfs.Call{Label: label, Op: "write", Path: b.path, Offset: off, Bytes: len(p)})
	c.buffered = true
	b.held = append(b.held, heldWrite{c, bytes.Clone(p), off})
}

// Flushed implements gatherfs.Witness.
func (b *buffer) Flushed() {
	b.held = nil
	b.disk.buffers = slices.DeleteFunc(b.disk.buffers, func(other *buffer) bool { return other == b })
}

// flushedBy returns the buffered appends that a call of the disk writes out. It empties their buffer at once, because the
// machine may crash before the call returns.
func (d *disk) flushedBy(made crashfs.Call) (appends []*call) {
	i := slices.IndexFunc(d.buffers, func(b *buffer) bool { return b.path == made.Path && b.held[0].offset == made.Offset })
	if made.Op != "write" || i < 0 {
		return nil
	}
	for _, w := range d.buffers[i].held {
		appends = append(appends, w.call)
	}
	d.buffers[i].Flushed()
	return appends
}

// loseBuffers drops what the buffers hold, except for the appends that the experiment spares, which it writes to the disk.
func (d *disk) loseBuffers(below *crashfs.Disk) {
	buffers := d.buffers
	if len(buffers) == 0 {
		return
	}
	d.buffers = nil
	l := d.beginLoss(crashfs.Exit)
	for _, b := range buffers {
		for _, w := range b.held {
			switch {
			case d.experiment != nil && w.call.Survives(w.offset, false):
				below.WriteInode(b.inode, w.data, w.offset, w.call)
			case l != nil:
				l.dropWhole(w, b)
			}
		}
	}
}

// dropWhole records a buffered append as a write of which nothing has survived.
func (l *loss) dropWhole(w heldWrite, b *buffer) {
	change := crashfs.Change{Path: b.path, Offset: w.offset, End: w.offset + int64(len(w.data))}
	l.unsynced[w.call] = []crashfs.Unsynced{{Change: change, Inode: b.inode, Length: w.offset}}
	l.dropped[w.call] = []int64{crashfs.Metadata}
	for at := change.Offset; at < change.End; at += crashfs.Sector - at%crashfs.Sector {
		l.dropped[w.call] = append(l.dropped[w.call], at)
	}
}

// author returns the call that has made the change which l drops of c. If c has flushed a buffer, that is the first of
// its appends that loses bytes.
func (l *loss) author(c *call) *call {
	if len(c.flushes) == 0 {
		return c
	}
	first := slices.Min(l.dropped[c]) // Metadata sorts first, and the lost length cuts off every append
	i := slices.IndexFunc(c.flushes, func(w *call) bool { return w.Offset+int64(w.Bytes) > first })
	return c.flushes[max(i, 0)]
}
