package model

import (
	"fmt"
	"slices"

	"purgelab/model/op"
	"purgelab/model/search"
)

// historyModel is the search.Model of a recording.
type historyModel struct {
	*recording
	steps   []search.Step
	actions []action // by step
	keys    []op.Key // by search.Key minus 1
	keyOf   map[op.Key]search.Key
	classes map[string]int32
	// successions are the new incarnations, in order.
	successions []succession
	evidence    *evidence
}

// action is what a step does.
type action struct {
	reply *op.Reply // nil if the outcome is unknown
	role  role
	// copied says that the step has a retry that may take effect if the step is lost.
	copied bool
}

type role uint8

const (
	itself  role = iota
	retry        // another copy of a lost request
	intent       // a purge that the reconciler proposes until it is settled
	diverge      // the surviving replica's log ends here
	rewind       // the partition returns to that state
)

func newHistoryModel(sem Semantics, ops []Operation) *historyModel {
	m := &historyModel{recording: newRecording(sem, ops), keyOf: map[op.Key]search.Key{}, classes: map[string]int32{}}
	room := len(ops) + len(ops)/32 // a few operations have several steps
	m.steps, m.actions = make([]search.Step, 0, room), make([]action, 0, room)
	m.findSuccessions()
	m.evidence = gatherEvidence(m)
	m.addSuccessions()
	for i := range ops {
		if ops[i].Request.Kind != op.NewIncarnation {
			m.addOperation(int32(i))
		}
	}
	return m
}

func (m *historyModel) add(s search.Step, a action) {
	m.steps, m.actions = append(m.steps, s), append(m.actions, a)
}

func (m *historyModel) addOperation(i int32) {
	o := &m.ops[i]
	r := o.Request
	s := search.Step{Op: i, Call: o.Call, Return: o.Return, Key: m.key(r)}
	reply := o.Reply
	if reply == nil {
		reply, s.Return = m.evidence.outcome(i)
	}
	if m.hasIntent(r) && (len(m.successions) > 0 || m.settledApart(o)) {
		m.addIntent(i)
		if reply == nil {
			return
		}
	}
	switch {
	case reply != nil:
		s.Lo, s.Hi = m.bounds(i, reply)
		s.Flags = m.flags(r, reply)
	case !r.Mutates() || m.sem.Malformed(r) || r.Kind == op.Register && m.sem.Sessions == 0:
		return // no reply can depend on it
	default:
		s = m.optional(i)
	}
	copied := m.addRetry(&s)
	if copied {
		s.Flags &^= search.Observes
	}
	m.add(s, action{reply: reply, copied: copied})
}

func (m *historyModel) hasIntent(r *op.Request) bool {
	return r.Kind == op.Purge && r.Intent != 0 && m.sem.Numbering == Restart
}

// key numbers the bookmark of a request. Sequence numbers link the operations of
// different consumers, so a history in which they matter has no keys.
func (m *historyModel) key(r *op.Request) search.Key {
	k, ok := keyOf(r)
	if !ok || len(m.table.repeats) > 0 {
		return search.Shared
	}
	if m.keyOf[k] == 0 {
		m.keys = append(m.keys, k)
		m.keyOf[k] = search.Key(len(m.keys))
	}
	return m.keyOf[k]
}

// flags describes an operation with a reply.
func (m *historyModel) flags(r *op.Request, a *op.Reply) search.Flags {
	deletes := r.Kind == op.DeleteRecords || r.Kind == op.Purge && m.sem.Numbering == Continue
	granted := a.Code == op.OK || a.Code == op.Gone
	switch {
	case m.table.numbered(r) && m.table.repeats[r.Session]:
		return 0
	case !granted, !r.Mutates(), r.Kind == op.Poll && a.Count == 0:
		return search.Observes
	case r.Kind == op.Register && m.sem.Sessions == 0 && !m.reincarnated && !m.table.keep[a.Session]:
		return search.Commutes // its bound keeps it after all lower sessions
	case m.hasIntent(r), deletes && a.Position.Incarnation != 0:
		return search.Observes // generation and start never fall, so a no-op stays one
	case r.Kind == op.Append:
		return search.Harmless
	}
	return 0
}

