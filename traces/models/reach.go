package models

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"purgelab/traces/internal/sany"
	"purgelab/traces/tlc"
)

// A model passes whatever a definition says if it never evaluates it, and a disabled action violates no
// invariant. This file finds out whether the passing models of an edit have exercised it.

// Reach says how the checks exercised one changed definition.
type Reach struct {
	Name    string `json:"definition"`
	Reached bool   `json:"reached"`
	// Steps is the number of times that an action was taken, and Models the number of models that
	// counted such a step.
	Steps  int64 `json:"taken,omitempty"`
	Models int   `json:"models,omitempty"`
	// Note says which check reached a definition that has no Steps, or why none did.
	Note string `json:"note,omitempty"`
	// Line locates, in the definition's module, the first changed expression that no model evaluated.
	Line int `json:"line,omitempty"`
}

func isAction(u *sany.Unit) bool { return u.Operator && u.Level == sany.ActionLevel }

// stepsOf returns how often TLC took action u, and whether its coverage shows that. TLC counts only the
// outermost actions by name. For another one, the count is that of its assignments.
func stepsOf(u *sany.Unit, res *tlc.Result) (steps int64, known bool) {
	for _, c := range res.Coverage {
		if c.Module == u.Body.Module && c.Action == u.Name {
			steps, known = steps+c.Total, true
		}
	}
	if steps > 0 {
		return steps, true
	}
	for _, c := range res.Expressions {
		if !c.Nested && u.Body.Contains(c.Span) && slices.ContainsFunc(u.Assignments, c.Contains) {
			steps, known = steps+c.Count, true
		}
	}
	return steps, known
}

// taken adds up the steps of action u. It sets Note if every model that counts them has none.
func (p *Plan) taken(u *sany.Unit, outcomes []Outcome) Reach {
	r := Reach{Name: u.ID()}
	for _, o := range outcomes {
		if o.Verdict != tlc.Pass || !p.uses[o.Model.Name][u.ID()] {
			continue
		}
		if steps, known := stepsOf(u, o.Result); steps > 0 {
			r.Reached, r.Steps, r.Models, r.Note = true, r.Steps+steps, r.Models+1, ""
		} else if known && !r.Reached {
			r.Note = "no model takes this action"
		}
	}
	return r
}

// Reach reports on each changed or added definition, given the outcomes of Check, which must all have
// passed. proved names the files whose proofs have passed too.
func (p *Plan) Reach(ctx context.Context, tool tlc.Tool, o Options, outcomes []Outcome, proved []string) ([]Reach, error) {
	var list []Reach
	for _, c := range p.Changes {
		if c.How == "removed" {
			continue
		}
		u, r := p.edit.after.outline.Units[c.Name], Reach{Name: c.Name}
		var changed []tlc.Span
		if u != nil {
			r, changed = p.taken(u, outcomes), p.edit.changedExpressions(u)
		}
		switch users := p.users(c.Name, p.Models); {
		case r.Note != "":
		case slices.ContainsFunc(proved, func(file string) bool { return p.provedBy(file, c.Name) }):
			if !r.Reached {
				r.Reached, r.Note = true, "used by the proof"
			}
		case len(users) == 0 && len(p.users(c.Name, p.Omitted)) > 0:
			r.Note = "only models of a larger tier use it"
		case len(users) == 0:
			r.Note = "no model uses it, or the configurations replace it"
		case len(changed) == 0:
			r.Reached, r.Note = true, "used by "+users[0].Name
		default:
			var model string
			var err error
			if changed, model, err = p.unevaluated(ctx, tool, o, c.Name, changed, outcomes); err != nil {
				return nil, err
			}
			if r.Reached = len(changed) == 0; !r.Reached {
				r.Note = "no model evaluates " + p.edit.after.describe(changed[0])
			} else if r.Steps == 0 {
				r.Note = "evaluated in " + model
			}
		}
		if !r.Reached && len(changed) > 0 {
			r.Line = changed[0].From.Line
		}
		list = append(list, r)
	}
	return list, nil
}

