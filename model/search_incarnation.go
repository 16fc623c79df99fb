package model

import (
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// A new incarnation returns to an earlier state; see replay_incarnation.go. The search chooses that state when it passes it,
// so that a point need not remember all its predecessors.

// lineage is the part of a point that concerns new incarnations. It is immutable.
type lineage struct {
	next int // the index in searched.successors of the incarnation that begins next
	// forks has the state from which each later incarnation continues, or nil where that is not chosen yet.
	forks []*fork
	// resumed is the fork to which the partition has returned, until its incarnation begins.
	resumed *fork
	// holds is the part of point.spent that no incarnation has lost.
	holds indexSet
}

// fork is a state from which a new incarnation continues.
type fork struct {
	state *State // nil if the incarnation begins without a log
	// served and final are the arguments of checkAgreedPrefix. final is nil while the incarnation of state serves clients.
	served, final *State
	entries       int // the length of the order that led to state
	holds         indexSet
}

// holding returns l after an execution of the operation with the given slot.
func (l *lineage) holding(slot int) *lineage {
	if l == nil {
		return nil
	}
	next := *l
	next.holds = l.holds.with(slot)
	return &next
}

// logless reports whether an incarnation is about to begin without a log, and so inherits no operation.
func (l *lineage) logless() bool { return l != nil && l.resumed != nil && l.resumed.state == nil }

// mayChange reports whether x may change the state at p. After the next incarnation's fork, the change will be lost.
func (s *searcher) mayChange(p *point, x *execution) bool {
	l := p.lineage
	if l == nil || l.resumed != nil || l.next == len(l.forks) || l.forks[l.next] == nil {
		return true
	}
	return mayLose(s.successors[l.next].Ask.MayLose, x.request.Kind)
}

// forkAt returns p as a fork.
func forkAt(p *point) *fork {
	f := &fork{state: p.state, served: p.state, entries: p.path.len(), holds: p.lineage.holds}
	if r := p.lineage.resumed; r != nil {
		f.served, f.final = r.served, r.final
	}
	return f
}

// diverge passes to add a copy of p for each later incarnation that may continue from it.
func (s *searcher) diverge(p *point, add func(*point)) {
	l := p.lineage
	if l == nil {
		return
	}
	for n := l.next; n < len(l.forks); n++ {
		o, isNext := s.successors[n], n == l.next
		switch {
		case l.forks[n] != nil, sourceOf(o) != p.state.incarnation:
		case isNext && l.resumed != nil, !isNext && !forced(o):
		case s.exhaustive || o.Ask.MayLose != 0 && mayPrecede(p.state, o):
			forked, next := *l, *p
			forked.forks = slices.Clone(l.forks)
			forked.forks[n], next.lineage = forkAt(p), &forked
			add(&next)
		}
	}
}

// recoveries returns the points at which the new-incarnation operation x may take effect: the forks that the points of f have
// chosen for it, followed by the uncommitted operations that the surviving log may hold.
func (s *searcher) recoveries(f *frontier, x *execution) []*point {
	var roots []*point
	for _, p := range f.points {
		l, source := p.lineage, sourceOf(x.Op)
		if l.next == len(l.forks) || s.successors[l.next] != x.Op {
			continue
		}
		if to := l.forks[l.next]; to != nil {
			roots = append(roots, p.cut(x, *to))
		} else if source == p.state.incarnation {
			roots = append(roots, p.cut(x, *forkAt(p)))
		}
		if l.forks[l.next] == nil && beginsWithoutLog(x.Op, p.state.incarnation, s.firstIncarnation) {
			roots = append(roots, p.cut(x, fork{}))
		}
	}
	return s.closure(f, roots)
}

// cut returns the point at which the partition has returned from p to a fork, in preparation for x.
func (p *point) cut(x *execution, to fork) *point {
	l := lineage{next: p.lineage.next, forks: slices.Clone(p.lineage.forks), resumed: &to, holds: to.holds}
	l.forks[l.next] = nil
	for n, f := range l.forks {
		if f != nil && f.final == nil {
			ended := *f
			ended.final, l.forks[n] = p.state, &ended
		}
	}
	if to.final == nil {
		to.final = p.state
	}
	next := &point{state: to.state, path: p.path.with(Placed{Index: x.index, As: Cut, Open: int64(to.entries)}), spent: p.spent, lineage: &l}
	if to.state == nil {
		next.state = Create(sourceOf(x.Op))
	}
	return next
}

// resume returns next, the point after the new-incarnation operation x, with the recovery at p ended. It returns nil if that
// recovery has changed a committed message.
func (p *point) resume(next *point, x *execution) *point {
	l := *p.lineage
	if r := l.resumed; r.state != nil && checkAgreedPrefix(p.state, r.served, r.final, x.Op) != "" {
		return nil
	}
	l.next, l.resumed, next.lineage = l.next+1, nil, &l
	return next
}

// incarnationShowing returns the incarnation whose replies show the messages that are appended at p.
func (s *searcher) incarnationShowing(p *point) op.Incarnation {
	if l := p.lineage; l != nil && l.resumed != nil {
		return begunBy(s.successors[l.next])
	}
	return p.state.incarnation
}

// mayPrecede reports whether the bounds of s lie between the agreed position of the new incarnation o and those with which it
// began. It only guides the search.
func mayPrecede(s *State, o *operation.Op) bool {
	reply := o.ReplicaReply(nil)
	agreed, g := reply.Agreed, reply.Position.Generation
	holdsAgreed := s.generation > agreed.Generation || s.generation == agreed.Generation && s.End() >= agreed.Offset
	return holdsAgreed && (s.generation < g || s.generation == g && s.End() <= reply.End && s.start <= reply.Start)
}

func (s *searcher) hashOfLineage(l *lineage) uint64 {
	h := s.hashOfFork(l.resumed)
	for _, f := range l.forks[l.next:] {
		h = mix(h, s.hashOfFork(f))
	}
	if s.exhaustive {
		h = mix(h, l.holds.hash())
	}
	return h
}

func (s *searcher) hashOfFork(f *fork) uint64 {
	switch {
	case f == nil:
		return 0
	case f.state == nil:
		return 1
	case !s.exhaustive:
		return s.hashOf(f.state)
	}
	h := mix(mix(f.state.Hash(), f.served.Hash()), f.holds.hash())
	if f.final != nil {
		h = mix(h, f.final.Hash())
	}
	return h
}
