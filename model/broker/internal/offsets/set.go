package offsets

import (
	"math/bits"
	"sort"
)

const (
	// A leaf of a Set has one bit for each of 1<<leafBits offsets.
	leafBits = 6
	leafMask = 1<<leafBits - 1
)

// Set is an immutable set of offsets, and nil is the empty one. It is a binary trie, so a set shares all but the
// changed paths with the set from which it was derived.
type Set struct {
	// height is 0 for a leaf. A node covers the offsets below 1<<(leafBits+height), relative to its parent.
	height int32
	size   int32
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

func (s *Set) count() int64 {
	if s == nil {
		return 0
	}
	return int64(s.size)
}

// CountBelow returns the number of the offsets in s that are below a given one, which is not negative.
func (s *Set) CountBelow(offset int64) (n int64) {
	if s == nil || !s.covers(offset) {
		return s.count()
	}
	for ; s != nil && s.height > 0; s = s.halves[half(offset, s.height)] {
		if half(offset, s.height) == 1 {
			n += s.halves[0].count()
		}
	}
	if s != nil {
		n += int64(bits.OnesCount64(s.bits & (1<<(offset&leafMask) - 1)))
	}
	return n
}

// NthAbsent returns the offset that s lacks, and below which it lacks n others. For the set {0, 2}, NthAbsent(1) is 3.
func (s *Set) NthAbsent(n int64) (offset int64) {
	if s == nil || !s.covers(n+s.count()) {
		return n + s.count()
	}
	for s != nil && s.height > 0 {
		width := int64(1) << (leafBits + s.height - 1)
		if absent := width - s.halves[0].count(); n >= absent {
			s, n, offset = s.halves[1], n-absent, offset+width
		} else {
			s = s.halves[0]
		}
	}
	if s == nil {
		return offset + n
	}
	absent := ^s.bits
	for range n {
		absent &= absent - 1
	}
	return offset + int64(bits.TrailingZeros64(absent))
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
		s = &Set{height: s.height + 1, size: s.size, halves: [2]*Set{s}}
	}
	return s.insert(added, s.height)
}

func (s *Set) insert(added []int64, height int32) *Set {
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
		next.size = int32(bits.OnesCount64(next.bits))
		return &next
	}
	n := sort.Search(len(added), func(n int) bool { return half(added[n], height) == 1 })
	next.halves = [2]*Set{next.halves[0].insert(added[:n], height-1), next.halves[1].insert(added[n:], height-1)}
	next.size = int32(next.halves[0].count() + next.halves[1].count())
	return &next
}

// half returns which child of a node holds an offset.
func half(offset int64, height int32) int64 { return offset >> (leafBits + height - 1) & 1 }
