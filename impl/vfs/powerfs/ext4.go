package powerfs

import "slices"

// ext4Rules says what ext4 keeps in a power loss with its default options: data=ordered, delalloc, dioread_nolock and
// auto_da_alloc. Each rule adds to an outcome what must survive along with the rest of it, and reports whether it has
// added anything. committed is the number of the latest call that the journal holds.
//
// ext4 can leave whatever no rule adds to. In particular, no rule ties a length to its data: a file can have its new
// length and zeros. TestDiskAgreesWithExt4 compares the rules with the kernel.
var ext4Rules = []func(o outcome, committed int) (added bool){
	journalKeepsOrder,
	appendWithinBlockJournalsLength,
	flushJournalsLength,
	fileEndsAtCallOrPage,
	holeIsJournaled,
	directWritePrecedesCommit,
	newBlockIsWhole,
	pageHoldsEarlierWrites,
}

// journalKeepsOrder: changes of names, truncations and allocations survive in the order of their calls.
func journalKeepsOrder(o outcome, committed int) bool {
	return o.keepMetadata(func(c *change) bool { return c.Kind != Write && c.number <= committed })
}

// appendWithinBlockJournalsLength: an append that needs no new block puts the file's length in the journal at once.
func appendWithinBlockJournalsLength(o outcome, committed int) bool {
	return o.keepMetadata(func(c *change) bool { return c.withinBlock && !c.assumesBoundary && c.number <= committed })
}

// flushJournalsLength: ext4 starts to write a file back when it replaces another in a rename, and when it is closed
// after a truncation to zero. That puts its length in the journal, but a commit does not wait for the data.
func flushJournalsLength(o outcome, committed int) bool {
	return o.keepMetadata(func(c *change) bool { return c.flushedBy(committed) })
}

func (c *change) flushedBy(call int) bool {
	return c.Kind == Write && c.flushed > 0 && c.flushed <= call
}

// fileEndsAtCallOrPage: a file ends where a write or an fallocate has ended, or, after a partial write-back, with a page.
func fileEndsAtCallOrPage(o outcome, _ int) bool {
	return o.keepMetadata(func(c *change) bool {
		return c.cut%page != 0 && !c.assumesBoundary && !slices.Contains(c.allocatedEnds, c.cut)
	})
}

// holeIsJournaled: fallocate zeroes whole pages by a change of metadata.
func holeIsJournaled(o outcome, committed int) bool {
	return o.keepPages(func(c *change, p pageChange) bool {
		return c.Kind == Allocate && c.remapped.holds(p.offset) && c.number <= committed
	})
}

// directWritePrecedesCommit: a write with O_DIRECT is in the drive's cache when it returns, and a commit flushes that.
func directWritePrecedesCommit(o outcome, committed int) bool {
	precedes := func(c *change) bool { return c.direct && c.number < committed }
	return o.keepMetadata(precedes) || o.keepPages(func(c *change, _ pageChange) bool { return precedes(c) })
}

// newBlockIsWhole: a block becomes part of its file only after all its sectors have been written.
func newBlockIsWhole(o outcome, _ int) bool {
	return o.keepPages(func(c *change, p pageChange) bool { return p.kept != 0 && c.remapped.holds(p.offset) })
}

// pageHoldsEarlierWrites: the kernel writes a page as the cache has it. Different pages survive in any order.
func pageHoldsEarlierWrites(o outcome, _ int) bool {
	writtenBack := map[pageID]int{} // the number of the latest call whose data the page has
	for i := range o {
		for _, p := range o[i].data() {
			if p.kept != 0 {
				writtenBack[pageID{o[i].inode(), p.offset}] = o[i].number
			}
		}
	}
	return o.keepPages(func(c *change, p pageChange) bool { return c.number < writtenBack[pageID{c.inode(), p.offset}] })
}

// needsCommit reports whether what survives of the change can reach the disk only through the journal. That is true
// of metadata, and of data in a new block.
func (c *change) needsCommit() bool {
	inNewBlock := func(p pageChange) bool { return p.kept != 0 && c.remapped.holds(p.offset) }
	return c.keepsMetadata || slices.ContainsFunc(c.pages, inNewBlock)
}

// completeOnExt4 adds all that ext4's rules require, if the journal holds at least the calls up to committed. It reports
// whether it has added anything.
func (o outcome) completeOnExt4(committed int) (added bool) {
	for again := true; again; added = added || again {
		for i := range o {
			if o[i].needsCommit() {
				committed = max(committed, o[i].number)
			}
		}
		again = false
		for _, rule := range ext4Rules {
			again = rule(o, committed) || again
		}
	}
	return added
}

// possibleOnExt4 reports whether ext4 can leave an outcome of the snapshot.
func (s *Snapshot) possibleOnExt4(o outcome) bool {
	return !o.clone().completeOnExt4(s.journal.certain)
}

// keepMetadata keeps the metadata of the selected changes, and reports whether some had not survived so far. It skips
// an append whose length a later change replaces, and one whose fsync has failed.
func (o outcome) keepMetadata(selected func(*change) bool) (added bool) {
	replaced := map[uint64]bool{}
	for i := range slices.Backward(o) {
		c := &o[i]
		skipped := c.Kind == Write && (replaced[c.inode()] || c.forgotten())
		if !skipped && selected(c) {
			added = c.keepMetadata() || added
		}
		if c.keepsMetadata {
			replaced[c.inode()] = true
		}
	}
	return added
}

// keepPages keeps the selected pages, and reports whether some had not survived so far.
func (o outcome) keepPages(selected func(*change, pageChange) bool) (added bool) {
	for i := range o {
		for k, p := range o[i].data() {
			if p.kept != p.written && selected(&o[i], p) {
				added = o[i].pages[k].keep()
			}
		}
	}
	return added
}
