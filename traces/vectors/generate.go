package vectors

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"purgelab/traces/tlc"
)

// Suite is the cases for one kind of purge.
type Suite struct {
	Cases []Case
	// Situations lists every situation of the specification, and Pairs counts every way in which two can
	// follow each other. The cases contain them all.
	Situations []Situation
	Pairs      int
	// Endings is the number of sequences of further moves that follow each situation.
	Endings int
}

// Situation says how often the cases contain a situation.
type Situation struct {
	Name  string `json:"name"`
	Count int    `json:"count"`
}

// currentVersion is the version of the cases that are generated and written.
const currentVersion = 2

// quickEndings is the number of endings that follow each situation in the quick run.
const quickEndings = 2

// Generator generates suites from a specification.
type Generator struct {
	Tool    tlc.Tool
	Spec    string // the directory of the specification
	Version int    // must be 2, or zero
	// Progress, if set, is called with the number of moves that TLC has followed, and their total.
	Progress func(done, total int)
}

// Generate returns the named suite, which depends only on the specification. It fails
// unless the cases cover every situation and every pair.
func (gen Generator) Generate(ctx context.Context, name string) (*Suite, error) {
	if gen.Version != 0 && gen.Version != currentVersion {
		return nil, fmt.Errorf("vectors: version %d: only version %d is generated", gen.Version, currentVersion)
	}
	var g graph
	err := gen.runTLC(ctx, name, nil, func(line tlc.Value) {
		if e, ok := line.Field("edge"); ok {
			g.add(edgeOf(e))
		} else if endings, ok := line.Field("endings"); ok {
			g.openings, g.endings = each(field(line, "openings"), texts), each(endings, texts)
		}
	})
	if err != nil {
		return nil, err
	}
	if len(g.out) == 0 || len(g.openings) == 0 || len(g.endings) < quickEndings || len(g.endings[0]) == 0 {
		return nil, errors.New("vectors: the specification lacks moves, openings or endings")
	}

	plans := g.plans(quickEndings)
	done, total := 0, 0
	for _, p := range plans {
		total += len(p.path)
	}
	suite := &Suite{Cases: make([]Case, len(plans)), Endings: len(g.endings)}
	met := make([][]string, len(plans))  // the situations of each case, according to TLC
	journals := make([][]Op, len(plans)) // the ops of each case
	err = gen.runTLC(ctx, name, plans, func(line tlc.Value) {
		printed, ok := line.Field("step")
		if !ok {
			return
		}
		i, step := number(line, "plan")-1, stepOf(printed)
		journals[i] = append(journals[i], step.Ops...)
		addOutcomes(&step, printed, journals[i])
		suite.Cases[i].Steps = append(suite.Cases[i].Steps, step)
		if int(number(line, "move")) > len(met[i]) {
			met[i] = append(met[i], step.Situation)
			done++
			if gen.Progress != nil {
				gen.Progress(done, total)
			}
		}
	})
	if err != nil {
		return nil, err
	}
	for i, p := range plans {
		c := &suite.Cases[i]
		c.Suite, c.Description, c.Version, c.Quick = name, p.description, currentVersion, p.quick
		if !slices.EqualFunc(p.path, met[i], func(e edge, s string) bool { return e.situation == s }) {
			return nil, fmt.Errorf("vectors: case %d left its plan, so Class omits a fact on which a situation depends: %q", i+1, met[i])
		}
		if err := c.Validate(); err != nil {
			return nil, fmt.Errorf("vectors: case %d: %w", i+1, err)
		}
	}
	return suite, suite.measure(&g, met)
}

// measure sets the suite's coverage from the situations of each case, and fails if it is incomplete.
func (s *Suite) measure(g *graph, met [][]string) error {
	counts, missing := map[string]int{}, g.pairs()
	s.Pairs = len(missing)
	for _, situations := range met {
		previous := ""
		for _, situation := range situations {
			counts[situation]++
			delete(missing, pair{previous, situation})
			previous = situation
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("vectors: the cases lack %d of %d pairs of situations", len(missing), s.Pairs)
	}
	for _, name := range slices.Sorted(slices.Values(g.situations())) {
		s.Situations = append(s.Situations, Situation{name, counts[name]})
	}
	return nil
}
