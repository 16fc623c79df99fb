package replay

import (
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/host"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/storage/journal"
	"purgelab/impl/transfer"
	"purgelab/impl/vfs/faultfs"
)

// This file performs the snapshot transfer actions of a group. A transfer message is
// delivered only when an action requires it.

func takeOfferTransfer(g *group, a *groupAct) error {
	m := g.of(a)
	if m.saved != m.Replica.View().Facts.Applied {
		if err := g.until(m, replica.Save, observe.Checkpoint); err != nil {
			return err
		}
	}
	for id := 1; id < len(g.members); id++ {
		if id == m.ID {
			continue
		}
		m.seen = m.seen[:0]
		if err := g.deliverTransfer(&replica.Message{From: id, To: m.ID, Incarnation: g.incarnation, Member: uint64(id), Transfer: &transfer.Message{Request: &transfer.Request{}}}); err != nil {
			return err
		}
		if !m.emitted(a.Action, a.N) {
			return &notTaken{a.Action}
		}
	}
	return nil
}

func takeGroupCompact(g *group, a *groupAct) error {
	m := g.members[g.lead]
	if err := g.step(m, replica.Input{Tick: true}); err != nil {
		return err
	}
	for range g.stepLimit() {
		if err := g.step(m, replica.Input{Work: true, Job: replica.Trim}); err != nil {
			return err
		}
	}
	dataDir := m.dir()
	if h := m.Replica.View().Home; h != "." {
		dataDir += "/" + h
	}
	above, err := journal.Begins(m.Disk.FS(), dataDir+"/journal", m.identity())
	if err != nil {
		return err
	}
	// The active file may still hold op n.
	if n := g.implOp(a.N); above != n && above != n-1 {
		return &notTaken{a.Action}
	}
	return nil
}

func takeGroupManifest(g *group, a *groupAct) error {
	return g.expect(g.of(a), a.Action, func() error { return g.offer(g.of(a)) })
}

func takeGroupRefuse(g *group, a *groupAct) error {
	from := g.ids(a.S)
	if len(from) == 0 {
		return takeGroupManifest(g, a)
	}
	m, x := g.of(a), g.transfers.offers[a.Replica]
	if x == nil || x.From != from[0] || x.Incarnation == g.incarnation {
		return &notTaken{a.Action}
	}
	return g.expect(m, a.Action, func() error { return g.deliverTransfer(x) })
}

func takeGroupChunk(g *group, a *groupAct) error {
	m := g.of(a)
	if err := g.resume(m); err != nil {
		return err
	}
	for {
		is, err := m.staged()
		if err != nil || is.Batches >= a.Batches {
			return err
		}
		if err := g.chunk(m); err != nil {
			return err
		}
	}
}

// chunk transfers one chunk of a snapshot to a member.
func (g *group) chunk(m *member) error {
	return g.exchange(m, func(t *transfer.Message) bool { return t.Chunk != nil })
}

func takeGroupInstall(g *group, a *groupAct) error {
	m := g.of(a)
	if m.pull.from == 0 {
		if err := g.resume(m); err != nil {
			return err
		}
	}
	if err := g.until(m, replica.Install, a.Action); err != nil {
		return err
	}
	if x := m.pull.done; x != nil && g.members[x.To].Replica != nil {
		return g.deliverTransfer(x)
	}
	return nil
}

func takeGroupDropTransfer(g *group, a *groupAct) error {
	m, drop := g.of(a), g.failNextSnapshotWrite
	if m.pull.dataDir == "" {
		return nil // the transfer belonged to an earlier incarnation
	}
	is, err := m.staged()
	if err != nil {
		return err
	}
	if g.reached(m.Replica.View().Facts.Applied) >= is.N {
		drop = g.dropOvertaken
	}
	if err := drop(m); err != nil {
		return err
	}
	return g.until(m, replica.Clear, observe.ReclaimOld)
}

// dropOvertaken makes replica m abandon a snapshot download that it no longer needs, because its own
// log has reached the snapshot's last op. A replica checks this only just before the install, or when
// a request for more data times out. dropOvertaken runs m until one of those happens.
func (g *group) dropOvertaken(m *member) error {
	if m.pull.from != 0 && m.pull.asked == nil {
		return g.until(m, replica.Install, observe.DropTransfer)
	}
	const most = 240 // ticks; longer than the request timeout
	for tick := range most {
		waits := m.pull.from != 0
		if tick%(host.ElectionTicks/2) == 0 {
			if err := g.heartbeat(m); err != nil {
				return err
			}
		}
		if err := g.step(m, replica.Input{Tick: true}); err != nil || !waits {
			return err
		}
	}
	return &notTaken{observe.DropTransfer}
}

// failNextSnapshotWrite makes the replica's next snapshot write fail.
func (g *group) failNextSnapshotWrite(m *member) error {
	for _, call := range stagingCalls {
		rule, err := faultfs.Parse("fail-before times=0 " + call)
		if err != nil {
			return err
		}
		g.transfers.faults.Add(rule)
	}
	defer g.transfers.faults.Clear()
	if m.pull.from != g.lead {
		if err := g.offer(m); err != nil {
			return err
		}
	}
	for m.pull.asked != nil { // a withdrawn offer causes a request for the current one
		if err := g.exchange(m, func(*transfer.Message) bool { return true }); err != nil {
			return err
		}
	}
	if m.pull.from == 0 {
		return nil
	}
	return g.until(m, replica.Install, observe.DropTransfer)
}

