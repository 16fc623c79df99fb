package log

import (
	"slices"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// Contents implements machine.Model.
func (m *Model) Contents(from search.State) (stored []machine.Entry, end int64) {
	s := from.(*logState)
	stored = slices.Clone(s.entries[machine.Seek(s.entries, s.start.Lo):])
	return slices.DeleteFunc(stored, func(e machine.Entry) bool { return s.compacted.Has(e.Offset) }), s.end
}

// InitialEnd implements machine.Model.
func (m *Model) InitialEnd(s search.State) (operation.Position, bool) {
	end := s.(*logState).end
	return m.Position(end), end > 0
}

// Expired implements machine.Model.
func (m *Model) Expired(before, after search.State) bool {
	s, next := before.(*logState), after.(*logState)
	if !m.monotone {
		return next.start.Lo > s.start.Hi || len(next.entries) < len(s.entries) || next.compacted != s.compacted
	}
	return next.start.Lo > s.start.Lo && next.start.Lo <= s.expirable // History.Cleanings counts compaction
}

// Floating implements machine.Model.
func (m *Model) Floating(o *operation.Op) (machine.Phase, bool) {
	return machine.Primary, request.IsRead(o) && (o.F == operation.Poll || o.Answer.Position != nil || o.Answer.Found != nil)
}

// NewExcuser implements machine.Model.
func (m *Model) NewExcuser(initial search.State) machine.Excuser {
	w := &excuser{model: m, initialEnd: initial.(*logState).end}
	return w.excuse
}

// excuser finds the steps at which a deletion is undone, or retention moves the start.
type excuser struct {
	model      *Model
	initialEnd int64
	cutSeen    int64 // the cutoff of the latest deletion of unknown outcome that a reply showed
}

func (w *excuser) excuse(x machine.Execution, before, after search.State, _ int64) broker.Allowance {
	s := before.(*logState)
	if s.unsure > s.start.Lo && w.undoes(x, s) {
		return broker.UndoneCuts
	}
	if start := after.(*logState).start.Lo; !x.Removes() && start > s.start.Lo && start > w.initialEnd {
		return broker.Retention
	}
	return ""
}

// undoes reports whether operation x shows that deleted records have come back. That is so if an
// earlier reply showed them as deleted, and x's reply is possible only if they still exist.
func (w *excuser) undoes(x machine.Execution, s *logState) bool {
	other := *s
	if other.unsure = 0; len(w.model.Apply(&other, x, nil)) == 0 {
		w.cutSeen = s.unsure
		return false
	}
	other.start.Raise(offsets.Exactly(s.unsure))
	return w.cutSeen == s.unsure && len(w.model.Apply(&other, x, nil)) == 0
}

// SameContents reports whether two log states have the same start and end offsets and, if replies
// show generations, the same generation.
func SameContents(first, second search.State) bool {
	a, b := first.(*logState), second.(*logState)
	return a.end == b.end && a.start == b.start && (a.generation == b.generation || !a.model.tagged)
}
