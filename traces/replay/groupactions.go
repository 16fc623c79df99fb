package replay

import (
	"slices"

	"purgelab/impl/host"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// This file performs the actions of OrderedGroup.

func takeReconcile(g *group, a *groupAct) error {
	in := []replica.Intent{{Generation: a.G}}
	if err := g.step(g.of(a), replica.Input{Intents: in}); err != nil {
		return err
	}
	return g.runConsensus(g.of(a))
}

func takePropose(g *group, a *groupAct) error {
	if a.Step != "" {
		return g.proposeChange(a)
	}
	if a.O.Kind == "other" { // the leader's empty op already exists
		return g.runConsensus(g.members[g.lead])
	}
	r, err := a.O.request(a.N)
	if err != nil {
		return err
	}
	if a.O.hasSession() {
		r.Session, r.Sequence = theSession, 1
		for i := range r.Payloads {
			r.Payloads[i] = op.Payload(a.O.Client)
		}
	}
	return g.ask(a.N, &r)
}

func takeCommit(g *group, a *groupAct) error {
	return g.commit(a.N, g.ids(a.Without)...)
}

func takeBecomeLeader(g *group, a *groupAct) error {
	if g.lead != 0 {
		if err := g.replicate(a.Replica, a.N, a.Commit); err != nil {
			return err
		}
	}
	return g.elect(a.Replica)
}

// applyOp makes replica a.Replica apply its log up to and including op a.N.
func (g *group) applyOp(a *groupAct) error {
	n, m := a.N, g.of(a)
	if slices.Contains(g.begun, n) {
		return m.applyTo(n)
	}
	if err := g.announceCommit(a.Replica, n); err != nil {
		return err
	}
	if err := m.applyTo(n - 1); err != nil {
		return err
	}
	m.seen = m.seen[:0]
	return g.step(m, replica.Input{Work: true, Job: replica.ApplyOne})
}

func takeGroupMaterialize(g *group, a *groupAct) error {
	if err := g.applyOp(a); err != nil {
		return err
	}
	n := a.N
	if !slices.Contains(g.begun, n) && !g.of(a).emitted(a.Action, n) {
		return &notTaken{a.Action}
	}
	return nil
}

func takeGroupPurge(g *group, a *groupAct) error {
	if err := g.applyOp(a); err != nil {
		return err
	}
	return takeGroupPurgeSteps(g, a)
}

// takeGroupPurgeSteps runs the purge that a replica has started until it emits the action's event. A
// boot may have emitted it already.
func takeGroupPurgeSteps(g *group, a *groupAct) error {
	m := g.of(a)
	for range g.stepLimit() {
		if m.emitted(a.Action, a.N) {
			return nil
		}
		if err := g.step(m, replica.Input{Work: true, Job: replica.PurgeOn}); err != nil {
			return err
		}
	}
	return &notTaken{a.Action}
}

func takeGroupAnswer(g *group, a *groupAct) error {
	q, err := a.Q.request()
	if err != nil {
		return err
	}
	reply, err := g.look(a.Replica, q)
	if err != nil {
		return err
	}
	return a.Reply.compare(a.after.(*logGroupState).Log, q, reply).orNil()
}

func takeGroupCrash(g *group, a *groupAct) error {
	g.of(a).crash(host.ProcessCrash())
	return nil
}

func takeGroupPowerLoss(g *group, a *groupAct) error {
	m := g.of(a)
	if a.Kept != nil {
		err := m.losePower(*a.Kept)
		if err != nil { // no prefix of the journal has that length; crash the replica anyway
			m.crash(host.ProcessCrash())
		}
		return err
	}
	m.crash(host.SelectivePowerLoss(m.pull.kept))
	return nil
}

func takeGroupBoot(g *group, a *groupAct) error { return g.of(a).boot() }
