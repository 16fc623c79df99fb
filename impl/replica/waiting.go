package replica

import (
	"fmt"

	"purgelab/impl/internal/memberid"
)

// loggedError is an error that did not stop the replica.
type loggedError struct {
	msg string
	err error
}

// LastError returns the last error after which the replica carried on, such as a refused snapshot, or nil.
func (r *Replica) LastError() error {
	if r.lastError.err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", r.lastError.msg, r.lastError.err)
}

// WaitsFor lists what the replica's unfinished activities need next, for the report on a replica that is stuck.
func (r *Replica) WaitsFor() []string {
	switch {
	case r.sealed != nil:
		s := r.sealed
		return []string{fmt.Sprintf("the next incarnation (it is sealed with a log up to index %d; intact: %t, copied: %t)", s.Evidence.Last, s.Evidence.Intact, s.Copied)}
	case r.copy != nil:
		return []string{r.copyWaitsFor()}
	}
	var list []string
	for _, what := range []string{r.consensusWaitsFor(), r.fetchWaitsFor(), r.applyWaitsFor()} {
		if what != "" {
			list = append(list, what)
		}
	}
	return list
}

func (r *Replica) copyWaitsFor() string {
	c := r.copy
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
		return fmt.Sprintf("op %d of the log inherited from replica %d", next, r.cfg.Base.Machine)
	}
}

func (r *Replica) consensusWaitsFor() string {
	switch st := r.node.Status(); {
	case r.raft.stage != idle:
		return "an fsync of its journal"
	case r.space.full:
		return "free disk space"
	case r.group.joining:
		return fmt.Sprintf("a leader to make member %x a voter (after %d requests)", r.dir.Member.ID, r.group.joinAttempts)
	case st.Leader == 0 && r.givingWay.left > 0:
		return "another replica to lead (no majority has room for its log)"
	case st.Leader == 0 && r.stuck():
		return "another replica to lead (it abstains because it cannot apply or store its ops)"
	case st.Leader == 0:
		return fmt.Sprintf("an election (it is a %v in term %d)", st.Role, st.Term)
	case r.raft.leading && st.Commit < r.jr.Last():
		return fmt.Sprintf("a majority to acknowledge op %d", r.lineage.opOf(st.Commit+1))
	case !r.raft.leading && st.Commit < max(r.raft.announced, r.jr.Last()):
		return fmt.Sprintf("replica %d to send or commit op %d", memberid.Machine(st.Leader), r.lineage.opOf(st.Commit+1))
	}
	return ""
}

func (r *Replica) fetchWaitsFor() string {
	switch f := r.fetch; {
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

func (r *Replica) applyWaitsFor() string {
	switch store, intents := r.storeStatus(), r.purger.Intents(); {
	case !store.Fenced || !store.Accepts:
		return "its store to accept writes"
	case r.stranded():
		return "a snapshot, because its disk was too full to follow the log"
	case r.discards.Record() != nil && r.applied == r.committed:
		return fmt.Sprintf("op %d, which removes the messages that it has discarded", r.discards.Record().Op)
	case r.sched.delayed():
		return "the retry of its disk work"
	case r.resetWaits():
		return fmt.Sprintf("op %d, which the last purge overtook, before it begins the next purge", r.applied+1)
	case r.purger.Running():
		return "its scheduler to take the next step of a purge"
	case r.applied < r.committed:
		return fmt.Sprintf("its scheduler to apply the committed op %d", r.applied+1)
	case len(intents) > 0:
		return fmt.Sprintf("the purge to generation %d to begin", intents[0].Generation)
	}
	return ""
}
