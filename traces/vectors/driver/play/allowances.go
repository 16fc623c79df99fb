package play

import (
	"fmt"
	"slices"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/judge"
)

// This file recognizes the views that give up ExactDeletion or DurableReads. No outcome lists those, because they
// depend on what the replica has answered earlier in the run.

// raiseFloor takes note of the reply to an op.
func (r *run) raiseFloor(op adapter.Op, reply adapter.Reply) {
	if op.Kind == vectors.DeleteRecords && reply.Result == adapter.OK && reply.Start != nil {
		r.floor.Acknowledged = max(r.floor.Acknowledged, *reply.Start)
		r.startRose = r.startRose || *reply.Start > 0
	}
}

// stopsShort reports whether a deletion has stopped below its offset, and says so in its reply.
func (r *run) stopsShort(want vectors.Reply, watermark int) (bool, error) {
	if watermark >= int(want.Start) || watermark < r.floor.Acknowledged {
		return false, nil
	}
	v, err := r.view(client.Subject)
	if err != nil || v.Start != watermark {
		return false, err
	}
	r.inexact = true
	r.note(vectors.ExactDeletion, judge.Symptoms[vectors.ExactDeletion], fmt.Sprint("start ", want.Start), fmt.Sprint("start ", watermark))
	return true, nil
}

// LookUp returns the outcome of a view, or nil. If the log's deletions are inexact, the view may have more messages
// at its start than the outcome.
func (r *run) lookUp(replica int, t judge.Table, v judge.View) *vectors.Outcome {
	if !r.inexact || !r.wasAppended(v) {
		return t.LookUp(v, r.options.Waive)
	}
	limit := r.floor
	if replica == client.Peer {
		limit = judge.Floor{}
	}
	return t.LookUpInexact(v, r.options.Waive, limit, !r.recreated && replica == client.Subject)
}

// expected describes the outcomes that need no waiver, and the lower start that inexact deletions allow.
func (r *run) expected(t judge.Table, v judge.View) string {
	if r.inexact && r.floor.Acknowledged < int(t.Outcomes[0].Start) {
		return fmt.Sprintf("%s, or the same from a start as low as %d", t.Expected(v), r.floor.Acknowledged)
	}
	return t.Expected(v)
}

// wasAppended reports whether some incarnation has had the view's messages at its offsets.
func (r *run) wasAppended(v judge.View) bool {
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
		return 0 <= v.Start && v.Start <= v.End && v.End <= len(log) && slices.Equal(log[v.Start:v.End], v.Messages)
	})
}

// noteUnacknowledged remembers an append that has failed, if the replica serves all of it nevertheless.
func (r *run) noteUnacknowledged(op adapter.Op) {
	if op.Kind == vectors.Append && slices.Contains(r.shown.Messages, op.Messages[len(op.Messages)-1]) {
		r.unacknowledged = &judge.View{Start: r.shown.End - len(op.Messages), End: r.shown.End, Messages: op.Messages}
	}
}

// withUnacknowledged returns the outcome that a view would have with the rest of the append that the replica has served
// without acknowledging it. It returns nil unless that outcome has every acknowledged append.
func (r *run) withUnacknowledged(t judge.Table, v judge.View) *vectors.Outcome {
	u := r.unacknowledged
	if v.End < u.Start || v.End >= u.End || v.Bookmark >= v.End {
		return nil
	}
	o := r.lookUp(client.Subject, t, judge.View{Start: v.Start, End: u.End, Messages: slices.Concat(v.Messages, u.Messages[v.End-u.Start:]), Bookmark: v.Bookmark})
	if !hasAppends(o) {
		return nil
	}
	return o
}

func hasAppends(o *vectors.Outcome) bool {
	return o != nil && !slices.Contains(o.Needs, vectors.DurableAppends)
}
