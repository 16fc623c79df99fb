package sim

import (
	"fmt"

	"purgelab/impl/consensus"
	"purgelab/impl/host"
	"purgelab/impl/meta"
	"purgelab/model/op"
)

// Each machine runs a replica of the metadata plane in the directory meta. A client gets
// the intent of a purge from the plane's leader, and then sends the purge to the
// partition.

const (
	metaDir = "meta"
	// topic is the topic of the initial partitions.
	topic meta.Topic = 0
	// gapEvery makes the plane skip one generation in eight.
	gapEvery = 8
)

// metaSlot is the replica of the metadata plane on a machine.
type metaSlot struct {
	plane   *meta.Machine // nil while it is down
	working bool
	boots   int
	damaged error // the corruption that stopped it
	joining bool  // it lost writes and is not a voter again yet
}

// metaRequest is a command in flight to the metadata plane, and metaReply its reply.
type metaRequest struct {
	token uint64
	req   *meta.Request
}

type metaReply struct {
	token  uint64
	reply  meta.Reply
	leader int
}

// metaConfig returns the configuration of a machine's metadata replica.
func (c *Cluster) metaConfig(m *machine) meta.Config {
	cfg := meta.Config{
		ID: m.ID, Members: host.Members(c.o.Replicas), Cluster: host.ClusterID, FS: m.FS(), Dir: metaDir, Damaged: m.meta.damaged,
		Sessions: c.o.PlaneSessions, GapEvery: gapEvery, JournalBytes: c.o.JournalBytes,
		HeartbeatTicks: c.o.PlaneHeartbeat, ElectionTicks: 4 * c.o.PlaneHeartbeat,
		Rand: Split(c.o.Seed, fmt.Sprintf("meta-%d-%d", m.ID, m.meta.boots)), Defects: c.o.Defects,
	}
	if c.o.Topics {
		cfg.InitialName = topicName
	}
	if c.o.PlaneAudit != nil {
		cfg.Executed = func(n op.Number, r *meta.Request, reply meta.Reply, s *meta.State) {
			c.planeExecuted(m.ID, n, r, reply, s)
		}
	}
	for p := 0; p < c.o.Partitions; p++ {
		cfg.Initial = append(cfg.Initial, meta.Placement{Topic: topic, Partition: op.Partition(p)})
	}
	return cfg
}

// bootMeta opens the metadata replica and reports whether the machine is still up.
func (c *Cluster) bootMeta(m *machine) bool {
	s := &m.meta
	s.boots++
	member, err := openMeta(c.metaConfig(m))
	s.damaged = nil
	if err != nil {
		c.stopped(m, metaSlotNumber, err)
		return m.up
	}
	s.plane = member
	c.openedMeta(m)
	return true
}

func openMeta(cfg meta.Config) (m *meta.Machine, err error) {
	defer host.Recover(&err)
	return meta.Open(cfg)
}

// stepMeta gives one input to the metadata replica of a machine and schedules its outputs.
func (c *Cluster) stepMeta(id int, in meta.Input) {
	m := &c.machines[id]
	s := &m.meta
	if s.plane == nil {
		return
	}
	c.Steps++
	if c.o.PlaneAudit != nil {
		c.o.PlaneAudit.PlaneInput(id, in.Call, s.plane)
	}
	out, err := stepMetaSafely(s.plane, in)
	if err = m.stepError(err); err != nil {
		c.stopped(m, metaSlotNumber, err)
		return
	}
	if c.o.PlaneAudit != nil {
		c.o.PlaneAudit.PlaneOutput(c.now/Millisecond, id, out.Answers, out.Changed)
		c.probePlane(m, &out)
	}
	if c.o.PlaneCommands > 0 {
		c.greetLeader(m)
	}
	for _, x := range out.Messages {
		first, second := c.net.route(x.From, x.To, true, &c.Effects)
		if first != lostInTransit {
			c.schedule(first, event{kind: evMetaMessage, slot: c.metaMessages.put(x)})
		}
		if second != lostInTransit {
			c.schedule(second, event{kind: evMetaMessage, slot: c.metaMessages.put(x)})
		}
	}
	for i := range out.Answers {
		a := &out.Answers[i]
		if a.Token&noClient != 0 {
			c.adminAnswered(&a.Reply)
			continue
		}
		a.Reply.Results = c.byIndex(a.Reply.Results)
		if a.Reply.Code == op.OK && len(a.Reply.Results) > 1 {
			c.topics = append(c.topics, a.Reply.Results)
		}
		if c.o.Watch != nil && !c.o.Topics {
			c.o.Watch.Planned(c.now/Millisecond, a.Token, &a.Reply, s.plane.State())
		}
		if d, _ := c.net.route(id, 0, false, &c.Effects); d != lostInTransit {
			c.schedule(d, event{kind: evMetaReply, who: uint16(a.Token % uint64(c.o.Clients)), slot: c.grants.put(metaReply{a.Token, a.Reply, a.Leader})})
		}
	}
	if out.Work && !s.working {
		s.working = true
		c.schedule(c.diskDelay(true), event{kind: evMetaWork, who: uint16(id), epoch: m.epoch})
	}
	if c.joinedMeta(m) || out.Changed {
		c.followPlane(m)
	}
}

