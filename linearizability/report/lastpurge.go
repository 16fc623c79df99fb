package report

import (
	"purgelab/model/op"
	"purgelab/model/operation"
)

// removal is what the request and the reply of a purge or a deletion reveal about its effect.
type removal struct {
	intent op.Generation       // the generation that a purge asked for, or 0
	start  *operation.Position // the start of the log afterwards, or nil if it is unknown
	empty  bool                // the reply counted no removed message
}

func removalOf(call *operation.Op, answer *operation.Answer) removal {
	if call.F != operation.Purge && call.F != operation.DeleteRecords {
		return removal{}
	}
	r := removal{intent: call.Ask.Intent, empty: answer.Count != nil && *answer.Count == 0}
	if at := answer.Position; at != nil && !at.Entry() && !at.Opaque() {
		r.start = at
	}
	return r
}

// lastPurges finds the removal that matters for each violation. That is the purge to the generation that
// the violation names, or else the last removal before it which is not known to have removed nothing.
type lastPurges struct {
	violations []Violation
	found      []Operation                // by violation
	starts     map[int]operation.Position // by partition: the start after the last effective removal
}

func newLastPurges(violations []Violation) *lastPurges {
	return &lastPurges{violations: violations, found: make([]Operation, len(violations)), starts: map[int]operation.Position{}}
}

// add considers the next operation of the history.
func (l *lastPurges) add(o *Operation) {
	if !o.mayPurge() || l.removedNothing(o) {
		return
	}
	for i := range l.violations {
		v := &l.violations[i]
		if !v.concerns(o.Partition) || o.Start > v.At {
			continue
		}
		// StartMonotone concerns a deletion within its generation.
		named := func(x *Operation) bool {
			return v.Generation != 0 && x.removal.intent == v.Generation && v.Property != "StartMonotone"
		}
		if best := &l.found[i]; named(o) && !named(best) || named(o) == named(best) && best.Start <= o.Start {
			*best = *o
		}
	}
}

// removedNothing reports whether o left the start of the log where it was, and otherwise records the
// new start. A purge that restarts the offsets always has an effect, because it ends a generation.
func (l *lastPurges) removedNothing(o *Operation) bool {
	r := &o.removal
	if r.empty {
		return true
	}
	before, known := l.starts[o.Partition]
	if r.start == nil || r.start.Offset == 0 && !o.Purges {
		delete(l.starts, o.Partition) // the offsets may have restarted
		return false
	}
	if r.start.Offset == 0 || known && *r.start == before {
		return true
	}
	l.starts[o.Partition] = *r.start
	return false
}
