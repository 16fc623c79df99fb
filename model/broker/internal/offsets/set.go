package offsets

import "sort"

const (
	// A leaf of a Set has one bit for each of 1<<leafBits offsets.
	leafBits = 6
	leafMask = 1<<leafBits - 1
)

// Set is an immutable set of offsets, and nil is the empty one. It is a binary trie, so a set shares all but the
// changed paths with the set from which it was derived.
type Set struct {
	// height is 0 for a leaf. A node covers the offsets below 1<<(leafBits+height), relative to its parent.
	height int
	bits   uint64
	halves [2]*Set
}

func (s *Set) covers(offset int64) bool { return uint64(offset)>>(leafBits+s.height) == 0 }

// Has reports whether s contains an offset.
func (s *Set) Has(offset int64) bool {
	if s == nil || !s.covers(offset) {
		return false
	}
	for s != nil && s.height > 0 {
		s = s.halves[half(offset, s.height)]
	}
	return s != nil && s.bits>>(offset&leafMask)&1 == 1
}

// With returns the union of s and some offsets, which are sorted and not negative.
func (s *Set) With(added []int64) *Set {
	if len(added) == 0 {
		return s
	}
	if s == nil {
		s = new(Set)
	}
	for !s.covers(added[len(added)-1]) {
		s = &Set{height: s.height + 1, halves: [2]*Set{s}}
	}
	return s.insert(added, s.height)
}

func (s *Set) insert(added []int64, height int) *Set {
	if len(added) == 0 {
		return s
	}
	next := Set{height: height}
	if s != nil {
		next = *s
	}
	if height == 0 {
		for _, offset := range added {
			next.bits |= 1 << (offset & leafMask)
		}
		return &next
	}
	n := sort.Search(len(added), func(n int) bool { return half(added[n], height) == 1 })
	next.halves = [2]*Set{next.halves[0].insert(added[:n], height-1), next.halves[1].insert(added[n:], height-1)}
	return &next
}

// half returns which child of a node holds an offset.
func half(offset int64, height int) int64 { return offset >> (leafBits + height - 1) & 1 }
