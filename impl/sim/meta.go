package sim

import (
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

// bootMetaConfig returns the configuration of a metadata replica that is booting.
func (c *Cluster) bootMetaConfig(m *machine) meta.Config {
	cfg := c.metaConfig(m)
	cfg.Executed = func(n op.Number, r *meta.Request, reply meta.Reply, s *meta.State) {
		c.planeExecuted(m.ID, n, r, reply, s)
	}
	return cfg
}

// bootMeta opens the metadata replica and reports whether the machine is still up.
func (c *Cluster) bootMeta(m *machine) bool {
	s := &m.meta
	s.boots++
	member, err := openMeta(c.bootMetaConfig(m))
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
		c.inspector.probePlane(m, &out)
	}
	if c.o.PlaneCommands > 0 {
		c.admin.greetLeader(m)
	}
	for _, x := range out.Messages {
		c.Links.sendMeta(x)
	}
	for i := range out.Answers {
		a := &out.Answers[i]
		if a.Token&noClient != 0 {
			c.admin.answered(&a.Reply)
			continue
		}
		a.Reply.Results = c.shards.byIndex(a.Reply.Results)
		if a.Reply.Code == op.OK && len(a.Reply.Results) > 1 {
			c.topics = append(c.topics, a.Reply.Results)
		}
		if c.o.Watch != nil && !c.o.Topics {
			c.o.Watch.Planned(c.now/Millisecond, a.Token, &a.Reply, s.plane.State())
		}
		c.Links.sendMetaReply(id, metaReply{a.Token, a.Reply, a.Leader})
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

// Granted finds out what became of a purge request whose client stopped waiting for the reply. It
// returns the generation that the metadata plane assigned to the purge, or 0 if it assigned none.
// Call it at the end of a run, once the replicas have converged.
func (c *Cluster) Granted(call *Call) op.Generation {
	return c.shards.resultOf(c.outcomes[command{call.MetaSession, call.MetaSequence}], call.Request.Partition).Generation
}

// metaObstacle returns nil if all metadata replicas have caught up and no command is in flight.
func (c *Cluster) metaObstacle() *Obstacle {
	if c.Links.asks.len() > 0 {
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
