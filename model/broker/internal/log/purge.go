package log

import (
	"cmp"
	"slices"
	"sort"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// purgeFacts is an index of a history's purges: which generations they request, when each generation
// first appears in a reply, and which purges were refused. The checker uses it to limit the orders
// that it tries for purges that reset offsets to 0.
type purgeFacts struct {
	// firstSeen maps each generation to the earliest return time of a reply that shows it.
	// generations lists the keys of firstSeen in order.
	firstSeen   map[int64]int64
	generations []int64
	intents     map[op.Generation]int // number of purges with each intent
	// mismatches are the purges that were refused, sorted by return time.
	mismatches      []*operation.Op
	longestMismatch int64
}

func (m *Model) findPurges() {
	f := purgeFacts{firstSeen: map[int64]int64{}, intents: map[op.Generation]int{}}
	for i := range int32(len(m.Ops)) {
		o := &m.Ops[i]
		if o.F == operation.Purge && o.Outcome != operation.NoEffect {
			f.intents[o.Ask.Intent]++
		}
		if o.F == operation.Purge && request.Answered(o) && o.Answer.Code == op.Mismatch {
			f.mismatches, f.longestMismatch = append(f.mismatches, o), max(f.longestMismatch, o.Return-o.Call)
		}
		// A stale read has no step, but the append of a message that it shows takes its generation.
		if at := m.shownPosition(i); at != nil && request.Answered(o) && (!m.Stale(o) || len(m.MessagesOf[i]) > 0) {
			g := int64(at.Generation)
			if first, seen := f.firstSeen[g]; !seen {
				f.firstSeen[g], f.generations = o.Return, append(f.generations, g)
			} else if o.Return < first {
				f.firstSeen[g] = o.Return
			}
		}
	}
	slices.Sort(f.generations)
	slices.SortFunc(f.mismatches, func(a, b *operation.Op) int { return cmp.Compare(a.Return, b.Return) })
	m.purges = f
}

// hasIntent reports whether a purge request carries its intent: the number of the generation that it
// is to begin. That number makes the purge idempotent.
func (m *Model) hasIntent(o *operation.Op) bool {
	return m.Protocol && m.Restarts && o.F == operation.Purge && o.Ask.Intent != 0
}

// delay extends the time interval in which s, a purge or a deletion, may be linearized. It does so
// only if the broker may acknowledge the request before applying it. If no deadline applies, the
// request may even take effect after the history ends, so s is marked Optional.
func (m *Model) delay(s *search.Step) {
	o := &m.Ops[s.Op]
	if !m.Late(o) {
		return
	}
	accepted := min(o.Return, o.Under().Fence)
	if s.Return = o.Under().NextSettled; m.PurgeDeadline != nil && accepted != search.Forever {
		s.Return = min(s.Return, m.PurgeDeadline(accepted))
	}
	s.Flags &^= search.Optional
	if s.Return == search.Forever && !m.promised(o) || o.Outcome == operation.Unknown || o.Ask.Expected != nil {
		s.Flags |= search.Optional
	}
}

// promised reports whether o is an acknowledged purge without a precondition. The broker must apply
// such a purge successfully, though possibly after the acknowledgement. The refusal of a higher
// intent must therefore not cancel o.
func (m *Model) promised(o *operation.Op) bool {
	return m.Protocol && !m.RollsBack && o.F == operation.Purge && request.AcknowledgedRemoval(o) && o.Ask.Expected == nil
}

// beginsGeneration reports whether the history proves that purge o started the generation that it
// requested. That is so if a reply shows the generation, and only a single execution of o can have
// started it.
func (m *Model) beginsGeneration(o *operation.Op) bool {
	_, seen := m.purges.firstSeen[int64(o.Ask.Intent)]
	repeatable := func(s succession) bool {
		return s.overlaps(o) || o.Call < s.Return && o.Ask.Intent > s.Answer.Agreed.Generation
	}
	return seen && m.Complete && m.hasIntent(o) && !request.Refused(o) && m.purges.intents[o.Ask.Intent] == 1 && m.purges.intents[0] == 0 &&
		!m.settledApart(o) && !slices.ContainsFunc(m.successions, repeatable) && (!m.RollsBack || request.Granted(o) && !m.Late(o))
}

// settledApart reports whether purge o may have been answered ok although its precondition (the
// expected end of the log) failed. The broker answers ok if a purge to a higher generation takes
// effect before o's reply.
//
// The failure is observable only if a concurrent purge to a lower generation was refused. Without
// such a refusal in the history, the result is false.
func (m *Model) settledApart(o *operation.Op) bool {
	if !m.hasIntent(o) || o.Ask.Expected == nil || !request.Granted(o) {
		return false
	}
	refusals := m.purges.mismatches
	for _, low := range refusals[sort.Search(len(refusals), func(n int) bool { return refusals[n].Return > o.Call }):] {
		if low.Return-m.purges.longestMismatch >= o.Return {
			break
		}
		if low.Call < o.Return && low.Ask.Intent < o.Ask.Intent {
			return true
		}
	}
	return false
}

// addRestart adds s, a purge that resets offsets to 0, to the operations that the linearizability
// search must order.
func (m *Model) addRestart(s search.Step) {
	o := &m.Ops[s.Op]
	if m.hasIntent(o) && (len(m.successions) > 0 || m.settledApart(o)) {
		m.addIntent(s.Op)
		if !request.Answered(o) || m.Late(o) {
			return
		}
	}
	if request.Refused(o) {
		s.Flags |= search.Observes
		m.pushWithRetries(s, machine.Part{})
		return
	}
	m.delay(&s)
	switch begins := m.beginsGeneration(o); {
	case begins && (!request.Answered(o) || m.Late(o)):
		s.Return, s.Flags = min(s.Return, max(o.Call, m.purges.firstSeen[int64(o.Ask.Intent)])), 0
	case !request.Answered(o) && !s.Is(search.Optional):
		// boundRequest covers only the states that the purge changes. A purge that must take
		// effect may do so after a higher intent has superseded it.
		s.Hi = search.Unbounded
	}
	if o.Ask.Intent != 0 {
		s.Flags |= search.Observes // a superseded intent stays superseded
	}
	if s.Is(search.Optional) {
		s.Class = m.ClassOf(operation.Purge, request.GenerationOf(o), o.Ask.Expected, m.classSuffix(o))
	} else if m.Late(o) && !m.Protocol && !m.UndoneCuts && request.GenerationOf(o) == 0 && o.Ask.Expected == nil {
		m.pushLatePurge(s)
		return
	}
	m.pushWithRetries(s, machine.Part{})
}

// pushLatePurge adds s, an acknowledged purge that must apply by a deadline, and that has neither a
// generation nor a precondition. Such purges have the same effect. If one is called no later and is due
// no later than another, an order stays valid when the earlier of their two places goes to the first.
// Requiring that leaves the search n+1 sets of applied purges, where n pending purges have 2^n.
func (m *Model) pushLatePurge(s search.Step) {
	if m.latePurge > 0 {
		if previous := &m.Steps[m.latePurge-1]; previous.Call <= s.Call && previous.Return <= s.Return {
			s.After = m.latePurge
		}
	}
	m.latePurge = m.Push(s, machine.Part{})
}

// addIntent lets the linearizability search apply purge i without a reply to the client, as when the
// metadata plane retries a committed purge. It adds one optional step per incarnation.
//
// The steps need no limit on repetition. Once a purge to the requested generation has been applied
// or refused, the model rejects them.
func (m *Model) addIntent(i int32) {
	o := &m.Ops[i]
	if request.Answered(o) && o.Answer.Code == op.StaleIncarnation {
		return
	}
	m.unanswered(i)
	below := int64(o.Ask.Intent) - 1
	step := search.Step{Op: i, Call: o.Call, Return: search.Forever, Flags: search.Optional | search.Repeatable | search.Forced}
	apart := !request.Answered(o) || m.Late(o) || m.settledApart(o) || slices.ContainsFunc(m.successions, func(s succession) bool { return s.overlaps(o) })
	if apart {
		m.between(&step, era(0).first(), era(0).through(below))
		m.Push(step, machine.Part{Role: machine.Intent})
	}
	for n := range m.successions {
		if s := &m.successions[n]; o.Ask.Intent > s.Answer.Agreed.Generation && (apart || o.Call < s.Return) {
			step.Call = max(o.Call, s.Call)
			m.between(&step, era(2*n+1).first(), era(2*n+2).through(below))
			m.Push(step, machine.Part{Role: machine.Intent})
		}
	}
}

// generationsAbove returns the generations above settled+1 that appear in replies. The argument is
// the highest generation for which a purge has been applied or refused.
//
// If a purge got no reply and requested no generation, the checker must guess which one it started.
// It tries settled+1 and then this list, but only if no reply in the history omits a field.
func (m *Model) generationsAbove(settled int64) []int64 {
	first, _ := slices.BinarySearch(m.purges.generations, settled+2)
	return m.purges.generations[first:]
}

func (x *logStep) restart() bool {
	g, acknowledged := request.GenerationOf(x.Op), request.Answered(x.Op) && !x.model.Late(x.Op)
	if acknowledged && !x.inIncarnation(x.Answer.Position) {
		return false
	}
	if g == 0 && x.model.Complete {
		if g = x.settled + 1; x.Variant > 0 {
			g = x.model.generationsAbove(x.settled)[x.Variant-1]
		}
	}
	switch {
	case g == 0:
	case g <= x.generation.Lo:
		// An intent that a later one has superseded succeeds and changes nothing.
		return x.Ask.Intent != 0 || !acknowledged || x.Reject(broker.StaleRead, machine.By(x.purgeBy), "the purge begins generation %d, but the generation is %s", g, x.generation)
	case g <= x.settled:
		return x.Reject(broker.WrongAcceptance, machine.By(x.settledBy), "the purge succeeded, although the higher intent %d had been refused", x.settled)
	}
	if x.model.Protocol && g != 0 {
		x.settled, x.settledBy = g, x.Index
		if !acknowledged && x.unexpected() {
			return true
		}
	}
	if !x.expectationHolds() {
		return false
	}
	switch {
	case g != 0:
		x.generation = offsets.Exactly(g)
	case x.model.tagged || x.generation != offsets.AtLeast(0):
		x.generation = offsets.AtLeast(x.generation.Lo + 1)
	}
	for _, e := range x.entries {
		x.time = max(x.time, e.Needed)
	}
	x.start, x.end, x.unsure, x.content, x.entries = x.model.empty.start, 0, 0, 0, nil
	x.bookmarks, x.compacted, x.changed = x.model.empty.bookmarks, nil, true
	x.mark = x.bookmarks[x.Key]
	x.startBy, x.endBy, x.purgeBy = x.Index, x.Index, x.Index
	return true
}

// refusedIntent reports whether the current purge can have been refused because its precondition
// (the expected end of the log) failed. If so, it records that no later purge can start the
// generation that this one requested.
func (x *logStep) refusedIntent() bool {
	g := int64(x.Ask.Intent)
	if g == 0 {
		g = x.settled + 1
	}
	if x.Ask.Intent != 0 && g <= x.generation.Lo || g > x.settled && !x.unexpected() && (x.model.BeginsEmpty || x.Ask.Intent == 0) {
		return false
	}
	if g > x.settled {
		x.settled, x.settledBy = g, x.Index
	}
	return true
}
