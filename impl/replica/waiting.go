package replica

import (
	"fmt"
	"slices"

	"purgelab/impl/evidence"
	"purgelab/impl/internal/memberid"
)

// WaitsFor lists what the replica's unfinished activities need next, for the report on a replica that is stuck.
func (r *Replica) WaitsFor() []string { return r.mode.waitsFor() }

func (s *sealedReplica) waitsFor() []string {
	log := s.holdings.Log
	worth, reason := evidence.Judge(log.Facts)
	return []string{fmt.Sprintf("the next incarnation (it is sealed with a log up to index %d; worth: %v, because %s)", log.Last, worth, reason)}
}

func (m *member) waitsFor() []string {
	list := []string{m.consensusWaitsFor(), m.download.waitsFor(), m.applyWaitsFor()}
	return slices.DeleteFunc(list, func(what string) bool { return what == "" })
}

func (c *baseCopy) waitsFor() []string { return []string{c.nextNeed()} }

func (c *baseCopy) nextNeed() string {
	switch next, more := c.missing(); {
	case c.pending:
		return "its store to take the snapshot of the inherited log"
	case c.pull != nil:
		return fmt.Sprintf("%d more bytes of the snapshot of the inherited log", c.pull.Left())
	case !more:
		return "its scheduler to complete the copy of the inherited log"
	case c.snapshotOnly || c.pullFrom != 0:
		return "an offer of the snapshot of the inherited log"
	default:
		return fmt.Sprintf("op %d of the log inherited from replica %d", next, c.cfg.Base.Machine)
	}
}

func (m *member) consensusWaitsFor() string {
	switch st := m.raft.Status(); {
	case m.raft.stage != idle:
		return "an fsync of its journal"
	case m.disk.full:
		return "free disk space"
	case m.dir.Member.Joining:
		return fmt.Sprintf("a leader to make member %x a voter (after %d requests)", m.dir.Member.ID, m.group.joinAttempts)
	case st.Leader == 0 && m.states().has(givingWay):
		return "another replica to lead (no majority has room for its log)"
	case st.Leader == 0 && m.states()&setOf(stuck, stuckForRoom) != 0:
		return "another replica to lead (it abstains because it cannot apply or store its ops)"
	case st.Leader == 0:
		return fmt.Sprintf("an election (it is a %v in term %d)", st.Role, st.Term)
	case m.raft.leading && st.Commit < m.ops.jr.Last():
		return fmt.Sprintf("a majority to acknowledge op %d", m.ops.opOf(st.Commit+1))
	case !m.raft.leading && st.Commit < max(m.raft.announced, m.ops.jr.Last()):
		return fmt.Sprintf("replica %d to send or commit op %d", memberid.Machine(st.Leader), m.ops.opOf(st.Commit+1))
	}
	return ""
}

func (d *download) waitsFor() string {
	switch f := d.fetch; {
	case f == nil:
		return ""
	case f.pull == nil:
		return fmt.Sprintf("the manifest of a snapshot from replica %d", memberid.Machine(f.from))
	case f.pull.Left() > 0:
		return fmt.Sprintf("%d more bytes of a snapshot from replica %d", f.pull.Left(), memberid.Machine(f.from))
	default:
		return fmt.Sprintf("the install of the snapshot of op %d", f.pull.Manifest().Point.Applied)
	}
}

func (m *member) applyWaitsFor() string {
	switch store, intents := m.store.status(), m.intents; {
	case !store.Fenced || !store.Accepts:
		return "its store to accept writes"
	case m.ops.needsSnapshot():
		return "a snapshot, because its disk was too full to follow the log"
	case m.discards.Record() != nil && m.ops.applied == m.ops.committed:
		return fmt.Sprintf("op %d, which removes the messages that it has discarded", m.discards.Record().Op)
	case m.sched.delayed():
		return "the retry of its disk work"
	case m.resetWaits():
		return fmt.Sprintf("op %d, which the last purge overtook, before it begins the next purge", m.ops.applied+1)
	case m.purger.Running():
		return "its scheduler to take the next step of a purge"
	case m.ops.applied < m.ops.committed:
		return fmt.Sprintf("its scheduler to apply the committed op %d", m.ops.applied+1)
	case len(intents) > 0:
		return fmt.Sprintf("the purge to generation %d to begin", intents[0].Generation)
	}
	return ""
}
