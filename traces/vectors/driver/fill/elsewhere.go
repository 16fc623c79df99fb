package fill

import (
	"reflect"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/inject"
)

// This file finds out whether a log keeps all of its state in its directory. No fault reaches any other place.

// storedElsewhere names the first op whose effect the log still shows on a copy of its directory from before that op.
// If a request fails, the cases show that too.
func (w writer) storedElsewhere() vectors.Kind {
	w.Filling = &Filling{checkpoints: true}
	removal := adapter.Op{Kind: vectors.DeleteRecords, Messages: []string{}, Offset: 2}
	if w.suite == vectors.PurgeSuite {
		removal = adapter.Op{Kind: vectors.Purge, Messages: []string{}, Generation: 1}
	}
	ops := []adapter.Op{{Kind: vectors.Append, Messages: []string{"m0", "m1", "m2"}}}
	if w.dir.Declared().Has(adapter.Bookmarks) {
		ops = append(ops, adapter.Op{Kind: vectors.StoreBookmark, Messages: []string{}, Offset: 2})
	}

	w.writeBulk()
	earlier := w.save()
	for _, op := range append(ops, removal) {
		before := w.viewOn(earlier)
		w.apply(op)
		w.send(adapter.Request{Do: adapter.Checkpoint})
		after, later := w.view(), w.save()
		again := w.viewOn(earlier)
		if w.failed() {
			break
		}
		if reflect.DeepEqual(again, after) && !reflect.DeepEqual(again, before) {
			return op.Kind
		}
		earlier = later
	}
	return ""
}

// save returns the disk with all that the log has written, or nil after a failure.
func (w *writer) save() *inject.SharedDisk {
	if w.sync(); w.failed() {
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