func stepMetaSafely(m *meta.Machine, in meta.Input) (out meta.Output, err error) {
	defer host.Recover(&err)
	return m.Step(in)
}

func (c *Cluster) metaWork(id int, epoch uint32) {
	m := &c.machines[id]
	if !m.up || m.epoch != epoch {
		return
	}
	m.meta.working = false
	c.stepMeta(id, meta.Input{Work: true})
}

func (c *Cluster) deliverMeta(slot int32) {
	x := c.metaMessages.take(slot)
	if !c.machines[x.To].up {
		c.Effects.ToDead++
		return
	}
	c.stepMeta(x.To, meta.Input{Message: &x})
}

// sendCommand sends or resends a client's command to the metadata plane. A client without a session
// there registers first.
func (c *Cluster) sendCommand(cl *client) {
	if cl.metaSession == 0 {
		// A registration is not idempotent. If an earlier one took effect, its session
		// stays unused.
		c.newToken(cl)
		cl.asked = &meta.Request{Kind: meta.Register}
	} else if cl.asked == nil {
		c.newToken(cl)
		cl.metaSequence++
		r := cl.call.Request
		cl.asked = &meta.Request{
			Kind: meta.PurgePartition, Topic: c.topicOf(int(r.Partition)), Partition: c.planeID(int(r.Partition)), Incarnation: c.cachedIncarnation(cl, r.Partition),
			Session: cl.metaSession, Sequence: cl.metaSequence, Expected: r.Expected,
		}
		switch {
		case cl.siblings != nil:
			cl.asked.Kind, cl.asked.Incarnation = meta.PurgeTopic, 0
			for _, call := range append(cl.siblings, cl.call) {
				h := call.Request.Partition
				cl.asked.Believed = append(cl.asked.Believed, meta.Belief{Partition: c.planeID(int(h)), Incarnation: c.cachedIncarnation(cl, h)})
			}
		case cl.order.Renew != NoRenewal && c.o.Topics:
			cl.asked = c.topicCommand(cl)
		case cl.order.Renew != NoRenewal:
			cl.asked.Kind = cl.renewal()
			if cl.asked.Kind == meta.CreatePartition {
				cl.asked.Incarnation = 0
			}
		}
		for _, call := range append(cl.siblings, cl.call) {
			call.MetaSession, call.MetaSequence = cl.metaSession, cl.metaSequence
		}
	}
	if cl.metaLeader == 0 {
		cl.metaLeader = 1 + cl.rand.IntN(c.o.Replicas)
	}
	cl.state = asking
	cl.sent++
	numbered := cl.asked.Kind != meta.Register
	first, second := c.net.route(0, cl.metaLeader, numbered, &c.Effects)
	for _, d := range [2]int64{first, second} {
		if d == lostInTransit {
			continue
		}
		if numbered {
			cl.copies++
		}
		c.asking++
		c.schedule(d, event{kind: evMetaRequest, who: uint16(cl.metaLeader), slot: c.asks.put(metaRequest{cl.token, cl.asked})})
	}
	c.startTimer(cl)
}

