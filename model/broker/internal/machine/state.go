package machine

import (
	"slices"
	"sort"

	"purgelab/model/search"
)

// Entry is a message as a model's state stores it, with its offset and timestamp.
type Entry struct {
	Offset int64
	Stamp  int64 // its timestamp in a log, or unknown
	*Message
}

// Hash is the entry's share of the hash of a state.
func (e Entry) Hash() uint64 { return Mix(e.identity(), e.Offset, e.Stamp) }

// Seek returns the index of the first entry at or above an offset.
func Seek(entries []Entry, offset int64) int {
	return sort.Search(len(entries), func(i int) bool { return entries[i].Offset >= offset })
}

// Extend appends to an immutable list. Lists share their memory until they differ.
func Extend[T comparable](list []T, element T) []T {
	var unused T
	if n := len(list); n < cap(list) && list[:n+1][n] != unused && list[:n+1][n] != element {
		list = slices.Clip(list)
	}
	return append(list, element)
}

// Mix folds values into the hash h.
func Mix(h uint64, values ...int64) uint64 {
	for _, v := range values {
		h = search.Mix(h, uint64(v))
	}
	return h
}

// Selected takes a slice that is indexed by consumer, and returns the one-element subslice for
// consumer key. The special key search.All selects the whole slice.
func Selected[T any](byKey []T, key search.Key) []T {
	if key == search.All {
		return byKey
	}
	return byKey[key : key+1]
}

// These constants name the elements of a search.Clock, which summarizes a model state as counters
// that never decrease, such as the log's end and start offsets. The linearizability search compares
// the counters with each operation's bounds to skip impossible orders. One more index, TimeClock, is
// declared separately.
const (
	EndClock   = 0
	StartClock = 1
)

// TimeClock is the index of real time in search.Clock, the vector of a model state's monotonic
// counters. That element is a lower bound on the current time.
//
// For example, a message must still exist when its last read is called, so removing it advances the
// time to that call. This keeps the linearizability search from trying a purge too early.
const TimeClock = 2
