package models

import (
	"maps"
	"slices"
	"strings"

	"purgelab/traces/tlc/internal/sany"
)

// A user's bounds or next-state action may leave out built-in actions, and their configuration built-in guarantees. Either
// can be intended, so a pass only names them.

func (p *Plan) configuredByUser(m Model) bool { return m.Tier == "" || p.edit.configured[m.Name] }

// builtInModules returns the built-in modules that model m extends.
func (e *examination) builtInModules(m Model) []string {
	return slices.DeleteFunc(e.edit.after.extendedBy(moduleName(m.Module)), func(name string) bool { return e.edit.before.modules[name] == "" })
}

// builtInActions returns the unedited actions of the built-in modules that model m extends: those with an ACTION header
// or, in a module without headers, those that Next names.
func (e *examination) builtInActions(m Model) (actions []*sany.Unit) {
	units := e.edit.after.outline.Units
	for _, module := range e.builtInModules(m) {
		var own []*sany.Unit
		for _, match := range reActionHeader.FindAllStringSubmatch(e.edit.after.modules[module], -1) {
			own = append(own, units[module+"!"+match[1]])
		}
		if next := units[module+"!Next"]; own == nil && next != nil {
			own = slices.SortedFunc(maps.Keys(next.Uses), func(a, b *sany.Unit) int { return a.Text.From.Line - b.Text.From.Line })
		}
		actions = append(actions, slices.DeleteFunc(own, func(u *sany.Unit) bool {
			return u == nil || u.Name == "Next" || !u.Changes || u.Body.Module != module || e.own[u.ID()]
		})...)
	}
	return actions
}

func (e *examination) markBuiltInActions(m Model) {
	if !e.configuredByUser(m) || m.Expect != ExpectPass {
		return
	}
	steps := e.edit.after.behaviourOf(m)
	for _, u := range e.builtInActions(m) {
		k := &mark{Span: u.Body, kind: taken, unit: u.ID(), model: m.Name, optional: true, tried: !steps[u.ID()]}
		e.actionMarks[m.Name] = append(e.actionMarks[m.Name], e.addMark(k))
	}
}

// guaranteesOf returns the guarantees of the built-in modules that model m extends: what their theorems claim, and what
// the built-in models check.
func (e *examination) guaranteesOf(m Model) (list []*sany.Conjunct) {
	before, modules := e.edit.before, e.builtInModules(m)
	f, scope := e.formulasOf(m), e.edit.after.outline.Scopes[moduleName(m.Module)]
	for _, u := range scope[sany.Theorems] {
		if _, property := f.Theorem(u); property != nil && slices.Contains(modules, u.Body.Module) && !e.own[u.ID()] {
			list = append(list, property)
		}
	}
	seen := map[string]bool{}
	for _, other := range before.models {
		for _, name := range guarantees(before.config(other)) {
			if seen[name] || other.Expect != ExpectPass || len(scope[name]) == 0 {
				continue
			}
			if u := scope[name][0]; slices.Contains(modules, u.Body.Module) && !e.own[u.ID()] && before.importedBy(other)[u.Body.Module] {
				seen[name], list = true, append(list, f.Named(name, sany.Always))
			}
		}
	}
	return list
}

// designNotes names the built-in actions that a user's model never takes, and the built-in guarantees that it does not check.
func (e *examination) designNotes(m Model) (notes []remark) {
	if !e.configuredByUser(m) {
		return nil
	}
	var actions, unchecked []string
	for _, k := range e.actionMarks[m.Name] {
		if _, name, _ := strings.Cut(k.unit, "!"); k.missed() && !k.stuttered {
			actions = append(actions, name)
		}
	}
	checked := e.claimsOf(e.listed(m))
	isChecked := func(leaf *sany.Conjunct) bool { return checked[e.claimOf(leaf)] }
	for _, guarantee := range e.guaranteesOf(m) {
		for _, name := range uncheckedParts(guarantee, isChecked) {
			if !slices.Contains(unchecked, name) {
				unchecked = append(unchecked, name)
			}
		}
	}
	if actions != nil {
		notes = append(notes, remark{model: m.Name, text: "built-in actions that it never takes: " + strings.Join(actions, ", ")})
	}
	if unchecked != nil {
		notes = append(notes, remark{model: m.Name, text: "built-in guarantees that it does not check: " + strings.Join(unchecked, ", ")})
	}
	return notes
}

// uncheckedParts names the innermost definitions in a guarantee that are not checked in full. It looks into a definition
// only if that is made of other definitions, as Safety is.
func uncheckedParts(c *sany.Conjunct, isChecked func(leaf *sany.Conjunct) bool) (names []string) {
	leaves := c.Leaves()
	if !slices.ContainsFunc(leaves, func(leaf *sany.Conjunct) bool { return !isChecked(leaf) }) {
		return nil
	}
	ownText := func(leaf *sany.Conjunct) bool { return leaf.Instance != "" || c.Contains(leaf.Span) }
	if c.Unit != nil && slices.ContainsFunc(leaves, ownText) {
		return []string{c.Unit.Name}
	}
	for _, part := range c.Parts {
		names = append(names, uncheckedParts(part, isChecked)...)
	}
	return names
}
