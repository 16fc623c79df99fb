package model

import (
	"cmp"
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// An optional execution is one whose reply no client received: that of a request of unknown outcome, of a purge that was
// acknowledged before it was applied, or of a second copy of a request. It has no deadline. The search therefore omits one that
// leaves the state unchanged, and drops a point whose state it has reached with fewer of them. Both hold for any contract.

// pointBytes estimates the size of a point with its state, and branchBytes that of the messages which an optional append copies.
const pointBytes, branchBytes = 512, 1024

// point is a state of the model, and an order that leads to it.
type point struct {
	state *State
	path  *link
	// spent holds the slots of the operations that the order has executed.
	spent indexSet
	// guesses counts the optional executions since the last required one, except those that a guided pass found suggested.
	guesses int
	// read says that a read has fitted here. Any order that continues from here stays valid if that read comes first, so the search
	// tries nothing else.
	read    bool
	lineage *lineage // nil if the history has no new incarnation
}

// link is the last entry of an order. The empty order is nil.
type link struct {
	Placed
	previous *link
	length   int
}

func (l *link) len() int {
	if l == nil {
		return 0
	}
	return l.length
}

func (l *link) with(x Placed) *link { return &link{x, l, l.len() + 1} }

func (l *link) entries() []Placed {
	order := make([]Placed, l.len())
	for ; l != nil; l = l.previous {
		order[l.length-1] = l.Placed
	}
	return order
}

func (s *searcher) origin() *point {
	p := &point{state: s.initial()}
	if len(s.successors) > 0 {
		p.lineage = &lineage{forks: make([]*fork, len(s.successors))}
	}
	return p
}

// mayRunUnseen reports whether o can have an optional execution.
func (h *searched) mayRunUnseen(o *operation.Op) bool {
	if !mutates(o) || o.F == operation.NewIncarnation {
		return false
	}
	return !answered(o) || h.mayBeOvertaken(o) || len(h.successors) > 0 && (o.Again || h.hasIntent(o))
}

// owes reports whether x is optional only as to its time, because every order must include it.
func (h *searched) owes(x *execution) bool { return x.reply != nil && !answered(x.Op) }

// takeRequired returns the point after x, which has a reply, or nil if the model gives another reply.
func (s *searcher) takeRequired(p *point, x *execution) *point {
	var next *point
	if x.due != nil {
		next = s.expire(p, x.due)
	} else {
		next = s.take(p, x, Placed{Index: x.index})
	}
	if next == nil {
		return nil
	}
	next.guesses = 0
	if x.F == operation.NewIncarnation {
		return p.resume(next, x)
	}
	return next
}

// take returns the point after one more entry, or nil if that entry is impossible or useless at p.
func (s *searcher) take(p *point, x *execution, entry Placed) *point {
	s.budget.Count()
	var state *State
	if x.reply == nil || entry.As == Again {
		state, _ = s.execute(p.state, x.Op, x.request, entry.choice())
		if state == p.state {
			return nil
		}
	} else {
		var want op.Reply
		state, want = s.execute(p.state, x.Op, x.request, ChoiceOf(&x.request, x.reply))
		if !s.matches(x.Op, &x.request, &want, x.reply) {
			return nil
		}
	}
	if state != p.state && !s.mayChange(p, x) {
		return nil
	}
	next := *p
	next.state, next.path = state, p.path.with(entry)
	if x.slot >= 0 {
		next.spent, next.lineage = p.spent.with(x.slot), p.lineage.holding(x.slot)
	}
	return &next
}

// closure returns the roots and the points that optional executions lead to from them, without those that were visited.
func (s *searcher) closure(f *frontier, roots []*point) (points []*point) {
	available, _ := slices.BinarySearchFunc(s.optional, s.horizon(f.first), func(x *execution, horizon int64) int {
		return cmp.Or(cmp.Compare(x.Call, horizon), -1)
	})
	limit := noCeiling
	if s.monotone {
		limit = s.ceilingAt(f)
	}
	add := func(p *point) {
		if limit.admits(p.state) && s.visit(f, p) {
			points = append(points, p)
		}
	}
	slices.SortStableFunc(roots, func(a, b *point) int { return a.spent.len() - b.spent.len() })
	expanded := 0
	for _, root := range roots {
		add(root)
		for ; expanded < len(points) && !s.stopped(); expanded++ {
			if p := points[expanded]; !p.lineage.logless() {
				s.expand(p, s.optional[:available], add)
				s.diverge(p, add)
			}
		}
	}
	return points
}

// expand passes to add the points that one of the given executions leads to from p.
func (s *searcher) expand(p *point, available []*execution, add func(*point)) {
	// Two requests with the same effect, such as purges without an intent, can take turns for ever in a relaxed pass.
	s.endless = s.endless || s.relaxed && p.guesses > 2*len(available)
	recent := s.recent
	for _, x := range slices.Backward(available) {
		as, ok := s.roleAt(p, x)
		if !ok {
			continue
		}
		guesses := p.guesses + 1
		if !s.exhaustive {
			switch s.shown.signOf(x, p.state, s.incarnationShowing(p)) {
			case contradicted:
				continue
			case suggested:
				guesses--
			case unseen:
				recent--
				if recent < 0 || guesses > s.guesses {
					continue
				}
			}
		}
		for _, open := range s.shown.choices(x, p.state, s.exhaustive) {
			next := s.take(p, x, Placed{Index: x.index, As: as, Open: open})
			if next != nil && (next.state != p.state || s.tracks(x)) {
				if x.F == operation.Append {
					s.budget.Keep(branchBytes)
				}
				next.guesses = guesses
				add(next)
			}
		}
	}
}

// tracks reports whether the pass distinguishes the orders that have executed x, even without effect, from the others. To
// have executed an operation that every order must include can be an advantage.
func (s *searcher) tracks(x *execution) bool {
	return s.exhaustive && s.owes(x) && (!s.relaxed || x.hasDeadline)
}

// roleAt returns the form in which x may be executed without a reply at p, if there is one. It follows Proof.Place.
func (s *searcher) roleAt(p *point, x *execution) (as As, ok bool) {
	switch {
	case !answered(x.Op) && !p.spent.has(x.slot):
		return Itself, true
	case s.mayBeOvertaken(x.Op):
		return Again, true
	case p.lineage == nil:
		return Again, false
	}
	lost := p.spent.has(x.slot) && !p.lineage.holds.has(x.slot)
	if s.hasIntent(x.Op) {
		return Again, lost || answered(x.Op) && overlapsAny(x.Op, s.successors)
	}
	return Again, lost && x.Again && p.lineage.resumed != nil
}

// variants bounds the visits of a guided pass to one state, each with other optional executions.
const variants = 3

// visit reports whether the search must continue from p, because no earlier point could do all that p can.
func (s *searcher) visit(f *frontier, p *point) bool {
	key := mix(f.placed, s.keyOf(p))
	known := s.visited[key]
	for i, spent := range known {
		if spent.within(p.spent) {
			return false
		}
		if i%comparisonsPerStep == comparisonsPerStep-1 {
			s.budget.Count()
		}
	}
	switch {
	case s.relaxed && len(known) > 0:
		p.spent, known = p.spent.and(known[0]), known[:0]
	case !s.exhaustive && len(known) == variants:
		return false
	}
	s.visited[key] = append(known, p.spent)
	s.budget.Keep(pointBytes)
	return true
}

// comparisonsPerStep is the number of comparisons of two sets that cost as much as a step of the model.
const comparisonsPerStep = 32

// keyOf hashes all that decides how the search can continue from p, except for p.spent.
func (s *searcher) keyOf(p *point) uint64 {
	key := s.hashOf(p.state)
	if p.lineage != nil {
		key = mix(key, s.hashOfLineage(p.lineage))
	}
	for i := 0; s.exhaustive && i < len(s.optional); i++ {
		if p.spent.has(i) && s.tracks(s.optional[i]) {
			key = mix(key, uint64(i))
		}
	}
	return key
}

// hashOf hashes a state. A guided pass puts each message where a reply shows it, and so need not tell the others apart.
func (s *searcher) hashOf(state *State) uint64 {
	if s.exhaustive {
		return state.Hash()
	}
	return state.hashWithoutMessages()
}
