package replica

import (
	"errors"
	"fmt"

	"purgelab/impl/internal/memberid"
	"purgelab/impl/observe"
	"purgelab/impl/replica/internal/discard"
	"purgelab/impl/storage/engine"
	"purgelab/impl/transfer"
	"purgelab/model/op"
)

// This file has the steps of catching up that involve several parts of a running replica, or reopen it.

// receiveTransfer handles a message of a snapshot transfer, whether this replica sends or receives the snapshot.
func (m *member) receiveTransfer(msg *Message) error {
	switch t := msg.Transfer; {
	case t.Request != nil:
		return m.serveSnapshot(msg)
	case t.Drop != nil && m.offers.holds(msg.Member, t.Drop.Offer):
		m.offers.installed(msg.Member, m.raft.leading)
		return nil
	}
	return m.download.receive(msg)
}

// serveSnapshot answers a request for a snapshot, as far as the replica's states allow. If only a suitable checkpoint is
// missing, it schedules one.
func (m *member) serveSnapshot(request *Message) error {
	s := m.supplier()
	s.defectOfferStaleState(m.cfg.Defects)
	if !m.offers.isForBase(request) && request.Transfer.Request.Offer == 0 {
		m.refreshOffer(request.Member)
	}
	err := m.offers.serve(request, &s)
	if errors.Is(err, engine.ErrNoPoint) {
		m.upkeep.requestCheckpoint()
		return nil
	}
	return err
}

// supplier returns what decides whether the replica offers a snapshot.
//
// A leader may need the receiver to form a quorum, so it need not have committed an op in its own term. That is safe
// because a snapshot holds only committed ops. It may also need the receiver for the removal that makes room for its next op.
func (m *member) supplier() supplier {
	limits := m.states().limitsOn(offerSnapshot)
	return supplier{state: m.eng, leading: m.raft.leading, barred: limits.has(no), standing: transfer.Standing{
		Suspect: limits.has(asLeader) && !m.raft.leading,
		Serving: !limits.has(forBase) || m.onlyBehindStore(),
		Applied: m.ops.applied, Must: m.ops.applicable(),
	}}
}

// onlyBehindStore reports whether a restarted leader is ready to serve, except that it has yet to
// replay ops that its external message database already holds. Such a leader may still send
// snapshots. To commit those ops again, it may need a follower that must first install one.
func (m *member) onlyBehindStore() bool {
	return m.store.remote != nil && m.raft.leading && m.store.status().Fenced &&
		m.purger.CanServe() && m.ops.applied >= m.ops.baseLast()
}

// refreshOffer makes sure that a full follower is soon offered a snapshot that is recent enough.
func (m *member) refreshOffer(to uint64) {
	needed, stranded, full := m.followers.snapshotNeeds(to)
	if !full {
		return
	}
	durable := m.upkeep.durable
	if durable < min(m.ops.applied, needed) {
		m.upkeep.requestCheckpoint()
	}
	if stranded {
		m.offers.dropBelow(to, durable)
	} else {
		m.offers.dropBelow(to, min(durable, needed))
	}
}

func (m *member) sendChunk() error {
	sent, err := m.offers.sendChunk()
	if sent {
		m.followers.noteTransfer()
	}
	return err
}

// installStep takes one step of writing a downloaded snapshot to disk. Once that is complete, it installs the snapshot, and
// returns the replica as reopened from it.
func (m *member) installStep() (next mode, err error) {
	if done, err := m.download.stageStep(); !done || err != nil || m.raft.stage != idle {
		return nil, err
	}
	in, err := m.download.install()
	if in == nil {
		return nil, err
	}
	if err := m.release(); err != nil {
		return nil, err
	}
	s := startup{process: m.process, dir: in.dir, cause: startupCause{installed: in}}
	if next, err = s.openMember(); err != nil {
		return nil, fmt.Errorf("open the installed snapshot of op %d: %w", in.manifest.Point.Applied, err)
	}
	return next, nil
}

