package fill

import (
	"reflect"
	"slices"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/inject"
)

// This file finds out whether a log keeps all of its state in its directory. No fault reaches any other place.

// appendsBeforeRemoval is enough for a deletion that stops at the boundary of a batch or of a small segment to remove something.
const appendsBeforeRemoval = 32

// storedElsewhere names the first op whose effect the log keeps outside its directory. If a request fails, the cases show that too.
func (w writer) storedElsewhere() vectors.Kind {
	w.Filling = &Filling{checkpoints: true}
	w.writeBulk()
	if w.outlastsDisk(adapter.Op{Kind: vectors.Append, Messages: w.batch(1, 0)}) {
		return vectors.Append
	}
	w.offset++
	w.append(slices.Repeat([]int{1}, appendsBeforeRemoval)...)
	last := w.offset - 1
	if w.dir.Declared().Has(adapter.Bookmarks) && w.outlastsDisk(adapter.Op{Kind: vectors.StoreBookmark, Messages: []string{}, Offset: last}) {
		return vectors.StoreBookmark
	}
	removal := adapter.Op{Kind: vectors.DeleteRecords, Messages: []string{}, Offset: last}
	if w.suite == vectors.PurgeSuite {
		removal = adapter.Op{Kind: vectors.Purge, Messages: []string{}, Generation: 1}
	}
	if w.outlastsDisk(removal) {
		return removal.Kind
	}
	return ""
}

// outlastsDisk applies an op, and reports whether the log still shows its effect on a copy of the disk from before it.
// If not, the log goes on from the disk after the op.
func (w *writer) outlastsDisk(op adapter.Op) bool {
	earlier := w.save()
	before := w.viewOn(earlier)
	w.apply(op)
	w.send(adapter.Request{Do: adapter.Checkpoint})
	after, later := w.view(), w.save()
	again := w.viewOn(earlier)
	if !w.failed() && reflect.DeepEqual(again, after) && !reflect.DeepEqual(again, before) {
		return true
	}
	w.viewOn(later)
	return false
}

// save returns the disk with all that the log has written, or nil after a failure.
func (w *writer) save() *inject.SharedDisk {
	w.sync()
	if w.failed() {
		return nil
	}
	return w.dir.Save()
}

func (w *writer) view() *adapter.View {
	w.send(adapter.Request{Do: adapter.GetView})
	return w.reply.View
}

// viewOn opens the log on a copy of a disk, and returns its view.
func (w *writer) viewOn(disk *inject.SharedDisk) *adapter.View {
	if !w.failed() {
		w.reply, w.err = w.dir.OpenOn(w.ctx, w.suite, disk)
	}
	return w.view()
}
