package replay

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/consensus"
	"purgelab/impl/defect"
	"purgelab/impl/host"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// A group makes several real replicas perform the actions of a TLA+ behaviour. It delays, truncates
// and drops their Raft messages, to control exactly which entries each follower has and which
// acknowledgements the leader sees.
type group struct {
	*host.Group[*replica.Replica] // its Queue holds the Raft messages
	cluster                       *host.Cluster[*replica.Replica]

	design    replica.Design
	variants  replica.Variants
	policy    replica.Policy
	defects   defect.Set
	members   []*member         // by ID, from 1
	aside     []replica.Message // messages other than Raft's
	draining  bool              // all messages go to Queue
	answers   []replica.Answer
	lead      int        // the leader, or 0
	has       []uint64   // by ID: the highest index acknowledged to the current leader
	watch     Watch      // may be nil
	transfers *transfers // nil if the behaviour has no snapshot transfers

	incarnation op.Incarnation
	begun       []int         // the specification's ops that started later incarnations
	basis       op.Number     // the last op of earlier incarnations, or 1
	change      change        // the last membership change that was proposed
	most        []op.Position // by incarnation: the last position that its successor may claim to share
	claimed     *Difference   // set if a new incarnation claimed a position beyond that limit
	agreed      *agreedLog    // nil unless the behaviour is of AgreedLog
}

// A member is one replica of a group.
type member struct {
	*host.Node[*replica.Replica]
	g     *group
	seen  []observe.Event
	pull  fetch
	saved op.Number // the last applied op in its latest checkpoint

	base   *replica.Base   // the base of its incarnation; nil in the first
	missed *replica.Config // its configuration in an incarnation that ended while it was down, or nil

	dataDir string // its current data directory
	apart   bool   // it has not been readmitted, so it receives no ops
}

// base is the number of ops that the implementation commits before the specification's first op. They
// are the op that creates the partition, the first leader's empty op, and the registration of the
// client session.
const base = 3

const heartbeatTicks = 1

const journalBytes = 1 << 16 // larger than any journal of a behaviour

// newGroup returns a group of n replicas, in which the first replica is the leader. The flag
// "moving" enables snapshot transfers.
func newGroup(n int, design replica.Design, variants replica.Variants, policy replica.Policy, defects defect.Set, moving bool) (*group, error) {
	g := &group{design: design, variants: variants, policy: policy, defects: defects}
	if moving {
		g.transfers = newTransfers()
	}
	if err := g.begin(n); err != nil {
		return nil, fmt.Errorf("replay: %w", err)
	}
	return g, nil
}

// begin boots n replicas, elects the first as leader and registers the client's session.
func (g *group) begin(n int) error {
	g.members, g.incarnation, g.basis = make([]*member, n+1), 1, 1
	g.cluster = host.NewCluster(n, "replay.mkdir", replica.Open)
	g.Group = g.cluster.AddGroup(0, host.Driver{
		Config: func(id int) replica.Config { return g.members[id].config() },
		Step:   func(id int, in replica.Input) error { return g.step(g.members[id], in) },
	})
	var err error
	if g.cluster.Plane, err = host.NewPlane(n, 1, heartbeatTicks, g.defects, func(id int) *rand.Rand { return electionTimer(id, 0) }); err != nil {
		return err
	}
	for _, id := range host.Members(n) {
		g.members[id] = &member{Node: g.Nodes[id], g: g}
		if g.transfers != nil {
			g.members[id].Faults = g.transfers.faults
		}
	}
	for _, m := range g.members[1:] {
		if err := m.boot(); err != nil {
			return err
		}
	}
	if err := g.elect(1); err != nil {
		return err
	}
	if err := g.ask(registerToken, &op.Request{Kind: op.Register}); err != nil {
		return err
	}
	if err := g.commit(0); err != nil {
		return err
	}
	for id := 1; id <= n; id++ {
		if err := g.announceCommit(id, 0); err != nil {
			return err
		}
		if err := g.members[id].applyTo(0); err != nil {
			return err
		}
	}
	return nil
}

// Observe implements observe.Sink. It records the replica's event, and uses it to track the replica's
// snapshot download, checkpoint and incarnation. It then forwards the event to the test's observer,
// if there is one.
func (m *member) Observe(e observe.Event) {
	m.seen = append(m.seen, e)
	m.trackFetch(e)
	m.trackCheckpoint(e)
	if e.Action == observe.NewIncarnation {
		m.g.checkAgreement(&e)
	}
	if m.g.watch != nil {
		m.g.watch.Observe(e)
	}
}

func (m *member) config() replica.Config {
	cfg := m.Machine.Config(0, m.g.incarnation, replica.Config{
		Members: host.Members(len(m.g.members) - 1), Design: m.g.design, Variants: m.g.variants, Policy: m.g.policy, Base: m.base,
		HeartbeatTicks: heartbeatTicks, CheckpointOps: 1 << 20, Sessions: 1, JournalBytes: journalBytes, NoIdleSync: true,
		Rand: electionTimer(m.ID, uint64(m.Boots)), Sink: m, Defects: m.g.defects,
	})
	if m.g.transfers != nil {
		m.g.transfers.configure(&cfg)
	}
	return cfg
}

