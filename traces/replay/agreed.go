package replay

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/host"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// This file drives a group through AgreedLog. There, replicating an op, writing it, fsyncing it
// and counting its acknowledgement are separate actions. The module does not model applying
// ops, so replicas apply them as soon as they learn of the commit.

// agreedLog holds the extra state that a replica group needs to replay AgreedLog.tla, the
// specification of quorum replication. It is nil for other modules, so some of its methods accept a
// nil receiver.
type agreedLog struct {
	acks     []ack          // by ID: the latest acknowledgement to the current leader
	late     []ack          // by ID: the last acknowledgement before the replica lost writes
	floor    int            // the first op of the leader's term
	term     int            // the specification's term
	terms    map[uint64]int // maps this incarnation's Raft terms to the specification's terms
	admitted []op.Number    // membership ops, which the specification lacks
}

// An ack is a member's acknowledgement of the log up to a raft index.
type ack struct{ member, op uint64 }

// useAgreedLog prepares a running replica group to replay the actions of AgreedLog.tla, the
// specification of quorum replication.
func (g *group) useAgreedLog() {
	g.agreed = &agreedLog{term: 1}
	g.agreed.resetAcks(len(g.members))
	g.agreed.terms = map[uint64]int{g.members[g.lead].Replica.View().Term: 1}
}

// startIncarnation forgets the followers' acknowledgements and the Raft terms of the previous
// incarnation. It also increments the expected term, because the TLA+ model of quorum replication
// treats a new incarnation as a new term.
func (a *agreedLog) startIncarnation(members int) {
	a.resetAcks(members)
	a.floor, a.terms = 0, map[uint64]int{}
	a.term++
}

// resetAcks forgets the acknowledgements that the replicas sent to the previous leader.
func (a *agreedLog) resetAcks(members int) {
	a.acks, a.late = make([]ack, members), make([]ack, members)
}

// markLate saves the last acknowledgement of replica id, which has just lost acknowledged writes. The
// test can then deliver it to the leader as a delayed message, to commit an op that the replica lost.
func (a *agreedLog) markLate(id int) {
	if a.acks[id].op > 0 {
		a.late[id], a.acks[id] = a.acks[id], ack{}
	}
}

// withAdmissions converts op number n from a numbering that skips Raft membership changes to one that
// counts them. The real Raft log has such entries, but the log of the TLA+ model does not.
func (a *agreedLog) withAdmissions(n op.Number) op.Number {
	if a != nil {
		for _, x := range a.admitted {
			if n >= x {
				n++
			}
		}
	}
	return n
}

// admissions counts the Raft membership changes, which admit rejoining replicas, in the log up to op
// n. The TLA+ model has no such entries, so callers subtract the count to get the model's op number.
func (a *agreedLog) admissions(n op.Number) (count int) {
	if a != nil {
		for _, x := range a.admitted {
			if x <= n {
				count++
			}
		}
	}
	return count
}

// acknowledged remembers outgoing Raft message x if it acknowledges log entries to the current
// leader. The test delivers the acknowledgement later, when the TLA+ model commits those entries.
// Every acknowledgement, to any leader, is also reported to the test's observer, g.watch.
func (a *agreedLog) acknowledged(g *group, x *replica.Message) {
	m := x.Raft
	index, ok := host.Acknowledges(m)
	if a == nil || !ok {
		return
	}
	if g.watch != nil {
		g.watch.Promised(x.From, g.basis+index-1)
	}
	if x.To == g.lead && m.GetTerm() == g.members[g.lead].Replica.View().Term {
		a.acks[x.From] = ack{m.GetFrom(), max(a.acks[x.From].op, m.GetIndex())}
	}
}

// write does replica m's pending Raft work, such as writing its journal.
//
// It differs in two ways when the test follows AgreedLog.tla, the model of quorum replication. It
// stops before an fsync, which is a separate action in that model. And it applies the committed ops,
// because a leader that never applies them would step down.
func (g *group) write(m *member) error {
	for v := m.Replica.View(); v.Agreeing && !(v.Syncing && g.agreed != nil); v = m.Replica.View() {
		if err := g.step(m, replica.Input{Work: true, Job: replica.Agree}); err != nil {
			return err
		}
	}
	if g.agreed != nil {
		return m.applyCommitted()
	}
	return nil
}

// report sends a crash event for replica m to the test's observer, g.watch, if there is one. It does
// nothing if the replica was already down.
func (g *group) report(m *member, wasUp bool, crash observe.Action) {
	if g.watch != nil && wasUp {
		g.watch.Observe(observe.Event{Action: crash, Replica: m.ID})
	}
}

