package guarantee

import (
	"fmt"

	"purgelab/linearizability/verdict"
)

// Problem is a cell that keeps the guarantee matrix from passing, such as one on which TLC and the
// simulator disagree.
type Problem struct {
	Verdict verdict.Verdict `json:"verdict"` // fail, or undecided
	Cell    Cell            `json:"cell"`
	Text    string          `json:"text"`
}

func (p *Problem) String() string {
	return fmt.Sprintf("%s, %s, %s: %s", p.Cell.Name(), p.Cell.Class, p.Cell.Property, p.Text)
}

// Problems lists where TLC and the simulator disagree: both checked a property for the same
// configuration and fault class, and only one found a violation. It also lists undecided results,
// and operations that were lost under a durability policy that allows no loss.
func (m *Matrix) Problems() []Problem {
	var out []Problem
	for _, c := range m.Cells() {
		add := func(v verdict.Verdict, format string, args ...any) {
			out = append(out, Problem{v, c, fmt.Sprintf(format, args...)})
		}
		tlc, sim := c.TLC, c.Simulation
		switch {
		case sim.Outcome == Violated && tlc.Outcome == Holds:
			add(verdict.Fail, "violated in simulation but holds in %s: %s: %s", tlc.Evidence, sim.Evidence, sim.Text)
		case tlc.Outcome == Violated && (sim.Outcome == Holds || sim.Outcome == NotMet):
			add(verdict.Fail, "violated in %s, but no run reproduces it: %s", tlc.Evidence, tlc.Text)
		case tlc.Outcome == Undecided:
			add(verdict.Undecided, "%s: %s", tlc.Evidence, tlc.Text)
		case sim.Outcome == Undecided || sim.Outcome == NotMet:
			add(verdict.Undecided, "%s", sim.Text)
		}
	}
	for _, b := range m.Blocks {
		if b.Simulated != nil && b.Simulated.Lost > 0 && b.Messages == persisted && b.Bookmarks == persisted {
			c := m.Cell(b, "AckDurable")
			out = append(out, Problem{verdict.Fail, c, fmt.Sprintf("%d acknowledged operations were lost although both policies are persisted", b.Simulated.Lost)})
		}
	}
	return out
}

// Verdict returns the overall result of the guarantee matrix. It is fail if TLC and the simulator
// disagree on any property, and otherwise undecided if any check reached no verdict.
func (m *Matrix) Verdict() verdict.Verdict {
	v := verdict.Pass
	for _, p := range m.Problems() {
		v = verdict.Worst(v, p.Verdict)
	}
	if len(m.Blocks) == 0 {
		return verdict.Undecided
	}
	return v
}

// Summary holds the overall verdict of the guarantee matrix and the counts of its cells.
type Summary struct {
	Verdict   verdict.Verdict `json:"verdict"`
	Cells     int             `json:"cells"`
	Violated  int             `json:"violated"`
	Compared  int             `json:"compared"` // checked by both TLC and simulation
	Disagree  int             `json:"disagree"`
	Undecided int             `json:"undecided"`
	Runs      int             `json:"runs"` // with random faults, in total
}

// Summary returns the verdict and the counts of m.
func (m *Matrix) Summary() Summary {
	s := Summary{Verdict: m.Verdict()}
	for _, c := range m.Cells() {
		s.Cells++
		if c.Violated() {
			s.Violated++
		}
		if c.TLC.Outcome != NotAsked && c.Simulation.Outcome != NotAsked {
			s.Compared++
		}
	}
	for _, p := range m.Problems() {
		if p.Verdict == verdict.Fail {
			s.Disagree++
		} else {
			s.Undecided++
		}
	}
	for _, b := range m.Blocks {
		if b.Simulated != nil {
			s.Runs += b.Simulated.Runs
		}
	}
	return s
}
