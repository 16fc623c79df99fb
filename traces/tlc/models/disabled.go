package models

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"purgelab/traces/internal/config"
	"purgelab/traces/tlc"
)

// Disabled is an action that a model takes only in the original specification.
type Disabled struct {
	Action string `json:"disabled"`
	Model  string `json:"model"`
	Steps  int64  `json:"taken_before"`
}

// String says how often the model took the action before.
func (d Disabled) String() string {
	times := fmt.Sprint(d.Steps, " times")
	if d.Steps == 1 {
		times = "1 time"
	}
	return fmt.Sprintf("%s: never taken in %s, but %s without the change", d.Action, d.Model, times)
}

// Disabled compares the actions that each quick model took with those that it takes in the original, and
// returns each lost action once. It stops at a model that shows an action to be never taken. It skips the outcomes that have not passed. The counts
// of the original are kept in the directory cache, unless that is "". An error is a noteOnly if the original cannot take a
// model's constants, and the other models have been compared.
func (p *Plan) Disabled(ctx context.Context, tool tlc.Tool, o Options, outcomes []Outcome, cache string) ([]Disabled, error) {
	var lost []Disabled
	var incomparable error
	after := p.edit.after
	anyQuick := slices.ContainsFunc(p.Models, func(m Model) bool { return m.counted() && m.quick() })
	for _, now := range outcomes {
		if now.Verdict != tlc.Pass || !now.Model.counted() || !now.Model.quick() && (anyQuick || !p.named) {
			continue
		}
		m, original, err := p.originalSteps(ctx, tool, o, now, cache)
		if errors.Is(err, errRejected) {
			incomparable = noteOnly{err}
			continue
		} else if err != nil {
			return nil, err
		}
		if original != nil && now.Result.Coverage == nil {
			again := now.Model.Uncounted()
			again.Seconds = now.Result.Seconds
			now = checkOne(ctx, tool, again, Options{Dir: after.dir, Workers: o.Workers, Timeout: o.Timeout, Coverage: true, trees: p.trees})
			if now.Verdict != tlc.Pass {
				return nil, fmt.Errorf("%s, while counting its actions: %s", m.Name, now.Problem)
			}
		}
		steps := after.behaviourOf(now.Model)
		for _, id := range slices.Sorted(maps.Keys(original)) {
			// A removed action may only have a new name, in which case no state is missing.
			disabled := now.Result.Distinct < m.Distinct
			if u := after.outline.Units[id]; u != nil {
				n, known := stepsOf(u, now.Result)
				disabled = known && n == 0 || !isAction(u) || !steps[id]
			}
			if disabled && !slices.ContainsFunc(lost, func(d Disabled) bool { return d.Action == id }) {
				lost = append(lost, Disabled{id, m.Name, original[id]})
			}
		}
		if slices.ContainsFunc(lost, func(d Disabled) bool { return p.neverTaken(d, outcomes) }) {
			break
		}
	}
	return lost, incomparable
}

// neverTaken reports whether a disabled action is still part of its model's next-state action, and is neither taken by
// another model nor omitted on purpose.
func (p *Plan) neverTaken(d Disabled, outcomes []Outcome) bool {
	u := p.edit.after.outline.Units[d.Action]
	return u != nil && isAction(u) && p.edit.after.behaviourOf(p.model(d.Model))[d.Action] && p.taken(u, outcomes).Steps == 0 && p.omittedBy(u) == ""
}

func (p *Plan) model(name string) Model {
	return p.Models[slices.IndexFunc(p.Models, func(m Model) bool { return m.Name == name })]
}

// judgeDisabled returns the gap for the disabled actions that are never taken.
func (p *Plan) judgeDisabled(list []Disabled, outcomes []Outcome) []remark {
	var ids, names []string
	var m Model
	for _, d := range list {
		if p.neverTaken(d, outcomes) {
			u := p.edit.after.outline.Units[d.Action]
			ids, names, m = append(ids, d.Action+" ("+placeOf(u.Text)+")"), append(names, u.Name), p.model(d.Model)
		}
	}
	if ids == nil {
		return nil
	}
	return []remark{{gap: true, text: fmt.Sprintf("the change disables %s, which %s no longer takes: check the guards that you edited, %s",
		strings.Join(ids, ", "), m.Name, orOmit(strings.Join(names, ", "), m))}}
}

