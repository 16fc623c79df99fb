package model

import (
	"math/bits"
	"slices"
)

// indexSet is an immutable set of small numbers, with one bit for each.
type indexSet []uint64

func (s indexSet) word(n int) uint64 {
	if n < len(s) {
		return s[n]
	}
	return 0
}

func (s indexSet) has(i int) bool { return s.word(i/64)&(1<<(i%64)) != 0 }

func (s indexSet) with(i int) indexSet {
	next := make(indexSet, max(len(s), i/64+1))
	copy(next, s)
	next[i/64] |= 1 << (i % 64)
	return next
}

// and returns the intersection of two sets.
func (s indexSet) and(other indexSet) indexSet {
	next := slices.Clone(s)
	for n := range next {
		next[n] &= other.word(n)
	}
	return next
}

// within reports whether s is a subset of other.
func (s indexSet) within(other indexSet) bool {
	for n, w := range s {
		if w&^other.word(n) != 0 {
			return false
		}
	}
	return true
}

func (s indexSet) len() (count int) {
	for _, w := range s {
		count += bits.OnesCount64(w)
	}
	return count
}

func (s indexSet) hash() (h uint64) {
	for _, w := range s {
		h = mix(h, w)
	}
	return h
}
