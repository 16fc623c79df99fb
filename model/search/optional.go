package search

import "slices"

// Both checkers handle unknown outcomes in the same way. An Optional step never takes
// effect alone. It waits until a required step x is tried, and then takes effect directly
// before x, as part of a chain. Every order has this form, once the Optional steps after
// the last required one are removed.
//
// A chain is discarded when one of its steps could be omitted, or could follow x, with the
// same resulting state. The step then remains available, because it has no deadline, so
// the shorter chain can do everything that the longer one can.

// supply is the set of Optional steps (those of unknown outcome) that a search may use.
type supply struct {
	*meter
	*classes
	offered []int32 // the classes that the search may use
	until   int64   // the deadline that the search has to pass
	// spent counts, by class, the steps used before the search began.
	spent []int32
	// previous holds the classes used by the part of the order that is being replaced.
	previous multiset
	// quota bounds the steps that are neither Forced nor in previous.
	quota int
	// speculative also tries chains before a step that fits without one.
	speculative bool
	// unlimited lets every chain reuse all Optional steps. That allows extra orders, so such a
	// search can only prove a violation.
	unlimited bool
	// narrow tries only one permutation of each set of Forced steps.
	narrow bool
}

// noQuota lets a search use any number of steps of unknown outcome.
const noQuota = 1 << 30

// move is one edge of the search: a sequence of steps of unknown outcome, usually followed by a
// step that must take effect.
type move struct {
	state State
	used  multiset // classes used since the search began
	taken []Taken
}

// site is the point in an order at which the search tries to insert steps of unknown outcome.
type site struct {
	state State
	used  multiset
	view  view
	now   int64 // steps called later are not available
	hi    Clock // the chain must not move the clock above this
}

// chains lists the moves that consist of at least one step of unknown outcome followed by step x,
// the shortest first.
func (s *supply) chains(at *site, x int32) []move {
	direct := s.apply(at.state, x, nil)
	if s.Steps[x].Is(Observes) && slices.Contains(direct, at.state) {
		return nil
	}
	candidates := s.candidates(at, &s.Steps[x], len(direct) > 0)
	if len(candidates) == 0 {
		return nil
	}
	var moves []move
	var outcomes []State
	// after maps a set of classes to the states that its chains, followed by x, lead to.
	after := map[uint64][]State{0: direct}
	results := frontier{}
	for _, d := range direct {
		results.add(s.meter, at.view.hash(d), at.used)
	}
	for _, chain := range s.closure(at, candidates, x) {
		if s.stopped() {
			break
		}
		if s.unlimited {
			chain.used = at.used
		}
		id := s.chainID(chain.taken)
		outcomes = s.apply(chain.state, x, outcomes[:0])
		for i, next := range outcomes {
			after[id] = append(after[id], next)
			hash := at.view.hash(next)
			if results.add(s.meter, hash, chain.used) && !s.canWait(chain.taken, after, at.view, hash) {
				moves = append(moves, move{next, chain.used, append(slices.Clip(chain.taken), Taken{x, int32(i)})})
			}
		}
	}
	return moves
}

// candidates selects the steps of unknown outcome that may have to precede step x, as classes of
// interchangeable steps. The steps of consumers other than x's can be tried later, so it leaves them
// out, with two exceptions: x is flagged Barrier, so nothing can be postponed past it; or the
// consumer has a Timed step, whose effect depends on the state that all consumers share, and that
// state may change.
func (s *supply) candidates(at *site, x *Step, fits bool) []int32 {
	clock := at.state.Clock()
	var out []int32
	var timed []Key
	sharedChanges := x.Key == Shared
	for _, class := range s.offered {
		u := s.sample(class)
		if u.Call > at.now || !at.view.covers(u.Key) || !clock.atMost(&u.Hi) || !u.Lo.atMost(&at.hi) {
			continue
		}
		onDemand := !fits && x.Key.Covers(u.Key) || x.Is(Barrier) && u.Return <= x.Return
		if !s.speculative && !onDemand && s.previous.count(class) == 0 {
			continue
		}
		if _, ok := s.next(class, at.used, at.now); !ok {
			continue
		}
		out = append(out, class)
		sharedChanges = sharedChanges || u.Key == Shared
		if u.Is(Timed) && !slices.Contains(timed, u.Key) {
			timed = append(timed, u.Key)
		}
	}
	return slices.DeleteFunc(out, func(class int32) bool {
		key := s.sample(class).Key
		return !x.Key.Covers(key) && !x.Is(Barrier) && !(sharedChanges && slices.Contains(timed, key))
	})
}

