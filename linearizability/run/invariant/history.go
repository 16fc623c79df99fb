package invariant

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"purgelab/impl/sim"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// A cause puts the replies of one generation in doubt. The history must still be linearizable before that generation,
// and again after the next purge on which all replicas agree. The model of resetmodel.go has checked each reply that
// is removed in between.

// doubt is the part of a history that an occurrence of a cause can affect. Its times are in milliseconds.
type doubt struct {
	scope
	// agreed is the next purge whose floors agree. No reply of an earlier generation was computed after end.
	// Both are at their maximum if no such purge follows.
	agreed     cut
	begin, end int64
}

// Undisputed returns the history of one partition without the replies that the documented causes put in doubt. A
// violation of linearizability is expected only if that history is linearizable. cause names the cause that is nearest
// to a violation at the given time in milliseconds, or is "" if nothing is in doubt. That cause may come later: a reply in
// doubt can misplace an earlier write of unknown outcome.
func (c *Checker) Undisputed(ops []operation.Op, at int64) (rest []operation.Op, cause string) {
	rest, end := slices.Clone(ops), int64(-1)
	for _, d := range c.doubts(ops[0].Partition) {
		if cause == "" || d.begin <= at && end < at {
			cause, end = d.cause.Name, d.end
		}
		kept := rest[:0]
		for i := range rest {
			if d.weaken(&rest[i], c.modelOf(c.parts[d.partition])) {
				kept = append(kept, rest[i])
			}
		}
		rest = kept
	}
	return rest, cause
}

// doubts returns the parts of a partition's history that are in doubt, in the order in which they begin.
func (c *Checker) doubts(part op.Partition) (list []doubt) {
	m := c.modelOf(c.parts[part])
	if m == nil || c.resets[part].wrongFloor {
		return nil
	}
	c.compareFloors(c.parts[part])
	floors := c.resets[part].someFloors()
	for _, s := range c.causes.order {
		if s.partition != part || s.trial || !slices.Contains(s.cause.Checks, HistoryCheck) || !c.present(s, math.MaxInt64) {
			continue
		}
		list = append(list, doubt{s, cut{math.MaxUint32, math.MaxUint64}, c.causes.since[s], math.MaxInt64})
		if s.key == "" {
			delete(floors, s.gen)
		}
	}
	agreed := slices.Sorted(maps.Keys(floors))
	for i := range list {
		d := &list[i]
		if next, _ := slices.BinarySearch(agreed, d.gen+1); next < len(agreed) {
			d.agreed, d.end = cut{agreed[next], floors[agreed[next]]}, d.begin
			for g := range d.agreed.gen {
				d.end = max(d.end, m.answered[g])
			}
		}
	}
	slices.SortStableFunc(list, func(a, b doubt) int { return cmp.Compare(a.begin, b.begin) })
	return list
}

// weaken removes from an operation what d puts in doubt. It returns false if nothing is left to check.
func (d *doubt) weaken(o *operation.Op, m *resetModel) bool {
	r := o.ReplicaRequest()
	switch {
	case o.Outcome == operation.NoEffect, r.Kind == op.Register, o.Outcome == operation.Answered && o.Return/sim.Millisecond < d.begin:
		return true
	case d.key != "" && (!usesBookmark(&r) || r.Key.String() != d.key):
		return true
	case r.Kind == op.Purge:
		return r.Intent < d.gen || r.Intent >= d.agreed.gen
	case !r.Mutates():
		return o.Call/sim.Millisecond > d.end
	case r.Session == 0: // its client awaits no reply
		return true
	}
	switch n := m.executedAs(&r, math.MaxUint64); {
	case n > d.agreed.floor:
		return true
	case n == 0:
		return o.Call/sim.Millisecond > d.end
	case m.logged(n).at >= d.begin:
		return false // no operation that stays can see its effect
	}
	o.Outcome, o.Return, o.Answer = operation.Unknown, operation.Never, operation.Answer{}
	return true
}