// originalSteps returns the counterpart of an outcome's model in the original specification, and the actions that it takes.
// Those are nil if there is no counterpart, or if the edit cannot have disabled one.
func (p *Plan) originalSteps(ctx context.Context, tool tlc.Tool, o Options, now Outcome, cache string) (Model, map[string]int64, error) {
	before, after := p.edit.before, p.edit.after
	m, listed := before.model(now.Model.Name)
	listed = listed && m.counted() && m.Module == now.Model.Module
	if listed && (!p.named || sameConfig(before.config(m), after.config(now.Model))) {
		if !p.touches(after.behaviourOf(now.Model)) && now.Result.Distinct == m.Distinct {
			return m, nil, nil
		}
		counts, err := before.steps(ctx, tool, o, m, cache)
		return m, counts, err
	}
	// The user's bounds may disable actions by themselves, so the original gets the same ones.
	m = now.Model.Uncounted()
	cfg, scope := after.config(m).WithoutProperties(), before.outline.Scopes[moduleName(m.Module)]
	names := slices.Concat(cfg.Behaviour(), cfg.Constraints(), cfg.Names(config.View, config.Symmetry))
	for _, a := range cfg.Constants() {
		if a.Operator == "<-" {
			names = append(names, a.Name, a.Value)
		}
	}
	i := slices.IndexFunc(before.models, func(other Model) bool { return moduleName(other.Module) == moduleName(m.Module) })
	if !p.touches(after.behaviourOf(m)) || slices.ContainsFunc(names, func(name string) bool { return scope[name] == nil }) {
		return m, nil, nil
	}
	scratch, err := os.MkdirTemp("", "purgelab-original-")
	if err != nil {
		return m, nil, err
	}
	defer os.RemoveAll(scratch)
	m.Module, m.Cfg, m.Seconds = filepath.Base(m.Module), filepath.Join(scratch, "original.cfg"), now.Result.Seconds
	if i >= 0 {
		m.Module = before.models[i].Module // it may lie outside the search path
	}
	m.Deadlock, before.configs[m.Cfg] = true, cfg
	if err := os.WriteFile(m.Cfg, []byte(cfg.String()), 0o666); err != nil {
		return m, nil, err
	}
	counts, err := before.steps(ctx, tool, o, m, cache)
	return m, counts, err
}

// errRejected means that a specification does not take the constants of a configuration.
var errRejected = errors.New("its constants violate an assumption")

// steps returns the actions that model m takes, with their counts.
func (r *revision) steps(ctx context.Context, tool tlc.Tool, o Options, m Model, cache string) (map[string]int64, error) {
	hash, err := m.hash(r.dir, tool.Build)
	if err != nil {
		return nil, err
	}
	file, counts := filepath.Join(cache, "steps-"+hash+".json"), map[string]int64{}
	if text, err := os.ReadFile(file); cache != "" && err == nil && json.Unmarshal(text, &counts) == nil && len(counts) > 0 {
		return counts, nil
	}
	run := checkOne(ctx, tool, m, Options{Dir: r.dir, Workers: o.Workers, Timeout: o.Timeout, Coverage: true})
	if run.Got() == tlc.Assumption {
		return nil, fmt.Errorf("%s, without the change: %w", m.Name, errRejected)
	}
	if run.Verdict != tlc.Pass {
		return nil, fmt.Errorf("%s, without the change: %s", m.Name, run.Problem)
	}
	counts = map[string]int64{}
	for id := range r.behaviourOf(m) {
		if n, _ := stepsOf(r.outline.Units[id], run.Result); n > 0 {
			counts[id] = n
		}
	}
	if text, err := json.Marshal(counts); err == nil && cache != "" {
		_ = replaceFile(file, text) // the directory may be read-only
	}
	return counts, nil
}
