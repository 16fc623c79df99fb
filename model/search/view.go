package search

import "slices"

// view selects a part of a history, which is cheaper to check for linearizability than all of it. It
// names up to three consumers, and selects their operations and all operations that belong to no
// consumer, such as appends. Unused elements hold the constant Shared.
type view [3]Key

// whole selects the entire history for a linearizability search, and not just the operations of some
// consumers.
var whole = view{All}

func (v view) covers(key Key) bool {
	return key == Shared || v[0] == All || key == v[0] || key == v[1] || key == v[2]
}

// contains reports whether the consumers that "other" selects from a history are a proper subset of
// those that v selects.
func (v view) contains(other view) bool {
	return v != other && !slices.ContainsFunc(other[:], func(key Key) bool { return !v.covers(key) })
}

func (v view) hash(s State) uint64 {
	h := Mix(s.Hash(v[0]), uint64(v[0]))
	for _, key := range v[1:] {
		if key != Shared {
			h = Mix(Mix(h, s.Hash(key)), uint64(key))
		}
	}
	return h
}

// key returns the ID of the one consumer whose operations v selects from a history. It returns All
// if v selects several consumers.
func (v view) key() Key {
	if v[1] != Shared {
		return All
	}
	return v[0]
}

// maxCombined limits how many consumers are combined into pairs and triples when the linearizability
// search checks parts of a history separately.
const maxCombined = 8

// viewsOf lists the parts of a history to check separately for linearizability. Each part covers
// one, two or three of the consumers in "keys". The smallest parts come first.
func viewsOf(keys []Key) []view {
	var singles, pairs, triples []view
	for _, key := range keys {
		singles = append(singles, view{key})
	}
	keys = slices.Sorted(slices.Values(keys[:min(len(keys), maxCombined)]))
	for i, a := range keys {
		for j, b := range keys[:i] {
			pairs = append(pairs, view{a, b})
			for _, c := range keys[:j] {
				triples = append(triples, view{a, b, c})
			}
		}
	}
	return slices.Concat(singles, pairs, triples)
}
