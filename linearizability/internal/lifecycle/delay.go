package lifecycle

import (
	"context"
	"slices"
	"sort"

	"purgelab/model/operation"
)

const (
	// lateWrites is the number of writes after the usual delay that a failure must allow to reach the old topic. Each
	// doubles the cost of that proof.
	lateWrites = 6
	// The search with that limit gets one of limitedShares of the remaining work, and the search without it one of unlimitedShares.
	limitedShares, unlimitedShares = 4, 64
)

// prolonged returns windows in which only a settled event ends the delay of a deletion. A broker that holds no replica of the
// new topic can be that slow, and so can the leader of an empty topic, whose first append looks like that of the new one.
func (t *topic) prolonged(windows []window) []window {
	windows = slices.Clone(windows)
	for n := len(windows) - 1; n > 0; n-- {
		if w := &windows[n]; t.lags(w.epoch) {
			windows[n-1].closed = min(t.applied(w.epoch), w.closed)
			windows[n-1].staleUntil = windows[n-1].closed
		}
	}
	return windows
}

// withFewLateWrites returns prolonged windows that admit only lateWrites more of the writes in part than usual.
func withFewLateWrites(prolonged []window, part []*operation.Op) []window {
	windows, writes := slices.Clone(prolonged), filter(operationsWithEffect(part), (*operation.Op).Writes)
	for n := range windows {
		w := &windows[n]
		next := lateWrites + sort.Search(len(writes), func(i int) bool { return writes[i].Call > w.usuallyClosed })
		if next < len(writes) && writes[next].Call <= w.closed {
			w.writableUntil = writes[next-1].Call
		}
	}
	return windows
}

func operationsWithEffect(ops []*operation.Op) []*operation.Op {
	return filter(ops, func(o *operation.Op) bool { return o.Outcome != operation.NoEffect })
}

// assumeLongDelay repeats a failed search with prolonged windows. It returns failed if they do not explain the replies
// either, and otherwise an assignment with a problem.
func (t *topic) assumeLongDelay(ctx context.Context, failed *assignment, prolonged []window) *assignment {
	limited := withFewLateWrites(prolonged, t.parts[failed.partition])
	x, refuted := t.searchProlonged(ctx, failed, limited, limitedShares)
	if refuted && !slices.Equal(limited, prolonged) {
		x, _ = t.searchProlonged(ctx, failed, prolonged, unlimitedShares)
	}
	life := max(failed.lifeAt(failed.wrong.Return), 1)
	problem := &Problem{Kind: LongDelay, Reply: failed.wrong, Deletion: prolonged[life].request}
	switch {
	case x != nil:
		x.problems[life] = problem
		return x
	case !refuted:
		problem.Kind = SearchLimit
		failed.wrong, failed.basis, failed.problems = nil, Tentative, map[int]*Problem{life: problem}
	}
	return failed
}

// searchProlonged returns an assignment for the partition of failed, or nil. It reports whether it has shown that none exists.
func (t *topic) searchProlonged(ctx context.Context, failed *assignment, windows []window, shares int) (found *assignment, refuted bool) {
	reserved := t.work - t.work/shares
	t.work -= reserved
	defer func() { t.work += reserved }()
	x, err := newAssignment(t, failed.partition, windows)
	if err != nil { // too many copies, which is one more limit of this search
		return nil, false
	}
	x.longDelay = true
	x.search(ctx, true)
	if x.complete {
		return x, false
	}
	return nil, x.wrong != nil
}
