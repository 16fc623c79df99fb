// Package models checks the bounded models of the specification with TLC and compares
// the results with spec/manifest.json.
//
// The manifest lists each model's module, configuration and expected result. A model
// that must fail names the property that it violates. A model that must pass records the
// size of its state space, so that a change which makes the check vacuous is noticed,
// and a fingerprint of the files that gave this size. The size is compared only while
// the fingerprint matches: an edited model is checked on its properties alone.
//
// In a model with both SYMMETRY and VIEW, adding definitions can change the count although the
// behaviours are the same, because TLC's reduction depends on its internal order of variables.
// Compare such models without SYMMETRY.
//
// A simulation checks random behaviours instead of all states. For one that uses the module MCWeights,
// Check counts the steps, and can shorten a counterexample. A simulation is undecided if it rarely reaches
// one of its Situations.
//
// A view or symmetry that could hide a violation is corrected first, and Outcome.Notes says how.
//
// Every counterexample comes with its Harm: the part of the property that fails, and its values.
//
// Each tier includes those before it: demo, smoke, full, nightly.
//
// To check an edited copy, ReadEdit compares its text with the original, Edit.Plan selects models
// from the syntax trees, and Plan.Check runs them. Plan.Review then says whether their passes mean
// anything. CheckAgainst makes the same review of models that the user has selected or configured. In both,
// a model that imports no built-in module is checked as it is written, and its review searches for what TLC may have missed.
package models

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"purgelab/traces/tlc"
)

// Tiers lists the named sets of models, from the smallest to the largest. Each includes those before
// it.
var Tiers = []string{"demo", "smoke", "full", "nightly"}

// ExpectPass is the Expect of a model that must satisfy all its properties.
const ExpectPass = "pass"

// Manifest is the name of the file in the specification's directory that lists the models and their
// expected results.
const Manifest = "manifest.json"

// Model is one entry of the manifest: a TLA+ module, a TLC configuration and the expected result. Use
// tlc.Locate to find the files Module and Cfg in the specification's directory.
type Model struct {
	Name     string  `json:"name"`
	Module   string  `json:"module"`
	Cfg      string  `json:"cfg"`
	Mode     string  `json:"mode"`     // check or simulate
	Expect   string  `json:"expect"`   // pass, or the name of the property that is violated
	Distinct int64   `json:"distinct"` // distinct states; compared if the model passes
	Depth    int     `json:"depth"`    // of the state graph; compared if the model passes
	Seconds  float64 `json:"seconds"`  // on two cores, for planning only
	Tier     string  `json:"tier"`
	Defect   string  `json:"defect"` // the defect that is switched on, if any
	Why      string  `json:"why"`
	// Subjects holds elements of the variable Subjects, separated by spaces.
	Subjects string `json:"subjects,omitempty"`
	// Designs holds the elements of the variable Designs whose rules the model checks, separated by spaces.
	Designs string `json:"designs,omitempty"`
	// Aliases holds further names that select the model, separated by spaces.
	Aliases string `json:"aliases,omitempty"`

	// Count and Steps apply only to a simulation.
	Count int   `json:"count,omitempty"` // the number of behaviours
	Steps int   `json:"steps,omitempty"` // the maximum length of a behaviour
	Seed  int64 `json:"seed,omitempty"`
	// Situations lists what a simulation must reach to pass, as NAME:N, separated by spaces. NAME is an action of
	// the module, and N the fewest steps per 100 behaviours that must satisfy it.
	Situations string `json:"situations,omitempty"`
	// Deadlock says that a state without a successor is no error.
	Deadlock bool `json:"deadlock,omitempty"`

	// Fingerprint identifies the modules and the configuration that Distinct and Depth
	// were recorded for. If it is empty, they are compared whatever the files hold.
	Fingerprint string `json:"fingerprint,omitempty"`

	outside bool // see outside.go; set only by a comparison with the built-in specification
}

// counted reports whether the manifest records a state count for this kind of model: an exhaustive
// check that must pass.
func (m Model) counted() bool { return m.Mode == "check" && m.Expect == ExpectPass }