// deliverCommand gives a command to a metadata replica.
func (c *Cluster) deliverCommand(to int, slot int32) {
	q := c.asks.take(slot)
	c.asking--
	if !c.machines[to].up {
		c.Effects.ToDead++
		return
	}
	c.stepMeta(to, meta.Input{Call: &meta.Call{Token: q.token, Request: q.req}})
}

// deliverMetaReply handles a reply of the metadata plane: the client continues or retries.
func (c *Cluster) deliverMetaReply(id int, slot int32) {
	g := c.grants.take(slot)
	cl := &c.clients[id]
	if g.token != cl.token || cl.asked == nil {
		return // the reply to an earlier command
	}
	if g.reply.Code.Retriable() {
		if cl.asked.Kind != meta.Register {
			cl.copies--
		}
		if cl.state != asking {
			return // the refusal of another copy was already handled
		}
		pause := retryPause
		if g.reply.Code == op.NotLeader {
			if c.otherMeta(cl, g.leader); g.leader == 0 {
				pause = electionPause
			}
		}
		cl.state = pausing
		c.schedule(pause+cl.rand.Int64N(pause), event{kind: evWake, who: uint16(id), epoch: cl.epoch})
		return
	}
	registered := cl.asked.Kind == meta.Register
	cl.asked = nil
	cl.epoch++ // cancels a pending pause
	if registered {
		cl.metaSession, cl.metaSequence = g.reply.Session, 0
		cl.sent = 0
		c.attempt(cl)
		return
	}
	if c.o.Topics && cl.order.Renew != NoRenewal && g.reply.Code != op.SessionExpired {
		c.topicRenewed(cl, g.reply.Code)
		return
	}
	if g.reply.Code != op.OK {
		// The session expired, possibly after an earlier copy was executed.
		cl.metaSession = 0
		if cl.order.Renew != NoRenewal {
			// A retry is safe: the command names the incarnation, or is the only recreation.
			c.attempt(cl)
			return
		}
		o := NoEffect
		if cl.sent > 1 || cl.copies > 1 {
			o = Unknown
		}
		c.finish(cl, cl.call, o, op.Reply{})
		return
	}
	if cl.order.Renew != NoRenewal {
		c.renewed(cl, g.reply.Results[0])
		return
	}
	for _, s := range cl.siblings {
		c.accept(cl, s, g.reply.Results)
	}
	siblings := cl.siblings
	cl.siblings = nil
	accepted := c.resultOf(g.reply.Results, cl.call.Request.Partition)
	switch {
	case accepted.Code != op.OK: // the partition does not exist
		if !c.learnIncarnation(cl, cl.call.Request.Partition, accepted.Incarnation) {
			c.moved(cl.call.Request.Partition, accepted.Incarnation)
		}
		c.finish(cl, cl.call, NoEffect, op.Reply{})
	case cl.order.Accepted || siblings != nil:
		cl.call.Request.Intent = accepted.Generation
		c.finish(cl, cl.call, Accepted, promise(accepted))
	default:
		cl.call.Request.Intent = accepted.Generation
		cl.sent, cl.copies = 0, 0
		c.attempt(cl)
	}
}

// invokeSiblings records that a client's purge of a whole topic also purges the topic's other
// partitions. The history needs one operation per partition. These operations are concurrent, and a
// process has only one operation in progress, so each gets a new process ID.
func (c *Cluster) invokeSiblings(cl *client) {
	cl.siblings = []*Call{}
	for _, p := range c.known() {
		if c.shards[p].partition == c.shards[cl.call.Request.Partition].partition {
			continue
		}
		s := &Call{
			Client: cl.id, Process: c.processes, Sibling: true, Asked: c.trace.committed[p],
			Request: &op.Request{Kind: op.Purge, Partition: op.Partition(p)},
		}
		c.processes++
		c.setIncarnation(cl, s.Request)
		cl.siblings = append(cl.siblings, s)
		c.script.Invoked(c.now, s)
	}
}

