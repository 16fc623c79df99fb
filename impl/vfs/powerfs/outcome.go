package powerfs

import (
	"errors"
	"math"
	"slices"

	"purgelab/impl/vfs/crashfs"
)

// maxOffset lies beyond the end of every file.
const maxOffset = math.MaxInt64

// outcome is the model of a power loss. It lists a disk's unsynced changes in the order of their calls, with what
// survives of each. A named State, a random loss and each of PowerLosses is an outcome, and ext4Rules judges them all.
type outcome []change

func (o outcome) clone() outcome {
	o = slices.Clone(o)
	for i := range o {
		o[i].pages = slices.Clone(o[i].pages)
	}
	return o
}

// keeping returns a copy in which the selected changes survive too.
func (o outcome) keeping(selected func(*change) bool) outcome {
	o = o.clone()
	for i := range o {
		if selected(&o[i]) {
			o[i].keep()
		}
	}
	return o
}

func everyChange(*change) bool { return true }

func (c *change) is(other *change) bool { return c.Call == other.Call }

func (c *change) sameFile(other *change) bool { return c.inode() == other.inode() }

// dropDependents drops each change that follows a dropped change of the same name.
func (o outcome) dropDependents() {
	var dropped []*change
	for i := range o {
		if c := &o[i]; c.parts[0].Names() && (!c.keepsMetadata || slices.ContainsFunc(dropped, c.sharesName)) {
			c.drop()
			dropped = append(dropped, c)
		}
	}
}

// keepDependencies keeps each change that precedes a kept change of the same name.
func (o outcome) keepDependencies() {
	var kept []*change
	for i := range slices.Backward(o) {
		if c := &o[i]; c.parts[0].Names() && (c.keepsMetadata || slices.ContainsFunc(kept, c.sharesName)) {
			c.keep()
			kept = append(kept, c)
		}
	}
}

// dropData drops the bytes [from, to) of change i, and what later changes have written there.
func (o outcome) dropData(i int, from, to int64) {
	for k := i; k < len(o); k++ {
		if o[k].sameFile(&o[i]) {
			o[k].dropData(from, to)
		}
	}
}

// endFile makes the file of append i end at an offset, which is at least its length before that append.
func (o outcome) endFile(i int, at int64) {
	for k := i; k < len(o); k++ {
		if o[k].sameFile(&o[i]) {
			o[k].keepsMetadata = false
		}
	}
	if at > o[i].parts[0].Length {
		o[i].keepsMetadata = true
		o[i].cut = at
	}
	o.dropData(i, roundUp(at), maxOffset)
}

// lengths returns the length of each changed file after the power loss.
func (o outcome) lengths() map[uint64]int64 {
	lengths := map[uint64]int64{}
	for i := range o {
		c := &o[i]
		length, known := lengths[c.inode()]
		if !known {
			length = c.parts[0].Length
		}
		switch {
		case !c.keepsMetadata:
		case c.cut > 0:
			length = max(length, c.cut)
		case c.resizes():
			length = c.lastPart().Offset
		default:
			length = max(length, c.lastPart().End)
		}
		lengths[c.inode()] = length
	}
	return lengths
}

// apply cuts the power of the disk whose changes o lists.
func (o outcome) apply(disk *crashfs.Disk) {
	byCall := make(map[any]*change, len(o))
	for i := range o {
		byCall[o[i].Call] = &o[i]
	}
	// crashfs asks for each sector of a part in turn, and then for its metadata.
	var current crashfs.Change
	var next int64
	disk.PowerLossKeeping(func(part crashfs.Change) bool {
		if part != current {
			current = part
			next = part.Offset
		}
		c, at := byCall[part.Origin], next
		if at >= part.End || c.forgotten() {
			return c.keepsMetadata
		}
		next += crashfs.Sector - at%crashfs.Sector
		i, _ := c.findPage(at)
		return c.pages[i].kept&c.pages[i].sectors(at, next) != 0
	})
	for i := range o {
		if c := &o[i]; c.cut > 0 {
			truncate(disk, c.inode(), o.lengths()[c.inode()])
		}
	}
}

// truncate sets the durable length of a file, if that has a name.
func truncate(disk *crashfs.Disk, file uint64, length int64) {
	disk.WalkContents(func(path string, inode uint64, _ bool, _ crashfs.Contents) {
		if inode != file {
			return
		}
		f, err := disk.FS().Open(path)
		if err == nil {
			err = errors.Join(f.Truncate(label, length), f.Sync(label))
		}
		if err != nil {
			panic(err) // the file exists, and no fault is armed
		}
	})
}
