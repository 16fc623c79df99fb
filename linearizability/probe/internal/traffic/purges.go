package traffic

import (
	"cmp"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/probe/internal/target"
)

// partialPurge removes part of the log in one of the ways that the broker offers.
func (g *generator) partialPurge(below *foreign.Position) (foreign.Op, bool) {
	o, has := foreign.Op{F: foreign.Purge}, g.profile.Has
	switch {
	case has(target.DeleteRecords):
		o.F, o.Ask.At = foreign.DeleteRecords, below
		return o, true
	case has(target.PurgeKey):
		o.Ask.Key = target.Keys[g.rand.IntN(len(target.Keys))]
		return o, true
	}
	way := g.rand.IntN(4)
	if way == 0 && below.Offset > 1 && has(target.PurgeBelow) {
		o.Ask.At = below
	} else if way == 1 && has(target.PurgeKeep) {
		o.Ask.Keep = new(uint32(1 + g.rand.IntN(4)))
	}
	if has(target.PurgeSubject) && (way > 1 || g.only != "" || g.rand.IntN(2) == 0) {
		o.Ask.Subject = cmp.Or(g.only, g.subject())
	}
	return o, o.Ask.At != nil || o.Ask.Keep != nil || o.Ask.Subject != "" || has(target.Purge) && has(target.Subjects)
}

// settlingPurge returns the purge for a read-back phase, cycling through the kinds that the broker
// offers. A partial purge spares the newest messages, which begin at cutoff if that is not nil.
func (g *generator) settlingPurge(cutoff *foreign.Position, newest uint32) (foreign.Op, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	var kinds []foreign.Op
	add := func(needs target.Feature, f string, ask foreign.Ask) {
		if g.profile.Has(needs) {
			kinds = append(kinds, foreign.Op{F: f, Ask: ask})
		}
	}
	add(target.Purge, foreign.Purge, foreign.Ask{})
	add(target.PurgeSubject, foreign.Purge, foreign.Ask{Subject: target.AllSubjects[0]})
	if cutoff != nil {
		add(target.DeleteRecords, foreign.DeleteRecords, foreign.Ask{At: plain(cutoff)})
		add(target.PurgeBelow, foreign.Purge, foreign.Ask{At: plain(cutoff)})
	}
	add(target.PurgeKeep, foreign.Purge, foreign.Ask{Keep: &newest})
	if !g.profile.KeepsNewest {
		add(target.DeleteRecords, foreign.DeleteRecords, foreign.Ask{At: foreign.At(-1)})
	}
	add(target.PurgeKey, foreign.Purge, foreign.Ask{Key: target.Keys[g.rand.IntN(len(target.Keys))]})
	if len(kinds) == 0 {
		return foreign.Op{}, false
	}
	g.settles++
	return kinds[(g.settles-1)%len(kinds)], true
}
