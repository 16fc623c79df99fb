package models

import (
	"cmp"
	"slices"

	"purgelab/traces/tlc"
	"purgelab/traces/tlc/internal/sany"
)

// Each kind of check finds wrong rules that the others miss: a sample those that need a long log, an exhaustive model
// those that need a rare order, a liveness model a guard that is too strict, and a proof those beyond all bounds. The
// kinds therefore take turns.

// A turn is one run of a model, or the proofs.
type turn struct {
	Model
	// preview says that this is a cheap run, which counts only if it fails, and that the model has a second turn. A
	// sample checks only its first behaviours, in which it finds most faults. An exhaustive model does not count its actions.
	preview bool
	lead    bool // the sample is the simplest that reaches the edit, and so the likeliest to fail: its preview is twice as long
	proof   bool
}

const (
	previewShare = 4  // a preview has one in this many of its sample's behaviours
	smallSeconds = 10 // a model above this size is large; a large sample gets a preview, and so does a small exhaustive model
	proofSeconds = 20
)

func (t turn) model() Model {
	m := t.Uncounted()
	if t.preview && t.Samples() {
		m.Count = max(1, m.Count/t.divisor())
	}
	return m
}

// divisor returns the factor by which the preview of a sample is shorter than the sample.
func (t turn) divisor() int {
	if t.lead {
		return previewShare / 2
	}
	return previewShare
}

// countsActions reports whether the turn always measures coverage, for Plan.Reach and Plan.Disabled.
func (t turn) countsActions() bool { return !t.preview && t.counted() && t.quick() }

// seconds estimates the processor time of the turn if it passes.
func (t turn) seconds() float64 {
	switch {
	case t.proof:
		return proofSeconds
	case t.preview && t.Samples():
		return t.Seconds / float64(t.divisor())
	case t.countsActions():
		return coverageCost * t.Seconds
	}
	return t.Seconds
}

// A lane holds the turns of one kind of check, which gets time in proportion to its share.
type lane struct {
	share float64
	turns []turn
}

// alternate merges the lanes in the order in which their turns would be half done if the lanes ran side by side. A
// model that fails ends early, so neither its start nor its end would be fair.
func alternate(lanes ...lane) (merged []turn) {
	type timed struct {
		turn
		middle float64
	}
	var all []timed
	for _, l := range lanes {
		spent := 0.0
		for _, t := range l.turns {
			all, spent = append(all, timed{t, (spent + t.seconds()/2) / l.share}), spent+t.seconds()
		}
	}
	slices.SortStableFunc(all, func(a, b timed) int { return cmp.Compare(a.middle, b.middle) })
	for _, t := range all {
		merged = append(merged, t.turn)
	}
	return merged
}

// schedule orders the plan's models. First come the user's own configurations, the tests of a changed property and,
// for one design, its cheapest model.
// Then the kinds of check alternate. The larger models and the witnesses follow, and last those whose constants switch
// the edit off. Every sample that can evaluate the edit has its first turn before any large model.
func (p *Plan) schedule() {
	var first, previews, samples, liveness, small, rest, off []turn
	livenessShare := 1.0
	for _, m := range p.Models {
		switch t := (turn{Model: m}); {
		case m.Tier == "" || m.Expect != ExpectPass && p.testsChangedProperty(m):
			first = append(first, t)
		case p.switchesEditOff(m):
			off = append(off, t)
		case m.Expect != ExpectPass:
			rest = append(rest, t)
		case m.Samples():
			samples = append(samples, t)
		case p.edit.after.checksLiveness(m):
			liveness = append(liveness, t)
			if p.changesGuardOf(m) {
				livenessShare = 6
			}
		case m.quick() && m.Seconds > 0 && m.Seconds <= smallSeconds:
			small, rest = append(small, turn{Model: m, preview: true}), append(rest, t)
		default:
			rest = append(rest, t)
		}
	}
	// Within a tier the samples keep the order of the manifest, which begins with the simplest.
	slices.SortStableFunc(samples, earlierTier)
	for i, t := range samples {
		previews = append(previews, turn{Model: t.Model, preview: t.Seconds > smallSeconds, lead: i == 0})
	}
	samples = slices.DeleteFunc(samples, func(t turn) bool { return t.Seconds <= smallSeconds })
	for _, list := range [][]turn{first, liveness, small, rest, off} {
		slices.SortStableFunc(list, p.cheaper)
	}
	slices.SortStableFunc(rest, earlierTier)
	if p.edit.Design != "" && small != nil { // its full turn gives an early pass
		cheapest := turn{Model: small[0].Model}
		first, small = append(first, cheapest), small[1:]
		rest = slices.DeleteFunc(rest, func(t turn) bool { return t == cheapest })
	}
	p.turns = slices.Concat(first, alternate(
		lane{4, slices.Concat(previews, samples)}, lane{livenessShare, liveness}, lane{1, small}, lane{1, []turn{{proof: true}}},
	), rest, off)
	p.turns = samplesFirst(p.turns, previews)
	p.Models = nil
	for _, t := range p.turns {
		if !t.proof && !t.preview {
			p.Models = append(p.Models, t.Model)
		}
	}
}

// samplesFirst moves the turns of large models behind the first turn of the last of the given samples.
func samplesFirst(turns, firstTurns []turn) []turn {
	if len(firstTurns) == 0 {
		return turns
	}
	end := slices.Index(turns, firstTurns[len(firstTurns)-1])
	var early, large []turn
	for _, t := range turns[:end] {
		if t.Seconds > smallSeconds && !t.preview {
			large = append(large, t)
		} else {
			early = append(early, t)
		}
	}
	return slices.Concat(early, turns[end:end+1], large, turns[end+1:])
}

// switchesEditOff reports whether the constants of model m keep it from evaluating any changed expression.
func (p *Plan) switchesEditOff(m Model) bool {
	r := p.edit.after
	var changed []tlc.Span
	for _, c := range p.Changes {
		u := r.outline.Units[c.Name]
		if u == nil || !u.Operator || u.Level == sany.TemporalLevel {
			return false
		}
		changed = append(changed, p.edit.changedExpressions(u)...)
	}
	model := analysedModel(r.config(m), moduleName(m.Module))
	model.Formulas = append(model.Formulas, r.config(m).Behaviour()...)
	return !p.edit.configured[m.Name] && !r.outline.MayEvaluate(model, changed)
}

// cheaper compares two models by their time. Of two equally cheap ones, that with simpler steps has the clearer counterexample.
func (p *Plan) cheaper(a, b turn) int {
	if a.Seconds != b.Seconds {
		return cmp.Compare(a.Seconds, b.Seconds)
	}
	return len(p.edit.after.behaviourOf(a.Model)) - len(p.edit.after.behaviourOf(b.Model))
}

func earlierTier(a, b turn) int { return lateness(a.Model) - lateness(b.Model) }

// lateness ranks the models that take no turns by their tier. Those that must fail follow the quick ones, which can
// give a counterexample.
func lateness(m Model) int {
	if m.Expect != ExpectPass {
		return 2*slices.Index(Tiers, "smoke") + 1
	}
	return 2 * slices.Index(Tiers, m.Tier)
}
