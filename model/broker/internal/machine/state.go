package broker

import (
	"slices"
	"sort"

	"purgelab/model/search"
)

// entry is a message as a model's state stores it, with its offset and timestamp.
type entry struct {
	offset int64
	stamp  int64 // its timestamp in a log, or unknown
	*message
}

func (e entry) hash() uint64 { return mix(e.identity(), e.offset, e.stamp) }

// seek returns the index of the first entry at or above an offset.
func seek(entries []entry, offset int64) int {
	return sort.Search(len(entries), func(i int) bool { return entries[i].offset >= offset })
}

// extend appends to an immutable list. Lists share their memory until they differ.
func extend[T comparable](list []T, element T) []T {
	var unused T
	if n := len(list); n < cap(list) && list[:n+1][n] != unused && list[:n+1][n] != element {
		list = slices.Clip(list)
	}
	return append(list, element)
}

// mix folds values into the hash h.
func mix(h uint64, values ...int64) uint64 {
	for _, v := range values {
		h = search.Mix(h, uint64(v))
	}
	return h
}

// selected takes a slice that is indexed by consumer, and returns the one-element subslice for
// consumer key. The special key search.All selects the whole slice.
func selected[T any](byKey []T, key search.Key) []T {
	if key == search.All {
		return byKey
	}
	return byKey[key : key+1]
}

// These constants name the elements of a search.Clock, which summarizes a model state as counters
// that never decrease, such as the log's end and start offsets. The linearizability search compares
// the counters with each operation's bounds to skip impossible orders. One more index, timeClock, is
// declared separately.
const (
	endClock   = 0
	startClock = 1
)

// timeClock is the index of real time in search.Clock, the vector of a model state's monotonic
// counters. That element is a lower bound on the current time.
//
// For example, a message must still exist when its last read is called, so removing it advances the
// time to that call. This keeps the linearizability search from trying a purge too early.
const timeClock = 2
