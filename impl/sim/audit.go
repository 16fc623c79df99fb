package sim

import (
	"errors"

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
	c.outcomes = map[command][]meta.Result{}
	c.creations = []creation{{topic, 0}}
	c.producers.rand, c.strays.rand = Split(c.o.Seed, "producers"), Split(c.o.Seed, "strays")
	c.admin.rand, c.operator.rand = Split(c.o.Seed, "admin"), Split(c.o.Seed, "operator")
	c.scheduleCommand()
	c.scheduleRepair()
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
	c.o.PlaneAudit.PlaneExecuted(c.now/Millisecond, id, n, r, reply, s)
	if c.o.Audit == nil || reply.Code != op.OK || len(reply.Results) == 0 {
		return
	}
	if r.Kind == meta.CreateTopic && r.Name == topicName {
		c.topicCreated(reply.Results, s)
	}
	key := command{r.Session, r.Sequence}
	if _, again := c.outcomes[key]; again || r.Session == 0 {
		return
	}
	c.outcomes[key] = c.byIndex(reply.Results)
	if r.Kind == meta.DeleteTopic {
		c.isolateLeader(id)
	}
	if h, ok := c.shardWithID(r.Partition, reply.Results[0].Serial); ok && r.Kind == meta.ForceIncarnation && reply.Results[0].Code == op.OK {
		c.o.Audit.Forced(op.Partition(h))
	}
}

// auditTick checks invariants after each clock tick of machine m's replica of partition h. It shows
// the replica to the run's invariant checker. It also checks the replica's background work, such as
// cleanup or a purge in progress, and fails the run on a violation.
func (c *Cluster) auditTick(m *machine, h int, dropped bool) {
	s := &m.members[h]
	if s.Replica == nil {
		return
	}
	c.o.Audit.Ticked(c.now/Millisecond, m.ID, op.Partition(h), s.Replica, s.intents, dropped || s.syncing == s.Replica)
	v := s.Replica.View()
	c.followJournal(m, h, &v)
	for _, x := range [...]struct {
		check check
		err   error
	}{
		{stagedSnapshotRemoved, c.checkStaging(m, h, &v)}, {corruptionNotFound, c.checkVerified(m, h, &v)},
		{sealNotDurable, c.probeSeal(m, h, &v)}, {unreadableDuringPurge, c.checkReadable(m, h, &v)},
	} {
		if x.err != nil {
			c.report(Refusal{Replica: m.ID, Partition: op.Partition(h), Err: x.err, check: x.check})
		}
	}
}

// auditStartup informs the auditor if a replica has concluded at startup that it lost data, although
// no fault has damaged its disk. suspect is the replica's reason, or nil.
func (c *Cluster) auditStartup(m *machine, p op.Partition, suspect error) {
	if c.o.Audit != nil && suspect != nil && !m.mayBeCorrupt() {
		c.o.Audit.LostData(c.now/Millisecond, m.ID, p, suspect)
	}
}

// suspicion returns the reason why a replica concluded at startup that it may have lost
// acknowledged writes, or nil if there is none. Set mayForget if the durability policy permits such
// a loss in a crash: an unclean shutdown then does not count as a reason.
func suspicion(m Member, mayForget bool) error {
	reporter, ok := m.(interface{ Report() replica.Report })
	if !ok {
		return nil
	}
	err := reporter.Report().Suspect
	if _, unclean := errors.AsType[*replica.UncleanError](err); unclean && mayForget {
		return nil
	}
	return err
}
