package models

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"purgelab/traces/internal/config"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/internal/sany"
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

	refused bool // the review has a remark on the definition
	skipped bool // a pass must say that it does not cover the definition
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

// An examination holds what the syntax trees say about the models of a plan, and the marks that answer the rest.
type examination struct {
	*Plan
	proved   []string
	own      map[string]bool // the IDs of the units that the user has written or changed
	formulas map[string]*sany.Formulas
	marks    []*mark
	slips    []remark // what refuse has recorded

	stepMarks   map[tlc.Span]*mark
	conclusions map[string][]*mark // by the ID of a property that is vacuous unless one of them is reached
	actionMarks map[string][]*mark // by the name of a model, for the built-in actions
	stated      []*sany.Conjunct   // the specifications and the listed properties
	evaluated   map[string]bool    // the cache of checkEvaluates
	checked     map[claim]bool     // their claims, once isChecked has needed them
}

func (p *Plan) examine(proved []string) *examination {
	e := &examination{
		Plan: p, proved: proved, own: map[string]bool{}, formulas: map[string]*sany.Formulas{},
		stepMarks: map[tlc.Span]*mark{}, conclusions: map[string][]*mark{}, actionMarks: map[string][]*mark{},
	}
	copied := p.edit.copied()
	for _, c := range p.Changes {
		e.own[c.Name] = c.How != "removed" && !copied[c.Name]
	}
	for _, m := range p.Models {
		e.markSteps(m)
		e.readClaims(m)
		e.markBuiltInActions(m)
	}
	for _, c := range p.Changes {
		// TLC does not evaluate the tuple in a subscript.
		if u := p.edit.after.outline.Units[c.Name]; e.own[c.Name] && u != nil && !u.Tuple && !e.coveredByProof(u) && p.omittedBy(u) == "" {
			e.markExpressions(u, c.How == "added")
		}
	}
	return e
}

// markExpressions marks the changed expressions of unit u. In a new definition it skips a lone name or literal, which
// says nothing to a reader, and is often an argument that its operator does not need.
func (e *examination) markExpressions(u *sany.Unit, added bool) {
	if len(e.users(u.ID(), e.Models)) > 0 && !e.checkEvaluates(u) {
		return
	}
	for _, span := range e.edit.changedExpressions(u) {
		if !added || !reLoneTerm.MatchString(e.edit.after.expression(span)) {
			e.addMark(&mark{Span: span, unit: u.ID(), kind: evaluated, optional: true})
		}
	}
}

var reLoneTerm = regexp.MustCompile(`^(?:\w+|"[^"]*"|@)$`)

// checkEvaluates reports whether a model needs unit u for more than the sections that a run with marks may skip.
func (e *examination) checkEvaluates(u *sany.Unit) bool {
	if e.evaluated == nil {
		e.evaluated = map[string]bool{}
		for _, m := range e.Models {
			cfg := e.edit.after.config(m).Without(config.Symmetry, config.Alias, config.Postcondition)
			maps.Copy(e.evaluated, e.edit.after.uses(moduleName(m.Module), cfg, slices.Concat(cfg.Names(), m.situationNames(), []string{sany.Assumptions})...))
		}
	}
	return e.evaluated[u.ID()]
}

func (e *examination) addMark(k *mark) *mark {
	e.marks = append(e.marks, k)
	return k
}

func (e *examination) inProof(id string) bool {
	return slices.ContainsFunc(e.proved, func(file string) bool { return e.provedBy(file, id) })
}

// coveredByProof reports whether a proof covers the branches of unit u that lie beyond the bounds. It does not show that
// a new property says anything.
func (e *examination) coveredByProof(u *sany.Unit) bool {
	return e.inProof(u.ID()) && e.edit.before.outline.Units[u.ID()] != nil || e.onlyInInv(u)
}

// Reach reports on each changed or added definition, given the outcomes of Check. Only the models that have passed
// can reach one. proved names the files that are proved too.
func (p *Plan) Reach(ctx context.Context, tool tlc.Tool, o Options, outcomes []Outcome, proved []string) ([]Reach, error) {
	e := p.examine(proved)
	if err := p.reachMarks(ctx, tool, o, e.marks, outcomes); err != nil {
		return nil, err
	}
	return e.reaches(outcomes), nil
}

func (e *examination) reaches(outcomes []Outcome) (list []Reach) {
	untaken := e.untakenSteps()
	for _, c := range e.Changes {
		if !e.own[c.Name] {
			continue
		}
		u, users := e.edit.after.outline.Units[c.Name], e.users(c.Name, e.Models)
		r := Reach{Name: c.Name, Reached: true}
		switch {
		case u != nil && e.omittedBy(u) != "":
			r.Note, r.skipped = "not checked, because "+e.omittedBy(u)+" omits it", true
		case len(users) == 0 && e.inProof(c.Name):
			r.Note = "used by the proof"
		case len(users) == 0 && len(e.users(c.Name, e.Omitted)) > 0:
			r = e.beyondTier(c.Name, u)
		case len(users) == 0 && len(e.users(c.Name, e.OtherDesigns)) > 0:
			r.Note, r.skipped = "not checked, because only other designs use it", true
		case u == nil && len(users) == 0:
			r.Reached, r.Note = false, "no model uses it"
		case u == nil:
			r.Note = "used by " + firstPassed(users, outcomes).Name
		case len(users) == 0:
			r = e.unused(u)
		default:
			r = e.taken(u, outcomes)
			r.Reached, r.Note = true, "used by "+firstPassed(users, outcomes).Name
			e.noteExpressions(&r)
			e.noteSteps(&r, untaken[u], users[0])
			e.noteProperty(&r, u, users[0])
			if e.inTemporalFormula(u) { // the models may use it only for fairness
				e.noteMissingStep(&r, u)
			}
		}
		list = append(list, r)
	}
	return list
}

// refuse records a slip in the definition of r. note is the short form of the fact.
func (e *examination) refuse(r *Reach, at tlc.Span, note, fact, advice string) {
	if !r.refused {
		r.Reached, r.Line, r.Note, r.refused = false, at.From.Line, note, true
	}
	k := slip(e.onlyOutside(r.module()), "", fact, advice)
	k.module = r.module()
	e.slips = append(e.slips, k)
}

func (r Reach) module() string {
	module, _, _ := strings.Cut(r.Name, "!")
	return module
}

// firstPassed returns the first of the models that has passed, or else the first.
func firstPassed(list []Model, outcomes []Outcome) Model {
	return list[max(0, slices.IndexFunc(list, func(m Model) bool {
		return slices.ContainsFunc(outcomes, func(o Outcome) bool { return o.Model.Name == m.Name && o.Verdict == tlc.Pass })
	}))]
}

// noteExpressions completes r with the first changed expression of its definition that no model has evaluated.
func (e *examination) noteExpressions(r *Reach) {
	for _, k := range e.marks {
		switch {
		case k.unit != r.Name || k.kind != evaluated || !k.optional:
			continue
		case k.reachedBy != "":
			r.Note = "evaluated in " + k.reachedBy
			continue
		case !k.tried:
			r.Note = "not examined"
		default:
			r.Note, r.skipped = "no model evaluates "+e.edit.after.describe(k.Span), true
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
	place := placeOf(s)
	if len(line) == 0 {
		return place
	}
	last := line[len(line)-1]
	return fmt.Sprintf("%s (%s)", place, oneLine(text[line[0].offset:last.offset+len(last.text)]))
}
