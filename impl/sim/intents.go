package sim

import (
	"math"
	"slices"

	"purgelab/impl/meta"
	"purgelab/model/op"
)

// A machine normally passes a purge intent to its replica as soon as its own replica of the metadata plane has
// applied it. DelayIntents and Options.AgreedFloors make that take longer.

const anyGeneration op.Generation = math.MaxInt32

// DelayIntents keeps a machine's replicas from learning of purges until mend is called. Clients' requests that
// name an intent are lost on their way to it. DelayIntents calls hit whenever it withholds something.
func (f *Faults) DelayIntents(id int, hit func()) (mend func()) {
	m := &f.machines[id]
	m.delayedIntents++
	m.intentDelayed = hit
	return func() { m.delayedIntents-- }
}

// admitIntents returns the metadata p without the intents that machine m's replica must not learn yet.
func (c *Cluster) admitIntents(m *machine, h int, p *meta.Partition) *meta.Partition {
	s, upTo := &m.members[h], anyGeneration
	switch {
	case s.Replica == nil:
	case m.delayedIntents > 0:
		upTo = s.Replica.View().Facts.Settled
	case c.floors != nil:
		upTo = c.floors.lastAgreeable(m, h)
	}
	i := slices.IndexFunc(p.Intents, func(in meta.Intent) bool { return in.Generation > upTo })
	s.withheld = i >= 0
	if !s.withheld {
		return p
	}
	if m.delayedIntents > 0 {
		m.intentDelayed()
	}
	admitted := *p
	admitted.Intents = p.Intents[:i]
	return &admitted
}

// releaseIntents gives a machine's replicas the withheld intents that they may learn by now.
func (c *Cluster) releaseIntents(m *machine) {
	for h := range m.members {
		if s := &m.members[h]; s.withheld && m.up && s.Replica != nil && m.delayedIntents == 0 {
			c.followPlane(m)
			return
		}
	}
}