// electionTimer returns a random source that fixes every election timeout at slightly above the
// minimum. A follower votes for a new candidate only after the minimum timeout. A test can thus
// advance a follower's clock until it is willing to vote, without making it start its own election.
func electionTimer(id int, boot uint64) *rand.Rand {
	return host.FixedTimer(0x155, uint64(id)<<8|boot&0xff)
}

// crash simulates failure f on the replica's host. It returns the action under which a trace records
// that failure, such as ProcessCrash or PowerLoss.
func (m *member) crash(f host.Failure) observe.Action {
	if m.g.lead == m.ID {
		m.g.lead = 0
	}
	return m.g.cluster.Crash(m.ID, f)
}

// open boots the replica in the group's current incarnation. A new incarnation continues from one
// replica's old log; open does not wait until this replica has copied that log.
func (m *member) open() error {
	if m.missed != nil {
		if err := m.reportsLate(); err != nil {
			return err
		}
	}
	m.pull.interrupted()
	if err := m.Boot(m.g.incarnation); err != nil {
		return &stopped{m.ID, err}
	}
	if m.g.watch != nil {
		m.g.watch.Booted(m.ID, m.Replica)
	}
	return nil
}

func (m *member) boot() error {
	err := m.open()
	if err == nil {
		err = m.g.copyBases()
	}
	if err == nil {
		m.dataDir = m.Replica.View().Home
		err = m.g.runConsensus(m)
	}
	if err == nil && m.Replica.View().Committed >= base {
		err = m.applyTo(0)
	}
	return err
}

// step gives one input to a replica. It queues the replica's outgoing messages instead of delivering
// them, so that replay decides which arrive and when.
func (g *group) step(m *member, in replica.Input) error {
	out, err := m.Step(in)
	g.answers = append(g.answers, out.Answers...)
	if g.watch != nil {
		g.watch.Stepped(m.ID, m.Replica, out.Answers)
	}
	if err != nil {
		err = &stopped{m.ID, err}
	}
	for _, x := range out.Messages {
		switch {
		case x.Raft != nil:
			g.Queue = append(g.Queue, x)
			g.agreed.acknowledged(g, &x)
		case x.Transfer != nil && g.transfers != nil:
			if c := x.Transfer.Chunk; c != nil && g.watch != nil {
				g.watch.Served(m.ID, c.Data)
			}
			g.transfers.sent(m, x)
			if g.transfers.freely {
				g.Queue = append(g.Queue, x)
			}
		case g.draining:
			g.Queue = append(g.Queue, x)
		default:
			g.aside = append(g.aside, x)
		}
	}
	return err
}

// runConsensus does all pending consensus work of a replica.
func (g *group) runConsensus(m *member) error {
	for m.Replica.View().Agreeing {
		if err := g.step(m, replica.Input{Work: true, Job: replica.Agree}); err != nil {
			return err
		}
	}
	return nil
}

// pass empties the queue of Raft messages. It delivers a message only if it goes between the given
// sender and receiver, and wanted(message) is true. It drops all others.
func (g *group) pass(from, to int, wanted func(*raftpb.Message) bool) error {
	list := g.Queue
	g.Queue = nil
	for _, x := range list {
		if x.From != from || x.To != to || !wanted(x.Raft) {
			continue
		}
		m := g.members[to]
		if err := g.step(m, replica.Input{Message: &x}); err != nil {
			return err
		}
		if err := g.write(m); err != nil {
			return err
		}
	}
	return nil
}

// rounds limits the rounds of messages that replay exchanges to perform one action. The longest
// exchange is the one that waits for a snapshot offer to time out.
const rounds = 150

// replicate makes the leader send one follower exactly the ops up to n. The parameter "heard" is the
// highest op that this may commit: the index in each of the follower's acknowledgements is capped at
// that op before the leader sees it.
func (g *group) replicate(to, n, heard int) error {
	if g.lead == 0 {
		return &notTaken{observe.BecomeLeader}
	}
	if g.members[to].Replica == nil {
		return errDown
	}
	upTo, hears := g.raftIndex(n), g.raftIndex(heard)
	for range rounds {
		if err := g.step(g.members[g.lead], replica.Input{Tick: true}); err != nil {
			return err
		}
		if err := g.runConsensus(g.members[g.lead]); err != nil {
			return err
		}
		for range 3 { // a heartbeat, the append that it triggers, and a retry
			err := g.pass(g.lead, to, func(m *raftpb.Message) bool { return cut(m, upTo) })
			if err != nil {
				return err
			}
			err = g.pass(to, g.lead, func(m *raftpb.Message) bool {
				if _, ok := host.Acknowledges(m); ok {
					g.has[to] = max(g.has[to], m.GetIndex())
					m.Index = new(min(m.GetIndex(), hears))
				}
				return true
			})
			if err != nil {
				return err
			}
		}
		if g.has[to] >= upTo && g.members[to].Replica.View().Committed >= min(g.implOp(heard), g.members[g.lead].Replica.View().Committed) {
			return nil
		}
	}
	return &notTaken{observe.Action(fmt.Sprintf("replication (op %d to replica %d)", n, to))}
}