// reboot boots a replica, which detects whether it may have lost writes and must rejoin the group.
func (m *member) reboot() error {
	err := m.boot()
	if err == nil {
		m.apart = m.Replica.View().Joining
	}
	return err
}

// leading returns the group's leader. If there is none, or it is waiting for an fsync, the error
// says that action a cannot be performed.
func (g *group) leading(a *groupAct) (*member, error) {
	if g.lead == 0 || g.members[g.lead].Replica.View().Syncing {
		return nil, &notTaken{a.Action}
	}
	return g.members[g.lead], nil
}

func takeProposeAt(g *group, a *groupAct) error {
	l, err := g.leading(a)
	if err != nil || l.ID != a.Replica {
		return &notTaken{a.Action}
	}
	n := a.N
	switch o := (operation{Kind: "append", N: 1}); {
	case a.V == "empty": // the leader's empty op already exists
		err = g.write(l)
	case a.V == "persisted" && g.policy != (replica.Policy{}):
		o = operation{Kind: "delete", Key: "k1"}
		fallthrough
	default:
		r, bad := o.request(n)
		if bad != nil {
			return bad
		}
		err = g.ask(n, &r)
	}
	if err == nil && l.Replica.View().Last != g.implOp(n) {
		err = &notTaken{a.Action}
	}
	return err
}

// replicateOne makes the leader send one follower the ops up to n, and stops when the follower has
// written them, before any fsync. Committing is a separate action in the TLA+ model under test, so
// the leader is not allowed to see acknowledgements beyond its current commit index.
func (g *group) replicateOne(a *groupAct, to, n int) error {
	l, err := g.leading(a)
	if err != nil {
		return err
	}
	m := g.members[to]
	if m.Replica == nil || to == l.ID || m.Replica.View().Syncing {
		return &notTaken{a.Action}
	}
	// The follower must learn the term first, so that its next write is the op.
	if err := g.heartbeat(m); err != nil {
		return err
	}
	own := g.raftIndex(n)
	for range rounds {
		if err := g.step(l, replica.Input{Tick: true}); err != nil {
			return err
		}
		if err := g.write(l); err != nil {
			return err
		}
		for range 3 { // as in replicate
			if err := g.pass(l.ID, to, func(m *raftpb.Message) bool { return cut(m, own) }); err != nil {
				return err
			}
			if m.Replica.View().Syncing || g.agreed.acks[to].op >= own {
				g.Queue = nil
				return nil
			}
			err := g.pass(to, l.ID, func(m *raftpb.Message) bool {
				if _, ok := host.Acknowledges(m); ok {
					m.Index = new(min(m.GetIndex(), uint64(max(l.Replica.View().Committed, g.basis)-g.basis+1)))
				}
				return true
			})
			if err != nil {
				return err
			}
		}
	}
	return &notTaken{a.Action}
}

func takeReceiveOne(g *group, a *groupAct) error {
	return g.replicateOne(a, a.Replica, a.N)
}

// takeSyncJournal makes a replica fsync its journal. If no fsync is pending, it provokes one by
// telling the replica of a later term. It does nothing if an earlier action has already synced
// everything.
func takeSyncJournal(g *group, a *groupAct) error {
	m := g.of(a)
	if m.Replica.View().Syncing {
		if err := g.step(m, replica.Input{Work: true, Job: replica.Agree}); err != nil {
			return err
		}
		return g.write(m)
	}
	if l, err := g.leading(a); err == nil && m.Replica.View().Term < l.Replica.View().Term {
		return g.heartbeat(m)
	}
	return nil
}

// takeCommitBy performs the TLA+ action CommitBy: it commits op a.N by delivering to the leader the
// acknowledgements of the replicas a.By. As Raft requires, an op of an earlier term commits only
// together with the first op of the leader's own term.
func takeCommitBy(g *group, a *groupAct) error {
	l, err := g.leading(a)
	if err != nil {
		return err
	}
	n := a.N
	by := max(n, g.agreed.floor)
	for _, id := range slices.Sorted(slices.Values(g.ids(a.By))) {
		if id == l.ID || l.Replica.View().Committed >= g.implOp(n) {
			continue
		}
		m := g.members[id]
		// A follower that has rebooted since it acknowledged the op must acknowledge it again.
		if g.agreed.acks[id].op < g.raftIndex(by) && m.Replica != nil && m.Replica.View().Last >= g.implOp(by) {
			if err := g.replicateOne(a, id, by); err != nil {
				return err
			}
		}
		said := g.agreed.acks[id]
		if said.op < g.raftIndex(by) {
			said = g.agreed.late[id]
		}
		if said.op < g.raftIndex(by) {
			return &notTaken{a.Action}
		}
		yes := &raftpb.Message{Type: raftpb.MsgAppResp.Enum(), From: new(said.member), To: new(l.Replica.View().Member), Term: new(l.Replica.View().Term), Index: new(g.raftIndex(by))}
		if err := g.step(l, replica.Input{Message: &replica.Message{From: id, To: l.ID, Incarnation: g.incarnation, Raft: yes}}); err != nil {
			return err
		}
	}
	if err := g.write(l); err != nil {
		return err
	}
	g.Queue = nil
	if l.Replica.View().Committed < g.implOp(n) {
		return &notTaken{a.Action}
	}
	return nil
}

