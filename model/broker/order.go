package broker

import (
	"fmt"

	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// Entry is a line of a certificate, the file that lists a linearization. model.Placed describes the
// fields.
type Entry struct {
	Open  int64
	Index int32
	Kind  EntryKind
}

// EntryKind says what one element of a linearization does: it executes an operation, executes a duplicate
// of its request, or rolls the log back after data loss. The values equal those of model.As.
type EntryKind uint8

const (
	itself EntryKind = iota
	again
	cut
)

// effective returns the indexes of the operations that may have taken effect. A linearization
// identifies each operation by its place in this list (Entry.Index).
func (p *Partition) effective() []int32 {
	out := make([]int32, 0, len(p.Ops))
	for i := range p.Ops {
		if p.Ops[i].Outcome != operation.NoEffect {
			out = append(out, int32(i))
		}
	}
	return out
}

// Entries walks a linearization in order, and calls visit for each executed operation and each
// rollback of the log. It works only for log brokers (Rules.Kind is Log), not for streams or queues.
func (p *Partition) Entries(order *search.Order, visit func(Entry)) {
	list := p.entryLister(visit)
	p.Walk(order, func(step int32, _, after search.State) { list(step, after) })
}

// entryLister returns a function to call with each step of a linearization and the state after it.
// That function passes the linearization's entries to visit.
func (p *Partition) entryLister(visit func(Entry)) func(step int32, after search.State) {
	index, listed := make([]int32, len(p.Ops)), make([]bool, len(p.Ops))
	for n, i := range p.effective() {
		index[i] = int32(n)
	}
	var count int64
	kept := map[int32]int64{} // by new-incarnation operation
	return func(step int32, after search.State) {
		x := p.execution(step)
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
		case x.F == operation.Purge && p.Protocol:
			e.Open = s.settled
		case x.F == operation.Purge:
			e.Open = generationOf(x.Op)
		}
		if x.isCopy() && (answered(&p.Ops[x.index]) || listed[x.index]) {
			e.Kind = again
		}
		listed[x.index], count = true, count+1
		visit(e)
	}
}

// Chain prepares the verification of a stored linearization. It returns a copy of the history whose
// operations are constrained to that order, so a linearizability check of the copy passes only if
// the order is valid. Retries and the starts of new incarnations stay unconstrained.
//
// The result omits is true if the order leaves out an operation that has a reply. Chain works only
// for log brokers (Rules.Kind is Log).
func (p *Partition) Chain(order []Entry) (ordered *Partition, omits bool, err error) {
	c := *p
	c.Model, c.Steps, c.parts = &c, nil, nil
	log := *p.model.(*logModel)
	log.Partition, c.model = &c, &log
	stepsOf := make([][]int, len(p.Ops))
	for n := range p.Steps {
		s, x := p.Steps[n], p.execution(int32(n))
		if !x.isInstant() && !x.isCopy() && x.F != operation.NewIncarnation {
			stepsOf[s.Op] = append(stepsOf[s.Op], n)
			continue
		}
		s.After = min(s.After, 1) * int32(len(c.Steps)) // a new incarnation's steps are adjacent
		c.push(s, p.parts[n])
	}
	wrong := func(place int, i int32, reason string) error {
		return fmt.Errorf("entry %d, history line %d: %s", place, p.Ops[i].Line, reason)
	}
	effective, listed := p.effective(), make([]bool, len(p.Ops))
	previous, called := int32(0), int64(0)
	for place, x := range order {
		if int(x.Index) >= len(effective) || stepsOf[effective[x.Index]] == nil || x.Kind != itself && p.Protocol {
			continue // the entry has no step, or its step stays unconstrained
		}
		i := effective[x.Index]
		first := int32(len(c.Steps))
		for _, n := range stepsOf[i] {
			s := p.Steps[n]
			s.After, s.Call = previous, max(s.Call, called)
			previous = c.push(s, p.parts[n])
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
	for i := range int32(len(p.Ops)) {
		if listed[i] || stepsOf[i] == nil {
			continue
		}
		o, n := &p.Ops[i], stepsOf[i][0]
		s := p.Steps[n]
		if !s.Is(search.Optional) {
			if omits = true; !p.mayOmit(o, s.Key) {
				return nil, false, wrong(len(order), i, "the operation is not in the order")
			}
			if isRead(o) || refused(o) || o.F == operation.Register && !log.sessions.kept[o.Answer.Session] {
				continue
			}
			s.Return, s.Flags, s.Class = search.Forever, search.Optional|search.Timed, 0
			if p.late(o) {
				s.After = 0 // see pushLatePurge
			}
		}
		c.push(s, p.parts[n])
	}
	return &c, omits, nil
}

// mayOmit reports whether a stored linearization is still acceptable if it leaves out operation o.
// This is for backward compatibility: earlier releases of purgelab did not check some kinds of
// replies, and left those operations out of the linearizations that they saved.
func (p *Partition) mayOmit(o *operation.Op, key search.Key) bool {
	_, hasBlindPoll := p.model.(*logModel).tracksPeak[key]
	partial := o.Partial() && !(len(o.Answer.Records) > 0 && o.Answer.Records[0].At != nil)
	unchecked := o.F == operation.Register || !granted(o) && (!o.Answer.Code.HasBounds() || o.Answer.Code == op.StaleIncarnation) && p.Protocol || p.late(o)
	return partial || unchecked || o.Ask.OfPoll || hasBlindPoll || p.stale(o) || refused(o) && p.Holes || o.Ask.Which == op.OffsetForTimestamp ||
		o.F == operation.Poll && granted(o) && len(o.Answer.Records) == 0 && !p.exhausts(o)
}
