package crashstate

import (
	"math"
	"slices"

	"purgelab/linearizability/probe/internal/plan/exhaustive"
)

// noRank is the lowest rank of an empty queue.
const noRank = math.MaxInt

// queue holds cases by rank, and in the order of their arrival within a rank.
type queue [][]*exhaustive.Case

func (q *queue) add(c *exhaustive.Case, rank int) {
	for len(*q) <= rank {
		*q = append(*q, nil)
	}
	(*q)[rank] = append((*q)[rank], c)
}

func (q queue) lowest() int {
	if rank := slices.IndexFunc(q, func(cases []*exhaustive.Case) bool { return len(cases) > 0 }); rank >= 0 {
		return rank
	}
	return noRank
}

func (q queue) empty() bool { return q.lowest() == noRank }

// take removes the cases that accept selects from the lowest rank and from the lead ranks after it, in order.
func (q queue) take(lead int, accept func(*exhaustive.Case) bool) (batch []*exhaustive.Case) {
	lowest := q.lowest()
	for rank := lowest; rank < len(q) && rank-lowest <= lead; rank++ {
		q[rank] = slices.DeleteFunc(q[rank], func(c *exhaustive.Case) bool {
			accepted := accept(c)
			if accepted {
				batch = append(batch, c)
			}
			return accepted
		})
	}
	return batch
}
