package log

import (
	"cmp"
	"slices"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/request"
	"purgelab/model/internal/sessions"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// sessionUse records which client sessions can affect the replies in a history. The model tracks
// only those, which keeps its state small.
//
// A session is safe to ignore if the broker never evicts sessions and the client is sequential: it
// sends one request at a time, with rising sequence numbers, and stops after an unknown outcome or
// a new incarnation.
type sessionUse struct {
	// kept holds the sessions that the state tracks. sequenced holds those whose sequence numbers can
	// affect a reply; for the others, only their existence can.
	kept, sequenced map[op.Session]bool
	// copies counts the requests of sequenced sessions by number.
	copies map[request.Number]int
	// original maps each of those requests to the first one that has its number and asks for the same.
	original map[int32]int32
	// early lists, sorted, the tracked sessions that the history uses without registering them.
	early []session
}

// session is the log model's state of one client session, which deduplicates retried requests.
type session struct {
	id   op.Session
	last op.Sequence // 0 before its first request
	// by is the operation that executed the last sequence number, or else opened the session.
	by int32
	// If several requests have sequence number last, before is the state in which the first one
	// executed, and timestamp is its timestamp if it is an append. Together they determine its reply.
	before    *logState
	timestamp int64
	// reply is a hash of that reply.
	reply uint64
}

// sequenced reports whether the model must check the sequence number of request o. It does so only
// for the client sessions in which deduplication can affect a reply.
func (m *Model) sequenced(o *operation.Op) bool {
	return len(m.sessions.sequenced) > 0 && m.Numbered(o) && m.sessions.sequenced[o.Ask.Session]
}

// resent reports whether the history has another request with the same client session and sequence
// number as o. The broker may then have answered o from its deduplication cache.
func (m *Model) resent(o *operation.Op) bool {
	return m.sequenced(o) && m.sessions.copies[request.NumberOf(o)] > 1
}

func (m *Model) findSessions() {
	type use struct {
		last  op.Sequence
		until int64
	}
	t := sessionUse{kept: map[op.Session]bool{}, sequenced: map[op.Session]bool{}, copies: map[request.Number]int{}}
	if m.RollsBack && m.Excerpt == broker.Whole { // an excerpt may omit the register that explains a session
		t.kept = sessions.AcrossIncarnations(m.Operations)
	}
	uses, opened := map[op.Session]use{}, map[op.Session]bool{}
	requests := m.EffectiveByCall(func(o *operation.Op) bool { return o.F == operation.Register || m.Numbered(o) })
	for _, i := range requests {
		o := &m.Ops[i]
		if o.F == operation.Register {
			opened[o.Answer.Session], uses[o.Answer.Session] = true, use{0, o.Return}
			continue
		}
		id := o.Ask.Session
		u := uses[id]
		orderly := request.Sequence(o) > u.last && o.Call >= u.until && o.Answer.Code != op.StaleSequence
		uses[id] = use{max(u.last, request.Sequence(o)), o.Return}
		if !orderly || m.Sessions > 0 {
			t.kept[id], t.sequenced[id] = true, true
		} else if o.Answer.Code == op.SessionExpired {
			t.kept[id] = true
		}
	}
	t.original = map[int32]int32{}
	originals := map[request.Number][]int32{}
	for _, i := range requests {
		o := &m.Ops[i]
		id := o.Ask.Session
		if t.sequenced[id] {
			number := request.NumberOf(o)
			t.copies[number]++
			if at := slices.IndexFunc(originals[number], func(k int32) bool { return asksTheSame(&m.Ops[k], o) }); at >= 0 {
				t.original[i] = originals[number][at]
			} else {
				t.original[i], originals[number] = i, append(originals[number], i)
			}
		}
		if t.kept[id] && !opened[id] && m.Sessions == 0 && request.Answered(o) && o.Answer.Code != op.SessionExpired {
			opened[id], t.early = true, append(t.early, session{id: id, by: machine.NoOp})
		}
	}
	slices.SortFunc(t.early, func(a, b session) int { return cmp.Compare(a.id, b.id) })
	m.sessions = t
}

// asksTheSame reports whether one request may be the retry of another. They may be addressed to different incarnations.
func asksTheSame(x, y *operation.Op) bool {
	a, b := &x.Ask, &y.Ask
	return x.F == y.F && slices.Equal(a.Payloads, b.Payloads) && a.Key == b.Key && a.Strategy == b.Strategy && a.Reset == b.Reset &&
		a.AutoCommit == b.AutoCommit && equalOrNil(a.At, b.At) && equalOrNil(a.Max, b.Max) &&
		equalOrNil(a.Timestamp, b.Timestamp) && equalOrNil(a.Expected, b.Expected)
}

func equalOrNil[T comparable](a, b *T) bool { return a == b || a != nil && b != nil && *a == *b }

// addRegister adds s, a request that opens a client session, to the operations that the linearizability
// search must order. If the request got no reply, it matters only if it can evict another session.
func (m *Model) addRegister(s search.Step) {
	o := &m.Ops[s.Op]
	switch id := o.Answer.Session; {
	case !request.Answered(o) && m.Sessions == 0, request.Granted(o) && id == 0 && !m.Complete:
		return
	case !request.Answered(o):
		s.Class = m.ClassOf(o.F, o.Ask.Incarnation)
	case request.Refused(o):
		s.Flags = search.Observes
	case m.Sessions == 0 && !m.RollsBack && !m.sessions.kept[id]:
		s.Flags = search.Commutes // its clock bound orders it after all lower session IDs
	}
	m.Push(s, machine.Part{})
}

func (x *logStep) register() bool {
	id := x.lastSession + 1
	if request.Answered(x.Op) {
		if id = x.Answer.Session; id <= x.lastSession {
			return x.Reject(broker.RetriedTwice, machine.By(x.registerBy), "session %d was issued after session %d", id, x.lastSession)
		}
	}
	x.lastSession, x.registerBy = id, x.Index
	if x.model.Sessions > 0 && len(x.sessions) >= x.model.Sessions {
		x.sessions = x.sessions[1:]
	}
	if x.model.Sessions > 0 || x.model.sessions.kept[id] {
		x.sessions = append(slices.Clip(x.sessions), session{id: id, by: x.Index})
	}
	return true
}

// inSession executes a request with deduplication: a client session runs each sequence number at
// most once. It reports whether the recorded reply is correct.
func (x *logStep) inSession() bool {
	id, number, code := x.Ask.Session, request.Sequence(x.Op), x.Answer.Code
	n := slices.IndexFunc(x.sessions, func(s session) bool { return s.id == id })
	if n < 0 {
		return request.Answered(x.Op) && (code == op.SessionExpired || x.Reject(broker.WrongAcceptance, machine.By(), "session %d is not open", id))
	}
	s := x.sessions[n]
	switch {
	case code == op.SessionExpired:
		return x.Reject(broker.RetriedTwice, machine.By(s.by, x.purgeBy), "session %d was forgotten, so a retry of its last request would not be recognized", id)
	case !x.model.sessions.sequenced[id]:
		return x.execute()
	case number < s.last:
		return request.Answered(x.Op) && (code == op.StaleSequence ||
			x.Reject(broker.RetriedTwice, machine.By(s.by), "sequence %d of session %d was accepted after sequence %d", number, id, s.last))
	case number == s.last && x.model.sessions.original[s.by] != x.model.sessions.original[x.Index]:
		return request.Answered(x.Op) && (code == op.StaleSequence ||
			x.Reject(broker.WrongAcceptance, machine.By(s.by), "sequence %d of session %d was not refused, although another request had used it", number, id))
	case code == op.StaleSequence:
		return x.Reject(broker.WrongRefusal, machine.By(s.by), "sequence %d of session %d was refused as stale, but the last one was %d", number, id, s.last)
	case number == s.last:
		return request.Answered(x.Op) && (x.repeats(s) ||
			x.Reject(broker.RetriedTwice, machine.By(s.by), "the retry of sequence %d of session %d did not get the first reply", number, id))
	case !x.refusedUnseen && !x.execute():
		return false
	}
	s = session{id: id, last: number, by: x.Index}
	if x.model.resent(x.Op) {
		s.before, s.timestamp, s.reply = x.from, x.timestamp, uint64(x.Index)
		if !request.Answered(x.Op) {
			s.reply = machine.Mix(x.from.Hash(search.All), x.timestamp, int64(x.model.sessions.original[x.Index]))
		}
	}
	x.sessions, x.changed = slices.Clone(x.sessions), true
	if x.sessions[n] = s; x.model.Sessions > 0 { // a bounded table is ordered by last use
		x.sessions = append(slices.Delete(x.sessions, n, n+1), s)
	}
	return true
}

// repeats reports whether a retry got the same reply as the first attempt. The broker does not cache
// a poll's records, so a retried poll must instead fail if they have since been removed.
func (x *logStep) repeats(s session) bool {
	if first := &x.model.Ops[s.by]; s.before == nil {
		return !request.Answered(first) || first.DescribeAnswer() == x.DescribeAnswer()
	}
	fits := false
	for variant := 0; variant < bookmarkCases && !fits; variant++ {
		var again logStep
		again.begin(s.before, machine.Execution{Op: x.Op, Index: x.Index, Part: x.Part, Variant: variant})
		again.timestamps = []int64{s.timestamp}
		fits = again.execute() && again.timestamp == s.timestamp
		if x.F != operation.Poll {
			break
		}
	}
	at := x.Answer.Position
	if !fits || x.F != operation.Poll || at == nil || len(x.Answer.Records) == 0 && x.Answer.Code != op.Gone {
		return fits
	}
	readable := s.before.era == x.era && s.before.generation == x.generation && at.Offset >= x.start.Lo
	return readable == (x.Answer.Code == op.OK) || x.model.RemovesByItself()
}
