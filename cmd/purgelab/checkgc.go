package main

import (
	"runtime"
	"runtime/debug"
	"sync"

	"purgelab/linearizability/check"
)

// Garbage collector settings for "purgelab check".
const (
	postponedGCPercent = 6400 // the first collection begins at 256 MiB
	shortGCPercent     = 150
	// spareOperations is the garbage that any check may add to check.GCPercent, measured in operations of about 1 KB.
	spareOperations = 10_000
)

// postponeCollection delays the next garbage collection while a history is read. It would free little, and would read the
// empty part of the list of operations, so that the kernel maps each of its pages twice. The delay ends with that
// collection, or with a call of resume.
func postponeCollection() (resume func()) {
	debug.SetGCPercent(postponedGCPercent)
	resume = sync.OnceFunc(func() { debug.SetGCPercent(shortGCPercent) })
	runtime.AddCleanup(new([64]byte), func(f func()) { f() }, resume)
	return resume
}

// paceCollection sets the garbage collector's target for the check of a history with so many operations. The target is
// almost the same for all long histories, so that collection takes a constant share of their time.
func paceCollection(operations int) {
	debug.SetGCPercent(min(check.GCPercent+100*spareOperations/max(operations, 1), shortGCPercent))
}