// changedExpressions returns the expressions of unit u that a model must evaluate to exercise the edit.
func (e *Edit) changedExpressions(u *sany.Unit) []tlc.Span {
	var old *sany.Branch
	if was := e.before.outline.Units[u.ID()]; was != nil {
		old = was.Tree
	}
	// TLC gives no value to a declaration, an instance or a temporal formula as a whole.
	return slices.DeleteFunc(u.Tree.Changed(old), func(s tlc.Span) bool {
		return s == u.Body && (!u.Operator || u.Level == sany.TemporalLevel)
	})
}

// describe returns the place of an expression, and its first line.
func (r *revision) describe(s tlc.Span) string {
	text := r.modules[s.Module]
	line := slices.DeleteFunc(tokensOf(text), func(t token) bool {
		return t.at.Line != s.From.Line || !s.Contains(tlc.Span{Module: s.Module, From: t.at, To: t.at})
	})
	place := fmt.Sprintf("%s.tla:%d", s.Module, s.From.Line)
	if len(line) == 0 {
		return place
	}
	last := line[len(line)-1]
	return fmt.Sprintf("%s (%s)", place, oneLine(text[line[0].offset:last.offset+len(last.text)]))
}

// Disabled is an action that a model takes only in the original specification.
type Disabled struct {
	Action string `json:"disabled"`
	Model  string `json:"model"`
	Steps  int64  `json:"taken_before"`
}

// Disabled compares the actions that each quick model took with those that it takes in the original, and
// returns the lost actions of the first model that has any. The outcomes must all have passed. The counts
// of the original are kept in the directory cache.
func (p *Plan) Disabled(ctx context.Context, tool tlc.Tool, o Options, outcomes []Outcome, cache string) ([]Disabled, error) {
	before, after := p.edit.before, p.edit.after
	for _, now := range outcomes {
		i := slices.IndexFunc(before.models, func(m Model) bool { return m.Name == now.Model.Name })
		if i < 0 || !before.models[i].counted() || !now.Model.quick() {
			continue
		}
		m, steps := before.models[i], after.behaviourOf(now.Model)
		if !p.touches(steps) && now.Result.Distinct == m.Distinct {
			continue
		}
		original, err := before.steps(ctx, tool, o, m, cache)
		if err != nil {
			return nil, err
		}
		var lost []Disabled
		for _, id := range slices.Sorted(maps.Keys(original)) {
			// A removed action may only have a new name, in which case no state is missing.
			disabled := now.Result.Distinct < m.Distinct
			if u := after.outline.Units[id]; u != nil {
				n, known := stepsOf(u, now.Result)
				disabled = known && n == 0 || !isAction(u) || !steps[id]
			}
			if disabled {
				lost = append(lost, Disabled{id, m.Name, original[id]})
			}
		}
		if lost != nil {
			return lost, nil
		}
	}
	return nil, nil
}

// steps returns the actions that model m takes, with their counts.
func (r *revision) steps(ctx context.Context, tool tlc.Tool, o Options, m Model, cache string) (map[string]int64, error) {
	hash, err := m.hash(r.dir, tool.Build)
	if err != nil {
		return nil, err
	}
	file, counts := filepath.Join(cache, "steps-"+hash+".json"), map[string]int64{}
	if text, err := os.ReadFile(file); err == nil && json.Unmarshal(text, &counts) == nil && len(counts) > 0 {
		return counts, nil
	}
	run := checkOne(ctx, tool, m, Options{Dir: r.dir, Workers: o.Workers, Timeout: o.Timeout, Coverage: true})
	if run.Verdict != tlc.Pass {
		return nil, fmt.Errorf("%s, without the change: %s", m.Name, run.Problem)
	}
	counts = map[string]int64{}
	for id := range r.behaviourOf(m) {
		if n, _ := stepsOf(r.outline.Units[id], run.Result); n > 0 {
			counts[id] = n
		}
	}
	text, err := json.Marshal(counts)
	if err != nil {
		return nil, err
	}
	return counts, replaceFile(file, text)
}
