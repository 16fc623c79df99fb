package crashpoints

import (
	"context"
	"fmt"

	"purgelab/impl/engine/store/overflow"
	"purgelab/impl/replica"
	"purgelab/linearizability/check"
	"purgelab/linearizability/invariant"
	"purgelab/linearizability/verdict"
	"purgelab/model"
	"purgelab/model/op"
)

// expectLoss fails the case if a member has given up its identity without a reason. suspect may be nil.
func (m *machine) expectLoss(suspect error) {
	if suspect != nil && !m.damaged && !m.lost && !(m.unclean && m.cluster.situation.policy == replicated) {
		m.cluster.failf("AckDurable: machine %d has lost data on a healthy disk: %v", m.ID, suspect)
	}
}

// finding is what a replica has found on its disk at startup, and acts on from then on.
type finding struct {
	Member     uint64
	DataDir    string
	BaseCopied op.Number
	Term       uint64
	Last       op.Number
	Checkpoint op.Number
	Generation op.Generation
	Standing   replica.Standing
}

func findingOf(r *replica.Replica) finding {
	v := r.View()
	return finding{v.Member, v.Home, v.BaseCopied, v.Term, v.Last, v.Facts.Applied, v.Facts.Generation, r.Standing()}
}

// checkDurable requires that a power loss would not change what a replica has just found. After a process
// crash the page cache shows changes that are not durable, so a startup must fsync those that it uses.
func (m *machine) checkDurable() {
	c := m.cluster
	if !m.Up() || m.Disk.Decisions() == 0 || m.damaged || m.altered != nil || c.profile.volatile {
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
	} else if now, then := findingOf(m.Replica), findingOf(again); now != then {
		c.failf("AckDurable: replica %d has started with %+v, but after a power loss it would find %+v", m.ID, now, then)
	}
}

// compareReplicas shows all replicas, which must be at rest, to the invariant checker.
func (c *cluster) compareReplicas() {
	if c.broken != nil {
		return
	}
	var all []invariant.Subject
	for _, m := range c.machines {
		all = append(all, m.Replica)
		if f := m.Replica.View().Facts; m.damaged { // corruption may not have been read yet
			c.inspect(func() {
				if _, err := m.Replica.Records(f.Start, int(f.End-f.Start)); err != nil {
					all[m.ID-1] = nil
				}
			})
		}
	}
	c.inspect(func() { c.watch.Rest(c.now(), c.shard, all) })
}

// judge returns the reason why the case fails, or "" if it passes.
func (c *cluster) judge() (failure string) {
	// An invariant violation is usually the cause of any other failure, so it comes first.
	if vs := c.watch.Violations(); len(vs) > 0 {
		return vs[0].String()
	}
	if c.broken != nil {
		return c.broken.Error()
	}
	if c.struck < len(c.points) {
		return fmt.Sprintf("only %d of the faults struck", c.struck)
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