// cut removes the entries above index n from a Raft message, and reports whether to deliver the
// message. Heartbeats, appends and snapshot messages are delivered even if they carry no entries,
// because the reply tells the leader where to resume.
func cut(m *raftpb.Message, n uint64) bool {
	for i, e := range m.Entries {
		if e.GetIndex() > n {
			m.Entries = m.Entries[:i]
			break
		}
	}
	return m.GetType() == raftpb.MsgApp || m.GetType() == raftpb.MsgHeartbeat || m.GetType() == raftpb.MsgSnap
}

// followers returns the running members other than the leader, voters first.
func (g *group) followers() []int {
	var voters, others []int
	for _, m := range g.members[1:] {
		switch {
		case m.Replica == nil || m.ID == g.lead || m.apart:
		case m.Replica.View().Joining:
			others = append(others, m.ID)
		default:
			voters = append(voters, m.ID)
		}
	}
	return append(voters, others...)
}

// commit commits op n by replicating it to all running followers, except those whose IDs are in the
// list "without".
func (g *group) commit(n int, without ...int) error {
	if err := g.runConsensus(g.members[g.lead]); err != nil {
		return err
	}
	for _, id := range g.followers() {
		if slices.Contains(without, id) {
			continue
		}
		// Send one op at a time, so that a power loss can keep any prefix.
		for k := g.reached(g.members[id].Replica.View().Last) + 1; k < n; k++ {
			if err := g.replicate(id, k, k); err != nil {
				return err
			}
		}
		if err := g.replicate(id, n, n); err != nil {
			return err
		}
	}
	return g.catchUpLearner(n)
}

// announceCommit informs a replica that op n is committed.
func (g *group) announceCommit(id, n int) error {
	if id == g.lead || g.members[id].Replica.View().Committed >= g.implOp(n) {
		return nil
	}
	return g.replicate(id, n, n)
}

// elect makes a replica the leader. The old leader learns of it only afterwards.
func (g *group) elect(id int) error {
	return g.electBy(id, slices.DeleteFunc(g.followers(), func(x int) bool { return x == id }))
}

// electBy makes replica id the leader, with the votes of the given voters.
func (g *group) electBy(id int, voters []int) error {
	was := g.lead
	m := g.members[id]
	g.Queue = nil
	for tick := range 4 * host.ElectionTicks {
		for _, x := range append([]int{id}, voters...) {
			if x != id && tick >= host.ElectionTicks {
				continue
			}
			if err := g.step(g.members[x], replica.Input{Tick: true}); err != nil {
				return err
			}
		}
		for {
			if m.Replica.View().Role == consensus.Leader {
				g.lead, g.has = id, make([]uint64, len(g.members))
				return g.stepDown(was)
			}
			if m.Replica.View().Agreeing {
				if err := g.step(m, replica.Input{Work: true, Job: replica.Agree}); err != nil {
					return err
				}
				continue
			}
			if len(g.Queue) == 0 {
				break
			}
			if err := g.ballot(id, voters); err != nil {
				return err
			}
		}
	}
	g.lead = was
	return &notTaken{observe.BecomeLeader}
}

// stepDown informs the previous leader of the new one.
func (g *group) stepDown(was int) error {
	if was == 0 || was == g.lead {
		return nil
	}
	err := g.heartbeat(g.members[was])
	g.Queue = nil
	return err
}

// ballot delivers the queued messages between a candidate and its voters.
func (g *group) ballot(id int, voters []int) error {
	list := g.Queue
	g.Queue = nil
	for _, x := range list {
		if x.From != id && x.To != id || x.To != id && !slices.Contains(voters, x.To) || g.members[id].Replica.View().Role == consensus.Leader {
			continue
		}
		if err := g.step(g.members[x.To], replica.Input{Message: &x}); err != nil {
			return err
		}
		if x.To != id {
			if err := g.runConsensus(g.members[x.To]); err != nil {
				return err
			}
		}
	}
	return nil
}

// applyTo makes the replica apply the ops up to n. It does not run the disk steps of a purge, which
// are separate background work.
func (m *member) applyTo(n int) error {
	for m.Replica.View().Facts.Applied < m.g.implOp(n) {
		was := m.Replica.View().Facts.Applied
		if err := m.g.step(m, replica.Input{Work: true, Job: replica.ApplyOne}); err != nil {
			return err
		}
		if m.Replica.View().Facts.Applied == was {
			return &notTaken{observe.Materialize}
		}
	}
	return nil
}

// emitted reports whether the replica has recorded a trace event for TLA+ action a. If n is not 0,
// the event must be for op n. Each call clears the recorded events.
func (m *member) emitted(a observe.Action, n int) bool {
	defer func() { m.seen = m.seen[:0] }()
	return slices.ContainsFunc(m.seen, func(e observe.Event) bool { return e.Action == a && (n == 0 || e.Op == m.g.implOp(n)) })
}

// of returns the member that performs an action.
func (g *group) of(a *groupAct) *member { return g.members[a.Replica] }
