package model

import (
	"cmp"
	"slices"
	"sort"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// executor runs the operations of a recorded history on the sequential model of a partition, and
// compares the model's replies with the recorded ones.
type executor struct {
	sem              Semantics
	ops              []*operation.Op
	usage            sessionUsage
	removals         removals
	bare, untimed    bool // see omittedFields
	firstIncarnation op.Incarnation
	reincarnated     bool // the history has a new-incarnation operation
	// mismatches are the purges answered with op.Mismatch, sorted by return time.
	// longestMismatch is the longest duration among them.
	mismatches      []*operation.Op
	longestMismatch int64
	// records is the memory that holds the records of the recorded reply being compared.
	records []op.Record
}

func newExecutor(sem Semantics, ops []*operation.Op) *executor {
	e := &executor{sem: sem, ops: ops, usage: sessionUsageOf(sem, ops), removals: removalsOf(sem, ops)}
	e.firstIncarnation, e.reincarnated = firstIncarnation(ops)
	e.bare, e.untimed = omittedFields(ops)
	for _, o := range ops {
		if o.F == operation.Purge && answered(o) && o.Answer.Code == op.Mismatch {
			e.mismatches, e.longestMismatch = append(e.mismatches, o), max(e.longestMismatch, o.Return-o.Call)
		}
	}
	slices.SortFunc(e.mismatches, func(a, b *operation.Op) int { return cmp.Compare(a.Return, b.Return) })
	return e
}

func (e *executor) initial() *State { return e.usage.withPreexisting(Create(e.firstIncarnation)) }

// needsReply reports whether the model must give the recorded reply for o.
//
// A purge may be acknowledged before it is applied. The model must then match that acknowledgement,
// unless the partition restarts as a new incarnation during the history. In that case
// the purge may be applied, lost and applied again, so any reply is acceptable.
func (e *executor) needsReply(o *operation.Op) bool {
	return answered(o) || promised(o) && !e.reincarnated
}

// hasIntent reports whether o is a purge that names the generation which it begins.
func (e *executor) hasIntent(o *operation.Op) bool {
	return o.F == operation.Purge && o.Ask.Intent != 0 && e.sem.Numbering == Restart
}

// execute runs r, the request of o, on the sequential model in state s, and returns the next state and the reply. To
// keep the state small, it omits the client sessions whose deduplication never matters in this history.
func (e *executor) execute(s *State, o *operation.Op, r op.Request, c Choice) (*State, op.Reply) {
	sessions := s.sessions
	if e.usage.ignoresSession(s, o) {
		r.Session, r.Sequence = 0, 0
	}
	next, reply := e.sem.Step(s, &r, c)
	if r.Kind == op.Register && e.sem.Sessions == 0 && !e.usage.tracked[reply.Session] {
		next.sessions = sessions
	}
	return next, reply
}

// differs describes how the recorded reply (got) differs from the model's reply (want), or returns
// "" if they match. It ignores the fields that the history does not record. A reply that says the
// polled records were removed (op.Gone) is accepted only if a purge or a deletion can explain it.
func (e *executor) differs(o *operation.Op, r *op.Request, want, got *op.Reply) string {
	if e.goneWithoutRemoval(o, got) {
		return notRemoved
	}
	w := e.asRecorded(o, want, got)
	return Differs(r, &w, got)
}

// matches reports whether differs would return "", and is much faster where it would not.
func (e *executor) matches(o *operation.Op, r *op.Request, want, got *op.Reply) bool {
	w := e.asRecorded(o, want, got)
	return firstDifference(r, &w, got) == noField && !e.goneWithoutRemoval(o, got)
}

func (e *executor) goneWithoutRemoval(o *operation.Op, got *op.Reply) bool {
	return got.Code == op.Gone && !e.usage.sequenced[o.Ask.Session] && !e.removals.within(o.Call, o.Return)
}

// asRecorded returns the model's reply, in which the fields that the history does not record are those of got.
func (e *executor) asRecorded(o *operation.Op, want, got *op.Reply) op.Reply {
	w := *want
	switch {
	case o.Partial():
		w.Position, w.Start, w.End = got.Position, got.Start, got.End
	case !e.bare || got.Position.Incarnation != 0:
	case want.Code.HasBounds() || o.F == operation.Purge && e.sem.Numbering == Restart:
		w.Position = got.Position
	default:
		w.Position = op.Position{Offset: want.Position.Offset}
	}
	if e.untimed {
		w.Timestamp = got.Timestamp
		w.Records = slices.Clone(want.Records)
		for i := range w.Records {
			w.Records[i].Timestamp = 0
		}
	}
	return w
}

// mayBeOvertaken reports whether purge o may have been answered ok although its precondition (the
// expected end of the log) failed. The broker answers ok if a later purge, with a higher generation,
// takes effect before o's reply.
//
// The failure is observable only if a concurrent purge to a lower generation was refused. Without
// such a refusal in the history, the result is false.
func (e *executor) mayBeOvertaken(o *operation.Op) bool {
	r := &o.Ask
	if o.F != operation.Purge || r.Expected == nil || r.Intent == 0 || !answered(o) || o.Answer.Code != op.OK {
		return false
	}
	n := sort.Search(len(e.mismatches), func(n int) bool { return e.mismatches[n].Return > o.Call })
	for _, low := range e.mismatches[n:] {
		if low.Return-e.longestMismatch >= o.Return {
			break
		}
		if low.Call < o.Return && low.Ask.Intent < r.Intent {
			return true
		}
	}
	return false
}
