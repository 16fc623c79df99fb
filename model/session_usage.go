package model

import (
	"cmp"
	"math"
	"slices"

	"purgelab/model/internal/sessions"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// sessionUsage records which client sessions in a history need to be modelled, because request
// deduplication or session expiry could change a reply. The checker leaves all other sessions out of
// the model's state, which keeps that state small.
type sessionUsage struct {
	sem Semantics
	// tracked holds the sessions that the state must contain. A session is not tracked if
	// the table is unbounded, the session is never reported expired or stale, and its client
	// sends one request at a time, with increasing sequence numbers and none after an
	// unknown outcome or a new incarnation.
	tracked map[op.Session]bool
	// sequenced holds the tracked sessions whose sequence numbers can affect a reply. For
	// the other tracked sessions, only their existence can.
	sequenced map[op.Session]bool
	// preexisting holds the tracked sessions that the history uses without opening them,
	// sorted by id.
	preexisting []session
}

func sessionUsageOf(sem Semantics, ops []*operation.Op) sessionUsage {
	type use struct {
		last  op.Sequence
		until int64
	}
	t := sessionUsage{sem: sem, tracked: sessions.AcrossIncarnations(slices.Values(ops)), sequenced: map[op.Session]bool{}}
	uses, opened := map[op.Session]use{}, map[op.Session]bool{}
	for _, i := range byCall(ops, func(o *operation.Op) bool { return o.F == operation.Register || t.usesSession(o) }) {
		o := ops[i]
		r := &o.Ask
		if o.F == operation.Register && answered(o) {
			opened[o.Answer.Session] = true
			uses[o.Answer.Session] = use{0, o.Return}
		}
		if !t.usesSession(o) {
			continue
		}
		u := uses[r.Session]
		sequential := *r.Sequence > u.last && o.Call >= u.until
		if !answered(o) {
			u.until = operation.Never
		} else {
			u.until = o.Return
			sequential = sequential && o.Answer.Code != op.StaleSequence
			if o.Answer.Code == op.SessionExpired {
				t.tracked[r.Session] = true
			}
		}
		u.last = max(u.last, *r.Sequence)
		uses[r.Session] = u
		if !sequential || sem.Sessions > 0 {
			t.tracked[r.Session], t.sequenced[r.Session] = true, true
		}
	}
	if len(t.tracked) == 0 || sem.Sessions > 0 {
		return t
	}
	for _, o := range ops {
		r := &o.Ask
		if t.usesSession(o) && t.tracked[r.Session] && answered(o) && o.Answer.Code != op.SessionExpired && !opened[r.Session] {
			opened[r.Session] = true
			t.preexisting = append(t.preexisting, session{id: r.Session})
		}
	}
	slices.SortFunc(t.preexisting, func(a, b session) int { return cmp.Compare(a.id, b.id) })
	return t
}

// byCall returns the indexes of the wanted operations, sorted by call time.
func byCall(ops []*operation.Op, wanted func(*operation.Op) bool) (order []int32) {
	sorted, latest := true, int64(math.MinInt64)
	for i, o := range ops {
		if wanted(o) {
			order = append(order, int32(i))
			sorted, latest = sorted && latest <= o.Call, o.Call
		}
	}
	if !sorted {
		slices.SortStableFunc(order, func(a, b int32) int { return cmp.Compare(ops[a].Call, ops[b].Call) })
	}
	return order
}

// usesSession reports whether the session table deduplicates the request of o.
func (t *sessionUsage) usesSession(o *operation.Op) bool {
	numbered := o.Ask.Session != 0 && o.Ask.Sequence != nil && *o.Ask.Sequence != 0
	return numbered && mutates(o) && o.F != operation.Register && (o.F != operation.Purge || t.sem.Numbering == Continue)
}

// ignoresSession reports whether the checker can skip session handling (deduplication and expiry)
// when it executes o in state s, because that handling cannot change the reply.
func (t *sessionUsage) ignoresSession(s *State, o *operation.Op) bool {
	r := &o.Ask
	if !t.usesSession(o) || t.sequenced[r.Session] {
		return false
	}
	return !t.tracked[r.Session] || slices.ContainsFunc(s.sessions, func(x session) bool { return x.id == r.Session })
}

// withPreexisting returns s with the client sessions that were opened before the history began.
func (t *sessionUsage) withPreexisting(s *State) *State {
	if len(t.preexisting) == 0 {
		return s
	}
	n := *s
	n.sessions = slices.Clone(t.preexisting)
	return &n
}
