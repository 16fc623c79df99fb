package search

import "slices"

// view restricts a search to a subproblem: the steps of up to three consumers (keys), and the steps
// that belong to no consumer. Unused elements hold the key Shared.
type view [3]Key

// whole is the view that does not restrict the search: it includes the steps of all consumers.
var whole = view{All}

func (v view) covers(key Key) bool {
	return key == Shared || v[0] == All || key == v[0] || key == v[1] || key == v[2]
}

// contains reports whether other selects a proper subset of the keys of v.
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

// key returns the one consumer to which v restricts the search, or All if v includes several.
func (v view) key() Key {
	if v[1] != Shared {
		return All
	}
	return v[0]
}

// maxCombined bounds the number of keys from which viewsOf forms pairs and triples.
const maxCombined = 8

// viewsOf lists the views (parts of a problem) that hold one, two or three of the given keys, the
// smallest first.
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
