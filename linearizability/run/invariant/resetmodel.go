package invariant

import (
	"slices"

	"purgelab/model"
	"purgelab/model/op"
)

// This file is a model of the reset-record design. A floor places a purge in the log, so a replica must behave
// as the reference model does on the committed log with a purge after each of that replica's floors. The model
// thus prescribes every state and every reply of a replica, whether or not the floors agree, and no cause
// excuses a replica that departs from it. resetfloor.go checks the floors, and resetstate.go the rest.

// resetModel is the model of one partition.
type resetModel struct {
	incarnation op.Incarnation
	log         []loggedOp // by op number
	applied     op.Number  // the highest op that a replica has applied
	timestamp   op.Timestamp
	table       tableModel
	// sent holds the clients' mutations that no op has executed yet, by session and sequence number.
	sent        map[mutation][]*op.Request
	generations map[cut]*generationModel
	// answered holds the time of the last reply that was computed in each generation.
	answered map[op.Generation]int64
}

// loggedOp is the request in a committed op. It is zero if the op has none.
type loggedOp struct {
	request *op.Request // without its session
	// first is the op that executes the request: this one, or an earlier one if this is a retry. It is 0
	// for a registration, and if the session table refuses the request.
	first     op.Number
	timestamp op.Timestamp
	at        int64 // when the first replica applied it
}

// cut is a generation with one of its floors.
type cut struct {
	gen   op.Generation
	floor op.Number
}

// generationModel holds the states of a generation on all replicas that have the same floor for it.
type generationModel struct {
	cut
	states []*model.State // states[i] follows op floor+i
}

// ancestry is the list of the resets that led to a replica's state, from the latest back to generation 0.
// A snapshot passes it on to the receiver.
type ancestry struct {
	*generationModel
	previous *ancestry // nil in generation 0
	applied  op.Number // the last op that had been applied when the reset began
}

func newResetModel() *resetModel {
	return &resetModel{
		table: tableModel{versions: map[owner][]entry{}}, sent: map[mutation][]*op.Request{},
		generations: map[cut]*generationModel{}, answered: map[op.Generation]int64{},
	}
}

// reset returns the ancestry that follows previous after a reset at the given cut.
func (m *resetModel) reset(previous *ancestry, at cut, applied op.Number) *ancestry {
	if m.generations[at] == nil {
		m.generations[at] = &generationModel{cut: at}
	}
	return &ancestry{generationModel: m.generations[at], previous: previous, applied: applied}
}

func (m *resetModel) origin() *ancestry { return m.reset(nil, cut{}, 0) }

func (m *resetModel) logged(n op.Number) loggedOp {
	if int(n) < len(m.log) {
		return m.log[n]
	}
	return loggedOp{}
}

// stateAt returns the state of generation g after op n, which some replica must have applied.
func (m *resetModel) stateAt(g *generationModel, n op.Number) *model.State {
	if g.states == nil {
		s := model.Create(m.incarnation)
		if g.gen > 0 {
			s, _ = model.Semantics{}.Step(s, &op.Request{Kind: op.Purge, Intent: g.gen}, model.Choice{})
		}
		g.states = append(g.states, s)
	}
	for next := g.floor + op.Number(len(g.states)); next <= n; next++ {
		s := g.states[len(g.states)-1]
		if x := m.logged(next); x.first == next {
			s, _ = x.execute(s)
		}
		g.states = append(g.states, s)
	}
	return g.states[max(n, g.floor)-g.floor]
}

func (x loggedOp) execute(s *model.State) (*model.State, op.Reply) {
	return model.Semantics{}.Step(s, x.request, model.Choice{Timestamp: x.timestamp})
}

// generationOf returns the generation in which a replica with ancestry a executes op n.
func (a *ancestry) generationOf(n op.Number) *generationModel {
	for a.previous != nil && n <= a.floor {
		a = a.previous
	}
	return a.generationModel
}

