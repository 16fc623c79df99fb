package models

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"purgelab/traces/internal/config"
	"purgelab/traces/tlc/internal/sany"
)

// Properties are compared by their conjuncts, because the same claim has many spellings: the invariants A and B check
// all that Inv == A /\ B, Safe == []Inv and THEOREM Spec => []Inv say.

// A claim is a conjunct of a property or of a specification.
type claim struct {
	when sany.When
	text string
}

func (e *examination) claimOf(leaf *sany.Conjunct) claim {
	return claim{leaf.When, leaf.Instance + e.edit.after.expression(leaf.Span)}
}

// listed returns the invariants and the temporal properties of model m.
func (e *examination) listed(m Model) (list []*sany.Conjunct) {
	cfg, f := e.edit.after.config(m), e.formulasOf(m)
	for _, name := range cfg.Names(config.Invariant) {
		list = append(list, f.Named(name, sany.Always))
	}
	for _, name := range cfg.Names(config.Property) {
		list = append(list, f.Named(name, sany.Initially))
	}
	return list
}

// isListed reports whether a property or a constraint of one of the plan's models depends on unit u.
func (e *examination) isListed(u *sany.Unit) bool {
	return slices.ContainsFunc(e.Models, func(m Model) bool {
		cfg := e.edit.after.config(m)
		return e.edit.after.uses(moduleName(m.Module), cfg, slices.Concat(cfg.Properties(), cfg.Constraints())...)[u.ID()]
	})
}

// readClaims records what model m checks, and marks the conclusions of the user's properties.
func (e *examination) readClaims(m Model) {
	cfg, f := e.edit.after.config(m), e.formulasOf(m)
	e.stated = append(e.stated, e.listed(m)...)
	for section, when := range map[string]sany.When{config.Specification: sany.Initially, config.Init: sany.Initially, config.Next: sany.EveryStep} {
		if name := cfg.Name(section); name != "" {
			e.stated = append(e.stated, f.Named(name, when))
		}
	}
	if m.Expect != ExpectPass {
		return
	}
	for _, property := range e.listed(m) {
		for _, part := range namedParts(property) {
			id := part.Unit.ID()
			// The actions of a refined specification are no properties by themselves.
			if _, known := e.conclusions[id]; known || !e.own[id] || e.coveredByProof(part.Unit) || part != property && isSpecificationForm(property) {
				continue
			}
			if list, conditional := f.Conclusions(part); conditional {
				e.conclusions[id] = nil
				for _, c := range list {
					k := &mark{Span: c.Span, unit: id, kind: evaluated}
					if c.Premise {
						k.kind = satisfied
					}
					e.conclusions[id] = append(e.conclusions[id], e.addMark(k))
				}
			}
		}
	}
}

func isSpecificationForm(c *sany.Conjunct) bool {
	return c.Has(sany.Initially) && c.Has(sany.EveryStep)
}

// namedParts returns formula c and those of its conjuncts that are definitions, the outer ones first.
func namedParts(c *sany.Conjunct) (list []*sany.Conjunct) {
	if c.Unit != nil {
		list = append(list, c)
	}
	for _, part := range c.Parts {
		list = append(list, namedParts(part)...)
	}
	return list
}

func hasPart(c *sany.Conjunct, u *sany.Unit) bool {
	return slices.ContainsFunc(namedParts(c), func(part *sany.Conjunct) bool { return part.Unit == u })
}

// claimsOf returns the claims that follow from some formulas.
func (e *examination) claimsOf(formulas []*sany.Conjunct) map[claim]bool {
	claims := map[claim]bool{}
	for _, c := range formulas {
		for _, leaf := range c.Leaves() {
			claimed := e.claimOf(leaf)
			claims[claimed] = true
			if leaf.When == sany.Always {
				claims[claim{sany.Initially, claimed.text}] = true
			}
		}
	}
	return claims
}

// isChecked reports whether the plan's models check or specify each conjunct of c.
func (e *examination) isChecked(c *sany.Conjunct) bool {
	if e.checked == nil {
		e.checked = e.claimsOf(e.stated)
	}
	return !slices.ContainsFunc(c.Leaves(), func(leaf *sany.Conjunct) bool { return !e.checked[e.claimOf(leaf)] })
}

// claimedBy returns what theorem u says about the specification of one of the models, or nil.
func (e *examination) claimedBy(u *sany.Unit) *sany.Conjunct {
	for _, m := range e.Models {
		if !slices.Contains(e.edit.after.outline.Scopes[moduleName(m.Module)][sany.Theorems], u) {
			continue
		}
		if specification, property := e.formulasOf(m).Theorem(u); property != nil && e.isChecked(specification) {
			return property
		}
	}
	return nil
}

// isClaimed reports whether one of the user's theorems states unit u as a property that the models do not check. Of a
// property and its conjuncts, only the outermost counts.
func (e *examination) isClaimed(u *sany.Unit) bool {
	var outermost func(c *sany.Conjunct) bool
	outermost = func(c *sany.Conjunct) bool {
		if c.Unit != nil {
			return c.Unit == u && !e.isChecked(c) && !c.Has(sany.Hiding) && !isSpecificationForm(c)
		}
		return slices.ContainsFunc(c.Parts, outermost)
	}
	for id, other := range e.edit.after.outline.Units {
		if e.own[id] && other.Uses[u] && other.IsTheorem() && e.claimedBy(other) != nil && outermost(e.claimedBy(other)) {
			return true
		}
	}
	return false
}

