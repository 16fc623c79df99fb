package driver

import (
	"cmp"
	"fmt"
	"slices"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
)

// This file recognizes the views that give up ExactDeletion or DurableReads. No outcome lists those, because they
// depend on what the replica has answered earlier in the run.

// A floor is the lowest start that a log with inexact deletions may show.
type floor struct {
	acknowledged int // the latest watermark
	checkpointed int // the watermark before the latest checkpoint
}

// raiseFloor takes note of the reply to an op.
func (r *run) raiseFloor(op adapter.Op, reply adapter.Reply) {
	if op.Kind == vectors.DeleteRecords && reply.Result == adapter.OK && reply.Start != nil {
		r.floor.acknowledged = max(r.floor.acknowledged, *reply.Start)
		r.startRose = r.startRose || *reply.Start > 0
	}
}

// stopsShort reports whether a deletion has stopped below its offset, and says so in its reply.
func (r *run) stopsShort(want vectors.Reply, watermark int) (bool, error) {
	if watermark >= int(want.Start) || watermark < r.floor.acknowledged {
		return false, nil
	}
	v, err := r.view(subject)
	if err != nil || v.start != watermark {
		return false, err
	}
	r.inexact = true
	r.note(vectors.ExactDeletion, symptoms[vectors.ExactDeletion], fmt.Sprint("start ", want.Start), fmt.Sprint("start ", watermark))
	return true, nil
}

// lookUp returns the outcome of a view, or nil. If the log's deletions are inexact, the view may have more messages
// at its start than the outcome.
func (r *run) lookUp(replica int, t table, v view) *vectors.Outcome {
	waived := r.options.Waive
	best := t.lookUp(v, waived)
	if !r.inexact || best != nil && len(best.Needs) == 0 || !r.wasAppended(v) {
		return best
	}
	limit := r.floor
	if replica == peer {
		limit = floor{}
	}
	if v.start < limit.checkpointed {
		return best
	}
	// An outcome assumes exact deletions, but a start that the log has never raised is not undone.
	neverRaised := v.start >= limit.acknowledged && !r.recreated && replica == subject
	inexact := func(listed *vectors.Outcome) *vectors.Outcome {
		o := *listed
		o.Needs = withNeed(o.Needs, vectors.ExactDeletion)
		if v.start < limit.acknowledged {
			o.Needs = withNeed(o.Needs, vectors.DurableRemoval)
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
	for start := v.start + 1; start <= v.end; start++ {
		listed := t.lookUp(view{start, v.end, v.messages[start-v.start:], v.bookmark}, waived)
		if listed == nil {
			continue
		}
		o := inexact(listed)
		if best == nil || cmp.Or(cmp.Compare(unwaived(o), unwaived(best)), compareBools(undone(listed), bestUndone)) < 0 {
			best, bestUndone = o, undone(listed)
		}
	}
	return best
}

// expected describes the outcomes that need no waiver, and the lower start that inexact deletions allow.
func (r *run) expected(t table, v view) string {
	if r.inexact && r.floor.acknowledged < int(t.outcomes[0].Start) {
		return fmt.Sprintf("%s, or the same from a start as low as %d", t.expected(v), r.floor.acknowledged)
	}
	return t.expected(v)
}

// wasAppended reports whether some incarnation has had the view's messages at its offsets.
func (r *run) wasAppended(v view) bool {
	logs, current := [][]string{nil}, vectors.Int(1)
	for _, s := range r.Steps[:r.step+1] {
		for _, o := range s.Ops {
			if o.Incarnation > current {
				logs, current = append(logs, nil), o.Incarnation
			}
			if o.Incarnation == current {
				logs[len(logs)-1] = append(logs[len(logs)-1], o.Messages...)
			}
		}
	}
	return slices.ContainsFunc(logs, func(log []string) bool {
		return 0 <= v.start && v.start <= v.end && v.end <= len(log) && slices.Equal(log[v.start:v.end], v.messages)
	})
}

// noteUnacknowledged remembers an append that has failed, if the replica serves all of it nevertheless.
func (r *run) noteUnacknowledged(op adapter.Op) {
	if op.Kind == vectors.Append && slices.Contains(r.shown.messages, op.Messages[len(op.Messages)-1]) {
		r.unacknowledged = &view{start: r.shown.end - len(op.Messages), end: r.shown.end, messages: op.Messages}
	}
}

// withUnacknowledged returns the outcome that a view would have with the rest of the append that the replica has served
// without acknowledging it. It returns nil unless that outcome has every acknowledged append.
func (r *run) withUnacknowledged(t table, v view) *vectors.Outcome {
	u := r.unacknowledged
	if v.end < u.start || v.end >= u.end || v.bookmark >= v.end {
		return nil
	}
	o := r.lookUp(subject, t, view{v.start, u.end, slices.Concat(v.messages, u.messages[v.end-u.start:]), v.bookmark})
	if !hasAppends(o) {
		return nil
	}
	return o
}

func hasAppends(o *vectors.Outcome) bool {
	return o != nil && !slices.Contains(o.Needs, vectors.DurableAppends)
}
