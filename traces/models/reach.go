package models

import (
	"context"
	"fmt"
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

	gap     string // the sentence for Review.Gaps, if the definition keeps the edit from passing
	skipped bool   // a pass must say that it does not cover the definition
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

// taken adds up the steps of action u.
func (p *Plan) taken(u *sany.Unit, outcomes []Outcome) Reach {
	r := Reach{Name: u.ID()}
	for _, o := range outcomes {
		if o.Verdict != tlc.Pass || !p.uses[o.Model.Name][u.ID()] {
			continue
		}
		if steps, _ := stepsOf(u, o.Result); steps > 0 {
			r.Steps, r.Models = r.Steps+steps, r.Models+1
		}
	}
	return r
}

// Reach reports on each changed or added definition, given the outcomes of Check. Only the models that have passed
// can reach one. proved names the files that are proved too.
func (p *Plan) Reach(ctx context.Context, tool tlc.Tool, o Options, outcomes []Outcome, proved []string) ([]Reach, error) {
	var list []Reach
	var marks []*mark
	copied := p.edit.copied()
	for _, c := range p.Changes {
		if c.How == "removed" || copied[c.Name] {
			continue
		}
		u, users := p.edit.after.outline.Units[c.Name], p.users(c.Name, p.Models)
		inProof := slices.ContainsFunc(proved, func(file string) bool { return p.provedBy(file, c.Name) })
		r := Reach{Name: c.Name, Reached: true}
		switch {
		case u != nil && p.omittedBy(u) != "":
			r.Note, r.skipped = "not checked, because "+p.omittedBy(u)+" omits it", true
		case len(users) == 0 && inProof:
			r.Note = "used by the proof"
		case len(users) == 0:
			r = p.unused(c, u)
		case u == nil:
			r.Note = "used by " + firstPassed(users, outcomes).Name
		default:
			r = p.taken(u, outcomes)
			r.Reached, r.Note = true, "used by "+firstPassed(users, outcomes).Name
			own := p.marksOf(u, users)
			// A proof covers the branches that lie beyond the bounds. It does not show that a new property says anything.
			if inProof && c.How == "changed" || p.onlyInInv(u) {
				own = slices.DeleteFunc(own, func(k *mark) bool { return !k.step })
			}
			marks = append(marks, own...)
		}
		list = append(list, r)
	}
	if err := p.reachMarks(ctx, tool, o, marks, outcomes); err != nil {
		return nil, err
	}
	for i := range list {
		p.noteMarks(&list[i], marks)
	}
	return list, nil
}

// firstPassed returns the first of the models that has passed, or else the first.
func firstPassed(list []Model, outcomes []Outcome) Model {
	return list[max(0, slices.IndexFunc(list, func(m Model) bool {
		return slices.ContainsFunc(outcomes, func(o Outcome) bool { return o.Model.Name == m.Name && o.Verdict == tlc.Pass })
	}))]
}

// marksOf returns the marks for the changed steps of unit u, and then those for its changed expressions.
func (p *Plan) marksOf(u *sany.Unit, users []Model) (marks []*mark) {
	changed := p.edit.changedExpressions(u)
	isStep := slices.ContainsFunc(users, func(m Model) bool { return p.edit.after.behaviourOf(m)[u.ID()] })
	for _, span := range u.Steps {
		if isStep && (len(u.Steps) == 1 || slices.ContainsFunc(changed, span.Contains)) {
			marks = append(marks, &mark{Span: span, unit: u.ID(), step: true})
		}
	}
	for _, span := range changed {
		marks = append(marks, &mark{Span: span, unit: u.ID()})
	}
	return marks
}

// noteMarks completes r with the first mark of its definition that no model has reached.
func (p *Plan) noteMarks(r *Reach, marks []*mark) {
	for _, k := range marks {
		switch {
		case k.unit != r.Name:
			continue
		case k.reachedBy != "":
			r.Note = "evaluated in " + k.reachedBy
			continue
		case !k.tried:
			r.Note = "no model that uses it has passed"
		case k.step:
			r.Note = "no model takes this action"
			if len(p.edit.after.outline.Units[k.unit].Steps) > 1 {
				r.Note = "no model takes " + p.edit.after.describe(k.Span)
			}
			r.gap = fmt.Sprintf("no model takes the step %s at line %d (check its guard, its UNCHANGED and the bounds)", r.Name, k.From.Line)
		default:
			r.Note = "no model evaluates " + p.edit.after.describe(k.Span)
			r.gap = r.Note + ", in " + r.Name
		}
		r.Reached, r.Line = false, k.From.Line
		return
	}
	if r.Steps > 0 {
		r.Note = ""
	}
}

// changedExpressions returns the expressions of unit u that a model must evaluate to exercise the edit.
func (e *Edit) changedExpressions(u *sany.Unit) []tlc.Span {
	var old *sany.Branch
	var others []*sany.Branch
	if was := e.before.outline.Units[u.ID()]; was != nil {
		old = was.Tree
	} else {
		// A new definition may hold the former text of another, as when Next gets a new name.
		for _, other := range e.before.outline.Units {
			if other.Body.Module == u.Body.Module {
				others = append(others, other.Tree)
			}
		}
	}
	// TLC gives no value to a declaration, an instance or a temporal formula as a whole.
	return slices.DeleteFunc(u.Tree.Changed(old, others...), func(s tlc.Span) bool {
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
