package powerfs

import (
	"bytes"
	"slices"

	"purgelab/impl/vfs/crashfs"
)

// ext4 tears a write only at the boundary of a page, and the messages of a test are too short to reach one. Real
// messages have every length, so that boundary can fall anywhere in a record. This file tears records accordingly. It
// leaves alone what no message moves across a boundary, such as an index entry, a file's header or a padded block.

// tornRecords returns the disks on which all unsynced changes survive, except for the end of the one with the given
// index. It returns none unless that change writes one of the messages.
func (s *Snapshot) tornRecords(index int, messages []string) (all []Aftermath) {
	for _, at := range s.tearsOfRecord(unsynced(s.disk)[index], messages) {
		after := *s
		after.disk, after.lostPower = s.disk.Snapshot(nil), true
		changes := s.markFlushed(unsynced(after.disk))
		for i := range changes {
			changes[i].kept = i != index
		}
		c := &changes[index]
		c.torn, c.recordBytes = true, at-c.parts[0].Offset
		if after.disk.Shorten(c.parts[0], at) {
			all = append(all, Aftermath{&after, s.lose(after.disk, changes)})
		}
	}
	return all
}

// tearsOfRecord returns the offsets at which longer messages could put the boundary of a page in a write. One is within
// its last message. If an earlier message of the file decides where the write begins, another is within its header.
func (s *Snapshot) tearsOfRecord(c change, messages []string) (offsets []int64) {
	w := c.parts[0]
	if c.Kind != Write || c.forgotten() || len(c.parts) > 1 || fillsBlock(w.Offset, w.End-w.Offset) {
		return nil
	}
	var file []byte
	s.disk.Walk(func(_ string, inode uint64, _ bool, data []byte) {
		if inode == w.Inode {
			file = data
		}
	})
	if int64(len(file)) < w.End { // it has been truncated or removed
		return nil
	}
	last := -1
	for _, m := range messages {
		last = max(last, bytes.LastIndex(file[w.Offset:w.End], []byte(m)))
	}
	if last < 0 {
		return nil
	}
	offsets = []int64{w.Offset + int64(last) + 1}
	if slices.ContainsFunc(messages, func(m string) bool { return bytes.Contains(file[:w.Offset], []byte(m)) }) {
		offsets = append(offsets, w.Offset+1)
	}
	return offsets
}

// fillsBlock reports whether a write looks padded to whole sectors, or to a slot that never crosses one.
func fillsBlock(offset, length int64) bool {
	return length%crashfs.Sector == 0 || crashfs.Sector%length == 0 && offset%length == 0
}
