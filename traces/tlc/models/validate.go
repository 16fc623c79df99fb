package models

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"purgelab/internal/excerpt"
	"purgelab/traces/internal/config"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/internal/sany"
)

// ErrUnusable is wrapped by the errors that say what is wrong with a module or its configuration.
var ErrUnusable = errors.New("cannot use the specification")

// modelCheckingOnly lists the sections of a configuration that shape TLC's search or its output. They say nothing about
// which behaviours are correct.
var modelCheckingOnly = []string{config.Constraint, config.ActionConstraint, config.Symmetry, config.View, config.Alias, config.Postcondition}

// ValidateTraces runs the validation that o asks for on model m of the specification in dir.
func ValidateTraces(ctx context.Context, tool tlc.Tool, dir string, m Model, o tlc.Options) (*tlc.Result, error) {
	if _, err := os.Stat(tlc.Locate(dir, m.Module)); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnusable, err)
	}
	var operators correction
	if r, err := readModel(dir, m); err == nil { // TLC describes an error in the modules better
		operators = operatorsInTLA(ctx, tool, r, &syntaxTrees{})
	}
	if cfg, err := m.readConfig(dir); err == nil {
		o.Validation.Lazy = cfg.Names(config.Symmetry)
	}
	o.Dir, o.Module, o.Config = dir, m.Module, m.Cfg
	res, err := runExtended(ctx, tool, o, operators.extension.and(extension{dropSections: modelCheckingOnly}))
	if err != nil {
		return nil, err
	}
	dirs, _ := searchPath(dir, m.Module)
	switch {
	case res.Code == tlc.CodeParse:
		return nil, fmt.Errorf("%w: %w", ErrUnusable, sany.ReadErrors(strings.Join(slices.Concat(res.Output, res.Errors), "\n"), ""))
	case res.Code == tlc.CodeConfig:
		return nil, fmt.Errorf("%w: TLC rejected the module or its configuration: %s", ErrUnusable, res.Reason)
	case res.Property == tlc.Assumption:
		return nil, fmt.Errorf("%w: %s", ErrUnusable, describeAssumption(dirs, res.Reason))
	}
	return res, operators.err
}

// TraceExplanation says why a trace has no matching behaviour, or why such a behaviour is wrong.
type TraceExplanation struct {
	Harm  *Harm
	Steps []tlc.Step // those of the result's history, with the specification's captions
	Error string     // describes the result's EvaluationError

	// These name the configuration's properties without liveness, its other properties, and its constraints.
	Checked, Liveness, Ignored []string
}

// ExplainTrace puts a result of ValidateTraces into words, as for a counterexample.
func ExplainTrace(dir string, m Model, r tlc.TraceResult) (x TraceExplanation) {
	dirs, root := searchPath(dir, m.Module)
	for i, s := range r.History {
		s.Number = i + 1
		x.Steps = append(x.Steps, s.Step)
	}
	addCaptions(dirs, root, x.Steps)
	if e := r.Error; e != nil {
		x.Error = describeTraceError(newSources(dirs), *e)
	}
	cfg, _ := m.readConfig(dir) // TLC has read it
	x.Checked, x.Liveness = splitLiveness(cfg, r.Temporal)
	x.Ignored = cfg.Constraints()
	if r.Failure == nil {
		return x
	}
	failure := *r.Failure
	if conditions := failure.Conditions; r.Property == "" && len(conditions) > 0 && len(conditions[0].Path) > 0 {
		failure.Formula = conditions[0].Path[0].Name // the next-state relation or the initial predicate
	}
	x.Harm = explainFailure(dirs, r.Property, &failure)
	if r.Property == "" {
		x.Harm.Statement = ""
	}
	x.Harm.Hint = boundsHint(cfg, r.Bounds)
	return x
}

// splitLiveness separates the properties that may have a liveness part from the others. TLC calls such a part by the name
// of the innermost definition, so one that the configuration does not list may belong to any temporal property.
func splitLiveness(cfg config.File, parts []string) (safety, liveness []string) {
	temporal := cfg.Names(config.Property)
	unlisted := slices.ContainsFunc(parts, func(part string) bool { return !slices.Contains(temporal, part) })
	safety = cfg.Names(config.Invariant)
	for _, name := range temporal {
		if unlisted || slices.Contains(parts, name) {
			liveness = append(liveness, name)
		} else {
			safety = append(safety, name)
		}
	}
	return safety, liveness
}

// describeTraceError names the innermost expression that lies in one of the specification's own modules.
func describeTraceError(src *sources, e tlc.EvaluationError) string {
	at := e.Span
	for _, span := range e.Spans() {
		if src.expression(span) != "" {
			at = span
		}
	}
	return fmt.Sprintf("TLC cannot evaluate %s, at %s.tla:%d: %s", excerpt.Line(src.expression(at), 200), at.Module, at.From.Line, excerpt.Line(e.Message, 400))
}

// boundsHint says how to raise the constants that may only bound the model.
func boundsHint(cfg config.File, bounds map[string]string) string {
	var hints []string
	for _, name := range slices.Sorted(maps.Keys(bounds)) {
		value := excerpt.Line(bounds[name], 60)
		larger := "1000000"
		if !reNumber.MatchString(value) {
			larger = "'{...}'"
		}
		how := fmt.Sprintf("with --set %s=%s", name, larger)
		if a, _ := cfg.Constant(name); a.Operator != "=" {
			how = "in a copy of the configuration, for --config"
		}
		hints = append(hints, fmt.Sprintf("if %s = %s only bounds the model, the trace may be right: raise it %s", name, value, how))
	}
	return strings.Join(hints, "; ")
}
