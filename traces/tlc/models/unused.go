package models

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"purgelab/traces/tlc/internal/sany"
)

// A step or a property that no model uses is probably missing from Next or from a configuration. This file tells those
// from the definitions that need no check.

// reOmitted matches the comment in which a configuration names what it leaves unchecked on purpose:
//
//	\* OMITS AckedEventually, Retry: Liveness.cfg checks them.
var reOmitted = regexp.MustCompile(`(?m)^\s*\\\* OMITS (\w+(?:, *\w+)*):`)

// omittedBy returns the name of a model whose configuration the user has made omit unit u, or "".
func (p *Plan) omittedBy(u *sany.Unit) string {
	for _, m := range p.Models {
		for _, match := range reOmitted.FindAllStringSubmatch(p.edit.after.config(m).String(), -1) {
			if slices.Contains(reWord.FindAllString(match[1], -1), u.Name) && !p.edit.before.hasComment(match[0]) {
				return m.Name
			}
		}
	}
	return ""
}

func (r *revision) hasComment(text string) bool {
	return slices.ContainsFunc(r.models, func(m Model) bool { return strings.Contains(r.config(m).String(), strings.TrimSpace(text)) })
}

// beyondTier judges a changed unit, or a changed module if u is nil, that only the models above the plan's tier use.
func (e *examination) beyondTier(id string, u *sany.Unit) Reach {
	r, m := Reach{Name: id, Note: "only models of a larger tier use it"}, e.users(id, e.Omitted)[0]
	if u != nil && (u.Changes || slices.Contains(e.edit.after.config(m).Properties(), u.Name)) {
		e.refuse(&r, u.Text, r.Note, "no model of this tier takes or checks "+id, "add --tier "+m.Tier)
	}
	return r
}

// unused judges a changed unit on which none of the plan's models depends.
func (e *examination) unused(u *sany.Unit) Reach {
	r := Reach{Name: u.ID(), Note: "no model uses it, or the configurations replace it"}
	m, visible := e.modelThatSees(u)
	switch {
	case e.named && e.onlyInInv(u):
		r.Reached, r.Note, r.skipped = true, "part of the inductive invariant, which this check leaves out", true
	case u.IsTheorem():
		e.noteTheorem(&r, u)
	case !u.Formula:
	case e.edit.after.addedByPlusCal(u):
		r.Note, r.skipped = "no model checks this property, which the PlusCal translator adds", true
	case e.edit.after.isStray(u.Body.Module, e.Models):
		if u.Changes || u.Arity == 0 && u.Level >= sany.StateLevel {
			fact, advice := noModelUses(u.Body.Module)
			e.refuse(&r, u.Text, "no model uses its module", fact, advice)
		}
	case !visible: // only an instance has it, so no configuration can list it
	case u.Level == sany.ActionLevel:
		e.noteMissingStep(&r, u)
		e.noteUnlisted(&r, u, m, sany.EveryStep)
	case u.Level == sany.StateLevel:
		e.noteUnlisted(&r, u, m, sany.Always)
	case u.Level == sany.TemporalLevel && e.isSpecification(u, m):
		e.noteSpecification(&r, u, m)
	case u.Level == sany.TemporalLevel:
		e.noteUnlisted(&r, u, m, sany.Initially)
	}
	return r
}

// addedByPlusCal reports whether u is the property that the PlusCal translator defines for every algorithm.
func (r *revision) addedByPlusCal(u *sany.Unit) bool {
	return u.Name == "Termination" && strings.Contains(r.modules[u.Body.Module], "END TRANSLATION") && r.mentions(u.Body, `"Done"`)
}

// isStray reports whether the named module is imported neither by a model of the manifest nor by one of the others.
func (r *revision) isStray(module string, others []Model) bool {
	importers := r.importersOf([]string{module})
	return !slices.ContainsFunc(slices.Concat(r.models, others), func(m Model) bool { return importers[moduleName(m.Module)] })
}

// modelThatSees returns a model whose configuration could name unit u. It prefers those that the user has written.
func (e *examination) modelThatSees(u *sany.Unit) (Model, bool) {
	list := slices.DeleteFunc(slices.Concat(e.Models, e.edit.after.models), func(m Model) bool {
		return !slices.Contains(e.edit.after.outline.Scopes[moduleName(m.Module)][u.Name], u) || m.Expect != ExpectPass
	})
	if len(list) == 0 {
		return Model{}, false
	}
	return list[max(0, slices.IndexFunc(list, e.configuredByUser))], true
}

// isOutermost reports whether no other definition uses unit u, except as the action of a fairness condition. A definition
// that uses it is judged in its place.
func (e *examination) isOutermost(u *sany.Unit, f *sany.Formulas) bool {
	mentions := func(leaf *sany.Conjunct) bool {
		return leaf.When != sany.Fairness && e.edit.after.mentions(leaf.Span, u.Name)
	}
	for _, other := range e.edit.after.outline.Units {
		if other == u || !other.Uses[u] || other.IsTheorem() {
			continue
		}
		if other.Level != sany.TemporalLevel || u.Level != sany.ActionLevel {
			return false
		}
		if c := f.Of(other, sany.Initially); !c.Has(sany.Fairness) || hasPart(c, u) || slices.ContainsFunc(c.Leaves(), mentions) {
			return false
		}
	}
	return true
}

