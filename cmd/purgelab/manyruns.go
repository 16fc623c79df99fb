package main

import (
	"os"
	"runtime"
	"runtime/debug"
	"sync"
)

// Garbage collector settings for commands that make many short runs.
const (
	manyRunsGCPercent = 400
	ballastPerCore    = 12 << 20
)

// ballast counts as live heap, but is never touched, so it takes no memory itself. It spaces out the collections of a
// small heap. A higher percentage would do so too, but would multiply the heap of long runs.
//
//lint:ignore U1000 only the garbage collector reads it
var ballast []byte

// collectLessOften raises the garbage collector's target, unless GOGC is set.
func collectLessOften() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(manyRunsGCPercent)
	}
}

// manyRuns precedes many short runs on a small heap, where collection would otherwise take a fifth of the time.
var manyRuns = sync.OnceFunc(func() {
	runtime.MemProfileRate = 0 // the built-in NATS server links the profiler, which would sample allocations
	collectLessOften()
	if os.Getenv("GOGC") == "" && os.Getenv("GOMEMLIMIT") == "" {
		ballast = make([]byte, ballastPerCore*runtime.GOMAXPROCS(0))
	}
})
