package proof

import (
	"context"
	"errors"

	"purgelab/traces/tlc/internal/smt"
)

// attempt is one set of settings with which Z3 is run on a proof obligation. The settings affect
// only whether Z3 finds an answer.
type attempt struct {
	// settings are Z3 parameters. rlimit counts Z3's resource units instead of time, so the
	// result does not depend on the machine's load.
	settings []string
	// bounds, if set, restrict the query to small states. Such an attempt can only refute.
	bounds *smt.Bounds
}

var (
	// Instantiating quantifiers only near the terms of the query proves most obligations fastest.
	shallow   = attempt{settings: []string{"rlimit=2000000", "smt.qi.eager_threshold=2"}}
	deep      = attempt{settings: []string{"rlimit=2000000"}}
	unlimited = attempt{}
)

// within returns the Z3 settings to search for a counterexample within a size limit. Each set and
// sequence has at most "size" elements. If the parameter "small" is true, integers must lie between
// -1 and that limit, and a set may hold all of them. E-matching is disabled, because it only slows
// this search.
func within(size int, small bool) attempt {
	return attempt{[]string{"rlimit=8000000", "smt.ematching=false"}, &smt.Bounds{Size: size, Small: small}}
}

// These lists give the order of the attempts to decide an obligation. Z3 usually proves a true
// obligation at once, but may run forever on a false one, because it cannot guess infinite sets and
// functions. Short attempts at a proof therefore come first, then bounded searches for a
// counterexample (the most readable first), and last an attempt without limits.
var (
	searches     = []attempt{within(2, true), within(3, true), within(4, true), within(5, true), within(3, false), within(6, true)}
	goalAttempts = append(append([]attempt{shallow, deep}, searches...), unlimited)
	// A premise is expected to be satisfiable.
	premiseAttempts = append(append([]attempt{searches[0], deep}, searches[1:]...), unlimited)
)

// solver uses Z3 to decide the obligations of one step of a proof.
type solver struct {
	z     Z3
	proof *smt.Proof
	step  *smt.Step
}

// satisfiable asks Z3 whether the property "goal" can be false under the assumptions of s.step, such
// as the invariant and one TLA+ action. If goal is nil, it asks whether those assumptions can hold
// at all. It also returns a satisfying example, or nil if it found none.
func (s solver) satisfiable(ctx context.Context, goal *smt.Goal) (bool, *smt.Example, error) {
	attempts := goalAttempts
	if goal == nil {
		attempts = premiseAttempts
	} else if goal.Given {
		return false, nil, nil
	}
	found := false
	for _, a := range attempts {
		if found && a.bounds == nil {
			continue
		}
		answer, example, err := s.try(ctx, goal, a)
		switch {
		case err != nil && found:
			return true, nil, nil // an earlier attempt answered sat; only the example is missing
		case err != nil:
			return false, nil, err
		case answer == unsat:
			return false, nil, nil
		case answer == sat && (example != nil || goal == nil):
			return true, example, nil
		}
		found = found || answer == sat
	}
	if !found {
		return false, nil, errors.New("the solver gave up")
	}
	return true, nil, nil
}

func (s solver) try(ctx context.Context, goal *smt.Goal, a attempt) (answer string, _ *smt.Example, err error) {
	if a.bounds == nil {
		answer, _, err = s.z.solve(ctx, s.proof.Query(s.step, goal), a.settings)
		return answer, nil, err
	}
	search, err := s.proof.Search(s.step, goal, *a.bounds)
	if err != nil {
		return unknown, nil, nil // a value, such as a set of sets, that cannot be bounded
	}
	answer, values, err := s.z.solve(ctx, search.Guess(), a.settings)
	if err != nil || answer != sat {
		return unknown, nil, err
	}
	example, check, err := search.Check(values)
	if err != nil {
		return unknown, nil, err
	}
	if answer, _, err = s.z.solve(ctx, check, a.settings); err != nil || answer != sat {
		return unknown, nil, err
	}
	return sat, &example, nil
}