// Uncounted returns the model without its recorded state count, so that only its
// properties are checked.
func (m Model) Uncounted() Model {
	m.Distinct, m.Depth, m.Fingerprint = 0, 0, ""
	return m
}

// Load reads and checks the manifest of the specification in dir.
func Load(dir string) ([]Model, error) {
	path := filepath.Join(dir, Manifest)
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("manifest: %w", err)
	}
	var list []Model
	dec := json.NewDecoder(bytes.NewReader(raw))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&list); err != nil {
		return nil, fmt.Errorf("%s:%d: %w", path, lineAt(raw, errorOffset(err, dec)), err)
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s:%d: text after the list of models", path, lineAt(raw, dec.InputOffset()))
	}
	if len(list) == 0 {
		return nil, fmt.Errorf("%s: lists no model", path)
	}
	seen := map[string]bool{}
	for i, m := range list {
		if err := m.check(dir); err != nil {
			return nil, fmt.Errorf("%s: model %d (%s): %w", path, i+1, m.Name, err)
		}
		for _, name := range m.allNames() {
			if seen[name] {
				return nil, fmt.Errorf("%s: model %d: duplicate name %s", path, i+1, name)
			}
			seen[name] = true
		}
	}
	return list, nil
}

// errorOffset returns the byte offset of a decoding error, as precisely as it is known.
func errorOffset(err error, dec *json.Decoder) int64 {
	var syntax *json.SyntaxError
	var typ *json.UnmarshalTypeError
	switch {
	case errors.As(err, &syntax):
		return syntax.Offset
	case errors.As(err, &typ):
		return typ.Offset
	}
	return dec.InputOffset()
}

func lineAt(raw []byte, offset int64) int {
	return 1 + bytes.Count(raw[:min(offset, int64(len(raw)))], []byte("\n"))
}

func (m Model) check(dir string) error {
	if m.Name == "" {
		return errors.New("has no name")
	}
	if m.Mode != "check" && m.Mode != "simulate" {
		return fmt.Errorf("mode %q: must be check or simulate", m.Mode)
	}
	if m.Mode == "simulate" && m.Count <= 0 {
		return fmt.Errorf("count %d: a simulation needs a positive number of behaviours", m.Count)
	}
	if m.Expect == "" {
		return errors.New("expect: must be pass or the name of a property")
	}
	if !slices.Contains(Tiers, m.Tier) {
		return fmt.Errorf("tier %q: must be one of %s", m.Tier, strings.Join(Tiers, ", "))
	}
	for _, f := range []string{m.Module, m.Cfg} {
		if _, err := os.Stat(tlc.Locate(dir, f)); err != nil {
			return err
		}
	}
	if _, err := m.situations(); err != nil {
		return err
	}
	return cmp.Or(checkWords("subject", m.Subjects, Subjects), checkWords("design", m.Designs, Designs))
}

// Within reports whether the tier "own" is part of the tier "wanted". A tier is a named set of TLC
// models: demo, smoke, full or nightly. Each includes the ones before it.
func Within(own, wanted string) bool {
	return slices.Index(Tiers, own) <= slices.Index(Tiers, wanted)
}

// Select returns the models with the given names or, if names is empty, all models of the given
// tier.
func Select(list []Model, tier string, names []string) ([]Model, error) {
	if !slices.Contains(Tiers, tier) {
		return nil, fmt.Errorf("tier %q: must be one of %s", tier, strings.Join(Tiers, ", "))
	}
	if len(names) == 0 {
		var out []Model
		for _, m := range list {
			if Within(m.Tier, tier) {
				out = append(out, m)
			}
		}
		if len(out) == 0 {
			return nil, fmt.Errorf("tier %s has no models", tier)
		}
		return out, nil
	}
	var out []Model
	for _, name := range names {
		i := slices.IndexFunc(list, func(m Model) bool { return slices.Contains(m.allNames(), name) })
		if i < 0 {
			return nil, unknownModel(list, name)
		}
		out = append(out, list[i])
	}
	return out, nil
}
