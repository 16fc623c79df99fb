package traffic

import (
	"cmp"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

// partialPurge removes part of the log in one of the ways that the broker offers.
func (g *generator) partialPurge(below *operation.Position) (operation.Op, bool) {
	o, has := operation.Op{F: operation.Purge}, g.profile.Has
	switch {
	case has(operation.FeatureDeleteRecords):
		o.F, o.Ask.At = operation.DeleteRecords, below
		return o, true
	case has(operation.FeaturePurgeKey):
		o.Ask.Key = adapter.Keys[g.rand.IntN(len(adapter.Keys))]
		return o, true
	}
	way := g.rand.IntN(4)
	if way == 0 && below.Offset > 1 && has(operation.FeaturePurgeBelow) {
		o.Ask.At = below
	} else if way == 1 && has(operation.FeaturePurgeKeep) {
		o.Ask.Keep = new(uint32(1 + g.rand.IntN(4)))
	}
	if has(operation.FeaturePurgeSubject) && (way > 1 || g.only != "" || g.rand.IntN(2) == 0) {
		o.Ask.Subject = cmp.Or(g.only, g.subject())
	}
	return o, o.Ask.At != nil || o.Ask.Keep != nil || o.Ask.Subject != "" || has(operation.FeaturePurge) && has(operation.FeatureSubjects)
}

// purgeKinds returns one request for each kind of purge that the broker supports. The kinds remove
// all messages, those of one subject or consumer, those below the position cutoff, or all but a
// number (keep) of the newest. If cutoff is nil, the kinds that need it are left out.
func (g *generator) purgeKinds(subject string, cutoff *operation.Position, keep uint32) (kinds []operation.Op) {
	add := func(needs operation.Feature, f string, ask operation.Ask) {
		if g.profile.Has(needs) {
			kinds = append(kinds, operation.Op{F: f, Ask: ask})
		}
	}
	add(operation.FeaturePurge, operation.Purge, operation.Ask{})
	add(operation.FeaturePurgeSubject, operation.Purge, operation.Ask{Subject: subject})
	if cutoff != nil {
		add(operation.FeatureDeleteRecords, operation.DeleteRecords, operation.Ask{At: plain(cutoff)})
		add(operation.FeaturePurgeBelow, operation.Purge, operation.Ask{At: plain(cutoff)})
	}
	add(operation.FeaturePurgeKeep, operation.Purge, operation.Ask{Keep: &keep})
	if !g.profile.KeepsNewest {
		add(operation.FeatureDeleteRecords, operation.DeleteRecords, operation.Ask{At: operation.At(-1)})
	}
	add(operation.FeaturePurgeKey, operation.Purge, operation.Ask{Key: adapter.Keys[g.rand.IntN(len(adapter.Keys))]})
	return kinds
}

// edgePurge generates a purge request with boundary values as arguments. It avoids repeating the
// previous kind of purge, and seldom purges everything.
//
// A cutoff is 0, near the log's start or end, beyond the end, or any offset within the log, even a
// removed one. A number of messages to keep is near 0, near the log's size, or half that size.
func (g *generator) edgePurge() (operation.Op, bool) {
	has, size, last := g.profile.Has, max(g.end-g.start, 0), g.end-1
	anyOf := func(values ...int64) int64 { return max(values[g.rand.IntN(len(values))], 0) }
	at := anyOf(0, g.start-1, g.start, g.start+1, g.start+g.rand.Int64N(size+1), last-1, last, last, last, g.end, g.end+1, g.end+7)
	keep := anyOf(0, 1, 1, size/2, size-1, size, size+1)
	// To a broker with subjects, a sequence or a keep of 0 means a purge of everything.
	if !has(operation.FeatureSubjects) || !has(operation.FeaturePurge) {
		keep = max(keep, 1)
	}
	if has(operation.FeatureSubjects) && !has(operation.FeaturePurge) {
		at = max(at, 1)
	}
	if has(operation.FeatureDeleteMessage) && g.rand.IntN(5) == 0 {
		return operation.Op{F: operation.DeleteMessage, Ask: operation.Ask{At: operation.At(max(at, 1))}}, true
	}
	subject := cmp.Or(g.only, g.subject())
	kinds := g.purgeKinds(subject, operation.At(at), uint32(keep))
	if len(kinds) == 0 {
		return operation.Op{}, false
	}
	g.edgeKind = (g.edgeKind + 1 + g.rand.IntN(max(len(kinds)-1, 1))) % len(kinds)
	if has(operation.FeaturePurge) && g.edgeKind == 0 && g.rand.IntN(3) > 0 {
		// A full purge leaves little to go wrong, so it is usually redrawn.
		g.edgeKind = g.rand.IntN(len(kinds))
	}
	o := kinds[g.edgeKind]
	partial := o.Ask.At != nil || o.Ask.Keep != nil
	if o.F == operation.Purge && has(operation.FeaturePurgeSubject) && (g.only != "" || partial && g.rand.IntN(4) == 0) {
		o.Ask.Subject = subject
	}
	return o, true
}

// settlingPurge returns the purge to send in a quiet period, in which one client reads everything,
// purges, and reads everything again. Successive calls cycle through the kinds of purge that the
// broker supports. For a partial purge, cutoff is the first position to keep, and the second argument
// is the number of messages to keep.
func (g *generator) settlingPurge(cutoff *operation.Position, newest uint32) (operation.Op, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	kinds := g.purgeKinds(g.profile.Subjects().Names[0], cutoff, newest)
	if len(kinds) == 0 {
		return operation.Op{}, false
	}
	g.settles++
	return kinds[(g.firstSettle+g.settles-1)%len(kinds)], true
}
