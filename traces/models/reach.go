package models

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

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
		u := p.edit.after.outline.Units[c.Name]
		if u == nil {
			continue
		}
		r := p.taken(u, outcomes)
		switch users := p.users(c.Name, p.Models); {
		case r.Reached || r.Note != "":
		case slices.ContainsFunc(proved, func(file string) bool { return p.provedBy(file, c.Name) }):
			r.Reached, r.Note = true, "used by the proof"
		case len(users) == 0 && len(p.users(c.Name, p.Omitted)) > 0:
			r.Note = "only models of a larger tier use it"
		case len(users) == 0:
			r.Note = "no model uses it, or the configurations replace it"
		case !u.Operator || u.Level == sany.TemporalLevel:
			r.Reached, r.Note = true, "used by "+users[0].Name
		default:
			model, err := p.evaluator(ctx, tool, o, u, outcomes)
			if err != nil {
				return nil, err
			}
			r.Note = "no model evaluates it"
			if model != "" {
				r.Reached, r.Note = true, "evaluated in "+model
			}
		}
		list = append(list, r)
	}
	return list, nil
}

// evaluator returns the name of a model that evaluates operator u, or "". TLC's coverage omits many
// expressions. If it does not show u, the models run again on a copy in which evaluating u is an error.
func (p *Plan) evaluator(ctx context.Context, tool tlc.Tool, o Options, u *sany.Unit, outcomes []Outcome) (string, error) {
	inside := func(c tlc.ExpressionCount) bool { return c.Count > 0 && u.Body.Contains(c.Span) }
	for _, passed := range outcomes {
		if slices.ContainsFunc(passed.Result.Expressions, inside) {
			return passed.Model.Name, nil
		}
	}
	scratch, err := os.MkdirTemp("", "purgelab-reach-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(scratch)
	for name, text := range p.edit.after.modules {
		if name == u.Body.Module {
			text = failBefore(text, u.Body.From)
		}
		if err := os.WriteFile(filepath.Join(scratch, name+".tla"), []byte(text), 0o666); err != nil {
			return "", err
		}
	}
	for _, m := range p.users(u.ID(), p.Models) {
		m.Module, m.Cfg = filepath.Base(m.Module), tlc.Locate(p.edit.after.dir, m.Cfg)
		again := checkOne(ctx, tool, m.Uncounted(), Options{Dir: scratch, Workers: o.Workers, Timeout: o.Timeout})
		switch {
		case again.Result != nil && again.Result.Code != tlc.CodeParse && len(again.Result.Errors) > 0:
			return m.Name, nil
		case again.Verdict != tlc.Pass:
			return "", fmt.Errorf("cannot tell whether %s evaluates %s: %s", m.Name, u.ID(), again.Problem)
		}
	}
	return "", nil
}

// failBefore puts a condition that TLC cannot evaluate before the expression at a position. The
// expression keeps its columns, on which its meaning depends.
func failBefore(text string, at tlc.Position) string {
	const tabWidth = 8 // as SANY counts it
	lines := strings.SplitAfter(text, "\n")
	line, column := lines[at.Line-1], 1
	for i, c := range line {
		if column >= at.Column {
			lines[at.Line-1] = line[:i] + " IF (CHOOSE purgelab_none \\in {} : TRUE) THEN FALSE ELSE\n" + strings.Repeat(" ", column-1) + line[i:]
			break
		}
		if c == '\t' {
			column += tabWidth - 1 - (column-1)%tabWidth
		}
		column++
	}
	return strings.Join(lines, "")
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
