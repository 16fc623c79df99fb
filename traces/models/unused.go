package models

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"purgelab/traces/internal/sany"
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

// unused judges a changed unit, or a changed module if u is nil, on which none of the plan's models depends.
func (p *Plan) unused(c Change, u *sany.Unit) Reach {
	r := Reach{Name: c.Name, Note: "no model uses it, or the configurations replace it"}
	switch {
	case len(p.users(c.Name, p.Omitted)) > 0:
		r.Note, r.gap = "only models of a larger tier use it", "no model reaches "+c.Name
	case u == nil || c.How == "changed" && !p.named:
		r.gap = "no model reaches " + c.Name
	case p.named && p.onlyInInv(u):
		r.Reached, r.Note, r.skipped = true, "part of the inductive invariant, which this check leaves out", true
	case u.Formula && u.Level == sany.ActionLevel && (len(u.Steps) > 0 || u.Arity == 0):
		r.gap = "no model takes or checks the action " + c.Name + " (add it to the next-state action of the SPECIFICATION, or to a PROPERTY)"
	case u.Level == sany.TemporalLevel && u.Arity == 0 && !p.onlyAddsFairness(u):
		r.gap = "no model checks " + c.Name + " (list it as the SPECIFICATION or as a PROPERTY)"
	case u.Formula && u.Level == sany.StateLevel && u.Arity == 0:
		r.gap = "no model checks " + c.Name + " (list it as an INVARIANT)"
	case !p.usesSomeDefinition(): // it may be a replacement that the configuration does not name
		r.gap = "no model reaches " + c.Name
	default:
		r.Reached, r.Note = true, "an auxiliary definition that no model uses"
	}
	return r
}

func (p *Plan) usesSomeDefinition() bool {
	return slices.ContainsFunc(p.Changes, func(c Change) bool { return strings.Contains(c.Name, "!") && len(p.users(c.Name, p.Models)) > 0 })
}

// onlyInInv reports whether unit u belongs to the inductive invariant of a proved module, and to none of its theorems.
func (p *Plan) onlyInInv(u *sany.Unit) bool {
	module, r := u.Body.Module, p.edit.after
	return p.edit.before.outline.Units[module+"!Inv"] != nil && r.usesAsWritten(module, "Inv")[u.ID()] && !r.usesAsWritten(module, sany.Theorems)[u.ID()]
}

var reFairness = regexp.MustCompile(`\b[WS]F_`)

// onlyAddsFairness reports whether unit u is made of fairness conditions, and of specifications that the models use. It
// then allows no other behaviours than those.
func (p *Plan) onlyAddsFairness(u *sany.Unit) bool {
	text := (&sources{texts: p.edit.after.modules}).expression(u.Body)
	fair := reFairness.MatchString(text)
	for used := range u.Uses {
		if used != u && used.Level == sany.TemporalLevel && len(p.users(used.ID(), p.Models)) == 0 {
			fair = true // that unit is judged by itself
		}
	}
	return fair && !strings.Contains(text, "[]") && !reEventually.MatchString(" "+text)
}

// definitionTexts returns the definitions of a module by name, without comments and layout.
func definitionTexts(module string) map[string]string {
	code, _, _ := strings.Cut(blankComments(module), "\n====")
	texts := map[string]string{}
	units := append(reUnit.FindAllStringSubmatchIndex(code, -1), []int{len(code)})
	for i, at := range units[:len(units)-1] {
		if at[2] >= 0 {
			texts[code[at[2]:at[3]]] = strings.Join(strings.Fields(code[at[0]:units[i+1][0]]), " ")
		}
	}
	return texts
}

// copied returns the IDs of the definitions that new modules have kept from a renamed copy of an original one. A module
// counts as such a copy if it has more than half of that module's definitions.
func (e *Edit) copied() map[string]bool {
	ids := map[string]bool{}
	for _, module := range e.Modules {
		if e.before.modules[module] != "" {
			continue
		}
		own := definitionTexts(e.after.modules[module])
		names := slices.Collect(maps.Keys(own))
		for _, original := range e.before.modules {
			if !slices.ContainsFunc(names, func(name string) bool { return strings.Contains(original, "\n"+name) }) {
				continue
			}
			var same []string
			texts := definitionTexts(original)
			for name, text := range texts {
				if own[name] == text {
					same = append(same, module+"!"+name)
				}
			}
			for _, id := range same {
				ids[id] = ids[id] || 2*len(same) > len(texts) && len(same) > 1
			}
		}
	}
	return ids
}
