package offsets

import "sort"

// HighWater is an upper bound on the log's end offset as a function of time.
type HighWater []TimedEnd

// TimedEnd is the value of a HighWater from a time on.
type TimedEnd struct{ Time, End int64 }

// At returns the bound at a time, or 0 before the first.
func (h HighWater) At(time int64) int64 {
	if n := sort.Search(len(h), func(n int) bool { return h[n].Time > time }); n > 0 {
		return h[n-1].End
	}
	return 0
}