// next returns the next unused step in a class of interchangeable steps, if it is available at time
// now.
func (s *supply) next(class int32, used multiset, now int64) (int32, bool) {
	n, members := used.count(class), s.members[class]
	i := n + int(s.spent[class])
	if i >= len(members) || s.Steps[members[i]].Call > now {
		return 0, false
	}
	free := s.quota > len(used) || s.sample(class).Is(Forced) || n < s.previous.count(class)
	return members[i], free || s.charged(used) < s.quota
}

// charged counts the steps in used that count against the search's quota of steps of unknown outcome.
func (s *supply) charged(used multiset) int {
	total := 0
	for i, class := range used {
		if (i == 0 || used[i-1] != class) && !s.sample(class).Is(Forced) {
			total += max(0, used.count(class)-s.previous.count(class))
		}
	}
	return total
}

// closure lists, breadth first, the sequences of steps of unknown outcome that may precede step x.
// It draws the steps from the classes in candidates.
func (s *supply) closure(at *site, candidates []int32, x int32) []move {
	postponer, _ := s.Model.(Postponer)
	chains := []move{{state: at.state, used: at.used}}
	seen := frontier{}
	var outcomes []State
	defer func(bytes int64) { s.bytes = bytes }(s.bytes)
	seen.add(s.meter, at.view.hash(at.state), at.used)
	for n := 0; n < len(chains) && !s.stopped(); n++ {
		from := chains[n]
		clock := from.state.Clock()
		for _, class := range candidates {
			u := s.sample(class)
			step, ok := s.next(class, from.used, at.now)
			if !ok || !u.Lo.atMost(&clock) || !clock.atMost(&u.Hi) || postponer != nil && postponer.CanWait(from.state, step, x) {
				continue
			}
			outcomes = s.apply(from.state, step, outcomes[:0])
			for i, next := range outcomes {
				if moved := next.Clock(); next == from.state || !moved.atMost(&at.hi) {
					continue
				}
				used := from.used
				if !u.Is(Repeatable) {
					used = used.with(class)
				}
				hash := at.view.hash(next)
				if s.narrow && u.Is(Forced) && !u.Is(Repeatable) {
					hash = Mix(used.hash(), uint64(i))
				}
				if seen.add(s.meter, hash, used) {
					s.keep(sizeOf(next) + takenBytes*len(from.taken))
					chains = append(chains, move{next, used, append(slices.Clip(from.taken), Taken{step, int32(i)})})
				}
			}
		}
	}
	return chains[1:]
}

// chainID hashes a sequence of steps of unknown outcome by their classes, regardless of their order.
func (s *supply) chainID(chain []Taken) uint64 {
	var id uint64
	for _, t := range chain {
		id += Mix(1, uint64(s.of[t.Step]))
	}
	return id
}

// canWait reports whether the search can skip chain, a sequence of steps of unknown outcome that
// precedes a step which must take effect. It can if moving one of the chain's steps after that step
// gives the same state.
func (s *supply) canWait(chain []Taken, after map[uint64][]State, v view, hash uint64) bool {
	id := s.chainID(chain)
	for i, t := range slices.Backward(chain) {
		for _, without := range after[id-s.chainID(chain[i:i+1])] {
			for _, next := range s.apply(without, t.Step, nil) {
				if v.hash(next) == hash {
					return true
				}
			}
		}
	}
	return false
}

// frontier records, for each state, the sets of steps of unknown outcome that were used to reach it.
// A path that reaches the state with a superset of a recorded set can be pruned, because it has
// fewer steps left to use.
type frontier map[uint64][]multiset

// comparisonsPerStep is the number of subset tests that count as one step towards the search limits.
const comparisonsPerStep = 32

// covers reports whether the state with this hash was already reached with a subset of the steps in
// used.
func (f frontier) covers(m *meter, hash uint64, used multiset) bool {
	for i, known := range f[hash] {
		if known.subsetOf(used) {
			return true
		}
		if (i+1)%comparisonsPerStep == 0 {
			m.count()
		}
	}
	return false
}

// add records that a state was reached with the steps in used. It returns false if the state was
// already reached with a subset of them.
func (f frontier) add(m *meter, hash uint64, used multiset) bool {
	if f.covers(m, hash, used) {
		return false
	}
	f[hash] = append(f[hash], used)
	return true
}
