package crashpoints

import (
	"context"
	"fmt"

	"purgelab/impl/replica"
	"purgelab/impl/storage/engine/store/overflow"
	"purgelab/linearizability/check"
	"purgelab/linearizability/run/invariant"
	"purgelab/linearizability/verdict"
	"purgelab/model"
	"purgelab/model/op"
)

// checkDataLoss fails the case if a replica reports lost data (suspect is not nil) although no fault or
// event has destroyed any.
func (m *machine) checkDataLoss(suspect error) {
	if suspect != nil && !m.corrupted && !m.wiped && !(m.unclean && m.cluster.situation.policy == replicated) {
		m.cluster.failf("AckDurable: machine %d has lost data on a healthy disk: %v", m.ID, suspect)
	}
}

// recoveredState is the state that a replica has recovered from its disk at startup.
type recoveredState struct {
	Member     uint64
	DataDir    string
	BaseCopied op.Number
	Term       uint64
	Last       op.Number
	Checkpoint op.Number
	Generation op.Generation
	Standing   replica.Standing
}

func recoveredStateOf(r *replica.Replica) recoveredState {
	v := r.View()
	return recoveredState{v.Member, v.Home, v.BaseCopied, v.Term, v.Last, v.Facts.Applied, v.Facts.Generation, r.Standing()}
}

// checkDurable requires that a replica that has just started would recover the same state after a power
// loss. After a process crash the page cache still holds unsynced writes, so startup must fsync any that
// it relies on.
func (m *machine) checkDurable() {
	c := m.cluster
	if !m.Up() || m.Disk.Decisions() == 0 || m.corrupted || m.edit != nil || c.profile.volatile {
		return
	}
	disk := m.Disk.Clone()
	disk.PowerLossAs(nil)
	var stored *overflow.Store
	var err error
	if m.store != nil {
		stored, err = overflow.Open(overflow.Options{Store: m.store.Clone(), FS: disk.FS(), Dir: overflowDir})
	}
	var again *replica.Replica
	if err == nil {
		again, err = c.hosts.Open(m.config(disk.FS(), stored))
	}
	if err != nil {
		c.failf("AckDurable: replica %d has started, but would not start again after a power loss: %v", m.ID, err)
	} else if now, then := recoveredStateOf(m.Replica), recoveredStateOf(again); now != then {
		c.failf("AckDurable: replica %d has started with %+v, but after a power loss it would find %+v", m.ID, now, then)
	}
}

// compareReplicas has the invariant checker compare all replicas, which must be idle.
func (c *cluster) compareReplicas() {
	if c.err != nil {
		return
	}
	var all []invariant.Subject
	for _, m := range c.machines {
		all = append(all, m.Replica)
		if f := m.Replica.View().Facts; m.corrupted { // corruption may not have been read yet
			c.inspect(func() {
				if _, err := m.Replica.Records(f.Start, int(f.End-f.Start)); err != nil {
					all[m.ID-1] = nil
				}
			})
		}
	}
	c.inspect(func() { c.invariants.Rest(c.now(), c.partition, all) })
}

// failureReason returns why the case fails, or "" if it passes.
func (c *cluster) failureReason() (failure string) {
	// An invariant violation is usually the cause of any other failure, so it comes first.
	if vs := c.invariants.Violations(); len(vs) > 0 {
		return vs[0].String()
	}
	if c.err != nil {
		return c.err.Error()
	}
	if c.injected < len(c.points) {
		return fmt.Sprintf("only %d of the faults were injected", c.injected)
	}
	ops, err := c.history.Operations()
	if err != nil {
		return err.Error()
	}
	var how check.Options
	if c.design == replica.Advance {
		how.Semantics.Numbering = model.Continue
	}
	r, _, err := check.History(context.Background(), ops, how)
	if err != nil || r.Verdict != verdict.Pass {
		return fmt.Sprintf("%s: %s %v", r.Property, r.Reason, err)
	}
	return ""
}