// applyCommitted applies all ops that the replica knows to be committed.
func (m *member) applyCommitted() error {
	for {
		v := m.Replica.View()
		if v.Facts.Applied >= v.Committed || v.Syncing { // it receives no committed ops before the fsync
			return nil
		}
		if err := m.g.step(m, replica.Input{Work: true, Job: replica.ApplyOne}); err != nil {
			return err
		}
		if m.Replica.View().Facts.Applied == v.Facts.Applied {
			return &notTaken{observe.Materialize}
		}
	}
}

func takeLosePower(g *group, a *groupAct) error {
	m, ran := g.of(a), g.of(a).Replica != nil
	if err := m.losePower(a.N); err != nil {
		return err
	}
	g.report(m, ran, observe.PowerLoss)
	g.agreed.markLate(m.ID)
	if !ran {
		return nil
	}
	return m.reboot()
}

func takeReplaceDisk(g *group, a *groupAct) error {
	m, ran := g.of(a), g.of(a).Replica != nil
	g.report(m, ran, m.crash(host.PowerLoss(nil)))
	g.agreed.markLate(m.ID)
	if err := m.replaceDisk(); err != nil || !ran {
		return err
	}
	return m.reboot()
}

func takeStop(g *group, a *groupAct) error {
	m, ran := g.of(a), g.of(a).Replica != nil
	g.report(m, ran, m.crash(host.ProcessCrash()))
	return nil
}

func takeReturn(g *group, a *groupAct) error { return g.of(a).reboot() }

// takeAdmission performs the TLA+ action Rejoin: it delivers all messages between the replicas until the
// rejoining replica is a Raft voter again. The action does not change the leader, so no election is held.
func takeAdmission(g *group, a *groupAct) error {
	l, err := g.leading(a)
	if err != nil {
		return err
	}
	m, from := g.of(a), l.Replica.View().Last
	const most = 500 // ticks; longer than an admission takes
	for range most {
		for _, x := range []*member{l, m} {
			if err := g.step(x, replica.Input{Tick: true}); err != nil {
				return err
			}
		}
		if err := g.deliverAll(); err != nil {
			return err
		}
		last := l.Replica.View().Last
		if m.Replica.View().Joining || slices.ContainsFunc(g.members[1:], func(x *member) bool { return x.Replica != nil && x.Replica.View().Committed < last }) {
			continue
		}
		for n := from + 1; n <= last; n++ {
			g.agreed.admitted = append(g.agreed.admitted, n)
		}
		m.apart = false
		return nil
	}
	return &notTaken{a.Action}
}

// deliverAll delivers all messages and applies all committed ops until the group is idle.
func (g *group) deliverAll() error {
	for {
		for _, m := range g.members[1:] {
			if m.Replica == nil {
				continue
			}
			if err := g.runConsensus(m); err != nil {
				return err
			}
			if err := m.applyCommitted(); err != nil {
				return err
			}
		}
		list := append(g.Queue, g.aside...)
		if len(list) == 0 {
			return nil
		}
		g.Queue, g.aside = nil, nil
		for _, x := range list {
			if err := g.Deliver(&x); err != nil {
				return err
			}
		}
	}
}

func takeElect(g *group, a *groupAct) error {
	voters := slices.DeleteFunc(slices.Sorted(slices.Values(g.ids(a.By))), func(id int) bool { return id == a.Replica })
	if slices.Contains(voters, g.lead) || slices.ContainsFunc(voters, func(id int) bool { return g.members[id].Replica == nil }) {
		return &notTaken{a.Action}
	}
	if err := g.electBy(a.Replica, voters); err != nil {
		return err
	}
	v := g.members[g.lead].Replica.View()
	g.agreed.resetAcks(len(g.members))
	g.agreed.term++
	g.agreed.terms[v.Term] = g.agreed.term
	g.agreed.floor = g.specOp(v.Last) + 1
	return nil
}
