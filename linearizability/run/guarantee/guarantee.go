// Package guarantee computes the guarantee matrix: whether each property holds for each
// design, variant and durability policy under each class of faults. Two independent
// methods fill in every cell, and their results are compared:
//
//	TLC         a bounded model of the design with the faults of the class
//	simulation  a fixed number of seeded runs of the implementation
//
// A violation that is inherent in a design is expected, not a bug. The last computed
// matrix is embedded in the program, and other packages call Listed to tell expected
// violations from unexpected ones. A cell that a method did not check never counts as
// holding.
//
// subjects.go lists the configurations, levels.go their models and simulate.go their
// runs. make.go computes the matrix and compare.go checks it. markdown.go renders all of
// it, and manual.go the summary in docs/guarantees.md.
package guarantee

import (
	"strings"

	"purgelab/linearizability/run/faults"
)

// Subject is one configuration that the guarantee matrix covers: a purge design with its settings.
// An empty Variant is the unmodified design.
type Subject struct {
	Design    string `json:"design"`
	Variant   string `json:"variant,omitempty"`
	Positions string `json:"positions"` // tagged or bare
	Messages  string `json:"messages"`  // persisted or replicated
	Bookmarks string `json:"bookmarks"` // persisted or replicated
	// Replicas is 1 for a single replica, and 0 for a group whose size Settings chooses.
	Replicas int `json:"replicas,omitempty"`
}

// Name describes the configuration, omitting default values.
func (s Subject) Name() string {
	name := s.Design
	if s.Variant != "" {
		name += ", " + strings.ReplaceAll(s.Variant, ",", ", ")
	}
	if s.Positions == "bare" {
		name += ", bare positions"
	}
	switch {
	case s.Messages == "replicated" && s.Bookmarks == "replicated":
		name += ", replicated"
	case s.Messages == "replicated":
		name += ", messages replicated"
	case s.Bookmarks == "replicated":
		name += ", bookmarks replicated"
	}
	if s.Replicas == 1 {
		name += ", one replica"
	}
	return name
}

// Outcome is the result of one method (TLC or simulation) for one cell of the guarantee matrix.
type Outcome string

const (
	Holds     Outcome = "holds"
	Violated  Outcome = "violated"
	Undecided Outcome = "undecided"
	// NotAsked means that the method did not check the cell. Such cells are not compared.
	NotAsked Outcome = "not asked"
	// NotMet means that no fault of the class took effect in any run. It is not a pass.
	NotMet Outcome = "not met"
)

// Finding is the result of TLC or of the simulation for one cell of the guarantee matrix, with its
// evidence.
type Finding struct {
	Outcome Outcome `json:"outcome"`
	// Runs counts simulated runs, or the distinct states that TLC explored.
	Runs int `json:"runs,omitempty"`
	// Evidence is the command that reproduces a violation, or the name of the model and
	// the length of its counterexample.
	Evidence string `json:"evidence,omitempty"`
	// Text describes the violation, or explains why there is no result.
	Text string `json:"text,omitempty"`
}

// Cell is the result for one property of one configuration under one class of faults.
type Cell struct {
	Subject
	Class    faults.Class `json:"class"`
	Property string       `json:"property"`
	// Why, if not empty, explains why the subject is not checked under this class.
	Why        string  `json:"why,omitempty"`
	TLC        Finding `json:"tlc"`
	Simulation Finding `json:"simulation"`
}

// Violated reports whether TLC or the simulation found a violation.
func (c *Cell) Violated() bool { return c.TLC.Outcome == Violated || c.Simulation.Outcome == Violated }
