package broker

import "sort"

// highWater is an upper bound on the log's end offset as a function of time.
type highWater []timedEnd

type timedEnd struct{ time, end int64 }

func (h highWater) at(time int64) int64 {
	if n := sort.Search(len(h), func(n int) bool { return h[n].time > time }); n > 0 {
		return h[n-1].end
	}
	return 0
}