// removeOldDirStep removes one file of a data directory that is no longer in use.
func (m *member) removeOldDirStep() error {
	done, err := m.dir.RemoveUnused()
	if done {
		m.download.oldDirs = false
		m.store.sweep()
		m.trace.emit(observe.Event{Action: observe.ReclaimOld})
	}
	return m.upkeep.removalFailed(err)
}

// receiveJoin handles a request to join the Raft group. That is either another machine's request, or this replica's own,
// which the leader sends back to refuse it. The replica is then reopened as a new member.
func (m *member) receiveJoin(id uint64) (next mode, err error) {
	if memberid.Machine(id) != m.cfg.ID {
		if m.readyToLead() {
			m.group.admit(id)
		}
		return nil, nil
	}
	if !m.dir.Member.Joining || id != m.dir.Member.ID {
		return nil, nil
	}
	if m.raft.stage == syncing {
		return nil, nil // the journal is in use; the next Join is echoed too
	}
	m.download.abandon()
	if err := m.release(); err != nil {
		return nil, err
	}
	if m.trace.on() { // in the trace, starting again from the disk is a process crash
		m.cfg.Sink.Observe(observe.Event{Action: observe.ProcessCrash, Time: m.out.now, Replica: m.cfg.ID, Partition: m.cfg.Partition})
	}
	s := startup{process: m.process, dir: m.dir}
	return s.open(&RemovedError{id})
}

// atRest reports whether the journal has every entry that Raft has accepted, no checkpoint or purge is in progress, and the
// remaining ops are of one incarnation. A discard and a skip wait for that.
func (m *member) atRest() bool {
	return m.raft.settled() && m.upkeep.checkpoint == nil && !m.purger.Running() && m.ops.applied >= m.ops.baseLast()
}

func (m *member) discardDue() bool {
	return m.disk.mayDiscard() && m.atRest() && m.discards.CanDiscard()
}

// discardStep looks for a committed removal. If there is one, it discards the removed messages, and begins the
// checkpoint that records that.
func (m *member) discardStep() error {
	removal, settled, err := m.previewJournal()
	if err != nil {
		return m.sched.upkeep.after(err)
	}
	m.purger.Foresee(settled)
	if did, err := m.disk.discard(removal); !did {
		return err
	}
	m.out.Synced, m.serving, m.upkeep.holdsOps = true, false, true
	return m.upkeep.beginCheckpoint(m.encodeExtra())
}

// previewJournal runs a preview from the applied state.
func (m *member) previewJournal() (_ discard.Record, settled op.Generation, err error) {
	p := preview{ops: &m.ops, discards: m.discards, purger: m.purger, executor: &m.executor, facts: m.eng.Facts(), stored: true}
	if _, p.sessions, err = m.cfg.decodeExtra(m.encodeExtra()); err != nil {
		return discard.Record{}, 0, err
	}
	return p.run()
}

// skipDue reports whether the replica has a target, and may skip now. It may still be recovering, because the snapshot
// that follows the skip also covers every op whose effect is on its disk.
func (m *member) skipDue() bool {
	if m.disk.skipping.target == nil || m.download.pulling() { // a snapshot that fits is better
		return false
	}
	return m.atRest() && m.eng.Facts().Pending == nil
}

// skipStep checkpoints the applied ops, or else skips and restarts Raft behind the gap. An error of the journal stops the replica.
func (m *member) skipStep() error {
	if !m.disk.confirmSkip() {
		return nil
	}
	if m.upkeep.durable < m.ops.applied {
		return m.upkeep.beginCheckpoint(m.encodeExtra())
	}
	if err := m.disk.skip(); err != nil {
		return err
	}
	m.trace.skip(&m.ops)
	m.out.Synced, m.upkeep.unlink, m.applier = true, true, applier{}
	return m.startNode()
}
