// Package proof proves the theorems of a TLA+ module by induction, for every size.
//
// SANY parses the module, package smt turns its theorems into obligations, and Z3 decides
// them. docs/spec.md describes the form that a module must have and the operators that it may
// use, and docs/verify.md what a proof assumes.
//
// An obligation is proved only if Z3 answers "unsat" to its negation. A contradictory premise
// would prove anything, so each step must also be shown to be possible.
package proof

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"purgelab/traces/tlc"
	"purgelab/traces/tlc/internal/sany"
	"purgelab/traces/tlc/internal/smt"
)

// Files returns the names of the modules of the specification that have theorems.
func Files() []string { return []string{"Purge.tla", "PurgeInPlace.tla", "DeleteRecords.tla"} }

// ErrInput marks a file that is unreadable, is not TLA+, or uses what the prover does not support.
var ErrInput = errors.New("cannot prove")

// Module is a TLA+ module whose theorems have been translated into proof obligations for Z3.
type Module struct {
	Name     string
	Theorems []string // the source text of the theorems
	proof    *smt.Proof
}

// Load parses and translates the module in a file.
func Load(ctx context.Context, tool tlc.Tool, file string) (*Module, error) {
	parsed, err := sany.Parse(ctx, tool, file)
	var p *smt.Proof
	if err == nil {
		p, err = smt.Translate(parsed)
	}
	if errors.Is(err, sany.ErrInvalid) || errors.Is(err, sany.ErrUnsupported) || errors.Is(err, smt.ErrUnsupported) {
		return nil, fmt.Errorf("%w %s: %w", ErrInput, file, err)
	} else if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return &Module{Name: parsed.Name, Theorems: p.Theorems, proof: p}, nil
}

// Steps returns the names of the steps of the proof. "Init" shows that the initial states satisfy the
// invariant Inv, and "Inv" shows that the invariant implies the theorems. One step for each action,
// and the step "stuttering", show that Inv is preserved. If the assumptions apply a function, a first
// step "ASSUME" shows that they stay inside its domain.
func (m *Module) Steps() []string {
	var names []string
	for _, s := range m.proof.Steps {
		names = append(names, s.Name)
	}
	return names
}

// Options say how a module is proved.
type Options struct {
	Timeout time.Duration // for each step; 0 means none
	Jobs    int           // concurrent steps; 0 means one per processor
	// Done, if set, is called after each step, one call at a time.
	Done func(Result)
}

// Result is the outcome of one step of a proof. Proving a step stops at its first obligation that is
// not proved.
type Result struct {
	Module      string      `json:"module"`
	Step        string      `json:"step"`
	Verdict     tlc.Verdict `json:"verdict"`
	Obligations int         `json:"obligations"`
	Proved      int         `json:"proved"`
	// Property is the conjunct of Inv or of a theorem that was refuted or is undecided, or
	// "well-definedness".
	Property string `json:"property,omitempty"`
	Problem  string `json:"problem,omitempty"` // one line, unless the verdict is Pass
	// Counterexample is nil if the step has not failed, or only large or infinite states show it.
	Counterexample *Counterexample `json:"counterexample,omitempty"`
}

// Verdict combines the results of a proof's steps. It is Fail if a step has failed, Pass if there
// are steps and all have passed, and otherwise Undecided.
func Verdict(results []Result) tlc.Verdict {
	has := func(v tlc.Verdict) bool {
		return slices.ContainsFunc(results, func(r Result) bool { return r.Verdict == v })
	}
	switch {
	case has(tlc.Fail):
		return tlc.Fail
	case has(tlc.Undecided) || len(results) == 0:
		return tlc.Undecided
	}
	return tlc.Pass
}

// Prove runs Z3 on each step of the module's proof, and returns one result for each. The module's
// theorems hold if all steps pass.
func (m *Module) Prove(ctx context.Context, z Z3, o Options) []Result {
	results := make([]Result, len(m.proof.Steps))
	var mu sync.Mutex
	var group errgroup.Group
	group.SetLimit(runtime.NumCPU())
	if o.Jobs > 0 {
		group.SetLimit(o.Jobs)
	}
	for i, step := range m.proof.Steps {
		group.Go(func() error {
			results[i] = m.proveStep(ctx, z, step, o.Timeout)
			mu.Lock()
			defer mu.Unlock()
			if o.Done != nil {
				o.Done(results[i])
			}
			return nil
		})
	}
	_ = group.Wait() // no function returns an error
	return results
}

func (m *Module) proveStep(ctx context.Context, z Z3, step *smt.Step, timeout time.Duration) Result {
	if timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, timeout, fmt.Errorf("no answer within %s", timeout))
		defer cancel()
	}
	r := Result{Module: m.Name, Step: step.Name, Obligations: len(step.Goals)}
	s := solver{z: z, proof: m.proof, step: step}
	for i := range step.Goals {
		goal := &step.Goals[i]
		refuted, example, err := s.satisfiable(ctx, goal)
		switch {
		case err != nil:
			r.Property, r.Problem = goal.Name, fmt.Sprintf("%s is neither proved nor refuted: %v", goal.Name, err)
			return r
		case refuted:
			r.Verdict, r.Property, r.Problem = tlc.Fail, goal.Name, refutation(step.Name, goal)
			r.Counterexample = newCounterexample(step.Name, example)
			return r
		}
		r.Proved++
	}
	switch possible, _, err := s.satisfiable(ctx, nil); {
	case err != nil:
		r.Problem = fmt.Sprintf("the premise may be contradictory: %v", err)
	case !possible:
		r.Verdict, r.Proved, r.Problem = tlc.Fail, 0, contradiction(step.Name)
	default:
		r.Verdict = tlc.Pass
	}
	return r
}

func refutation(step string, goal *smt.Goal) string {
	switch {
	case step == smt.StepInit && goal.Fault == "":
		return "an initial state violates " + goal.Name
	case step == smt.StepInit || step == smt.StepAssume:
		return step + " " + goal.Fault
	case step == smt.StepInv && goal.Fault == "":
		return "Inv does not imply " + goal.Name
	case step == smt.StepInv:
		return fmt.Sprintf("Inv or a theorem %s, in a state that satisfies Inv", goal.Fault)
	}
	return fmt.Sprintf("%s %s, from a state that satisfies Inv", step, cmp.Or(goal.Fault, "violates "+goal.Name))
}

func contradiction(step string) string {
	if step == smt.StepInit || step == smt.StepInv {
		return fmt.Sprintf("contradictory premise: no state satisfies %s and the assumptions", step)
	}
	return fmt.Sprintf("contradictory premise: %s is not possible in any state that satisfies Inv and the assumptions", step)
}
