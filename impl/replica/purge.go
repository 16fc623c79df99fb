package replica

import (
	"purgelab/impl/observe"
	"purgelab/impl/storage/engine"
	"purgelab/model/op"
)

// The rules of a purge are in package design. This file connects them to the replica.

// purgeHost gives the purge design access to the replica, as a design.Host.
type purgeHost struct{ m *member }

func (h purgeHost) Leading() bool                 { return h.m.raft.leading }
func (h purgeHost) JournalEnd() op.Number         { return h.m.ops.jr.Last() }
func (h purgeHost) SyncJournal(n op.Number) error { return h.m.upkeep.syncBeforeCheckpoint(n) }
func (h purgeHost) CheckpointExtra() []byte       { return h.m.encodeExtra() }
func (h purgeHost) Emit(e observe.Event)          { h.m.trace.emit(e) }

func (h purgeHost) Answer(token uint64, reply op.Reply, n op.Number) {
	h.m.answers.reply(token, reply, n)
}

func (h purgeHost) ProposePurge(in Intent) (uint64, error) {
	return h.m.propose(&op.Request{Kind: op.Purge, Partition: h.m.cfg.Partition, Intent: in.Generation, Expected: in.Expected})
}

func (h purgeHost) Materialize(n op.Number, eff engine.Effect, action observe.Action) error {
	return h.m.materialize(n, eff, action)
}

// awaitPurge makes a client wait for the outcome of its purge request q, which the metadata plane
// has already committed. Normally it also queues the purge.
//
// If Config.Plane is set, the metadata plane sends this replica all purge requests in order. A purge
// with a precondition is then left to arrive that way, so that it cannot run before an earlier purge.
func (m *member) awaitPurge(q Request) {
	if !m.cfg.Plane || q.Op.Expected == nil {
		m.purger.Learn(Intent{Generation: q.Op.Intent, Expected: q.Op.Expected})
	}
	m.purger.Await(purgeHost{m}, q.Token, q.Op.Intent)
}

// applyPurge hands the committed purge op n to the partition's purge design.
func (m *member) applyPurge(n op.Number, c *command) error {
	var proposal uint64
	if c.Origin == m.proposer.origin {
		proposal = c.Number
	}
	err := m.purger.Apply(purgeHost{m}, n, &c.Request, proposal)
	m.defectLoseSessions()
	return err
}

// purgeStep takes the next durable step of the purge in progress.
func (m *member) purgeStep() error {
	m.out.Synced = true
	progress, err := m.purger.Step(purgeHost{m})
	if err != nil || !progress.Done {
		return err
	}
	m.applier.blocked = false
	if m.design.LogsPurges {
		m.ops.applied = progress.Boundary
	}
	m.upkeep.notePurge(m.design.LogsPurges)
	m.ops.advanceLineage(m.eng, &m.trace)
	m.checkServing()
	m.purger.AnswerSettled(purgeHost{m}, progress.Boundary)
	return nil
}
