package fill

import (
	"context"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/inject"
)

// A writer sends the ops of a filling. After a request has failed, it sends none.
type writer struct {
	dir   *inject.Directory
	ctx   context.Context
	suite string
	*Filling

	number, offset int // of the latest op, and of the next message
	// latest is the kind of the latest request, to which reply and err belong.
	latest adapter.Do
	reply  adapter.Reply
	err    error
}

func (w *writer) failed() bool { return w.err != nil || w.reply.Result != adapter.OK }

func (w *writer) send(q adapter.Request) {
	if !w.failed() {
		w.latest = q.Do
		w.reply, w.err = w.dir.Prepare(w.ctx, q)
	}
}

func (w *writer) apply(op adapter.Op) {
	w.number++
	op.Number, op.Incarnation = w.number, 1
	w.send(adapter.Request{Do: adapter.Apply, Op: &op})
}

func (w *writer) append(sizes ...int) {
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
func (w *writer) writeBulk() {
	w.number, w.offset, w.latest = 0, 0, adapter.Recover
	if w.disk != nil {
		w.number = w.ops() - len(w.appends[w.bulk:])
		w.offset, _ = w.measure(w.appends[:w.bulk])
	}
	w.reply, w.err = w.dir.OpenOn(w.ctx, w.suite, w.disk)
	if w.disk != nil {
		return
	}
	w.append(w.appends[:w.bulk]...)
	if w.deletes {
		w.apply(adapter.Op{Kind: vectors.DeleteRecords, Messages: []string{}, Offset: w.maxStart()})
	}
}

// sync makes all that the log has written durable, as the kernel does in time.
func (w *writer) sync() {
	if !w.failed() {
		w.err = w.dir.Sync()
	}
}

// create opens the log, and gives it the whole filling.
func (w *writer) create() {
	for range maxFillAttempts {
		w.writeBulk()
		if w.failed() {
			break
		}
		before := w.dir.Disk().Paths()
		w.append(w.appends[w.bulk:]...)
		if w.failed() || len(inject.NewPaths(before, w.dir.Disk().Paths())) == 0 {
			break
		}
	}
	w.sync()
	if w.sample != nil && !w.failed() {
		w.dir.ShareMemory(w.sample)
	}
}