func (e *examination) inTemporalFormula(u *sany.Unit) bool {
	for _, other := range e.edit.after.outline.Units {
		if other.Uses[u] && other.Level == sany.TemporalLevel && !other.IsTheorem() {
			return true
		}
	}
	return false
}

// noteMissingStep refuses an action that assigns to a variable, but belongs to no next-state action and to no property.
func (e *examination) noteMissingStep(r *Reach, u *sany.Unit) {
	m, visible := e.modelThatSees(u)
	if !u.Changes || !visible || e.isListed(u) {
		return
	}
	f := e.formulasOf(m)
	missing := func(s *sany.Step) bool { return s.Assigned != nil && !e.isStep(s) }
	if slices.ContainsFunc(allSteps(f.StepsOf(u)), missing) && e.isOutermost(u, f) && !e.isChecked(f.Of(u, sany.EveryStep)) {
		e.refuse(r, u.Text, "it is no part of a next-state action", fmt.Sprintf("no model takes or checks the action %s, at %s", u.ID(), placeOf(u.Text)),
			fmt.Sprintf("add it to the next-state action of %s or to a PROPERTY, %s", strings.Join(e.edit.after.config(m).Behaviour(), " and "), orOmit(u.Name, m)))
	}
}

// noteUnlisted refuses a formula without parameters that nothing uses, or that a theorem claims, unless other properties
// check all of its conjuncts.
func (e *examination) noteUnlisted(r *Reach, u *sany.Unit, m Model, when sany.When) {
	f := e.formulasOf(m)
	c := f.Of(u, when)
	switch {
	case r.refused || u.Arity > 0 || c.Has(sany.Hiding):
	case e.isChecked(c):
		r.Reached, r.Note = true, "the models check all of its conjuncts"
	case when == sany.EveryStep && (!u.Changes || slices.ContainsFunc(allSteps(f.StepsOf(u)), e.isStep)): // a frame, or a set of steps
	case e.isOutermost(u, f) || e.isClaimed(u):
		e.refuseUnlisted(r, u, m)
	}
}

func (e *examination) refuseUnlisted(r *Reach, u *sany.Unit, m Model) {
	fix := "`PROPERTY " + u.Name + "`"
	switch u.Level {
	case sany.StateLevel:
		fix = "`INVARIANT " + u.Name + "`"
	case sany.ActionLevel:
		fix = "a PROPERTY that is defined as `[][" + u.Name + "]_vars`"
	}
	e.refuse(r, u.Text, "no configuration lists it", fmt.Sprintf("no model checks %s, at %s", u.ID(), placeOf(u.Text)), "add "+fix+" or "+omitting(u.Name, m))
}

// isSpecification reports whether unit u has an initial predicate and a next-state action, or is a fairness condition. The
// specification of an instance is a property instead: that the model refines it.
func (e *examination) isSpecification(u *sany.Unit, m Model) bool {
	c := e.formulasOf(m).Of(u, sany.Initially)
	if !slices.ContainsFunc(c.Leaves(), func(leaf *sany.Conjunct) bool { return leaf.Instance == "" }) {
		return false
	}
	return c.Has(sany.Initially) && c.Has(sany.EveryStep) || c.Has(sany.Fairness) && !c.Has(sany.Temporal) && !c.Has(sany.Always)
}

// noteSpecification refuses a specification with steps of its own if the models take none of the user's steps.
func (e *examination) noteSpecification(r *Reach, u *sany.Unit, m Model) {
	c := e.formulasOf(m).Of(u, sany.Initially)
	if e.isChecked(c) {
		r.Reached, r.Note = true, "the models check all of its conjuncts"
		return
	}
	ownSteps := slices.ContainsFunc(c.Leaves(), func(leaf *sany.Conjunct) bool { return leaf.When == sany.EveryStep && !e.isChecked(leaf) })
	if !ownSteps {
		return
	}
	r.Note, r.skipped = "no model checks this specification", true
	ownBehaviour := slices.ContainsFunc(e.Models, func(m Model) bool { return e.touches(e.edit.after.behaviourOf(m)) })
	extendsAnother := slices.ContainsFunc(slices.Collect(maps.Keys(u.Uses)), func(used *sany.Unit) bool {
		return used != u && e.own[used.ID()] && used.Level == sany.TemporalLevel && e.formulasOf(m).Of(used, sany.Initially).Has(sany.EveryStep)
	})
	if !ownBehaviour && !extendsAnother {
		e.refuse(r, u.Text, r.Note, fmt.Sprintf("no model checks %s, at %s, so its steps are never taken", u.ID(), placeOf(u.Text)),
			fmt.Sprintf("write `SPECIFICATION %s`, %s", u.Name, orOmit(u.Name, m)))
	}
}

// onlyInInv reports whether unit u belongs to the inductive invariant of a proved module, and to none of its theorems.
func (p *Plan) onlyInInv(u *sany.Unit) bool {
	module, r := u.Body.Module, p.edit.after
	return p.edit.before.outline.Units[module+"!Inv"] != nil && r.usesAsWritten(module, "Inv")[u.ID()] && !r.usesAsWritten(module, sany.Theorems)[u.ID()]
}
