package powerfs

import "slices"

// journal tells how far ext4 would have committed its journal. Each field is the number of a call, and certain <= usual.
//
// An fsync of a file waits for the transaction with the inode's latest change. That is usually the running one, which
// holds all calls up to the fsync. But a timer or another program may have committed it earlier.
type journal struct{ certain, usual int }

// commitAll records a call that always commits the running transaction, such as an fsync of a directory.
func (d *Disk) commitAll() { d.journal = journal{certain: d.calls, usual: d.calls} }

// Calls returns the number of the latest call. The numbers rise, also across a reboot on a Host, and may have gaps.
func (d *Disk) Calls() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.calls
}

// nextCall returns a number for a call that ext4 orders among the others.
func (d *Disk) nextCall() int {
	d.calls++
	return d.calls
}

// ext4Inode is what ext4 would know about a file. Its integers are numbers of calls.
type ext4Inode struct {
	// dirtied is the latest call that has changed the inode, and resized the latest that has created it, or changed its
	// length or blocks at once. An fsync waits for both, and an fdatasync for the second.
	dirtied, resized int
	// stamped is the latest call that has set the modification time. Within one tick of the clock, that changes nothing.
	stamped int
	// filled holds the pages with data. delayed holds those whose write-back will change the inode, because they have
	// no written block yet, and lastDelayed is the latest write that has added one or made the file longer.
	filled, delayed pages
	lastDelayed     int
	// flushes lists the calls since the last fsync at which ext4 has started to write the file back.
	flushes []int
	// preallocated is set if fallocate has given the file blocks. allocatedEnds holds the offsets at which those calls
	// have ended since the last fsync.
	preallocated  bool
	allocatedEnds []int64
}

// placement tells how the data of a call reaches the disk on ext4.
type placement struct {
	// remapped holds the pages that the call gives their first data, or turns into holes.
	remapped pages
	// withinBlock is set for an append that ends in a block which is on the disk, and direct for a write with O_DIRECT.
	withinBlock, direct bool
}

// wrote records a write of the bytes [from, to) to a file of the given length, and notes in c what it needs of the journal.
func (n *ext4Inode) wrote(c *Call, from, to, length int64) {
	c.remapped = pages{}.with(from, to).minus(n.filled)
	n.filled = n.filled.with(from, to)
	n.delayed = n.delayed.plus(c.remapped)
	n.stamped = c.number
	c.withinBlock = to > length && !n.delayed.holds(to-1)
	if c.withinBlock {
		n.resized = c.number
	} else if to > length || c.remapped.count() > 0 {
		n.lastDelayed = c.number
	}
}

// emptied records that the pages within the bytes [from, to) have lost their data.
func (n *ext4Inode) emptied(from, to int64) {
	n.filled = n.filled.without(from, to)
	n.delayed = n.delayed.without(from, to)
}

// flush records that ext4 starts to write the file back. It does so only for data without blocks, which a preallocated
// file may not have.
func (n *ext4Inode) flush(call int) {
	if !n.preallocated {
		n.flushes = append(slices.Clip(n.flushes), call) // snapshots share the earlier list
	}
}

// flushAfter returns the first flush after a call, or 0.
func (n ext4Inode) flushAfter(call int) int {
	if i, _ := slices.BinarySearch(n.flushes, call); i < len(n.flushes) {
		return n.flushes[i]
	}
	return 0
}

// synced records an fsync of a file's pages [from, to), or an fdatasync if dataOnly is set.
func (d *Disk) synced(n *ext4Inode, from, to int64, dataOnly bool) {
	rest := n.delayed.without(from, to)
	allocates := rest.count() < n.delayed.count()
	n.delayed = rest

	awaited := n.resized
	if !dataOnly {
		awaited = max(awaited, n.dirtied)
	}
	if allocates && (rest.count() == 0 || n.lastDelayed == n.stamped) { // the range holds the pages of that write
		awaited = max(awaited, n.lastDelayed)
	}
	d.journal.certain = max(d.journal.certain, awaited)

	if !dataOnly {
		awaited = max(awaited, n.stamped)
	}
	if allocates || awaited > d.journal.usual {
		d.journal.usual = d.calls
	}
	if to == maxOffset {
		n.flushes = nil
		n.allocatedEnds = nil
	}
}
