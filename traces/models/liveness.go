package models

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"purgelab/traces/internal/sany"
	"purgelab/traces/tlc"
)

// previewShare is the inverse of the part of the first sample that runs before any liveness model. A wrong
// guard more often breaks safety, and a sample finds most such faults in its first behaviours.
const previewShare = 4

// advanceLiveness moves the liveness models whose steps have a changed guard in among the quick samples. A guard
// that is too strict violates no safety property, so no sample can find it. The two kinds of model share the time.
func (p *Plan) advanceLiveness() {
	var liveness, samples, before, after []Model
	for _, m := range p.Models {
		switch {
		case m.Expect == ExpectPass && m.Samples() && m.quick():
			samples = append(samples, m)
		case m.Expect == ExpectPass && p.edit.after.checksLiveness(m) && p.changesGuardOf(m):
			liveness = append(liveness, m)
		case m.Expect != ExpectPass && p.testsChangedProperty(m):
			before = append(before, m)
		default:
			after = append(after, m)
		}
	}
	if liveness == nil {
		return
	}
	slices.SortStableFunc(liveness, func(a, b Model) int { return cmp.Compare(a.Seconds, b.Seconds) })
	merged := interleave(samples, liveness)
	if len(samples) > 0 && merged[0].Name != samples[0].Name && samples[0].Count >= previewShare {
		p.preview = samples[0].Name
	}
	p.Models = slices.Concat(before, merged, after)
}

// interleave merges two lists in the order in which their models would end if the lists ran side by side.
func interleave(a, b []Model) (merged []Model) {
	var spentA, spentB float64
	for len(a) > 0 && len(b) > 0 {
		if spentA+a[0].Seconds <= spentB+b[0].Seconds {
			merged, spentA, a = append(merged, a[0]), spentA+a[0].Seconds, a[1:]
		} else {
			merged, spentB, b = append(merged, b[0]), spentB+b[0].Seconds, b[1:]
		}
	}
	return slices.Concat(merged, a, b)
}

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
	for id := range r.uses(moduleName(m.Module), r.config(m), formulas(r.config(m))...) {
		if u := r.outline.Units[id]; u != nil && u.Level == sany.TemporalLevel {
			lines := strings.Split(blankComments(r.modules[u.Body.Module]), "\n")
			if reEventually.MatchString(" " + strings.Join(lines[u.Body.From.Line-1:u.Body.To.Line], " ")) {
				return true
			}
		}
	}
	return false
}
