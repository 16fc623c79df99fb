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

// pinned is the distance given to an operation or event that the page should always show. When the
// page is full, the items with the greatest distance from a point of interest are dropped first.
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

// nearest keeps as many items of a stream as fit a size budget, preferring those closest in time to
// the points of interest (anchors). It holds every item whose distance is less than radius.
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

// offer submits the next operation or event for the page, with its distance in time from the nearest
// point of interest. It calls build to construct the item only if it is near enough to be kept.
func (n *nearest[T]) offer(distance int64, build func() (item T, size int)) {
	if n.offered++; distance >= n.radius {
		return
	}
	item, size := build()
	heap.Push(&n.kept, candidate[T]{distance, n.offered, size, item})
	n.used += size
	n.shrinkTo(n.budget)
}

// pin gives the matching items priority over all others, and reports whether any kept item matched.
func (n *nearest[T]) pin(match func(T) bool) (found bool) {
	for i := range n.kept {
		if match(n.kept[i].item) {
			n.kept[i].distance, found = pinned, true
		}
	}
	heap.Init(&n.kept)
	return found
}

// shrinkTo drops the farthest items until the rest fit a new budget.
func (n *nearest[T]) shrinkTo(budget int) {
	for n.budget = budget; n.used > budget; {
		c := heap.Pop(&n.kept).(candidate[T])
		n.used, n.radius = n.used-c.size, c.distance
	}
}

// items returns what is kept, in the order of the stream.
func (n *nearest[T]) items() []candidate[T] {
	return slices.SortedFunc(slices.Values(n.kept), func(a, b candidate[T]) int { return a.number - b.number })
}

// windows returns the time intervals in which every item was kept, or nil if no item was dropped at
// all.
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

// farthestFirst is a heap of the items kept for a page. The item farthest in time from any point of
// interest is on top.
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
