package model

import (
	"reflect"
	"slices"

	"github.com/cespare/xxhash/v2"

	"purgelab/model/op"
)

// register opens a session. If the table is full, it evicts the session that has gone
// longest without executing a request.
func (sem Semantics) register(s *State, c Choice) (*State, op.Reply) {
	id := max(c.Session, s.lastSession+1)
	n := s.next()
	n.lastSession = id
	old := s.sessions
	if sem.Sessions > 0 && len(old) >= sem.Sessions {
		old = old[1:]
	}
	n.sessions = append(slices.Clone(old), session{id: id})
	return n, op.Reply{Session: id}
}

// executeInSession executes a mutation at most once per session and sequence number.
func (sem Semantics) executeInSession(s *State, r *op.Request, c Choice) (*State, op.Reply) {
	i := slices.IndexFunc(s.sessions, func(x session) bool { return x.id == r.Session })
	if i < 0 {
		return s, refuse(r, op.SessionExpired)
	}
	switch last := s.sessions[i].last; {
	case r.Sequence < last:
		return s, refuse(r, op.StaleSequence)
	case r.Sequence == last && differ(s.sessions[i].request, r):
		return s, refuse(r, op.StaleSequence)
	case r.Sequence == last:
		return s, s.repeat(&s.sessions[i])
	}
	next, reply := sem.execute(s, r, c)
	done := session{id: r.Session, last: r.Sequence, reply: reply, request: new(*r)}
	if r.Kind == op.Poll && (reply.Code == op.OK || reply.Code == op.Gone) {
		done.poll, done.reply.Code, done.reply.Records = true, op.OK, nil
	}
	done.digest = digestOf(r, &done.reply)
	n := next.next()
	if !n.inPlace {
		n.sessions = slices.Clone(s.sessions)
	}
	if sem.Sessions > 0 { // a bounded table is ordered by latest execution
		n.sessions = slices.Delete(n.sessions, i, i+1)
		n.sessions = append(n.sessions, done)
	} else {
		n.sessions[i] = done
	}
	return n, reply
}

// differ reports whether two requests are both known, and ask for different things. They may be addressed
// to different incarnations.
func differ(a, b *op.Request) bool {
	if a == nil || b == nil {
		return false
	}
	sameAt := a.Bare == b.Bare && (a.At == b.At || a.Bare && a.At.Offset == b.At.Offset)
	return a.Kind != b.Kind || !slices.Equal(a.Payloads, b.Payloads) || a.Key != b.Key || !sameAt ||
		a.Strategy != b.Strategy || a.Reset != b.Reset || a.Max != b.Max || a.AutoCommit != b.AutoCommit ||
		a.Timestamp != b.Timestamp || !reflect.DeepEqual(a.Expected, b.Expected)
}

// digestOf hashes the fields of a request that differ compares, its sequence number, and its cached reply.
func digestOf(r *op.Request, reply *op.Reply) uint64 {
	at := r.At
	if r.Bare {
		at = op.Position{Offset: at.Offset}
	}
	h := mixPosition(mixPosition(1, at), reply.Position)
	if r.Expected != nil {
		h = mixPosition(h, *r.Expected)
	}
	for _, payload := range r.Payloads {
		h = mix(h, xxhash.Sum64String(string(payload)))
	}
	for _, v := range [...]uint64{
		uint64(r.Sequence), uint64(r.Kind), uint64(r.Key.Kind), uint64(r.Key.ID), uint64(r.Strategy), uint64(r.Reset), uint64(r.Max), uint64(r.Timestamp),
		uint64(reply.Code), uint64(reply.Timestamp), uint64(reply.Count), uint64(reply.Start), uint64(reply.End),
	} {
		h = mix(h, v)
	}
	return h
}

func mixPosition(h uint64, p op.Position) uint64 {
	return mix(mix(h, uint64(p.Incarnation)<<32|uint64(p.Generation)), uint64(p.Offset))
}

// repeat answers a retry of the last request of client session x with the cached reply. The cache
// does not hold the messages that a poll returned, so repeat reads them from the log again. If they
// have been purged since, the reply has the error code op.Gone.
func (s *State) repeat(x *session) op.Reply {
	reply := x.reply
	if !x.poll || reply.Count == 0 {
		return reply
	}
	from := reply.Position
	if from == s.position(from.Offset) && from.Offset >= s.start {
		reply.Records = s.log.records(from.Offset, reply.Count)
	} else {
		reply.Code = op.Gone
	}
	return reply
}
