package models

import (
	"regexp"
	"slices"
	"strings"

	"purgelab/traces/tlc"
	"purgelab/traces/tlc/internal/sany"
)

// changesGuardOf reports whether the edit adds or alters a guard of model m's steps.
func (p *Plan) changesGuardOf(m Model) bool {
	steps := p.edit.after.behaviourOf(m)
	return slices.ContainsFunc(p.Changes, func(c Change) bool {
		u := p.edit.after.outline.Units[c.Name]
		return steps[c.Name] && slices.ContainsFunc(p.edit.changedExpressions(u), func(changed tlc.Span) bool {
			return slices.ContainsFunc(u.Guards, func(guard tlc.Span) bool { return guard.Contains(changed) })
		})
	})
}

var reEventually = regexp.MustCompile(`[^<]<>|~>`)

// checksLiveness reports whether a property of model m says that something eventually happens.
func (r *revision) checksLiveness(m Model) bool {
	for id := range r.uses(moduleName(m.Module), r.config(m), r.config(m).Names()...) {
		if u := r.outline.Units[id]; u != nil && u.Level == sany.TemporalLevel {
			lines := strings.Split(blankComments(r.modules[u.Body.Module]), "\n")
			if reEventually.MatchString(" " + strings.Join(lines[u.Body.From.Line-1:u.Body.To.Line], " ")) {
				return true
			}
		}
	}
	return false
}
