package broker

import (
	"fmt"

	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// effective returns the indexes of the operations that may have taken effect. A linearization
// identifies each operation by its place in this list (Entry.Index).
func (m *logModel) effective() []int32 {
	out := make([]int32, 0, len(m.Ops))
	for i := range m.Ops {
		if m.Ops[i].Outcome != operation.NoEffect {
			out = append(out, int32(i))
		}
	}
	return out
}

// entryLister returns a function to call with each step of a linearization and the state after it.
// That function passes the linearization's entries to visit.
func (m *logModel) entryLister(visit func(Entry)) func(step int32, after search.State) {
	index, listed := make([]int32, len(m.Ops)), make([]bool, len(m.Ops))
	for n, i := range m.effective() {
		index[i] = int32(n)
	}
	var count int64
	kept := map[int32]int64{} // by new-incarnation operation
	return func(step int32, after search.State) {
		x := m.execution(step)
		e, s := Entry{Index: index[x.index]}, unfenced(after).(*logState)
		switch {
		case x.phase == diverge:
			kept[x.index] = count
			return
		case x.phase == rewind && s.resumed.state == nil:
			e.Kind = cut // keeps no entry
		case x.phase == secondary, x.isInstant(), x.phase == rewind && kept[x.index] == count:
			return
		case x.phase == rewind:
			e.Kind, e.Open = cut, kept[x.index]
		case answered(x.Op):
		case x.F == operation.Append:
			e.Open = s.timestamp
		case x.F == operation.Purge && m.Protocol:
			e.Open = s.settled
		case x.F == operation.Purge:
			e.Open = generationOf(x.Op)
		}
		if x.isCopy() && (answered(&m.Ops[x.index]) || listed[x.index]) {
			e.Kind = again
		}
		listed[x.index], count = true, count+1
		visit(e)
	}
}

// Chain returns a copy of the history whose steps are constrained to a stored order, and whether that order
// leaves out an operation that has a reply. Retries and the starts of new incarnations stay unconstrained.
func (m *logModel) Chain(order []Entry) (ordered *History, omits bool, err error) {
	c := *m.History
	c.Model, c.Steps, c.parts = &c, nil, nil
	log := *m
	log.History, c.machine = &c, &log
	stepsOf := make([][]int, len(m.Ops))
	for n := range m.Steps {
		s, x := m.Steps[n], m.execution(int32(n))
		if !x.isInstant() && !x.isCopy() && x.F != operation.NewIncarnation {
			stepsOf[s.Op] = append(stepsOf[s.Op], n)
			continue
		}
		s.After = min(s.After, 1) * int32(len(c.Steps)) // a new incarnation's steps are adjacent
		c.push(s, m.parts[n])
	}
	wrong := func(place int, i int32, reason string) error {
		return fmt.Errorf("entry %d, history line %d: %s", place, m.Ops[i].Line, reason)
	}
	effective, listed := m.effective(), make([]bool, len(m.Ops))
	previous, called := int32(0), int64(0)
	for place, x := range order {
		if int(x.Index) >= len(effective) || stepsOf[effective[x.Index]] == nil || x.Kind != itself && m.Protocol {
			continue // the entry has no step, or its step stays unconstrained
		}
		i := effective[x.Index]
		first := int32(len(c.Steps))
		for _, n := range stepsOf[i] {
			s := m.Steps[n]
			s.After, s.Call = previous, max(s.Call, called)
			previous = c.push(s, m.parts[n])
		}
		s := &c.Steps[first]
		switch {
		case listed[i] || x.Kind != itself:
			return nil, false, wrong(place, i, "the operation is in the order twice")
		case s.Return < called:
			return nil, false, wrong(place, i, "the operation is ordered after one that was called after it returned")
		}
		s.Flags, s.Hi = s.Flags&^search.Optional, search.Unbounded
		listed[i], previous, called = true, first+1, s.Call
	}
	for i := range int32(len(m.Ops)) {
		if listed[i] || stepsOf[i] == nil {
			continue
		}
		o, n := &m.Ops[i], stepsOf[i][0]
		s := m.Steps[n]
		if !s.Is(search.Optional) {
			if omits = true; !m.mayOmit(o, s.Key) {
				return nil, false, wrong(len(order), i, "the operation is not in the order")
			}
			if isRead(o) || refused(o) || o.F == operation.Register && !log.sessions.kept[o.Answer.Session] {
				continue
			}
			s.Return, s.Flags, s.Class = search.Forever, search.Optional|search.Timed, 0
			if m.late(o) {
				s.After = 0 // see pushLatePurge
			}
		}
		c.push(s, m.parts[n])
	}
	return &c, omits, nil
}

// mayOmit reports whether a stored linearization is still acceptable if it leaves out operation o.
// This is for backward compatibility: earlier releases of purgelab did not check some kinds of
// replies, and left those operations out of the linearizations that they saved.
func (m *logModel) mayOmit(o *operation.Op, key search.Key) bool {
	_, hasBlindPoll := m.tracksPeak[key]
	partial := o.Partial() && !(len(o.Answer.Records) > 0 && o.Answer.Records[0].At != nil)
	unchecked := o.F == operation.Register || !granted(o) && (!o.Answer.Code.HasBounds() || o.Answer.Code == op.StaleIncarnation) && m.Protocol || m.late(o)
	return partial || unchecked || o.Ask.OfPoll || hasBlindPoll || m.stale(o) || refused(o) && m.Holes || o.Ask.Which == op.OffsetForTimestamp ||
		o.F == operation.Poll && granted(o) && len(o.Answer.Records) == 0 && !m.exhausts(o)
}
