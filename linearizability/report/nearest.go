package report

import (
	"cmp"
	"container/heap"
	"math"
	"slices"
)

// anchors are the points of interest in a run, such as its violations, as times in ascending order.
// If a run is too large for the page, the page keeps the operations and events closest to them.
type anchors []int64

// pinned marks an operation or event that the HTML report should always show. A report that is too
// large first drops the items farthest in time from a point of interest, such as a violation. pinned
// stands in for that distance, and is less than any real one.
const pinned = -1

// distance returns the time between the interval [from, to] and the nearest of the times in a.
func (a anchors) distance(from, to int64) int64 {
	i, _ := slices.BinarySearch(a, from)
	d := int64(math.MaxInt64 - 1)
	if i < len(a) {
		d = max(a[i]-to, 0)
	}
	if i > 0 {
		d = min(d, from-a[i-1])
	}
	return d
}

// nearest selects the operations or events that fit the size budget of the HTML report. It prefers
// those closest in time to a point of interest, such as a violation. It keeps every item whose
// distance in time is less than the radius field, which shrinks as items are dropped.
type nearest[T any] struct {
	budget, used int   // estimated bytes of JSON
	radius       int64 // math.MaxInt64 until an item is dropped
	offered      int
	kept         farthestFirst[T]
}

type candidate[T any] struct {
	distance     int64
	number, size int // number is the place in the stream, from 1
	item         T
}

func newNearest[T any](budget int) *nearest[T] {
	return &nearest[T]{budget: budget, radius: math.MaxInt64}
}

// offer considers an operation or event for inclusion in the HTML report. distance is its distance in
// time from the nearest point of interest, such as a violation. The build callback constructs the
// item, and is called only if the item is near enough to be included.
func (n *nearest[T]) offer(distance int64, build func() (item T, size int)) {
	n.offered++
	if distance >= n.radius {
		return
	}
	item, size := build()
	heap.Push(&n.kept, candidate[T]{distance, n.offered, size, item})
	n.used += size
	n.shrinkTo(n.budget)
}

// pin marks the matching operations or events as the last to be dropped if the HTML report exceeds
// its size budget. It reports whether any of those selected so far matched.
func (n *nearest[T]) pin(match func(T) bool) (found bool) {
	for i := range n.kept {
		if match(n.kept[i].item) {
			n.kept[i].distance, found = pinned, true
		}
	}
	heap.Init(&n.kept)
	return found
}

// shrinkTo sets the size budget, in bytes, for the operations or events in the HTML report, and drops
// items until the rest fit. Those farthest in time from any point of interest, such as a violation,
// are dropped first.
func (n *nearest[T]) shrinkTo(budget int) {
	for n.budget = budget; n.used > budget; {
		c := heap.Pop(&n.kept).(candidate[T])
		n.used, n.radius = n.used-c.size, c.distance
	}
}

// items returns the operations or events selected for the HTML report, in their original order.
func (n *nearest[T]) items() []candidate[T] {
	return slices.SortedFunc(slices.Values(n.kept), func(a, b candidate[T]) int { return a.number - b.number })
}

// windows returns the time intervals that the HTML report shows in full, with no operation or event
// dropped to save space. They are centered on the times in a. It returns nil if nothing was dropped.
func (n *nearest[T]) windows(a anchors) [][2]int64 {
	if n.radius == math.MaxInt64 {
		return nil
	}
	var out [][2]int64
	radius := max(n.radius, 0)
	for _, t := range a {
		if last := len(out) - 1; last >= 0 && t-radius < out[last][1] {
			out[last][1] = t + radius
		} else {
			out = append(out, [2]int64{t - radius, t + radius})
		}
	}
	return out
}

// farthestFirst is a heap of the operations or events selected for the HTML report. Its top is the
// next to be dropped: the one farthest in time from any point of interest, such as a violation.
type farthestFirst[T any] []candidate[T]

func (h farthestFirst[T]) Len() int      { return len(h) }
func (h farthestFirst[T]) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h farthestFirst[T]) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(h[i].distance, h[j].distance), h[i].number-h[j].number) > 0
}

func (h *farthestFirst[T]) Push(c any) { *h = append(*h, c.(candidate[T])) }
func (h *farthestFirst[T]) Pop() any {
	last := (*h)[len(*h)-1]
	*h = slices.Delete(*h, len(*h)-1, len(*h))
	return last
}
