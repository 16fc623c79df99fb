package judge

import (
	"slices"

	"purgelab/traces/vectors"
)

// A Floor is the lowest start that a log with inexact deletions may show.
type Floor struct {
	Acknowledged int // the latest watermark
	Checkpointed int // the watermark before the latest checkpoint
}

// LookUpInexact is LookUp for a log whose deletions may stop below their offset. Its view, which must have the messages
// that were appended at its offsets, may have more of them at its start than the outcome. ownDeletions is set if the
// floor comes from all deletions of this log.
func (t Table) LookUpInexact(v View, waived []vectors.Guarantee, limit Floor, ownDeletions bool) *vectors.Outcome {
	best := t.LookUp(v, waived)
	if best != nil && len(best.Needs) == 0 || v.Start < limit.Checkpointed {
		return best
	}
	// An outcome assumes exact deletions, but a start that the log has never raised is not undone.
	neverRaised := v.Start >= limit.Acknowledged && ownDeletions
	inexact := func(listed *vectors.Outcome) *vectors.Outcome {
		o := *listed
		o.Needs = WithNeed(o.Needs, vectors.ExactDeletion)
		if v.Start < limit.Acknowledged {
			o.Needs = WithNeed(o.Needs, vectors.DurableRemoval)
		} else if neverRaised {
			o.Needs = slices.DeleteFunc(slices.Clone(o.Needs), func(g vectors.Guarantee) bool { return g == vectors.DurableRemoval })
		}
		return &o
	}
	unwaived := func(o *vectors.Outcome) int {
		return len(slices.DeleteFunc(slices.Clone(o.Needs), func(g vectors.Guarantee) bool {
			return g == vectors.ExactDeletion || slices.Contains(waived, g)
		}))
	}
	// Among equals, an outcome in which the deletions have happened has the right ops to redo.
	undone := func(listed *vectors.Outcome) bool {
		return neverRaised && slices.Contains(listed.Needs, vectors.DurableRemoval)
	}
	bestUndone := best != nil && undone(best)
	if bestUndone {
		best = inexact(best)
	}
	for _, start := range t.boundaries(v.Start+1, v.End) {
		listed := t.LookUp(View{start, v.End, v.Messages[start-v.Start:], v.Bookmark}, waived)
		if listed == nil {
			continue
		}
		o := inexact(listed)
		if best == nil || unwaived(o) < unwaived(best) || unwaived(o) == unwaived(best) && bestUndone && !undone(listed) {
			best, bestUndone = o, undone(listed)
		}
	}
	return best
}

// boundaries returns the first of the starts from first to last, and each at which the range of an outcome begins or
// has ended. The same outcomes match at every start between two of them.
func (t Table) boundaries(first, last int) []int {
	starts := []int{first}
	for _, o := range t.Outcomes {
		starts = append(starts, int(o.Start), int(o.MaxStart)+1)
	}
	slices.Sort(starts)
	return slices.DeleteFunc(slices.Compact(starts), func(start int) bool { return start < first || start > last })
}