// accept completes a client's purge of one partition as soon as the metadata plane replies, without
// waiting for the partition to apply the purge. If the reply says that the purge request is
// committed, the history records it as accepted. Otherwise it records that it had no effect.
func (c *Cluster) accept(cl *client, call *Call, results []meta.Result) {
	r := c.resultOf(results, call.Request.Partition)
	if r.Code != op.OK {
		c.learnIncarnation(cl, call.Request.Partition, r.Incarnation)
		c.script.Returned(c.now, call, NoEffect, op.Reply{})
		return
	}
	call.Request.Intent = r.Generation
	c.script.Returned(c.now, call, Accepted, promise(r))
}

// promise predicts a partition's reply to a purge that is committed but may not be applied yet. r is the
// metadata plane's result for that purge. The reply names the generation that the purge starts.
func promise(r meta.Result) op.Reply {
	return op.Reply{Position: op.Position{Incarnation: r.Incarnation, Generation: r.Generation}}
}

// resultOf picks one partition's entry from the reply to a metadata command, which has an entry for each
// affected partition. It returns UnknownPartition if the partition was recreated in the meantime.
func (c *Cluster) resultOf(list []meta.Result, shard op.Partition) meta.Result {
	at := c.shards[shard]
	for _, r := range list {
		of := r.Incarnation == at.incarnation || c.lines[shard].First > 0 && c.lines[shard].First <= r.Incarnation && r.Incarnation < at.incarnation
		if r.Partition == at.partition && (r.Code != op.OK || of) {
			return r
		}
	}
	return meta.Result{Partition: at.partition, Code: op.UnknownPartition}
}

// otherMeta chooses the next metadata replica to ask: the hinted one, or a random other.
func (c *Cluster) otherMeta(cl *client, hint int) {
	switch {
	case hint != 0 && hint != cl.metaLeader:
		cl.metaLeader = hint
	case c.o.Replicas > 1:
		n := 1 + cl.rand.IntN(c.o.Replicas-1)
		if n >= cl.metaLeader {
			n++
		}
		cl.metaLeader = n
	}
}

// MetaLeader returns the machine that leads the metadata plane in the highest term, or 0.
func (c *Cluster) MetaLeader() int {
	leader, term := 0, uint64(0)
	for id := 1; id <= c.o.Replicas; id++ {
		if m := c.machines[id].meta.plane; m != nil {
			if v := m.View(); v.Role == consensus.Leader && v.Term > term {
				leader, term = id, v.Term
			}
		}
	}
	return leader
}

// Granted finds out what became of a purge request whose client stopped waiting for the reply. It
// returns the generation that the metadata plane assigned to the purge, or 0 if it assigned none.
// Call it at the end of a run, once the replicas have converged.
func (c *Cluster) Granted(call *Call) op.Generation {
	if c.o.Audit != nil { // the plane may have evicted the session
		return c.resultOf(c.outcomes[command{call.MetaSession, call.MetaSequence}], call.Request.Partition).Generation
	}
	leader := c.MetaLeader()
	if leader == 0 || call.MetaSession == 0 {
		return 0
	}
	reply, ok := c.machines[leader].meta.plane.State().Outcome(call.MetaSession, call.MetaSequence)
	if !ok {
		return 0
	}
	return c.resultOf(reply.Results, call.Request.Partition).Generation
}

// metaObstacle returns nil if all metadata replicas have caught up and no command is in flight.
func (c *Cluster) metaObstacle() *Obstacle {
	if c.asking > 0 {
		return planeObstacle("command-in-flight", 0, "a metadata plane command is still in flight")
	}
	leader := c.MetaLeader()
	if leader == 0 {
		return planeObstacle("plane-has-no-leader", 0, "the metadata plane has no leader")
	}
	lead := c.machines[leader].meta.plane.View()
	for id := 1; id <= c.o.Replicas; id++ {
		if c.machines[id].left {
			continue
		}
		if !c.machines[id].meta.trusted() {
			return planeObstacle("plane-not-rejoined", id, "replica %d of the metadata plane has not rejoined its group", id)
		}
		if v := c.machines[id].meta.plane.View(); v.Applied != v.Last || v.Last != lead.Last || v.Pending {
			return planeObstacle("plane-not-caught-up", id,
				"replica %d of the metadata plane has not caught up: applied op %d, last journaled op %d; leader %d has journaled op %d", id, v.Applied, v.Last, leader, lead.Last)
		}
	}
	return nil
}
