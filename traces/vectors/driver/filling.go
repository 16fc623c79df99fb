package driver

import (
	"context"
	"slices"
	"sync"

	"purgelab/impl/vfs/powerfs"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
)

// The messages of a case do not fill a segment of production. A filling does, so that the case begins just before a roll.
// filler.go finds it, this file repeats it at the start of a run, and shift.go hides it from the case.

// A filling is a list of ops after which a short append makes the log begin a new file.
//
//	appends[:bulk]   deletion of all but the last message   checkpoint   appends[bulk:]
//	                 (if deletes)                           (if disk)
type filling struct {
	// appends holds the size of each append, from 1. It is the number of its messages if the filling is byCount, and
	// otherwise the length of its only message, less one.
	appends []int
	byCount bool
	bulk    int
	deletes bool
	// checkpoints is set if a checkpoint follows each append, because the log may hold it in memory until then.
	checkpoints bool
	// disk, if not nil, is the result of the bulk, which a run then need not repeat.
	disk *sharedDisk
	// sample is set if disk is not. It is one result of the filling, whose memory the disks of all runs share.
	sample *sharedDisk
	// minStart is the start that the log has checkpointed.
	minStart int
}

// A sharedDisk is a snapshot from which several adapters boot.
type sharedDisk struct {
	mu       sync.Mutex // a copy counts as a change of the snapshot
	snapshot *powerfs.Snapshot
}

func (s *sharedDisk) copy() *powerfs.Snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.snapshot.Copy()
}

const (
	// shortestMessage is the length of the first message of a case.
	shortestMessage = 2
	// maxFillAttempts bounds the repeats of a filling that has rolled by itself, as it can in a log whose records have
	// random sizes.
	maxFillAttempts = 8
)

// shape returns the number and the length of the messages in an append of the given size.
func (f *filling) shape(size int) (messages, bytes int) {
	if f.byCount {
		return size, shortestMessage
	}
	return 1, shortestMessage + size - 1
}

// measure returns the messages and the bytes of some appends.
func (f *filling) measure(appends []int) (messages, bytes int) {
	for _, size := range appends {
		count, length := f.shape(size)
		messages += count
		bytes += count * length
	}
	return messages, bytes
}

// jsonBytes returns the room that the messages may need in a reply.
func (f *filling) jsonBytes() int {
	messages, bytes := f.measure(f.appends)
	return bytes + messages*len(`"", `)
}

// end returns the offset that follows the filling.
func (f *filling) end() int {
	messages, _ := f.measure(f.appends)
	return messages
}

// maxStart returns the offset of the filling's deletion, or 0.
func (f *filling) maxStart() int {
	if !f.deletes {
		return 0
	}
	messages, _ := f.measure(f.appends[:f.bulk])
	return messages - 1
}

// ops returns the number of the last op.
func (f *filling) ops() int {
	if f.deletes {
		return len(f.appends) + 1
	}
	return len(f.appends)
}

// batch returns the messages of an append of the given size, whose first has the given offset.
func (f *filling) batch(size, offset int) []string {
	count, length := f.shape(size)
	messages := make([]string, count)
	for i := range messages {
		messages[i] = randomPiece(uint32(offset+i)*2654435761, length) // Knuth's multiplicative hash
	}
	return messages
}

// holds reports whether the filling has the given messages from an offset on.
func (f *filling) holds(from int, messages []string) bool {
	offset := 0
	for _, size := range f.appends {
		count, _ := f.shape(size)
		if offset <= from && from < offset+count && len(messages) > 0 {
			n := min(offset+count-from, len(messages))
			if !slices.Equal(f.batch(size, offset)[from-offset:][:n], messages[:n]) {
				return false
			}
			from, messages = from+n, messages[n:]
		}
		offset += count
	}
	return len(messages) == 0
}

// without returns a copy that lacks the given size at its end. It keeps the bulk, and the first append.
func (f filling) without(size int) *filling {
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

// A fillWriter sends the ops of a filling. After a request has failed, it sends none.
type fillWriter struct {
	dir *directory
	ctx context.Context
	*filling

	number, offset int // of the latest op, and of the next message
	// reply and err are those of the latest request.
	reply adapter.Reply
	err   error
}

func (w *fillWriter) failed() bool { return w.err != nil || w.reply.Result != adapter.OK }

func (w *fillWriter) send(q adapter.Request) {
	if !w.failed() {
		w.reply, w.err = w.dir.send(w.ctx, q)
		w.dir.threads.awaitKnownThreads()
	}
}

func (w *fillWriter) apply(op adapter.Op) {
	w.number++
	op.Number, op.Incarnation = w.number, 1
	w.send(adapter.Request{Do: adapter.Apply, Op: &op})
}

func (w *fillWriter) append(sizes ...int) {
	for _, size := range sizes {
		messages := w.batch(size, w.offset)
		w.offset += len(messages)
		w.apply(adapter.Op{Kind: vectors.Append, Messages: messages})
		if w.checkpoints {
			w.send(adapter.Request{Do: adapter.Checkpoint})
		}
	}
}

// writeBulk opens the log, and brings it to the end of the bulk and its deletion.
func (w *fillWriter) writeBulk() {
	w.number, w.offset = 0, 0
	if w.disk != nil {
		w.number = w.ops() - len(w.appends[w.bulk:])
		w.offset, _ = w.measure(w.appends[:w.bulk])
	}
	w.reply, w.err = w.dir.openSubject(w.ctx, w.disk)
	if w.disk != nil {
		return
	}
	w.append(w.appends[:w.bulk]...)
	if w.deletes {
		w.apply(adapter.Op{Kind: vectors.DeleteRecords, Messages: []string{}, Offset: w.maxStart()})
	}
}

// sync makes all that the log has written durable, as the kernel does in time.
func (w *fillWriter) sync() {
	if !w.failed() {
		w.err = w.dir.host.WriteBack()
	}
	if !w.failed() {
		w.err = w.dir.machines[subject].disk.Sync()
	}
}

// createFilled creates the subject, and gives it a filling.
func (d *directory) createFilled(ctx context.Context, f *filling) (adapter.Reply, error) {
	w := &fillWriter{dir: d, ctx: ctx, filling: f}
	for range maxFillAttempts {
		w.writeBulk()
		if w.failed() {
			break
		}
		before := d.machines[subject].disk.Paths()
		w.append(f.appends[f.bulk:]...)
		if w.failed() || subset(d.machines[subject].disk.Paths(), before) {
			break
		}
	}
	w.sync()
	if f.sample != nil && !w.failed() {
		d.machines[subject].disk.Deduplicate(f.sample.copy())
	}
	return w.reply, w.err
}
