// Package succession records in a client history that a partition restarted after possible data
// loss, ending one incarnation and starting the next.
package succession

import (
	"purgelab/linearizability/history"
	"purgelab/model/op"
)

// Process returns the process ID under which a history records what happens to partition p without a
// client request, such as a restart after data loss. The ID is negative, so that it is not any client's.
func Process(p op.Partition) int { return -1 - int(p) }

// Recorder records each new incarnation of a partition (a restart after possible data loss) as an
// operation of the history. The operation is invoked when the previous incarnation ends, and
// returns when the first replica starts the new one.
//
// If another incarnation ends in the meantime, its operation waits for the pending one. If no
// replica ever starts an incarnation, its operation is merged with the next.
type Recorder struct {
	pending map[op.Partition][]ending // only the first of each list has been invoked
}

// ending is the operation that the end of an incarnation starts.
type ending struct {
	*op.Request
	of op.Incarnation
}

// End records that incarnation (lifetime) i of partition p has ended. mayLose says which
// acknowledged writes the next incarnation may lack.
func (r *Recorder) End(h *history.Recorder, at int64, p op.Partition, i op.Incarnation, mayLose op.Losses) {
	q := &op.Request{Kind: op.NewIncarnation, Partition: p, MayLose: mayLose}
	if r.pending == nil {
		r.pending = map[op.Partition][]ending{}
	}
	r.pending[p] = append(r.pending[p], ending{q, i})
	if len(r.pending[p]) == 1 {
		h.Invoke(Process(p), at, q)
	}
}

// Force records that an operator forced the latest restart of partition p, so that even fsynced
// writes may be lost.
func (r *Recorder) Force(p op.Partition) { r.pending[p][len(r.pending[p])-1].MayLose |= op.LosesSynced }

// Begin records in history h that partition p has restarted in a new incarnation. The history
// models such a restart as an operation, and Begin completes that operation with the given reply.
//
// Earlier attempts to restart may have failed, for example because the log to recover from was
// lost. The one operation then covers those attempts too, with any data loss that they permit.
func (r *Recorder) Begin(h *history.Recorder, at int64, p op.Partition, reply op.Reply) {
	answered, rest := r.pending[p][0], r.pending[p][1:]
	for len(rest) > 0 && rest[0].of < reply.Position.Incarnation {
		answered.MayLose |= rest[0].MayLose
		rest = rest[1:]
	}
	h.Answer(Process(p), at, &reply)
	r.pending[p] = rest
	if len(rest) > 0 {
		h.Invoke(Process(p), at, rest[0].Request)
	}
}
