package design

import (
	"cmp"
	"slices"

	"purgelab/model/op"
)

// Intent is a purge that the metadata plane has committed. The partition must
// eventually settle it: apply it, apply a later one, or find that its condition fails.
type Intent struct {
	Generation op.Generation
	// Previous is the preceding intent of this partition; 0 if there is none or it is
	// not known.
	Previous op.Generation
	// Expected, if not nil, is the end position that the partition must have.
	Expected *op.Position
}

// Queue holds the intents that a replica has learned, by ascending generation.
type Queue []Intent

// Add adds the intents of generations that the queue lacks.
func (q *Queue) Add(intents ...Intent) {
	for _, in := range intents {
		i, known := slices.BinarySearchFunc(*q, in.Generation, func(x Intent, g op.Generation) int { return cmp.Compare(x.Generation, g) })
		if !known {
			*q = slices.Insert(*q, i, in)
		}
	}
}

// highest returns the generation of the last intent, or 0.
func (q *Queue) highest() op.Generation {
	if len(*q) == 0 {
		return 0
	}
	return (*q)[len(*q)-1].Generation
}