// takeDropOffer ticks the leader until its snapshot offer expires. A former leader has already
// dropped the offer.
func takeDropOffer(g *group, a *groupAct) error {
	m := g.of(a)
	if a.Replica != g.lead {
		return nil
	}
	const most = 500 // ticks; longer than an offer lasts
	for tick := range most {
		if m.Replica.View().Offers == 0 {
			return nil
		}
		if err := g.step(m, replica.Input{Tick: true}); err != nil {
			return err
		}
		if err := g.runConsensus(m); err != nil {
			return err
		}
		others := g.followers()
		if len(others) == 0 {
			continue
		}
		to := others[tick%len(others)]
		if err := g.pass(g.lead, to, func(x *raftpb.Message) bool { return x.GetType() == raftpb.MsgHeartbeat }); err != nil {
			return err
		}
		if err := g.pass(to, g.lead, func(*raftpb.Message) bool { return true }); err != nil {
			return err
		}
	}
	return &notTaken{a.Action}
}

// deliverTransfer delivers a snapshot transfer message to the replica that it is addressed to.
func (g *group) deliverTransfer(x *replica.Message) error {
	return g.step(g.members[x.To], replica.Input{Message: x})
}

// fromLeader delivers a Raft message in the leader's name.
func (g *group) fromLeader(to int, m *raftpb.Message) error {
	v := g.members[g.lead].Replica.View()
	m.From, m.To, m.Term = new(v.Member), new(g.members[to].Replica.View().Member), new(v.Term)
	err := g.step(g.members[to], replica.Input{Message: &replica.Message{From: g.lead, To: to, Incarnation: g.incarnation, Raft: m}})
	if err != nil {
		return err
	}
	return g.runConsensus(g.members[to])
}

// heartbeat delivers a Raft heartbeat to replica m in the leader's name, so that m learns the current
// leader and term.
func (g *group) heartbeat(m *member) error {
	if g.lead == 0 {
		return &notTaken{observe.BecomeLeader}
	}
	return g.fromLeader(m.ID, &raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), Commit: new(uint64(0))})
}

// offer starts a snapshot transfer to replica m, in three messages. A Raft MsgSnap tells m that it
// needs a snapshot. m then asks the leader for one. The leader replies with an offer, which describes
// the snapshot that m can download.
func (g *group) offer(m *member) error {
	if err := g.heartbeat(m); err != nil {
		return err
	}
	// Announce an op beyond the member's log, so that only the manifest can reveal a stale
	// snapshot.
	all := []uint64{}
	for _, x := range g.members[1:] {
		all = append(all, uint64(x.ID))
	}
	above := m.Replica.View().Last + g.members[g.lead].Replica.View().Last
	snapshot := &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: new(uint64(above)), Term: new(m.Replica.View().Term), ConfState: &raftpb.ConfState{Voters: all}}}
	if err := g.fromLeader(m.ID, &raftpb.Message{Type: raftpb.MsgSnap.Enum(), Snapshot: snapshot}); err != nil {
		return err
	}
	return g.exchange(m, func(t *transfer.Message) bool { return t.Offer != nil })
}

// exchange delivers a member's pending snapshot request to the leader. It delivers the leader's
// response only if wanted returns true for it.
func (g *group) exchange(m *member, wanted func(*transfer.Message) bool) error {
	x := m.pull.asked
	if x == nil || x.To != g.lead {
		return &notTaken{snapshotRequest}
	}
	m.pull.asked, g.transfers.reply = nil, nil
	if err := g.deliverTransfer(x); err != nil {
		return err
	}
	if g.transfers.reply == nil {
		if err := g.step(g.members[g.lead], replica.Input{Work: true, Job: replica.Give}); err != nil {
			return err
		}
	}
	if y := g.transfers.reply; y != nil && y.To == m.ID && wanted(y.Transfer) {
		return g.deliverTransfer(y)
	}
	return &notTaken{snapshotResponse}
}

// resume makes replica m start or continue its snapshot download, by having the leader announce the
// snapshot again. It does nothing if m is already downloading from the leader.
func (g *group) resume(m *member) error {
	if m.pull.from == g.lead {
		return nil
	}
	return g.expect(m, observe.StageManifest, func() error { return g.offer(m) })
}

// expect runs the callback, and returns an error unless replica m emits a trace event for the given
// TLA+ action meanwhile.
func (g *group) expect(m *member, action observe.Action, take func() error) error {
	m.seen = m.seen[:0]
	if err := take(); err != nil {
		return err
	}
	if !m.emitted(action, 0) {
		return &notTaken{action}
	}
	return nil
}

// until runs replica m's background task j, such as a snapshot install, step by step until m emits a
// trace event for the given TLA+ action. It returns an error if that takes too many steps.
func (g *group) until(m *member, j replica.Job, action observe.Action) error {
	m.seen = m.seen[:0]
	for range g.stepLimit() {
		if err := g.step(m, replica.Input{Work: true, Job: j}); err != nil {
			return err
		}
		if m.emitted(action, 0) {
			return nil
		}
	}
	return &notTaken{action}
}
