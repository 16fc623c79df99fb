// Package fill lets a case begin on full segments, which its own messages are too short to fill.
//
// filler.go finds the appends after which a log rolls, and writer.go repeats them. shift.go wraps the driver's disk, so
// that a run sees a log without them. segments.go fills several segments, whose messages a run does see.
package fill

import (
	"slices"

	"purgelab/traces/vectors/driver/inject"
)

// A Filling is a list of ops after which a short append makes the log begin a new file.
//
//	appends[:bulk]   deletion of all but the last message   checkpoint   appends[bulk:]
//	                 (if deletes)                           (if disk)
type Filling struct {
	// appends holds the size of each append, from 1. It is the number of its messages if the filling is byCount, and
	// otherwise the length of its only message, less one.
	appends []int
	byCount bool
	bulk    int
	deletes bool
	// checkpoints is set if a checkpoint follows each append, because the log may hold it in memory until then.
	checkpoints bool
	// disk, if not nil, is the result of the bulk, which a run then need not repeat.
	disk *inject.SharedDisk
	// sample is set if disk is not. It is one result of the filling, whose memory the disks of all runs share.
	sample *inject.SharedDisk
	// minStart is the start that the log has checkpointed.
	minStart int
}

const (
	// shortestMessage is the length of the first message of a case.
	shortestMessage = 2
	// maxFillAttempts bounds the repeats of a filling that has rolled by itself, as it can in a log whose records have
	// random sizes.
	maxFillAttempts = 8
)

// shape returns the number and the length of the messages in an append of the given size.
func (f *Filling) shape(size int) (messages, bytes int) {
	if f.byCount {
		return size, shortestMessage
	}
	return 1, shortestMessage + size - 1
}

// measure returns the messages and the bytes of some appends.
func (f *Filling) measure(appends []int) (messages, bytes int) {
	for _, size := range appends {
		count, length := f.shape(size)
		messages += count
		bytes += count * length
	}
	return messages, bytes
}

// jsonBytes returns the room that the messages may need in a reply.
func (f *Filling) jsonBytes() int {
	messages, bytes := f.measure(f.appends)
	return bytes + messages*len(`"", `)
}

// End returns the offset that follows the filling.
func (f *Filling) End() int {
	messages, _ := f.measure(f.appends)
	return messages
}

// maxStart returns the offset of the filling's deletion, or 0.
func (f *Filling) maxStart() int {
	if !f.deletes {
		return 0
	}
	messages, _ := f.measure(f.appends[:f.bulk])
	return messages - 1
}

// ops returns the number of the last op.
func (f *Filling) ops() int {
	if f.deletes {
		return len(f.appends) + 1
	}
	return len(f.appends)
}

// batch returns the messages of an append of the given size, whose first has the given offset.
func (f *Filling) batch(size, offset int) []string {
	count, length := f.shape(size)
	messages := make([]string, count)
	for i := range messages {
		messages[i] = message(offset+i, length)
	}
	return messages
}

func message(offset, length int) string {
	return inject.RandomPiece(uint32(offset)*2654435761, length) // Knuth's multiplicative hash
}

// messages returns all messages by their offsets.
func (f *Filling) messages() []string {
	messages := make([]string, 0, f.End())
	for _, size := range f.appends {
		messages = append(messages, f.batch(size, len(messages))...)
	}
	return messages
}

// Size returns the messages and the bytes of the filling.
func (f *Filling) Size() (messages, bytes int) { return f.measure(f.appends) }

// KeepsBulk reports whether a view may have all messages of the filling.
func (f *Filling) KeepsBulk() bool { return f.minStart == 0 }

// IsSaved reports whether a run begins on a disk that already has the bulk.
func (f *Filling) IsSaved() bool { return f.disk != nil }

// Without returns a copy that lacks the given size at its end. It keeps the bulk, and the first append.
func (f Filling) Without(size int) *Filling {
	f.appends = slices.Clone(f.appends)
	for last := len(f.appends) - 1; size > 0 && last >= max(f.bulk, 1); last-- {
		removed := min(size, f.appends[last])
		size -= removed
		f.appends[last] -= removed
		if f.appends[last] == 0 {
			f.appends = f.appends[:last]
		}
	}
	return &f
}
