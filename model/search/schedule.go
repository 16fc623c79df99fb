package search

import (
	"cmp"
	"slices"
	"sort"
)

// schedule sorts the operations that a linearization must contain by deadline: the latest time at
// which each can take effect. The greedy search (Fast) refers to an operation by its position in
// this order, which it calls the rank.
type schedule struct {
	byRank   []int32 // rank → step
	rankOf   []int32 // step → rank
	deadline []int64 // by step
	byCall   []int32 // steps sorted by call time
	// futureHi[i] is the lowest upper bound of the steps byCall[i:].
	futureHi []Clock
}

func newSchedule(steps []Step, key Key) *schedule {
	s := &schedule{rankOf: make([]int32, len(steps)), deadline: make([]int64, len(steps))}
	s.byCall = make([]int32, 0, len(steps))
	for i := range steps {
		s.rankOf[i], s.deadline[i] = -1, steps[i].Return
		if !steps[i].Is(Optional) && key.Covers(steps[i].Key) {
			s.byCall = append(s.byCall, int32(i))
		}
	}
	bounds := make([]bound, 0, len(s.byCall))
	for dimension := range len(Clock{}) {
		s.tighten(steps, len(Clock{})-1-dimension, bounds)
	}
	for _, i := range slices.Backward(s.byCall) {
		if first := steps[i].After - 1; first >= 0 {
			s.deadline[first] = min(s.deadline[first], s.deadline[i])
		}
	}
	slices.SortFunc(s.byCall, func(a, b int32) int { return cmp.Or(cmp.Compare(steps[a].Call, steps[b].Call), int(a-b)) })
	s.byRank = slices.Clone(s.byCall)
	slices.SortFunc(s.byRank, func(a, b int32) int {
		if s.deadline[a] != s.deadline[b] {
			return cmp.Compare(s.deadline[a], s.deadline[b])
		}
		return cmp.Or(cmp.Compare(steps[a].Hi[0], steps[b].Hi[0]), cmp.Compare(steps[a].Return, steps[b].Return), int(a-b))
	})
	for rank, i := range s.byRank {
		s.rankOf[i] = int32(rank)
	}
	s.futureHi = make([]Clock, len(s.byCall)+1)
	s.futureHi[len(s.byCall)] = Unbounded
	for n, i := range slices.Backward(s.byCall) {
		s.futureHi[n] = s.futureHi[n+1]
		s.futureHi[n].lowerTo(&steps[i].Hi)
	}
	return s
}

// bound says that one counter of the clock has reached lo by the deadline.
type bound struct{ lo, deadline int64 }

// tighten lowers each operation's deadline, the latest time at which it can take effect. It uses one
// quantity that never decreases, such as the log's end; the parameter "dimension" selects it. If
// operation x needs a lower value than operation y, then x must take effect by y's deadline. For
// example, an append must take effect before one with a higher offset returns.
//
// The last argument is an empty list with room for one element per step.
func (s *schedule) tighten(steps []Step, dimension int, bounds []bound) {
	for _, i := range s.byCall {
		b := bound{steps[i].Lo[dimension], s.deadline[i]}
		if n := len(bounds) - 1; n < 0 || b.lo > bounds[n].lo || b.deadline < bounds[n].deadline {
			bounds = append(bounds, b)
		}
	}
	slices.SortFunc(bounds, func(a, b bound) int { return cmp.Compare(a.lo, b.lo) })
	for n := len(bounds) - 2; n >= 0; n-- {
		bounds[n].deadline = min(bounds[n].deadline, bounds[n+1].deadline)
	}
	bounds = slices.CompactFunc(bounds, func(a, b bound) bool { return a.lo == b.lo })
	for _, i := range s.byCall {
		if hi := steps[i].Hi[dimension]; hi < bounds[len(bounds)-1].lo {
			n := sort.Search(len(bounds), func(n int) bool { return bounds[n].lo > hi })
			s.deadline[i] = min(s.deadline[i], bounds[n].deadline)
		}
	}
}

// contradiction looks for an operation that would have to take effect before it was called, which
// proves that the history is not linearizable. It returns the time by which the operation had to
// take effect, or the earliest such time if there are several.
func (s *schedule) contradiction(steps []Step) (deadline int64, found bool) {
	for _, i := range s.byRank {
		if s.deadline[i] < steps[i].Call {
			return s.deadline[i], true
		}
	}
	return 0, false
}

// deadlineAt returns the latest time at which an operation can take effect. The parameter "rank" is
// the operation's index when the history is sorted by that time. It is clamped to the valid range.
func (s *schedule) deadlineAt(rank int) int64 {
	return s.deadline[s.byRank[min(max(rank, 0), len(s.byRank)-1)]]
}
