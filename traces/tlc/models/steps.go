package models

import (
	"fmt"
	"maps"
	"slices"

	"purgelab/traces/tlc"
	"purgelab/traces/tlc/internal/sany"
)

// A step that is never taken violates nothing. This file finds the user's steps that no model takes.

// allSteps returns the given steps and all within them, once each.
func allSteps(outermost []*sany.Step) (list []*sany.Step) {
	seen := map[*sany.Step]bool{}
	for pending := slices.Clone(outermost); len(pending) > 0; pending = pending[1:] {
		if s := pending[0]; !seen[s] {
			seen[s], list, pending = true, append(list, s), append(pending, s.Inner...)
		}
	}
	return list
}

// formulasOf also serves the models that are no part of the plan.
func (e *examination) formulasOf(m Model) *sany.Formulas {
	if e.formulas[m.Name] == nil {
		e.formulas[m.Name] = e.edit.after.outline.Formulas(analysedModel(e.edit.after.config(m), moduleName(m.Module)))
	}
	return e.formulas[m.Name]
}

// markSteps records the steps of model m, and marks those that the user has written or changed.
func (e *examination) markSteps(m Model) {
	for _, s := range allSteps(e.formulasOf(m).Steps()) {
		if e.isStep(s) {
			continue
		}
		e.stepMarks[s.Span] = nil
		condition := !s.Whole && s.Assigned == nil && s.Inner == nil // such as x' > 0
		if e.own[s.Unit.ID()] && !condition && (s.Whole || slices.ContainsFunc(e.edit.changedExpressions(s.Unit), s.Contains)) {
			e.stepMarks[s.Span] = e.addMark(&mark{Span: s.Span, kind: taken, unit: s.Unit.ID()})
		}
	}
}

// isStep reports whether s belongs to the next-state action of one of the plan's models.
func (e *examination) isStep(s *sany.Step) bool {
	_, ok := e.stepMarks[s.Span]
	return ok
}

// An untakenStep has changed the state in no model.
type untakenStep struct {
	*sany.Step
	// stutters says that the step is possible and may be meant to change nothing, as a repeated request is.
	stutters bool
}

// untakenSteps returns the outermost steps that no model takes, by their definition.
func (e *examination) untakenSteps() map[*sany.Unit][]untakenStep {
	found := map[*sany.Unit][]untakenStep{}
	var visit func(steps []*sany.Step, unchanged []sany.Unchanged)
	visit = func(steps []*sany.Step, unchanged []sany.Unchanged) {
		for _, s := range steps {
			kept, k := slices.Concat(unchanged, s.Unchanged), e.stepMarks[s.Span]
			if k == nil || !k.missed() || e.onlyFrames(s) {
				visit(s.Inner, kept)
				continue
			}
			u := untakenStep{s, k.stuttered && contradicted(s, unchanged) == nil}
			if i := slices.IndexFunc(found[s.Unit], func(other untakenStep) bool { return other.Span == s.Span }); i < 0 {
				found[s.Unit] = append(found[s.Unit], u)
			} else if !u.stutters {
				found[s.Unit][i] = u
			}
		}
	}
	for _, m := range e.Models {
		visit(e.formulasOf(m).Steps(), nil)
	}
	return found
}

// onlyFrames reports whether s is a disjunct without an effect of its own around named actions that are judged in its place,
// such as Step /\ UNCHANGED vars. A built-in action counts only if the disjunct adds no guard that could have disabled it.
func (e *examination) onlyFrames(s *sany.Step) bool {
	if s.Whole || s.Assigned != nil || s.Inner == nil {
		return false
	}
	return !slices.ContainsFunc(s.Inner, func(inner *sany.Step) bool {
		if k := e.stepMarks[inner.Span]; k != nil {
			return !k.missed()
		}
		return s.Guarded
	})
}

// contradicted returns those of the given variables, and of those that step s or one within it keeps, to which the step also assigns.
func contradicted(s *sany.Step, unchanged []sany.Unchanged) (list []sany.Unchanged) {
	unchanged = slices.Concat(unchanged, s.Unchanged)
	for _, inner := range s.Inner {
		list = append(list, contradicted(inner, unchanged)...)
	}
	return append(list, slices.DeleteFunc(unchanged, func(u sany.Unchanged) bool { return !slices.Contains(s.Assigned, u.Variable) })...)
}

// skippedSteps returns a gap for each of TLC's warnings that a step changes a variable which it also leaves UNCHANGED.
func (e *examination) skippedSteps(o Outcome) (gaps []remark) {
	for _, w := range o.Result.Warnings {
		if w.Changed != "" {
			gaps = append(gaps, slip(o.Model.outside, o.Model.Name, fmt.Sprintf("TLC skips the steps that change %s while it is UNCHANGED", w.Changed),
				fmt.Sprintf("take it out of %s, or remove the change", e.edit.after.describe(e.placeOfUnchanged(w, o.Model)))))
		}
	}
	return gaps
}

// placeOfUnchanged locates the UNCHANGED of a warning. TLC locates the variable, which may stand in a tuple that many steps share.
func (e *examination) placeOfUnchanged(w tlc.Warning, m Model) tlc.Span {
	listsIt := func(u sany.Unchanged) bool {
		if u.Variable != w.Changed {
			return false
		}
		tuples := e.edit.after.usesAsWritten(u.Module, reWord.FindAllString(e.edit.after.expression(u.Span), -1)...)
		return u.Contains(w.At) || slices.ContainsFunc(slices.Collect(maps.Keys(tuples)), func(id string) bool {
			return e.edit.after.outline.Units[id].Body.Contains(w.At)
		})
	}
	list := contradicted(&sany.Step{Inner: e.formulasOf(m).Steps()}, nil)
	if i := slices.IndexFunc(list, listsIt); i >= 0 {
		return list[i].Span
	}
	return w.At
}

// noteSteps completes r with the untaken steps of its definition, which model m uses.
func (e *examination) noteSteps(r *Reach, untaken []untakenStep, m Model) {
	for _, s := range untaken {
		what, note := r.Name+", at "+placeOf(s.Unit.Text), "no model takes this action"
		if !s.Whole {
			what, note = "of "+r.Name+" at "+e.edit.after.describe(s.Span), "no model takes "+e.edit.after.describe(s.Span)
		}
		switch {
		case !s.stutters:
			e.refuse(r, s.Span, note, "no model takes the step "+what, "check its guard, its UNCHANGED and the bounds, "+orOmit(s.Unit.Name, m))
		case !r.refused:
			r.Note, r.skipped = "the step at "+placeOf(s.Span)+" is taken, but never changes the state", true
		}
	}
}
