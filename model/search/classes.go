package search

import (
	"cmp"
	"slices"
	"sort"
)

// classes groups a history's operations of unknown outcome into sets of interchangeable ones, such
// as equal requests that timed out.
//
// The members of a class differ only in their call time, so a linearization can always use them in
// call order. The search therefore tracks only how many of each class it has used.
type classes struct {
	steps   []Step
	byCall  []int32         // all Optional steps
	of      map[int32]int32 // step → class
	members [][]int32       // class → steps, by call
}

func newClasses(steps []Step, key Key) *classes {
	c := &classes{steps: steps, of: map[int32]int32{}}
	for i := range steps {
		if steps[i].Is(Optional) && key.Covers(steps[i].Key) {
			c.byCall = append(c.byCall, int32(i))
		}
	}
	slices.SortStableFunc(c.byCall, func(a, b int32) int { return cmp.Compare(steps[a].Call, steps[b].Call) })
	numbers := map[int32]int32{}
	for _, i := range c.byCall {
		class, ok := numbers[steps[i].Class]
		if !ok || steps[i].Class == 0 {
			class = int32(len(c.members))
			numbers[steps[i].Class] = class
			c.members = append(c.members, nil)
		}
		c.of[i] = class
		c.members[class] = append(c.members[class], i)
	}
	return c
}

// sample returns one member of the given class, a group of interchangeable operations of unknown outcome.
func (c *classes) sample(class int32) *Step { return &c.steps[c.members[class][0]] }

// calledIn returns the indexes of the operations of unknown outcome whose call time is in [from, to].
func (c *classes) calledIn(from, to int64) []int32 {
	first := sort.Search(len(c.byCall), func(n int) bool { return c.steps[c.byCall[n]].Call >= from })
	last := sort.Search(len(c.byCall), func(n int) bool { return c.steps[c.byCall[n]].Call > to })
	return c.byCall[first:last]
}

// relevant filters a search node's list of the unknown-outcome operations that it has linearized. It
// drops those of consumers outside v, and those of a kind that can no longer take effect because the
// model's counters (clock) have advanced too far. They cannot affect the rest of the search, so
// dropping them lets more nodes compare equal.
func (c *classes) relevant(used multiset, v view, clock *Clock) multiset {
	irrelevant := func(class int32) bool {
		s := c.sample(class)
		return !v.covers(s.Key) || !clock.atMost(&s.Hi)
	}
	if !slices.ContainsFunc(used, irrelevant) {
		return used
	}
	return slices.DeleteFunc(slices.Clone(used), irrelevant)
}

// multiset is a sorted, immutable list of class IDs, with repeats. A class is a group of interchangeable
// operations of unknown outcome, and the list counts how many of each a linearization has used.
type multiset []int32

func (m multiset) with(x int32) multiset {
	i, _ := slices.BinarySearch(m, x)
	return slices.Insert(slices.Clip(m), i, x)
}

func (m multiset) count(x int32) int {
	first, _ := slices.BinarySearch(m, x)
	last, _ := slices.BinarySearch(m, x+1)
	return last - first
}

func (m multiset) subsetOf(other multiset) bool {
	for _, x := range other {
		if len(m) == 0 || m[0] < x {
			break
		}
		if m[0] == x {
			m = m[1:]
		}
	}
	return len(m) == 0
}

func (m multiset) hash() uint64 {
	var h uint64
	for _, x := range m {
		h = Mix(h, uint64(x))
	}
	return h
}
