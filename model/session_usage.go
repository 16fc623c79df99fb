package model

import (
	"cmp"
	"math"
	"slices"

	"purgelab/model/op"
)

// sessionUsage records which client sessions in a history need to be modelled, because request
// deduplication or session expiry could change a reply. The checker leaves all other sessions out of
// the model's state, which keeps that state small.
type sessionUsage struct {
	sem Semantics
	// tracked holds the sessions that the state must contain. A session is not tracked if
	// the table is unbounded, the session is never reported expired or stale, and its client
	// sends one request at a time, with increasing sequence numbers and none after an
	// unknown outcome.
	tracked map[op.Session]bool
	// sequenced holds the tracked sessions whose sequence numbers can affect a reply. For
	// the other tracked sessions, only their existence can.
	sequenced map[op.Session]bool
	// preexisting holds the tracked sessions that the history uses without opening them,
	// sorted by id.
	preexisting []session
}

func sessionUsageOf(sem Semantics, ops []Operation) sessionUsage {
	type use struct {
		last  op.Sequence
		until int64
	}
	t := sessionUsage{sem: sem, tracked: map[op.Session]bool{}, sequenced: map[op.Session]bool{}}
	uses, opened := map[op.Session]use{}, map[op.Session]bool{}
	for _, i := range byCall(ops, func(o *Operation) bool { return o.Request.Kind == op.Register || t.usesSession(o.Request) }) {
		o := &ops[i]
		r := o.Request
		if r.Kind == op.Register && o.Reply != nil {
			opened[o.Reply.Session] = true
			uses[o.Reply.Session] = use{0, o.Return}
		}
		if !t.usesSession(r) {
			continue
		}
		u := uses[r.Session]
		sequential := r.Sequence > u.last && o.Call >= u.until
		if o.Reply == nil {
			u.until = forever
		} else {
			u.until = o.Return
			sequential = sequential && o.Reply.Code != op.StaleSequence
			if o.Reply.Code == op.SessionExpired {
				t.tracked[r.Session] = true
			}
		}
		u.last = max(u.last, r.Sequence)
		uses[r.Session] = u
		if !sequential || sem.Sessions > 0 {
			t.tracked[r.Session], t.sequenced[r.Session] = true, true
		}
	}
	if len(t.tracked) == 0 || sem.Sessions > 0 {
		return t
	}
	for i := range ops {
		r, a := ops[i].Request, ops[i].Reply
		if t.usesSession(r) && t.tracked[r.Session] && a != nil && a.Code != op.SessionExpired && !opened[r.Session] {
			opened[r.Session] = true
			t.preexisting = append(t.preexisting, session{id: r.Session})
		}
	}
	slices.SortFunc(t.preexisting, func(a, b session) int { return cmp.Compare(a.id, b.id) })
	return t
}

// byCall returns the indexes of the wanted operations, sorted by call time.
func byCall(ops []Operation, wanted func(*Operation) bool) (order []int32) {
	sorted, latest := true, int64(math.MinInt64)
	for i := range ops {
		if o := &ops[i]; wanted(o) {
			order = append(order, int32(i))
			sorted, latest = sorted && latest <= o.Call, o.Call
		}
	}
	if !sorted {
		slices.SortStableFunc(order, func(a, b int32) int { return cmp.Compare(ops[a].Call, ops[b].Call) })
	}
	return order
}

// usesSession reports whether the session table deduplicates r.
func (t *sessionUsage) usesSession(r *op.Request) bool {
	return r.Session != 0 && r.Sequence != 0 && r.Mutates() && r.Kind != op.Register && (r.Kind != op.Purge || t.sem.Numbering == Continue)
}

// ignoresSession reports whether the checker can skip session handling (deduplication and expiry)
// when it executes request r in state s, because that handling cannot change the reply.
func (t *sessionUsage) ignoresSession(s *State, r *op.Request) bool {
	if !t.usesSession(r) || t.sequenced[r.Session] {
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
