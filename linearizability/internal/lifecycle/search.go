package lifecycle

import (
	"context"
	"slices"
	"sort"

	"purgelab/linearizability/internal/decide"
	"purgelab/model/broker"
	"purgelab/model/operation"
)

// The search guesses a life for each reply that several may have given, and checks the lives. From one that fails, it
// learns a conflict: the fewest guesses that make it fail, whatever the others are. It then guesses again, until all
// lives pass or the conflicts exclude every assignment.

// A check of a life may take stepsPerOp steps for each operation, and in addition thoroughSteps if its result decides the
// verdict, or else briefSteps.
const stepsPerOp, thoroughSteps, briefSteps = 20, 1_000_000, 2_000

// refutes reports whether the checker finds the operations of a life not to be linearizable.
func (t *topic) refutes(ctx context.Context, ops []operation.Op, steps int) bool {
	const setupWork = 20
	if len(ops) == 0 {
		return false
	}
	rules := t.Rules
	rules.Placed = true
	refuted, taken := decide.RefutesWithin(ctx, broker.New(t.Excerpt.Weaken(rules, ops)), int64(steps+stepsPerOp*len(ops)))
	t.work -= setupWork + len(ops) + int(taken)
	return refuted
}

// search sets the roles. With always, it checks the lives even if there is nothing to guess.
func (x *assignment) search(ctx context.Context, always bool) {
	if x.wrong != nil || len(x.ambiguous) == 0 && !always {
		x.complete = x.wrong == nil
		return
	}
	s := newSolver(x.domains, func(variable, life int) int64 { return x.surprise(x.ambiguous[variable], life) })
	passed := make([][]role, len(x.windows))
	for {
		var core []int
		x.guess, core = s.solve()
		if x.guess == nil && s.steps > 0 {
			x.present(s.conflicts, core)
			return
		}
		if len(s.conflicts) > 0 && (x.guess == nil || !x.maySearch(ctx)) {
			x.giveUp(s.conflicts[len(s.conflicts)-1])
			return
		}
		found := x.conflicts(ctx, passed)
		if x.wrong != nil {
			return
		}
		if len(found) == 0 {
			x.roles, x.basis, x.complete = passed, Tentative, true
			return
		}
		s.conflicts = append(s.conflicts, found...)
	}
}

// conflicts checks the guess. passed holds the roles with which each life has passed before.
func (x *assignment) conflicts(ctx context.Context, passed [][]role) (found []conflict) {
	for life := range x.windows {
		switch roles := x.rolesIn(life); {
		case passed[life] != nil && slices.Equal(roles, passed[life]):
		case !x.refutes(ctx, x.operations(life, roles), thoroughSteps):
			passed[life] = roles
		default:
			c := x.learn(ctx, life, roles)
			if len(c.guesses) == 0 {
				x.blame(x.firstWrong(ctx, x.operations(life, nil)))
				return nil
			}
			found = append(found, c)
		}
	}
	return append(found, x.reversals()...)
}

// learn returns the conflict in the roles with which a life fails. It finds the shortest prefix of the roles that still
// fails, keeps the last of them, and repeats that with the rest of the prefix.
func (x *assignment) learn(ctx context.Context, life int, roles []role) conflict {
	c := conflict{life: life, roles: make([]role, len(roles))}
	irrelevant := x.irrelevant(ctx, life, x.operations(life, roles))
	var suspects []int
	for i, r := range roles {
		if r != undetermined && !irrelevant(*x.members[life][i].Op) {
			suspects = append(suspects, i)
		}
	}
	failsWith := func(count int) bool {
		tried := slices.Clone(c.roles)
		for _, i := range suspects[:count] {
			tried[i] = roles[i]
		}
		return x.maySearch(ctx) && x.refutes(ctx, slices.DeleteFunc(x.operations(life, tried), irrelevant), briefSteps)
	}
	for len(suspects) > 0 && !failsWith(0) {
		last := sort.Search(len(suspects)-1, func(n int) bool { return failsWith(n + 1) })
		i := suspects[last]
		g := guess{variable: x.members[life][i].variable, lo: life, hi: life, outside: roles[i] == excluded}
		if g.outside && x.mayRepeat(x.members[life][i].Op, life) {
			g.hi = len(x.windows)
		}
		c.roles[i] = roles[i]
		c.guesses = append(c.guesses, g)
		suspects = suspects[:last]
	}
	return c
}

