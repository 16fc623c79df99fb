package powerfs

import "slices"

// This file models what ext4 can leave after a power loss in its default mode: data=ordered, with delayed
// allocation and auto_da_alloc. The probe only ranks and explains failures with it. The test vectors try only
// the states that it allows, unless the user asks for more.
//
//   - Changes of names and truncations reach the disk through the journal, in the order of their calls.
//   - An fsync commits the whole journal if that holds a change of its inode, which a rename is.
//   - Data is written later, page by page in any order. An append then records its length in the journal.
//   - The data of a file is written before a rename with which that file replaces another.

// possibleOnExt4 reports whether ext4 can keep and drop the given changes. journaled is as in Disk.
func possibleOnExt4(changes []change, journaled int) bool {
	for i := range changes {
		c := &changes[i]
		switch {
		case c.forgotten() || c.kept:
			continue
		case c.flushed, c.torn && c.recordBytes == 0 && c.extends() && c.tearAt()%page != 0, c.Kind != Write && c.number < journaled:
			return false
		}
		for _, later := range changes[i+1:] {
			if (later.kept || later.torn) && precedesOnExt4(c, &later) {
				return false
			}
		}
	}
	return true
}

// precedesOnExt4 reports whether ext4 makes a change durable no later than one that follows it.
func precedesOnExt4(c, later *change) bool {
	a, b := c.parts[0], later.parts[0]
	switch {
	case c.Kind != Write:
		return later.Kind != Write || later.extends() || c.sameFile(later)
	case later.Kind != Write:
		return later.replacement == a.Inode
	}
	samePage := a.Offset/page <= (b.End-1)/page && b.Offset/page <= (a.End-1)/page
	return c.sameFile(later) && (samePage || c.extends() && later.extends())
}

// markFlushed marks the writes to each file that has replaced another in a rename which the journal has committed.
// Such a rename may no longer be among the changes, because an fsync of its directory has made it durable.
func (s *Snapshot) markFlushed(changes []change) []change {
	for i := range changes {
		c := &changes[i]
		replaced := s.attributes[c.parts[0].Inode].replaced
		c.flushed = c.Kind == Write && c.number < replaced && replaced < s.journaled
	}
	return changes
}

// keepReplacements keeps the writes to each file that a kept rename has put in the place of another.
func keepReplacements(changes []change) {
	for i := range changes {
		c := &changes[i]
		c.kept = c.kept || c.Kind == Write && slices.ContainsFunc(changes[i+1:], func(later change) bool { return later.kept && precedesOnExt4(c, &later) })
	}
}
