package powerfs

import (
	"bytes"
	"slices"

	"purgelab/impl/vfs/crashfs"
)

// ext4 tears a write only at the boundary of a page, and most messages of a test are too short to reach one. This file
// assumes that messages of other lengths move that boundary into a record, and lets the file end there. It never leaves
// zeros for the rest, because a log may rely on those beginning at a sector. It leaves alone what no message moves across a
// boundary, such as an index entry, a file's header or a padded block.

// tornRecords returns the outcomes in which a file ends within change i. It returns none unless that change appends one
// of the messages.
func (s *Snapshot) tornRecords(all outcome, i int, messages []string) (torn []outcome) {
	for _, at := range s.tearsOfRecord(all[i], messages) {
		if at > all[i].parts[0].Length && at < all[i].parts[0].End {
			o := all.clone()
			o[i].assumesBoundary = true
			torn = append(torn, s.endingAt(o, i, at))
		}
	}
	return torn
}

// tearsOfRecord returns the offsets at which longer messages could put the boundary of a page in a write. One is within
// its last message. If an earlier message of the file decides where the write begins, another is within its header.
func (s *Snapshot) tearsOfRecord(c change, messages []string) (offsets []int64) {
	w := c.parts[0]
	if !c.extends() || c.forgotten() || len(c.parts) > 1 || fillsBlock(w.Offset, w.End-w.Offset) {
		return nil
	}
	var file crashfs.Contents
	s.disk.WalkContents(func(_ string, inode uint64, _ bool, data crashfs.Contents) {
		if inode == w.Inode {
			file = data
		}
	})
	if file.Size() < w.End { // it has been truncated or removed
		return nil
	}
	last, record := -1, file.Range(w.Offset, w.End)
	for _, m := range messages {
		last = max(last, bytes.LastIndex(record, []byte(m)))
	}
	if last < 0 {
		return nil
	}
	offsets = []int64{w.Offset + int64(last) + 1}
	if hasMessageBefore(file, w.Offset, messages) {
		offsets = append(offsets, w.Offset+1)
	}
	return offsets
}

func hasMessageBefore(file crashfs.Contents, end int64, messages []string) bool {
	var text []byte // without the holes
	for offset, data := range file.Data() {
		text = append(text, data[:min(max(end-offset, 0), int64(len(data)))]...)
	}
	return slices.ContainsFunc(messages, func(m string) bool { return bytes.Contains(text, []byte(m)) })
}

// fillsBlock reports whether a write looks padded to whole sectors, or to a slot that never crosses one.
func fillsBlock(offset, length int64) bool {
	return length%crashfs.Sector == 0 || crashfs.Sector%length == 0 && offset%length == 0
}
