package log

import (
	"fmt"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// effective returns the indexes of the operations that may have taken effect. A linearization
// identifies each operation by its place in this list (Entry.Index).
func (m *Model) effective() []int32 {
	out := make([]int32, 0, len(m.Ops))
	for i := range m.Ops {
		if m.Ops[i].Outcome != operation.NoEffect {
			out = append(out, int32(i))
		}
	}
	return out
}

// EntryLister returns a function to call with each step of a linearization and the state after it.
// That function passes the linearization's entries to visit.
func (m *Model) EntryLister(visit func(broker.Entry)) func(step int32, after search.State) {
	index, listed := make([]int32, len(m.Ops)), make([]bool, len(m.Ops))
	for n, i := range m.effective() {
		index[i] = int32(n)
	}
	var count int64
	kept := map[int32]int64{} // by new-incarnation operation
	return func(step int32, after search.State) {
		x := m.ExecutionOf(step)
		e, s := broker.Entry{Index: index[x.Index]}, machine.Unfenced(after).(*logState)
		switch {
		case x.Phase == machine.Diverge:
			kept[x.Index] = count
			return
		case x.Phase == machine.Rewind && s.resumed.state == nil:
			e.Kind = broker.Cut // keeps no entry
		case x.Phase == machine.Secondary, x.IsInstant(), x.Phase == machine.Rewind && kept[x.Index] == count:
			return
		case x.Phase == machine.Rewind:
			e.Kind, e.Open = broker.Cut, kept[x.Index]
		case request.Answered(x.Op):
		case x.F == operation.Append:
			e.Open = s.timestamp
		case x.F == operation.Purge && m.Protocol:
			e.Open = s.settled
		case x.F == operation.Purge:
			e.Open = request.GenerationOf(x.Op)
		}
		if x.IsCopy() && (request.Answered(&m.Ops[x.Index]) || listed[x.Index]) {
			e.Kind = broker.Again
		}
		listed[x.Index], count = true, count+1
		visit(e)
	}
}

// Chain returns a copy of the history whose steps are constrained to a stored order, and whether that order
// leaves out an operation that has a reply. Retries and the starts of new incarnations stay unconstrained.
func (m *Model) Chain(order []broker.Entry) (ordered *machine.History, omits bool, err error) {
	c := *m.History
	c.Model, c.Steps, c.Parts = &c, nil, nil
	log := *m
	log.History, c.Machine = &c, &log
	stepsOf := make([][]int, len(m.Ops))
	for n := range m.Steps {
		s, x := m.Steps[n], m.ExecutionOf(int32(n))
		if !x.IsInstant() && !x.IsCopy() && x.F != operation.NewIncarnation {
			stepsOf[s.Op] = append(stepsOf[s.Op], n)
			continue
		}
		s.After = min(s.After, 1) * int32(len(c.Steps)) // a new incarnation's steps are adjacent
		c.Push(s, m.Parts[n])
	}
	wrong := func(place int, i int32, reason string) error {
		return fmt.Errorf("entry %d, history line %d: %s", place, m.Ops[i].Line, reason)
	}
	effective, listed := m.effective(), make([]bool, len(m.Ops))
	previous, called := int32(0), int64(0)
	for place, x := range order {
		if int(x.Index) >= len(effective) || stepsOf[effective[x.Index]] == nil || x.Kind != broker.Itself && m.Protocol {
			continue // the entry has no step, or its step stays unconstrained
		}
		i := effective[x.Index]
		first := int32(len(c.Steps))
		for _, n := range stepsOf[i] {
			s := m.Steps[n]
			s.After, s.Call = previous, max(s.Call, called)
			previous = c.Push(s, m.Parts[n])
		}
		s := &c.Steps[first]
		switch {
		case listed[i] || x.Kind != broker.Itself:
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
			if request.IsRead(o) || request.Refused(o) || o.F == operation.Register && !log.sessions.kept[o.Answer.Session] {
				continue
			}
			s.Return, s.Flags, s.Class = search.Forever, search.Optional|search.Timed, 0
			if m.Late(o) {
				s.After = 0 // see pushLatePurge
			}
		}
		c.Push(s, m.Parts[n])
	}
	return &c, omits, nil
}

// mayOmit reports whether a stored linearization is still acceptable if it leaves out operation o.
// This is for backward compatibility: earlier releases of purgelab did not check some kinds of
// replies, and left those operations out of the linearizations that they saved.
func (m *Model) mayOmit(o *operation.Op, key search.Key) bool {
	_, hasBlindPoll := m.tracksPeak[key]
	partial := o.Partial() && !(len(o.Answer.Records) > 0 && o.Answer.Records[0].At != nil)
	unchecked := o.F == operation.Register || !request.Granted(o) && (!o.Answer.Code.HasBounds() || o.Answer.Code == op.StaleIncarnation) && m.Protocol || m.Late(o)
	return partial || unchecked || o.Ask.OfPoll || hasBlindPoll || m.Stale(o) || request.Refused(o) && m.Holes || o.Ask.Which == op.OffsetForTimestamp ||
		o.F == operation.Poll && request.Granted(o) && len(o.Answer.Records) == 0 && !m.Exhausts(o)
}
