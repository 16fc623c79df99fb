package daemon

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

const (
	// partitionBytes is the memory of each partition in the limit of the heap. The manual states 2 MiB, because the limit is soft.
	partitionBytes = 3 << 19
	minHeapLimit   = 128 << 20
)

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

// limitHeap keeps the runtime's soft memory limit at heapLimit until ctx is done. Without it, the collector lets
// the heap grow to twice the live data, of which large appends have more than their leases.
func (d *Daemon) limitHeap(ctx context.Context) {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	for ticks := time.Tick(time.Second); ; {
		partitions := 0
		for _, t := range d.Broker.Topics() {
			partitions += len(t.Partitions)
		}
		metrics.Read(live)
		debug.SetMemoryLimit(heapLimit(int64(d.flags.memoryMiB)<<20, partitions, int64(live[0].Value.Uint64())))
		select {
		case <-ticks:
		case <-ctx.Done():
			return
		}
	}
}

// heapLimit returns the memory that the process should stay within. It rises with live data that does
// not fit, such as long journals' indexes, so that the collector does not run all the time.
func heapLimit(requestBytes int64, partitions int, liveBytes int64) int64 {
	return max(2*requestBytes+int64(partitions)*partitionBytes, liveBytes+liveBytes/4+minHeapLimit/2, minHeapLimit)
}
