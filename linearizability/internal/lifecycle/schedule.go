package lifecycle

import (
	"cmp"
	"slices"
	"sort"

	"purgelab/linearizability/foreign"
	"purgelab/model/operation"
)

// deletion is a request that deletes the topic at some time between from and to. If from is never, it has no effect.
type deletion struct {
	request  *operation.Op
	from, to int64
}

// deletions returns the acknowledged deletions, and the possible outcomes of each of the others.
func (t *topic) deletions() (known []deletion, open [][]deletion) {
	acknowledged := filter(t.admin, succeeded)
	for _, o := range filter(t.admin, mayDelete) {
		switch {
		case succeeded(o):
			known = append(known, deletion{o, o.Call, o.Return})
		case !t.repeatsDeletion(o):
			open = append(open, t.outcomes(o, acknowledged))
		}
	}
	return known, open
}

// repeatsDeletion reports whether a deletion did not find the topic, and another one explains that. Otherwise an
// earlier attempt, by its client or by the broker that forwarded it, may have deleted the topic.
func (t *topic) repeatsDeletion(o *operation.Op) bool {
	if !t.ErrorReplies[o.Line].TopicMissing() {
		return false
	}
	for _, other := range slices.Backward(t.admin) {
		if succeeded(other) && (other.Return < o.Call || other.DeletesTopic() && other.Call < t.end(o)) {
			return other.F == operation.DeleteTopic
		}
	}
	return false
}

// outcomes lists what an unanswered deletion may do, the likeliest first: nothing, or take effect between any two of the
// acknowledged deletions and creations that follow it.
func (t *topic) outcomes(o *operation.Op, acknowledged []*operation.Op) []deletion {
	all, from, end := []deletion{{o, never, never}}, o.Call, t.end(o)
	later := filter(acknowledged, func(next *operation.Op) bool { return next.Call > o.Call })
	for _, next := range later {
		if from < next.Return && next.Return < end {
			all = append(all, deletion{o, from, next.Return})
			from = next.Return
		}
	}
	all = append(all, deletion{o, from, end})
	next := first(t.admin, func(next *operation.Op) bool { return next.Call > o.Call && (succeeded(next) || mayDelete(next)) })
	if next != nil && next.F == operation.CreateTopic {
		all[0], all[1] = all[1], all[0]
	}
	return all
}

// epoch is the time from one deletion to the next, as the controller sees it.
type epoch struct {
	// The deletion that begins it. Its request is nil in the first epoch.
	deletion
	// born is the earliest time at which the topic can exist again, or never.
	born int64
	// creation is the request that has created the topic for certain, or nil.
	creation *operation.Op
}

// schedule is one account of a topic's deletions and creations.
type schedule struct {
	epochs []epoch
	// surplus is a successful creation for which the topic was not absent, or nil.
	surplus *operation.Op
}

// newSchedule orders the given deletions, and finds the creation that follows each.
func (t *topic) newSchedule(deletions []deletion) schedule {
	// In whichever order overlapping deletions take effect, the nth does so between the nth call and the nth return.
	slices.SortStableFunc(deletions, func(a, b deletion) int { return cmp.Compare(a.from, b.from) })
	var ends []int64
	for _, d := range deletions {
		ends = append(ends, d.to)
	}
	slices.Sort(ends)
	s := schedule{epochs: []epoch{{}}}
	for n, d := range deletions {
		s.epochs = append(s.epochs, epoch{deletion: deletion{d.request, d.from, ends[n]}, born: never})
	}
	creations := filter(t.admin, func(o *operation.Op) bool {
		return o.F == operation.CreateTopic && (succeeded(o) || o.Outcome == operation.Unknown && !t.ErrorReplies[o.Line].TopicExists())
	})
	for n := 1; n < len(s.epochs); n++ {
		e := &s.epochs[n]
		possible := filter(creations, func(o *operation.Op) bool { return t.end(o) > e.from && o.Call < s.endOf(n) })
		if e.request.F == operation.RecreateTopic {
			possible = slices.Insert(possible, 0, e.request)
		}
		e.creation = first(possible, func(o *operation.Op) bool { return succeeded(o) && o.Return >= e.to })
		if t.AutoCreates {
			e.born = e.from
		} else if len(possible) > 0 {
			e.born = max(e.from, possible[0].Call)
		}
	}
	if len(creations) > 0 && provesAbsence(creations[0]) && creations[0].Return < s.endOf(0) {
		s.epochs[0].creation = creations[0]
	}
	s.matchCreations(filter(creations, provesAbsence), t.firstServed())
	return s
}

// endOf returns the time by which an epoch has ended.
func (s *schedule) endOf(n int) int64 {
	if n+1 < len(s.epochs) {
		return s.epochs[n+1].to
	}
	return never
}