// irrelevant selects requests without which the operations of a life still fail, because undetermined writes slow down the
// checker. Where commits do not depend on the log, the replies of each server stand or fall alone. Only in the first
// life does the log show whether a group may have an earlier commit.
func (x *assignment) irrelevant(ctx context.Context, life int, ops []operation.Op) func(operation.Op) bool {
	consumes := func(m member) bool { return m.F == operation.Poll && m.Writes() }
	if x.Rules.UncheckedCommits && !slices.ContainsFunc(x.members[life], consumes) {
		tried := map[string]bool{}
		for i := range ops {
			suspect := server(&ops[i])
			others := func(o operation.Op) bool { return !o.DeletesTopic() && server(&o) != suspect }
			if !tried[suspect] && (life > 0 || suspect == "") && x.refutes(ctx, slices.DeleteFunc(slices.Clone(ops), others), briefSteps) {
				return others
			}
			tried[suspect] = true
		}
	}
	return func(operation.Op) bool { return false }
}

// reversals returns a conflict for each request that the guess gives an older life than one that had been answered before
// it was sent.
func (x *assignment) reversals() (found []conflict) {
	for b, later := range x.ambiguous {
		if x.guess[b] == slices.Max(x.domains[b]) || x.Rules.StaleReads && !later.Writes() && !later.Settled() {
			continue
		}
		for a, earlier := range x.ambiguous[:b] {
			if x.guess[a] > x.guess[b] && earlier.Return < later.Call && !x.mayLagBehind(later, earlier) {
				found = append(found, conflict{guesses: []guess{{variable: b, hi: x.guess[b]}, {variable: a, hi: x.guess[b], outside: true}}})
				break
			}
		}
	}
	return found
}

// mayLagBehind reports whether the broker that serves a request may lack a deletion that an earlier reply has shown.
func (x *assignment) mayLagBehind(later, earlier *operation.Op) bool {
	switch {
	case x.settledAfter(earlier.Return) < later.Call:
		return false
	case earlier.F == operation.Append && !x.longDelay: // all in-sync replicas have the new topic
		return false
	case server(later) != "" && server(later) == server(earlier): // a group has one coordinator
		return false
	}
	return x.Lags
}

// firstWrong returns the first reply at which the operations of a life fail.
func (x *assignment) firstWrong(ctx context.Context, ops []operation.Op) *operation.Op {
	replies := filter(operation.Effective(ops), (*operation.Op).HasAnswer)
	slices.SortStableFunc(replies, byReturn)
	return replies[sort.Search(len(replies)-1, func(n int) bool {
		var prefix []operation.Op
		for _, o := range ops {
			if o.Return <= replies[n].Return || !o.HasAnswer() {
				prefix = append(prefix, o)
			} else if o.Call <= replies[n].Return {
				prefix = append(prefix, unanswered(o))
			}
		}
		return x.refutes(ctx, prefix, briefSteps)
	})]
}

// present selects the failure that explains why no assignment avoids the conflicts with the indexes in core. It is the
// first one that involves their last reply, because the earlier replies fit.
func (x *assignment) present(conflicts []conflict, core []int) {
	slices.Sort(core)
	var shown conflict
	for _, n := range core {
		for _, g := range conflicts[n].guesses {
			if o := x.ambiguous[g.variable]; conflicts[n].roles != nil && (x.wrong == nil || o.Return > x.wrong.Return) {
				x.wrong, shown = o, conflicts[n]
			}
		}
	}
	if x.wrong == nil {
		x.giveUp(conflicts[core[0]])
		return
	}
	x.roles[shown.life], x.basis = shown.roles, Exhausted
}

// giveUp names a reply of a conflict that the search has not resolved.
func (x *assignment) giveUp(c conflict) {
	variable := c.guesses[0].variable
	life := slices.Max(x.domains[variable])
	x.problems[life] = &Problem{Kind: SearchLimit, Reply: x.ambiguous[variable], Deletion: x.windows[life].request}
}
