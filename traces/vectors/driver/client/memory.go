package client

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/dustin/go-humanize"
)

const (
	// memoryInterval is the time between two looks at an adapter's memory.
	memoryInterval = 100 * time.Millisecond
	// An adapter's memory has multiplied once it exceeds that after its first run by both this factor and these bytes.
	growthFactor, growthBytes = 3, 128 << 20
)

// MemoryLimit returns the bytes of memory that an adapter may have if the driver fills segments of the given size.
func MemoryLimit(segmentBytes int) int64 { return max(4<<30, 16*int64(segmentBytes)) }

// RenewIfGrown ends the process if its memory has multiplied, and the next request starts another. Each run must begin
// with it.
func (p *Process) RenewIfGrown() {
	if p.cmd == nil || !p.hasRun {
		return
	}
	now := privateMemory(p.PID())
	if p.firstMemory == 0 {
		p.firstMemory = now
	} else if now > max(growthFactor*p.firstMemory, p.firstMemory+growthBytes) {
		p.Close()
	}
}

// watchMemory interrupts the reading of replies once the process exceeds its limit. It returns when ctx ends.
func watchMemory(ctx context.Context, pid int, limit int64, exceeded *atomic.Bool, output *os.File) {
	ticks := time.NewTicker(memoryInterval)
	defer ticks.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticks.C:
		}
		if privateMemory(pid) > limit {
			exceeded.Store(true)
			_ = output.SetReadDeadline(time.Now()) // a closed pipe has no reader
		}
	}
}

// endTooLarge kills a process that has exceeded its limit.
func (p *Process) endTooLarge() error {
	p.end(0)
	return OutOfMemory.Because("the adapter has exceeded its limit of %s of memory within one run, and was killed; "+
		"look for a leak, or raise the limit with --segment-limit", humanize.IBytes(uint64(p.MemoryLimit)))
}

// privateMemory returns the resident bytes of a process and its descendants, without those of files. It needs Linux's /proc.
func privateMemory(pid int) (total int64) {
	statm, _ := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid)) // a process that has ended has no memory
	var size, resident, shared int64
	_, _ = fmt.Sscan(string(statm), &size, &resident, &shared)
	children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", pid))
	for child := range strings.FieldsSeq(string(children)) {
		id, _ := strconv.Atoi(child) // the kernel lists only numbers
		total += privateMemory(id)
	}
	return total + (resident-shared)*int64(os.Getpagesize())
}
