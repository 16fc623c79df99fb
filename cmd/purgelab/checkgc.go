package main

import (
	"runtime"
	"runtime/debug"
	"sync"

	"purgelab/linearizability/check"
)

// Garbage collector settings for "purgelab check". With more than longHistory operations the collector
// runs more often, and with more than hugeHistory so often that a million operations fit in 1 GiB.
const (
	postponedGCPercent = 6400 // the first collection begins at 256 MiB
	shortGCPercent     = 150
	hugeGCPercent      = 16
	longHistory        = 200_000
	hugeHistory        = 800_000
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

// paceCollection sets the garbage collector's target for the check of a history with so many operations.
func paceCollection(operations int) {
	switch {
	case operations > hugeHistory:
		debug.SetGCPercent(hugeGCPercent)
	case operations > longHistory:
		debug.SetGCPercent(check.GCPercent)
	}
}
