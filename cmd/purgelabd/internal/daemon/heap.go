package daemon

import "os"

// padding is a large allocation that makes the heap look bigger, so that garbage is collected less
// often. It is never accessed, so it takes address space but no physical memory.
var padding []byte

// PadHeap lets 16 MiB more garbage accumulate between two garbage collections of the process,
// unless the environment tunes the collector. A node has only a few MiB of live data, and would
// otherwise collect after every few thousand appends.
func PadHeap() {
	if padding == nil && os.Getenv("GOGC") == "" && os.Getenv("GOMEMLIMIT") == "" {
		padding = make([]byte, 16<<20)
	}
}