// noteTheorem says whether the models check a theorem. No configuration can list one, so it never prevents a pass by itself.
func (e *examination) noteTheorem(r *Reach, u *sany.Unit) {
	switch property := e.claimedBy(u); {
	case property == nil:
		r.Note = "TLC does not check theorems"
	case e.isChecked(property):
		r.Reached, r.Note = true, "the models check its conclusion"
	default:
		r.Note, r.skipped = "no model checks all that "+e.edit.after.describe(u.Body)+" claims", true
	}
}

// noteProperty refuses a property that is vacuous in the models, of which m is one. It also refuses one that a theorem claims,
// but that the models use only in another way, for example as a constraint.
func (e *examination) noteProperty(r *Reach, u *sany.Unit, m Model) {
	marks, conditional := e.conclusions[u.ID()]
	switch {
	case e.isClaimed(u):
		e.refuseUnlisted(r, u, m)
	case !conditional || slices.ContainsFunc(marks, func(k *mark) bool { return !k.missed() }) || e.onlyCombines(u, m):
	case marks == nil:
		e.refuse(r, u.Text, "it is vacuous", fmt.Sprintf("%s, at %s, is vacuous, because it only says TRUE", u.ID(), placeOf(u.Text)), "state the property, "+orOmit(u.Name, m))
	default:
		k, why := marks[0], "no state meets the conditions for "
		if k.kind == satisfied {
			why = "no state satisfies its premise "
		}
		e.refuse(r, k.Span, "it is vacuous", fmt.Sprintf("%s is vacuous, because %s%s", u.ID(), why, e.edit.after.describe(k.Span)),
			"check those conditions and the bounds, "+orOmit(u.Name, m))
	}
}

// onlyCombines reports whether unit u is made only of other properties of the user's, which are judged in its place.
func (e *examination) onlyCombines(u *sany.Unit, m Model) bool {
	leaves := e.formulasOf(m).Of(u, sany.Always).Leaves()
	return !slices.ContainsFunc(leaves, func(leaf *sany.Conjunct) bool { return u.Body.Contains(leaf.Span) }) &&
		slices.ContainsFunc(slices.Collect(maps.Keys(u.Uses)), func(used *sany.Unit) bool { return e.conclusions[used.ID()] != nil })
}

// An initialOnly is a state predicate under PROPERTY, where TLC checks it only in the initial state.
type initialOnly struct {
	predicate string
	fact      string
	advice    string // "" for the initial predicate of a refined specification, for which that is right
}

// initialOnly returns those of model m.
func (e *examination) initialOnly(m Model) (list []initialOnly) {
	extended := e.edit.after.extendedBy(moduleName(m.Module))
	for _, name := range e.edit.after.config(m).Names(config.Property) {
		property := e.formulasOf(m).Named(name, sany.Initially)
		if property.Unit == nil || !e.configuredByUser(m) && !e.own[property.Unit.ID()] || e.omittedBy(property.Unit) != "" {
			continue
		}
		for _, u := range e.initialParts(property, m) {
			isGuarantee := func(guarantee *sany.Conjunct) bool { return hasPart(guarantee, u) && !guarantee.Has(sany.Initially) }
			switch {
			case u != property.Unit && (e.edit.after.behaviourOf(m)[u.ID()] || !slices.Contains(extended, u.Body.Module)):
			case u == property.Unit:
				list = append(list, initialOnly{u.Name,
					fmt.Sprintf("TLC checks %s only in the initial state, because it is a state predicate under PROPERTY", name),
					fmt.Sprintf("write `INVARIANT %s` in %s, %s", name, filepath.Base(m.Cfg), orOmit(name, m))})
			case !isSpecificationForm(property) || slices.ContainsFunc(e.guaranteesOf(m), isGuarantee):
				list = append(list, initialOnly{u.Name,
					fmt.Sprintf("TLC checks %s only in the initial state, because the PROPERTY %s has it without []", u.Name, name),
					fmt.Sprintf("write `[]%s` at %s, %s", u.Name, placeOf(property.Unit.Text), orOmit(name, m))})
			default:
				list = append(list, initialOnly{predicate: u.Name, fact: fmt.Sprintf("the PROPERTY %s checks %s only in the initial state", name, u.Name)})
			}
		}
	}
	return list
}

// initialParts returns the outermost state predicates among the conjuncts of a property that the models do not check as
// invariants.
func (e *examination) initialParts(c *sany.Conjunct, m Model) (list []*sany.Unit) {
	if c.Unit == nil || c.Unit.Level > sany.StateLevel {
		for _, part := range c.Parts {
			list = append(list, e.initialParts(part, m)...)
		}
		return list
	}
	first := c.Leaves()[0]
	if first.When != sany.Initially || c.Unit.Level < sany.StateLevel || e.isChecked(e.formulasOf(m).Of(c.Unit, sany.Always)) {
		return nil
	}
	return []*sany.Unit{c.Unit}
}
