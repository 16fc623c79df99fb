package kafkarecord

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// pass is one reading of a log from its start.
type pass int

const (
	firstPass pass = iota
	// secondPass reads a compacted log again. If the first one got a value and missed its tombstone, it may have been
	// slower than the cleaner. The value must then be gone too.
	secondPass
	// committedPass reads a log with transactions under read_committed.
	committedPass
	passes
)

// readRecords reads each log up to its target, in the passes that it needs.
func (f *reader) readRecords(ctx context.Context, leader *kgo.Broker, logs []*logRead) {
	for n := range passes {
		f.mu.Lock()
		some := selected(logs, func(l *logRead) bool {
			return l.err == nil && (n == firstPass || n == secondPass && l.topic.compacted && l.tombstones || n == committedPass && l.transactional)
		})
		returned := f.beginPass(n, some)
		began, level := f.now, int8(readUncommitted)
		f.mu.Unlock()
		if n == committedPass {
			level = readCommitted
		}
		for progress := true; progress; {
			some = selected(some, func(l *logRead) bool { return l.err == nil && l.next[n] < min(l.end, l.upTo) })
			f.fetch(ctx, leader, some, level, func(l *logRead) int64 { return l.next[n] })
			progress = false
			for _, l := range going(some) {
				if l.offset > l.next[n] {
					l.next[n], progress, f.progressAt = max(l.offset, returned[l]), true, time.Now()
				}
			}
		}
		for _, l := range going(some) {
			l.err = f.stalled(n, l, began)
		}
	}
}

// beginPass moves each log to where a pass begins. While a client waits, the first pass reads again only the first of
// the records that a Fetch has returned, unless the cleaner may have changed them. The result holds the end of those.
func (f *reader) beginPass(n pass, logs []*logRead) (returned map[*logRead]int64) {
	returned = map[*logRead]int64{}
	for _, l := range logs {
		next := &l.next[n]
		*next = max(*next, l.start)
		if l.topic.deletions == 0 {
			*next = max(*next, min(l.earlier, l.lowestEnd, l.end))
		}
		if !f.final && n == firstPass && !l.topic.compacted {
			returned[l] = l.returned
		}
		if l.upTo < l.end { // a client that keeps cutting its log would wait for the same records each time
			*next = max(*next, returned[l])
		}
	}
	return returned
}

// stalled returns the error of a pass that began at the given time, and has stopped early. The final read waits for a
// marker until the checker can blame the broker.
func (f *reader) stalled(n pass, l *logRead, began int64) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch next := l.next[n]; {
	case n != committedPass:
		return fmt.Errorf("the broker returns no record at offset %d, although the log ends at %d", next, l.end)
	case l.isHeldAt(next, l.start):
		return nil
	case f.final && !f.missesBroker && began <= max(l.endedAt, min(f.disturbedAt, f.since))+f.deletionDelay().Microseconds():
		return errUnstable
	default:
		return fmt.Errorf("read_committed stops at offset %d, although the log ends at %d", next, l.end)
	}
}
