package search

import (
	"cmp"
	"slices"
	"sort"
)

// schedule orders the required steps of a problem. The fast search names a step by its
// rank: its position in the order of deadlines.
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
	for dimension := range len(Clock{}) {
		s.tighten(steps, len(Clock{})-1-dimension)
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

// tighten moves the deadlines of steps earlier, using one element of the Clock: a quantity that
// never decreases, such as the log's end. If step x needs a lower value of it than step y, x
// precedes y and must take effect by y's deadline. For example, an append must take effect before
// one with a higher offset returns.
func (s *schedule) tighten(steps []Step, dimension int) {
	type bound struct{ lo, deadline int64 }
	var bounds []bound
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

// contradiction finds the earliest deadline that lies before its own step's call, which no order
// can meet.
func (s *schedule) contradiction(steps []Step) (deadline int64, found bool) {
	for _, i := range s.byRank {
		if s.deadline[i] < steps[i].Call {
			return s.deadline[i], true
		}
	}
	return 0, false
}

// deadlineAt returns the deadline of the step at place rank in deadline order, or of the nearest
// step if rank is out of range.
func (s *schedule) deadlineAt(rank int) int64 {
	return s.deadline[s.byRank[min(max(rank, 0), len(s.byRank)-1)]]
}
