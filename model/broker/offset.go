package broker

import (
	"fmt"
	"math"
	"slices"

	"purgelab/model/operation"
	"purgelab/model/search"
)

const (
	// unknown is an offset or a timestamp that the history does not record.
	unknown = math.MinInt64
	// infinite exceeds every offset, and leaves room for arithmetic.
	infinite = 1 << 62
	// entryBits is the number of low bits of an offset that hold the entry ID within a ledger.
	entryBits = 26
)

// InRange reports whether a log position is small enough for the checker, which packs each position
// into one int64.
func InRange(at *operation.Position) bool {
	if at != nil && at.Entry() {
		return at.Ledger < infinite>>entryBits && at.Offset >= -1 && at.Offset < 1<<entryBits-1
	}
	return at == nil || -infinite < at.Offset && at.Offset < infinite
}

// offsetOf maps a position to a number, so that later positions get higher numbers.
func offsetOf(at *operation.Position) int64 {
	switch {
	case at == nil:
		return unknown
	case at.Entry():
		return at.Ledger<<entryBits + at.Offset
	}
	return at.Offset
}

// position is the inverse of offsetOf.
func (p *Partition) position(offset int64) operation.Position {
	if p.Opaque {
		return p.opaquePosition(offset)
	}
	if p.ledgers {
		ledger := (offset + 1) >> entryBits
		return operation.Position{Ledger: ledger, Offset: offset - ledger<<entryBits}
	}
	return *operation.At(offset)
}

// span is an inclusive range of integers. The checker uses it for a value that it does not know
// exactly, such as the log's start offset, and shrinks it as replies reveal more.
type span struct{ lo, hi int64 }

func exactly(v int64) span { return span{v, v} }
func atLeast(v int64) span { return span{v, infinite} }
func atMost(v int64) span  { return span{-infinite, v} }

// narrow shrinks the range s to its intersection with the given range. If the two are disjoint, it
// returns false and does not modify s.
func (s *span) narrow(other span) bool {
	both := span{max(s.lo, other.lo), min(s.hi, other.hi)}
	if both.lo > both.hi {
		return false
	}
	*s = both
	return true
}

func (s *span) raise(to span) { s.lo, s.hi = max(s.lo, to.lo), max(s.hi, to.hi) }

func (s span) String() string {
	switch {
	case s.lo == s.hi, s.hi == 0:
		return fmt.Sprint(s.hi)
	case s.hi >= infinite-1:
		return fmt.Sprintf("at least %d", s.lo)
	case s.lo <= 0:
		return fmt.Sprintf("at most %d", s.hi)
	}
	return fmt.Sprintf("%d to %d", s.lo, s.hi)
}

// manyMessages is larger than the number of messages that any purge can remove.
const manyMessages = 1 << 32

// initialEnds lists candidates for the log's end offset at the start of the history, the most likely
// first. It starts from the end offsets in the earliest replies. Appends with unrecorded offsets may have
// preceded those replies, so it also includes lower values, down by the number of such messages.
func (p *Partition) initialEnds(empty int64, needs func(i int32) span) []int64 {
	if p.creation != noOp {
		return []int64{empty}
	}
	until := int64(search.Forever)
	for i := range int32(len(p.Ops)) {
		if p.Ops[i].Call <= until && needs(i).lo == needs(i).hi {
			until = min(until, p.deadline(i))
		}
	}
	var ends []int64
	highest, unplaced := empty, int64(0)
	for i := range int32(len(p.Ops)) {
		if o := &p.Ops[i]; o.Call <= until {
			need := needs(i)
			highest = max(highest, need.lo)
			if need.lo == need.hi {
				ends = append(ends, need.lo)
			} else if o.F == operation.Append && (p.deadline(i) != search.Forever || len(p.placed) == 0 && o.Outcome == operation.Unknown) {
				unplaced += int64(len(o.Ask.Payloads))
			}
		}
	}
	ends = append(ends, highest)
	if until == search.Forever {
		ends = slices.Concat(ends, p.countedEnds(), p.namedEnds())
	}
	if p.excerpt != Whole && until == search.Forever {
		ends = append(ends, highest+manyMessages) // no reply shows the end
	}
	slices.Sort(ends)
	var out []int64
	seen := map[int64]bool{}
	for _, end := range append(ends, empty) {
		for e := max(end-unplaced, empty); e <= end; e++ {
			if !seen[e] {
				seen[e], out = true, append(out, e)
			}
		}
	}
	return out
}

// namedEnds lists the ends that the requests of a history suggest if none of its messages has a position. The lowest and
// the highest offset that they name may be that of any message.
func (p *Partition) namedEnds() []int64 {
	var named []int64
	for o := range p.operations {
		if at := offsetOf(o.Ask.At); at > 0 && len(p.placed) == 0 && !p.Opaque {
			named = append(named, at)
		}
	}
	if named == nil {
		return nil
	}
	return []int64{slices.Min(named), slices.Max(named) + 1}
}

// InitialEnd returns the log's end position at the start of the history, as the given linearization
// assumes it. It also reports whether the log had been written to before the history began.
func (p *Partition) InitialEnd(order *search.Order) (operation.Position, bool) {
	switch s := unfenced(order.Initial).(type) {
	case *logState:
		return p.position(s.end), s.end > 0
	case *streamState:
		return p.position(s.end), s.end > 1 && (!p.Holes || len(p.preexisting) > 0)
	}
	return operation.Position{}, false
}
