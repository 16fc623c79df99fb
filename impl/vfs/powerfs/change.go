package powerfs

import (
	"cmp"
	"path"
	"slices"

	"purgelab/impl/vfs/crashfs"
)

// PageSize is the number of bytes in a page, the unit in which the kernel writes a file back.
const PageSize = 4096

const page = PageSize

// change is what one call has changed and no fsync has made durable, and how much of it survives a power loss. Its
// metadata, which is a name or a file's length, survives apart from its data.
type change struct {
	*Call
	// parts holds what crashfs has recorded of the call. A rename between directories has one part in each.
	parts []crashfs.Unsynced
	// flushed is the number of the first later call at which ext4 starts to write the file back, or 0.
	flushed int
	// allocatedEnds is that of the file's ext4Inode.
	allocatedEnds []int64

	keepsMetadata bool
	// cut, unless it is 0, is the length that an append gives its file in place of its own end. It needs keepsMetadata.
	cut int64
	// assumesBoundary is set if cut stands for the boundary of a page; see records.go.
	assumesBoundary bool
	// pages lists the data by offset. It lacks what a failed fsync has dropped.
	pages []pageChange
	// restored is set if the change survives only because Minimize has found its loss irrelevant.
	restored bool
}

// pageChange is the data that a call has written to one page.
type pageChange struct {
	offset int64
	// written and kept have one bit for each sector. kept is a subset of written.
	written, kept uint8
}

// pageID identifies a page of a disk.
type pageID struct {
	inode  uint64
	offset int64
}

// sectors returns the bits of the page's sectors that hold a part of the bytes [from, to).
func (p pageChange) sectors(from, to int64) uint8 {
	first := min(max(from-p.offset, 0), page) / crashfs.Sector
	end := (min(max(to-p.offset, 0), page) + crashfs.Sector - 1) / crashfs.Sector
	return uint8((1<<end - 1) &^ (1<<first - 1))
}

// unsynced lists the unsynced changes in the order of their calls. None of them survives.
func (s *Snapshot) unsynced() (changes outcome) {
	parts := s.disk.Unsynced()
	slices.SortStableFunc(parts, func(a, b crashfs.Unsynced) int { return cmp.Compare(a.Origin.(*Call).number, b.Origin.(*Call).number) })
	for _, part := range parts {
		call := part.Origin.(*Call)
		if call.Kind == Truncate && part.Forgotten { // zeros beyond the end of the file
			continue
		}
		if n := len(changes); n == 0 || changes[n-1].Call != call {
			file := s.attributes[part.Inode]
			changes = append(changes, change{Call: call, flushed: file.flushAfter(call.number), allocatedEnds: file.allocatedEnds})
		}
		changes[len(changes)-1].add(part)
	}
	return changes
}

func (c *change) add(part crashfs.Unsynced) {
	c.parts = append(c.parts, part)
	for at := roundDown(part.Offset); at < part.End && !part.Forgotten; at += page {
		i, found := c.findPage(at)
		if !found {
			c.pages = slices.Insert(c.pages, i, pageChange{offset: at})
		}
		c.pages[i].written |= c.pages[i].sectors(part.Offset, part.End)
	}
}

func (c *change) findPage(offset int64) (index int, found bool) {
	return slices.BinarySearchFunc(c.pages, roundDown(offset), func(p pageChange, at int64) int { return cmp.Compare(p.offset, at) })
}

func (c *change) inode() uint64 { return c.parts[0].Inode }

func (c *change) lastPart() *crashfs.Unsynced { return &c.parts[len(c.parts)-1] }

// forgotten reports whether a failed fsync has dropped the change's data.
func (c *change) forgotten() bool { return c.parts[0].Forgotten }

// extends reports whether the change is a write that makes its file longer.
func (c *change) extends() bool { return c.Kind == Write && c.lastPart().End > c.parts[0].Length }

// resizes reports whether the change sets its file's length, as a truncation does.
func (c *change) resizes() bool { return c.lastPart().End == 0 && !c.lastPart().Names() }

func (c *change) hasMetadata() bool { return c.extends() || c.lastPart().End == 0 }

// data returns the pages that can show after the power loss. A truncation that survives cuts off the zeros that it has written.
func (c *change) data() []pageChange {
	if c.Kind == Truncate && c.keepsMetadata {
		return nil
	}
	return c.pages
}

func (c *change) keepsAllData() bool {
	return !slices.ContainsFunc(c.data(), func(p pageChange) bool { return p.kept != p.written })
}

func (c *change) keepsSomeData() bool {
	return slices.ContainsFunc(c.data(), func(p pageChange) bool { return p.kept != 0 })
}

// kept reports whether all of the change survives, except for what a failed fsync has dropped.
func (c *change) kept() bool {
	return (c.keepsMetadata || !c.hasMetadata()) && c.cut == 0 && c.keepsAllData()
}

// keepMetadata reports whether the metadata had not survived so far.
func (c *change) keepMetadata() (changed bool) {
	changed = c.hasMetadata() && (!c.keepsMetadata || c.cut > 0)
	c.keepsMetadata = c.hasMetadata()
	c.cut = 0
	return changed
}

// keep reports whether a sector had not survived so far.
func (p *pageChange) keep() (changed bool) {
	changed = p.kept != p.written
	p.kept = p.written
	return changed
}

func (c *change) keep() {
	c.keepMetadata()
	for i := range c.pages {
		c.pages[i].keep()
	}
}

func (c *change) drop() {
	c.keepsMetadata = false
	c.cut = 0
	c.dropData(0, maxOffset)
}

// dropData drops the sectors that hold a part of the bytes [from, to).
func (c *change) dropData(from, to int64) {
	for i, p := range c.pages {
		c.pages[i].kept &^= p.sectors(from, to)
	}
}

// sharesName reports whether two changes concern one directory entry. No file system reorders those: it cannot,
// for example, keep the creation of a file but drop the earlier rename that freed its name.
func (c *change) sharesName(other *change) bool {
	for _, a := range c.parts {
		for _, b := range other.parts {
			has := func(name string) bool { return name != "" && (name == b.From || name == b.To) }
			if a.Inode == b.Inode && (has(a.From) || has(a.To)) {
				return true
			}
		}
	}
	return false
}

// syncPaths returns the files or directories whose fsync makes the change durable.
func (c *change) syncPaths() (paths []string) {
	for _, part := range c.parts {
		paths = append(paths, shown(c.filter, path.Clean(part.Path)))
	}
	return slices.Compact(paths)
}