// replyTo returns the reply with which a replica with ancestry a executes op n. ok is false if the reply
// depends on state that the replica had already purged.
func (m *resetModel) replyTo(a *ancestry, n op.Number) (reply op.Reply, ok bool) {
	x := m.logged(n)
	for r := a; r.previous != nil && n <= r.floor; r = r.previous {
		if n > r.applied && usesBookmark(x.request) && m.needsMessages(r.applied+1, n, x.request.Key) {
			return op.Reply{}, false
		}
		if n > r.applied && n <= r.previous.floor { // a replica keeps the offsets of only one purged generation
			return op.Reply{Code: op.StaleSequence}, true
		}
	}
	_, reply = x.execute(m.stateAt(a.generationOf(n), n-1))
	return reply, true
}

// needsMessages reports whether one of the ops from first to last moves a bookmark to a message that it finds by
// its timestamp. A replica that has purged the messages cannot tell where that bookmark is.
func (m *resetModel) needsMessages(first, last op.Number, key op.Key) bool {
	return slices.ContainsFunc(m.log[first:last+1], func(x loggedOp) bool {
		return x.request != nil && x.request.Kind == op.Poll && x.request.Strategy == op.AtTimestamp && x.request.Key == key
	})
}

// usesBookmark reports whether a request reads or changes the bookmark of its key.
func usesBookmark(r *op.Request) bool {
	switch r.Kind {
	case op.StoreBookmark, op.DeleteBookmark, op.GetBookmark:
		return true
	}
	return r.Kind == op.Poll && (r.AutoCommit || r.Strategy == op.Next)
}

// noteSent records a client's request.
func (m *resetModel) noteSent(r *op.Request) {
	if key := (mutation{session: r.Session, sequence: r.Sequence}); r.Mutates() && r.Kind != op.Register && r.Kind != op.Purge {
		m.sent[key] = append(m.sent[key], r)
	}
}

// takeSent reports whether a client has sent r, and no other op has executed it.
func (m *resetModel) takeSent(r *op.Request) bool {
	key := mutation{session: r.Session, sequence: r.Sequence}
	i := slices.IndexFunc(m.sent[key], func(sent *op.Request) bool { return sameRequest(sent, r) })
	if i < 0 {
		return false
	}
	if m.sent[key] = slices.Delete(m.sent[key], i, i+1); len(m.sent[key]) == 0 {
		delete(m.sent, key)
	}
	return true
}

func sameRequest(a, b *op.Request) bool {
	return a.Kind == b.Kind && slices.Equal(a.Payloads, b.Payloads) && a.Key == b.Key && a.At == b.At && a.Bare == b.Bare &&
		a.Strategy == b.Strategy && a.Reset == b.Reset && a.Max == b.Max && a.AutoCommit == b.AutoCommit &&
		a.Timestamp == b.Timestamp && sameCondition(a.Expected, b.Expected)
}

// add appends op n to the log, and updates a session table of the given size. The first replica to apply the op
// supplies the values that the contract leaves open: the number of a session, and the timestamp of an append.
func (m *resetModel) add(at int64, n op.Number, r *op.Request, reply *op.Reply, sessions int) {
	for int(n) >= len(m.log) {
		m.log = append(m.log, loggedOp{})
	}
	x, session := &m.log[n], owner{session: r.Session}
	x.request, x.at = new(*r), at
	x.request.Session, x.request.Sequence = 0, 0
	switch last, known := m.table.at(session, n); {
	case r.Kind == op.Register:
		m.table.put(owner{session: reply.Session}, entry{used: n}, sessions)
	case r.Session == 0:
		x.first = n
	case known && r.Sequence > last.sequence:
		x.first = n
		m.table.put(session, entry{used: n, sequence: r.Sequence}, sessions)
	case known && r.Sequence == last.sequence:
		x.first = last.used
	}
	if x.first == n && r.Kind == op.Append {
		m.timestamp = max(m.timestamp, reply.Timestamp)
		x.timestamp = m.timestamp
	}
}

// executedAs returns the op up to applied that executed the numbered request r, or 0.
func (m *resetModel) executedAs(r *op.Request, applied op.Number) op.Number {
	for _, e := range slices.Backward(m.table.versions[owner{session: r.Session}]) {
		if e.sequence == r.Sequence && e.used <= applied {
			return e.used
		}
	}
	return 0
}
