package exhaustive

import (
	"slices"

	"purgelab/linearizability/internal/shortscript"
)

// filterings is the number of scripts of each lane that purges by wildcards.
const filterings = 440

// wildcardPace spreads those scripts over the ranks that the plainest lanes need for their first tiers.
var wildcardPace = pace{0.1, 4}

// addWildcards adds two lanes for each topic whose subjects have several tokens: one with consumers, and one with the
// faults of the theme Storage. They hold only samples, which no scope counts.
func (p *Plan) addWildcards() {
	for _, t := range append([]Topic{p.Default}, p.WildcardShapes...) {
		if t.Profile.Subjects().Wildcards != nil {
			p.addFilterings(shortscript.Consumers, undisturbed, t, wildcardPace)
			p.addFilterings(shortscript.Storage, p.aftermaths[t.Faultless], t.withoutConsumers(), pace{wildcardPace.delay, 2 * wildcardPace.stretch})
		}
	}
}

func (p *Plan) addFilterings(theme shortscript.Theme, pattern *pattern, t Topic, speed pace) {
	l := &lane{plan: p, theme: theme, space: p.space(theme, &t), pattern: pattern, topic: t, index: len(p.lanes), onlyExtras: true}
	if l.space.Empty() {
		return
	}
	subjects := t.Profile.Subjects()
	l.add(extra, speed, 0, true, false, func() []*shortscript.Script {
		return l.space.Filterings(subjects.Names, slices.Concat(subjects.Wildcards, subjects.Names), filterings, uint64(l.index))
	})
	p.lanes = append(p.lanes, l)
}
