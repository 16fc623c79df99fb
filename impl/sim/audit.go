package sim

import (
	"purgelab/impl/meta"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// Auditor sees what neither a history nor a trace records: every copy of a request, the reply
// that each replica computes for an op, and the commands of the metadata plane. It must not change
// its arguments. Times are in milliseconds.
type Auditor interface {
	// Delivered is called before a replica gets a request, and Replied with each of its answers.
	Delivered(id int, p op.Partition, q *replica.Request, m Member)
	Replied(at int64, id int, p op.Partition, a *replica.Answer)
	// Executed is called as replica.Config.Executed, for a replica of incarnation i.
	Executed(id int, p op.Partition, i op.Incarnation, n op.Number, r *op.Request, reply op.Reply)
	// Ticked is called after a tick of a replica, with the purge intents that the plane lists for
	// it. hindered is true if the replica awaits an fsync, or a fault has just dropped its proposal.
	Ticked(at int64, id int, p op.Partition, m Member, intents []meta.Intent, hindered bool)

	// LostData is called when a replica rejoins as a new member, for a reason that no injected
	// fault explains. p is meta.OwnPartition for a replica of the metadata plane.
	LostData(at int64, id int, p op.Partition, reason error)

	// Forced is called when an operator ends an incarnation by force, and Rebuilt before an
	// operator replaces a replica with a new member.
	Forced(p op.Partition)
	Rebuilt()

	PlaneAuditor
}

// PlaneAuditor sees the commands of the metadata plane, and its replies.
type PlaneAuditor interface {
	// PlaneCreated is called first, with the configuration of one of the plane's replicas.
	PlaneCreated(cfg *meta.Config)
	// PlaneInput precedes each step of a replica of the plane; call is nil for other inputs.
	// PlaneOutput follows the step, unless it failed.
	PlaneInput(id int, call *meta.Call, m *meta.Machine)
	PlaneOutput(at int64, id int, answers []meta.Answer, changed bool)
	// PlaneExecuted is called as meta.Config.Executed.
	PlaneExecuted(at int64, id int, n op.Number, r *meta.Request, reply meta.Reply, s *meta.State)
}

// noClient is a flag bit in the token that matches a reply to its request or metadata command. It
// is set if no simulated client waits for the reply.
const noClient uint64 = 1 << 63

// command identifies a metadata command by its session and sequence number.
type command struct {
	session  op.Session
	sequence op.Sequence
}

func (c *Cluster) initAudit() {
	if c.o.Audit == nil {
		return
	}
	c.admin.scheduleCommand()
	c.operator.scheduleRepair()
}

// executedBy returns a callback that passes each op that a replica executes, with its reply, to the
// run's Auditor or ResetWatch. It returns nil if the run has neither.
func (c *Cluster) executedBy(id, h int, i op.Incarnation) func(op.Number, *op.Request, op.Reply) {
	if c.o.Audit == nil && c.resets == nil {
		return nil
	}
	return func(n op.Number, r *op.Request, reply op.Reply) {
		if c.o.Audit != nil {
			c.o.Audit.Executed(id, op.Partition(h), i, n, r, reply)
		}
		if c.resets != nil {
			c.resets.Executed(id, op.Partition(h), n, r, reply)
		}
	}
}

// planeExecuted is called for each command that a metadata replica applies, also during a boot. It
// passes the command to the auditor and records the outcome.
func (c *Cluster) planeExecuted(id int, n op.Number, r *meta.Request, reply meta.Reply, s *meta.State) {
	if c.o.PlaneAudit != nil {
		c.o.PlaneAudit.PlaneExecuted(c.now/Millisecond, id, n, r, reply, s)
	}
	if reply.Code != op.OK || len(reply.Results) == 0 {
		return
	}
	if c.o.Audit != nil && r.Kind == meta.CreateTopic && r.Name == topicName {
		c.shards.topicCreated(reply.Results, s)
	}
	c.trace.noteIntents(id, r, reply.Results)
	key := command{r.Session, r.Sequence}
	if _, again := c.outcomes[key]; again || r.Session == 0 {
		return
	}
	c.outcomes[key] = c.shards.byIndex(reply.Results)
	if c.o.Audit == nil {
		return
	}
	if r.Kind == meta.DeleteTopic {
		c.admin.isolateLeader(id)
	}
	if h, ok := c.shards.shardWithID(r.Partition, reply.Results[0].Serial); ok && r.Kind == meta.ForceIncarnation && reply.Results[0].Code == op.OK {
		c.o.Audit.Forced(op.Partition(h))
	}
}
