// Package offsets maps log positions to integers, and describes what is known of an offset as a range.
package offsets

import (
	"fmt"
	"math"

	"purgelab/model/operation"
)

const (
	// Unknown is an offset or a timestamp that the history does not record.
	Unknown = math.MinInt64
	// Infinite exceeds every offset, and leaves room for arithmetic.
	Infinite = 1 << 62
	// EntryBits is the number of low bits of an offset that hold the entry ID within a ledger.
	EntryBits = 26
)

// Of maps a position to a number, so that later positions get higher numbers.
func Of(at *operation.Position) int64 {
	switch {
	case at == nil:
		return Unknown
	case at.Entry():
		return at.Ledger<<EntryBits + at.Offset
	}
	return at.Offset
}

// Span is an inclusive range of integers. The checker uses it for a value that it does not know
// exactly, such as the log's start offset, and shrinks it as replies reveal more.
type Span struct{ Lo, Hi int64 }

// Exactly is the range that holds only v.
func Exactly(v int64) Span { return Span{v, v} }

// AtLeast is the range from v on.
func AtLeast(v int64) Span { return Span{v, Infinite} }

// AtMost is the range up to v.
func AtMost(v int64) Span { return Span{-Infinite, v} }

// Narrow shrinks the range s to its intersection with the given range. If the two are disjoint, it
// returns false and does not modify s.
func (s *Span) Narrow(other Span) bool {
	both := Span{max(s.Lo, other.Lo), min(s.Hi, other.Hi)}
	if both.Lo > both.Hi {
		return false
	}
	*s = both
	return true
}

// Raise lifts each bound of s to that of another range, if it is lower.
func (s *Span) Raise(to Span) { s.Lo, s.Hi = max(s.Lo, to.Lo), max(s.Hi, to.Hi) }

func (s Span) String() string {
	switch {
	case s.Lo == s.Hi, s.Hi == 0:
		return fmt.Sprint(s.Hi)
	case s.Hi >= Infinite-1:
		return fmt.Sprintf("at least %d", s.Lo)
	case s.Lo <= 0:
		return fmt.Sprintf("at most %d", s.Hi)
	}
	return fmt.Sprintf("%d to %d", s.Lo, s.Hi)
}

// IsTagged reports whether a position names its incarnation and its generation.
func IsTagged(at *operation.Position) bool { return at != nil && at.Incarnation != 0 }
