package broker

import (
	"fmt"
	"math"

	"purgelab/model/operation"
)

const (
	// unknown is an offset or a timestamp that the history does not record.
	unknown = math.MinInt64
	// infinite exceeds every offset, and leaves room for arithmetic.
	infinite = 1 << 62
	// entryBits is the number of low bits of an offset that hold the entry ID within a ledger.
	entryBits = 26
)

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

func isTagged(at *operation.Position) bool { return at != nil && at.Incarnation != 0 }
