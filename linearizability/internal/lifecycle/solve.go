package lifecycle

import "slices"

// maxSolverSteps limits the conflicts that a solver examines, over all its calls.
const maxSolverSteps = 50_000_000

// guess says that the life of a variable is from lo to hi or, with outside, that it is not.
type guess struct {
	variable, lo, hi int
	outside          bool
}

func (g guess) holds(life int) bool { return (g.lo <= life && life <= g.hi) != g.outside }

// conflict holds guesses that cannot all be right.
type conflict struct {
	guesses []guess
	// roles, if not nil, are those with which life fails.
	life  int
	roles []role
}

// solver chooses a life for each variable so that no conflict holds. It considers an unlikely life only after it has
// shown that the likelier ones do not suffice, so that it does not explain a reply by a longer delay than necessary.
type solver struct {
	// all holds the lives of each variable by rising cost, and domains those that are being considered.
	all, domains [][]int
	cost         func(variable, life int) int64
	conflicts    []conflict
	// steps is what remains of maxSolverSteps. Unless it is positive, a failure proves nothing.
	steps int
}

func newSolver(all [][]int, cost func(variable, life int) int64) *solver {
	s := &solver{all: all, cost: cost, steps: maxSolverSteps}
	for _, lives := range all {
		s.domains = append(s.domains, lives[:1])
	}
	return s
}

// solve returns the life of each variable, or nil and the indexes of conflicts that together exclude every choice.
func (s *solver) solve() (lives, core []int) {
	for {
		lives, core = s.backtrack()
		v, found := s.cheapestToWiden(core)
		if !found || s.steps <= 0 {
			return lives, core
		}
		s.domains[v] = s.all[v][:len(s.domains[v])+1]
	}
}

// cheapestToWiden returns the variable of the given conflicts whose next life costs least. It reports whether any has one.
func (s *solver) cheapestToWiden(core []int) (cheapest int, found bool) {
	next := func(v int) int64 { return s.cost(v, s.all[v][len(s.domains[v])]) }
	for _, n := range core {
		for _, g := range s.conflicts[n].guesses {
			if v := g.variable; len(s.domains[v]) < len(s.all[v]) && (!found || next(v) < next(cheapest)) {
				cheapest, found = v, true
			}
		}
	}
	return cheapest, found
}

// backtrack is like solve within the domains. It uses conflict-directed backjumping.
func (s *solver) backtrack() (lives, core []int) {
	violated := slices.IndexFunc(s.conflicts, func(c conflict) bool {
		s.steps--
		return !slices.ContainsFunc(c.guesses, func(g guess) bool { return !g.holds(s.domains[g.variable][0]) })
	})
	if violated < 0 {
		lives = make([]int, len(s.domains))
		for v, domain := range s.domains {
			lives[v] = domain[0]
		}
		return lives, nil
	}
	core = []int{violated}
	for _, g := range s.conflicts[violated].guesses {
		domain := s.domains[g.variable]
		rest := slices.DeleteFunc(slices.Clone(domain), g.holds)
		if len(rest) == 0 || s.steps <= 0 {
			continue
		}
		s.domains[g.variable] = rest
		lives, cause := s.backtrack()
		s.domains[g.variable] = domain
		if lives != nil || !s.mentions(cause, g.variable) {
			return lives, cause
		}
		core = append(core, cause...)
	}
	slices.Sort(core)
	return nil, slices.Compact(core)
}

// mentions reports whether one of the conflicts with the given indexes involves a variable.
func (s *solver) mentions(indexes []int, variable int) bool {
	return slices.ContainsFunc(indexes, func(n int) bool {
		return slices.ContainsFunc(s.conflicts[n].guesses, func(g guess) bool { return g.variable == variable })
	})
}