// firstServed returns the time of the first reply that shows the topic to exist.
func (t *topic) firstServed() int64 {
	time := never
	for _, p := range t.parts {
		time = min(time, returnOf(first(p.ops, needsTopic)))
	}
	return time
}

// matchCreations gives each of the creations, which all found the topic absent, an epoch of its own. If no such matching
// leaves an epoch out, nothing has created its topic automatically. The first topic exists by the time served.
func (s *schedule) matchCreations(creations []*operation.Op, served int64) {
	slices.SortStableFunc(creations, byReturn)
	fits := func(o *operation.Op, n int) bool {
		if n == 0 && served < o.Call && (len(s.epochs) == 1 || served < s.epochs[1].from) {
			return false
		}
		return s.epochs[n].from < o.Return && o.Call < s.endOf(n)
	}
	// unmatched returns a creation that is left over if one epoch is not used. It gives each the earliest free one.
	earliest := make([]int, len(creations))
	for i, o := range creations {
		for earliest[i] < len(s.epochs) && !fits(o, earliest[i]) {
			earliest[i]++
		}
	}
	unmatched := func(unused int) *operation.Op {
		taken := make([]bool, len(s.epochs))
		for i, o := range creations {
			n := earliest[i]
			for n < len(taken) && (taken[n] || n == unused) {
				n++
			}
			if n == len(taken) || !fits(o, n) {
				return o
			}
			taken[n] = true
		}
		return nil
	}
	s.surplus = unmatched(-1)
	for n := 1; n < len(s.epochs) && s.surplus == nil; n++ {
		if e := &s.epochs[n]; unmatched(n) != nil && !(e.request.F == operation.RecreateTopic && succeeded(e.request)) {
			possible := filter(creations, func(o *operation.Op) bool { return fits(o, n) })
			e.born = max(e.from, slices.MinFunc(possible, byCall).Call)
			e.creation = possible[len(possible)-1]
		}
	}
}

// checkAdmin adds the problems of deletions and creations to an attempt. Its first lives are those of one partition.
func (t *topic) checkAdmin(s schedule, a *attempt) {
	last := a.lives[len(s.epochs)-1]
	if s.surplus != nil {
		last.report(&Problem{Kind: SurplusCreation, Reply: s.surplus})
	}
	for n, e := range s.epochs[1:] {
		calm := func(p foreign.Period) bool { return p.From < e.from && e.to <= p.To }
		if reply := t.ErrorReplies[e.request.Line]; reply.TopicMissing() && !reply.Thrown && slices.ContainsFunc(t.FaultFree, calm) {
			a.lives[n+1].report(&Problem{Kind: DeniedDeletion, Reply: e.request})
		}
	}
	shown := slices.ContainsFunc(a.lives, func(l *Life) bool { return l.Next == nil && l.AutoCreated })
	for _, o := range filter(t.admin, func(o *operation.Op) bool { return t.ErrorReplies[o.Line].TopicExists() }) {
		n := max(sort.Search(len(s.epochs), func(n int) bool { return s.epochs[n].from >= t.end(o) })-1, 0)
		switch e := s.epochs[n]; {
		case n == 0 || o.Call <= e.to:
		case t.end(o) < e.born && o.Call > t.applied(e, true):
			a.lives[n].report(&Problem{Kind: ServedWhileAbsent, Reply: o, Deletion: e.request, Creation: e.creation})
			a.wrong = cmp.Or(a.wrong, e.request)
		case a.lives[n] == last && e.creation == nil && !shown:
			last.report(&Problem{Kind: UnseenCreation, Reply: o, Deletion: e.request})
		}
	}
}

// lags reports whether brokers may apply the deletion of an epoch after its reply. A recreate-topic has waited for them.
func (t *topic) lags(e epoch) bool { return t.Lags && e.request.F == operation.DeleteTopic }

// applied returns the time by which every broker has applied the deletion of an epoch.
func (t *topic) applied(e epoch, slow bool) int64 {
	if t.lags(e) {
		return t.spread(e.to, slow)
	}
	return e.to
}

// window is the time in which one life can serve requests, as far as the schedule shows: from born to closed.
type window struct {
	epoch
	// closed is the time by which the next deletion has been applied. It never falls from one life to the next.
	closed int64
	// absentUntil is the time until which a client may find no topic.
	absentUntil int64
}

func (t *topic) windows(s schedule, slow bool) []window {
	windows, closed := make([]window, len(s.epochs)), never
	for n, e := range slices.Backward(s.epochs) {
		windows[n] = window{e, closed, min(returnOf(e.creation), s.endOf(n))}
		if n == 0 || t.lags(e) {
			windows[n].absentUntil = t.spread(windows[n].absentUntil, slow)
		}
		if n > 0 {
			closed = min(closed, t.applied(e, slow))
		}
	}
	return windows
}