// optional describes an operation of unknown outcome.
func (m *historyModel) optional(i int32) search.Step {
	o := &m.ops[i]
	r := *m.evidence.request(i)
	s := search.Step{Op: i, Call: o.Call, Return: forever, Key: m.key(&r), Flags: search.Optional}
	s.Lo, s.Hi = m.requestBounds(&r)
	switch {
	case r.Kind == op.Append:
		s.Flags |= search.Forced
	case r.Kind == op.Poll:
		s.Flags |= search.Timed
	}
	if !m.table.keep[r.Session] {
		r.Session, r.Sequence = 0, 0
	}
	class := fmt.Sprint(DescribeRequest(&r), len(r.Payloads), o.Again && m.reincarnated)
	if m.classes[class] == 0 {
		m.classes[class] = int32(len(m.classes) + 1)
	}
	s.Class = m.classes[class]
	return s
}

// Initial implements search.Model.
func (m *historyModel) Initial() []search.State {
	return []search.State{&historyState{State: m.initial(), model: m}}
}

// Apply implements search.Model.
func (m *historyModel) Apply(from search.State, step int32, out []search.State) []search.State {
	s, a, i := from.(*historyState), &m.actions[step], m.steps[step].Op
	o := &m.ops[i]
	switch {
	case o.Request.Kind == op.NewIncarnation:
		return m.succeed(s, step, out)
	case a.role == retry && !(s.era.recovering() && slices.Contains(s.lost, i)):
		return out
	case a.reply == nil:
		for _, c := range m.evidence.choices(s, i) {
			if next, _ := m.execute(s.State, m.evidence.request(i), c); next != s.State {
				out = m.advance(s, next, step, out)
			}
		}
		return out
	case s.era.recovering():
		return out
	}
	next, want := m.execute(s.State, o.Request, ChoiceOf(o.Request, a.reply))
	if !m.matches(o, &want, a.reply) {
		return out
	}
	return m.advance(s, next, step, out)
}

// historyState is a State with what the next new incarnation needs.
type historyState struct {
	*State
	model *historyModel
	era   era
	// kept is the state to which the next incarnation returns; nil before diverge.
	kept *State
	// lost are the operations since kept that have a retry.
	lost []int32
}

// Clock implements search.State.
func (s *historyState) Clock() search.Clock {
	c := s.era.floor(s.generation, s.End(), s.start)
	c[sessionClock], c[settledClock] = s.era.session(s.lastSession), s.era.settled(s.settled)
	return c
}

// Hash implements search.State.
func (s *historyState) Hash(key search.Key) uint64 {
	h := search.Mix(s.model.hash(s.State, key), uint64(s.era))
	if s.kept != nil {
		h = search.Mix(h, s.model.hash(s.kept, key))
	}
	for _, i := range s.lost {
		if key.Covers(s.model.key(s.model.ops[i].Request)) {
			h += search.Mix(1, uint64(i))
		}
	}
	return h
}

// hash covers the bookmarks that belong to a projection, and all else.
func (m *historyModel) hash(s *State, key search.Key) uint64 {
	part := *s
	if key != search.All && len(m.keys) > 0 {
		part.bookmarks = nil
		if key != search.Shared {
			if i, ok := s.findBookmark(m.keys[key-1]); ok {
				part.bookmarks = s.bookmarks[i : i+1]
			}
		}
	}
	h := search.Mix(part.Hash(), uint64(s.lastSession))
	for i := range s.sessions {
		if a := &s.sessions[i].reply; s.sessions[i].last != 0 {
			p := a.Position
			for _, v := range [...]int64{
				int64(a.Code), int64(p.Incarnation), int64(p.Generation), int64(p.Offset),
				int64(a.Timestamp), int64(a.Count), int64(a.Start), int64(a.End),
			} {
				h = search.Mix(h, uint64(v))
			}
		}
	}
	return h
}
