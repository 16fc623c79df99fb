package broker

import (
	"purgelab/model/operation"
	"purgelab/model/search"
)

// Contents implements machine.Model.
func (m *logModel) Contents(from search.State) (stored []entry, end int64) {
	s := from.(*logState)
	return s.entries[seek(s.entries, s.start.lo):], s.end
}

// InitialEnd implements machine.Model.
func (m *logModel) InitialEnd(s search.State) (operation.Position, bool) {
	end := s.(*logState).end
	return m.position(end), end > 0
}

// Expired implements machine.Model.
func (m *logModel) Expired(before, after search.State) bool {
	s, next := before.(*logState), after.(*logState)
	return next.start.lo > s.start.lo && next.start.lo <= s.expirable || len(next.entries) < len(s.entries)
}

// Floating implements machine.Model.
func (m *logModel) Floating(o *operation.Op) (phase, bool) {
	return primary, isRead(o) && (o.F == operation.Poll || o.Answer.Position != nil || o.Answer.Found != nil)
}

// NewExcuser implements machine.Model.
func (m *logModel) NewExcuser(initial search.State) Excuser {
	w := &excuser{model: m, initialEnd: initial.(*logState).end}
	return w.excuse
}

// excuser finds the steps at which a deletion is undone, or retention moves the start.
type excuser struct {
	model      *logModel
	initialEnd int64
	cutSeen    int64 // the cutoff of the latest deletion of unknown outcome that a reply showed
}

func (w *excuser) excuse(x execution, before, after search.State, _ int64) Allowance {
	s := before.(*logState)
	if s.unsure > s.start.lo && w.undoes(x, s) {
		return UndoneCuts
	}
	if start := after.(*logState).start.lo; !x.Removes() && start > s.start.lo && start > w.initialEnd {
		return Retention
	}
	return ""
}

// undoes reports whether operation x shows that deleted records have come back. That is so if an
// earlier reply showed them as deleted, and x's reply is possible only if they still exist.
func (w *excuser) undoes(x execution, s *logState) bool {
	other := *s
	if other.unsure = 0; len(w.model.apply(&other, x, nil)) == 0 {
		w.cutSeen = s.unsure
		return false
	}
	other.start.raise(exactly(s.unsure))
	return w.cutSeen == s.unsure && len(w.model.apply(&other, x, nil)) == 0
}

// SameContents reports whether two log states have the same start and end offsets and, if replies
// show generations, the same generation.
func SameContents(first, second search.State) bool {
	a, b := first.(*logState), second.(*logState)
	return a.end == b.end && a.start == b.start && (a.generation == b.generation || !a.model.tagged)
}
