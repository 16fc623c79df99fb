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

// supply holds the operations of unknown outcome, such as timed-out requests, that a linearizability
// search may insert into its order to explain a later reply.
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

// noQuota is the value of supply.quota that puts no limit on how many operations of unknown outcome,
// such as timed-out requests, a linearizability search may assume to have taken effect.
const noQuota = 1 << 30

// move is one way to extend a partial linearization, and the state that results. It adds zero or more
// operations of unknown outcome, such as timed-out requests, and then usually one completed operation.
type move struct {
	state State
	used  multiset // classes used since the search began
	taken []Taken
}

// chain is a sequence of Optional steps, and the state that results. It shares all but its last step with its prefix.
type chain struct {
	state  State
	used   multiset
	prefix *chain // nil in the empty chain
	last   Taken
	length int
	// id is the sum of classID over the steps, and so ignores their order.
	id uint64
}

// followedBy returns the steps of the chain, and then x.
func (c *chain) followedBy(x Taken) []Taken {
	taken := make([]Taken, c.length+1)
	taken[c.length] = x
	for ; c.prefix != nil; c = c.prefix {
		taken[c.length-1] = c.last
	}
	return taken
}

func classID(class int32) uint64 { return Mix(1, uint64(class)) }

// site describes the end of a partial linearization, where the search tries to append operations
// whose outcome the client never learned, such as timed-out requests.
type site struct {
	state State
	used  multiset
	view  view
	now   int64 // steps called later are not available
	hi    Clock // the chain must not move the clock above this
}

// chains lists the ways to linearize the completed operation x directly after one or more operations
// of unknown outcome, such as timed-out requests. The shortest sequences come first.
func (s *supply) chains(at *site, x int32) []move {
	direct := s.apply(at.state, x, nil)
	if s.Steps[x].Is(Observes) && slices.Contains(direct, at.state) {
		return nil
	}
	candidates := s.candidates(at, &s.Steps[x], direct)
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
		outcomes = s.apply(chain.state, x, outcomes[:0])
		for i, next := range outcomes {
			after[chain.id] = append(after[chain.id], next)
			hash := at.view.hash(next)
			if results.add(s.meter, hash, chain.used) && !s.canWait(chain, after, at.view, hash) {
				moves = append(moves, move{next, chain.used, chain.followedBy(Taken{x, int32(i)})})
			}
		}
	}
	return moves
}

// candidates selects the operations of unknown outcome, such as timed-out requests, that may have to
// be linearized before operation x. It returns them as classes of interchangeable operations.
//
// If x belongs to one consumer, the operations of other consumers can be tried later, so they are left
// out. There are two exceptions. If x has the flag Barrier, nothing can be postponed past it. And a
// consumer is kept if its operation depends on shared state (the flag Timed) that may change here.
// A step with a key can change it too, by narrowing what is known of it. The argument direct holds the
// results of x without a chain.
func (s *supply) candidates(at *site, x *Step, direct []State) []int32 {
	clock, fits := at.state.Clock(), len(direct) > 0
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
	if !sharedChanges && len(timed) > 0 {
		sharedChanges = !fits || slices.ContainsFunc(direct, func(next State) bool { return next.Hash(Shared) != at.state.Hash(Shared) })
	}
	return slices.DeleteFunc(out, func(class int32) bool {
		key := s.sample(class).Key
		return !x.Key.Covers(key) && !x.Is(Barrier) && !(sharedChanges && slices.Contains(timed, key))
	})
}

// next picks, from a class of identical requests of unknown outcome, the first one that the search
// has not linearized yet. It returns false if there is none, if that request was sent after the time
// "now", or if linearizing it would exceed s.quota.
func (s *supply) next(class int32, used multiset, now int64) (int32, bool) {
	n, members := used.count(class), s.members[class]
	i := n + int(s.spent[class])
	if i >= len(members) || s.Steps[members[i]].Call > now {
		return 0, false
	}
	free := s.quota > len(used) || s.sample(class).Is(Forced) || n < s.previous.count(class)
	return members[i], free || s.charged(used) < s.quota
}

// charged counts the operations in the set "used" that count against s.quota, the limit on how many
// operations of unknown outcome the linearizability search may assume to have taken effect.
func (s *supply) charged(used multiset) int {
	total := 0
	for i, class := range used {
		if (i == 0 || used[i-1] != class) && !s.sample(class).Is(Forced) {
			total += max(0, used.count(class)-s.previous.count(class))
		}
	}
	return total
}

// closure lists, breadth first, the sequences of operations of unknown outcome that could be
// linearized just before operation x. The parameter "candidates" lists the operations to draw from,
// as classes of identical requests.
func (s *supply) closure(at *site, candidates []int32, x int32) []*chain {
	postponer, _ := s.Model.(Postponer)
	chains := []*chain{{state: at.state, used: at.used}}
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
					s.Keep(sizeOf(next) + takenBytes*from.length)
					chains = append(chains, &chain{next, used, from, Taken{step, int32(i)}, from.length + 1, from.id + classID(class)})
				}
			}
		}
	}
	return chains[1:]
}

// canWait reports whether the linearizability search can discard an order as redundant. The order
// consists of operations of unknown outcome (the chain c) and then one completed operation.
// It is redundant if moving one of the former behind the completed operation gives the same state.
func (s *supply) canWait(c *chain, after map[uint64][]State, v view, hash uint64) bool {
	for link := c; link.prefix != nil; link = link.prefix {
		for _, without := range after[c.id-classID(s.of[link.last.Step])] {
			for _, next := range s.apply(without, link.last.Step, nil) {
				if v.hash(next) == hash {
					return true
				}
			}
		}
	}
	return false
}

// frontier is the linearizability search's cache of visited states. For each state, it records which
// operations of unknown outcome, such as timed-out requests, each visit had linearized. A new visit
// that has linearized a superset of them is pruned, because it has fewer choices left.
type frontier map[uint64][]multiset

// comparisonsPerStep makes cache lookups count towards the work limit of a linearizability search:
// this many set comparisons in frontier.covers cost as much as applying one operation to the model.
const comparisonsPerStep = 32

// covers reports whether the linearizability search can prune a visit to the state with this hash.
// The parameter "used" holds the operations of unknown outcome that this visit has linearized. The
// visit can be pruned if an earlier one needed only a subset of them.
func (f frontier) covers(m *meter, hash uint64, used multiset) bool {
	for i, known := range f[hash] {
		if known.subsetOf(used) {
			return true
		}
		if (i+1)%comparisonsPerStep == 0 {
			m.Count()
		}
	}
	return false
}

// add records that the linearizability search visited the state with this hash. The parameter "used"
// holds the operations of unknown outcome that it linearized on the way. If an earlier visit needed
// only a subset of them, add records nothing and returns false.
func (f frontier) add(m *meter, hash uint64, used multiset) bool {
	if f.covers(m, hash, used) {
		return false
	}
	f[hash] = append(f[hash], used)
	return true
}
