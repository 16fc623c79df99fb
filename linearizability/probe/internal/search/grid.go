package search

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"purgelab/linearizability/probe/internal/decide/outcome"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/report"
)

const noFault, noRemoval = "no fault", "no removal"

// Grid counts the scripts of an exhaustive probe by kind of removal and by fault. A script with several of
// either counts under each pair. Protocol cases are left out.
type Grid struct {
	// Faults lists the selected faults, and any others that a script had.
	Faults []string `json:"faults"`
	// Removals maps a kind of removal and a fault to the outcomes. A pair without a script is absent.
	Removals map[string]map[string]Outcomes `json:"removals"`
}

// Outcomes counts scripts. Excused ones fail as known, or as on the baseline.
type Outcomes struct {
	Passed    int `json:"passed,omitempty"`
	Failed    int `json:"failed,omitempty"`
	Excused   int `json:"excused,omitempty"`
	Undecided int `json:"undecided,omitempty"`
}

// newGrid returns a grid that already has the rows and columns of a plan, so that it also shows what never ran.
func newGrid(plan *exhaustive.Plan) *Grid {
	g := &Grid{Faults: []string{noFault}, Removals: map[string]map[string]Outcomes{}}
	for _, f := range plan.Faults {
		g.Faults = append(g.Faults, f.Verb)
	}
	for length := 1; length <= exhaustive.ExampleSteps && !plan.Default.Profile.RefusesPurges; length++ {
		for _, s := range plan.Purgings(length) {
			for _, removal := range (&script.Script{Steps: []script.Step{s.Purge}}).Purges() {
				g.Removals[removal] = map[string]Outcomes{}
			}
		}
	}
	return g
}

func (g *Grid) add(s *script.Script, status outcome.Status) {
	if s.Case() != "" || status == outcome.Skipped {
		return
	}
	removals, faults := s.Purges(), slices.DeleteFunc(s.Faults(), func(verb string) bool { return fault.OfStep(verb).Traces })
	if s.Transfers() {
		faults = append(faults, script.Snapshot)
	}
	if len(faults) == 0 {
		faults = []string{noFault}
	}
	if len(removals) == 0 {
		removals = []string{noRemoval}
	}
	for _, name := range faults {
		if !slices.Contains(g.Faults, name) {
			g.Faults = append(g.Faults, name)
		}
		for _, removal := range removals {
			if g.Removals[removal] == nil {
				g.Removals[removal] = map[string]Outcomes{}
			}
			g.Removals[removal][name] = g.Removals[removal][name].with(status)
		}
	}
}

func (o Outcomes) with(status outcome.Status) Outcomes {
	switch status {
	case outcome.Passed:
		o.Passed++
	case outcome.Failed:
		o.Failed++
	case outcome.Known, outcome.Old:
		o.Excused++
	default:
		o.Undecided++
	}
	return o
}

// cell lists the outcomes, and has the colour of the worst.
func (o Outcomes) cell() (c report.Cell) {
	var parts []string
	add := func(n int, word, verdict string) {
		if n > 0 {
			parts, c.Verdict = append(parts, fmt.Sprint(n, " ", word)), cmp.Or(c.Verdict, verdict)
		}
	}
	add(o.Failed, "fail", report.Fail)
	add(o.Undecided, "undecided", report.Undecided)
	add(o.Excused, "old or known", report.Listed)
	add(o.Passed, "pass", report.Pass)
	c.Text = cmp.Or(strings.Join(parts, ", "), "not run")
	return c
}

func (g *Grid) section() report.Section {
	s := report.Section{Title: "Removals and faults", Columns: append([]string{"Removal"}, g.Faults...)}
	for _, removal := range slices.Sorted(maps.Keys(g.Removals)) {
		row := report.TextRow(removal)
		for _, name := range g.Faults {
			row.Cells = append(row.Cells, g.Removals[removal][name].cell())
		}
		s.Rows = append(s.Rows, row)
	}
	s.Notes = []string{"A cell counts the scripts that contain its removal and its fault, which need not be the cause of a failure. A script can count in several cells."}
	var others []string
	for _, name := range fault.Names() {
		if f := fault.Named(name); !f.OneTopic && !slices.Contains(g.Faults, f.Verb) && !slices.Contains(others, f.Verb) {
			others = append(others, f.Verb)
		}
	}
	if others != nil {
		s.Notes = append(s.Notes, "These faults were not selected with `--faults`, and did not run: "+strings.Join(others, ", ")+".")
	}
	return s
}
