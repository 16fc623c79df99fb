package replay

import (
	"slices"

	"purgelab/impl/host"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// This file performs the actions of ResetRecordGroup.

// consumer is the only consumer that stores an offset in ResetRecordGroup.tla.
var consumer = op.Key{ID: 1}

// consumerPoll is a poll that continues from the consumer's stored offset. The TLA+ model of a
// reset-record group has no other read, so every read in that model is replayed as this request.
var consumerPoll = query{Kind: "poll", Key: keyName(consumer), Strategy: "next", Max: 100, Reset: "earliest"}

func takeResetPropose(g *group, a *groupAct) error {
	if a.O.Kind == "other" { // the leader's empty op already exists
		return g.runConsensus(g.members[g.lead])
	}
	r, err := a.O.request(a.ID)
	if err != nil {
		return err
	}
	return g.ask(a.N, &r)
}

func takeReceive(g *group, a *groupAct) error {
	return g.replicate(a.Replica, a.N, a.Commit)
}

func takeResetCommit(g *group, a *groupAct) error {
	n, stale := a.N, g.ids(a.Without)
	if n < a.First {
		return nil
	}
	for range rounds {
		for _, id := range g.followers() {
			held := g.specOp(g.members[id].Replica.View().Last)
			if held < n || slices.Contains(stale, id) {
				continue
			}
			if err := g.replicate(id, held, n); err != nil {
				return err
			}
		}
		if int(g.members[g.lead].Replica.View().Committed) >= n+base {
			return nil
		}
	}
	return &notTaken{a.Action}
}

func takeApply(g *group, a *groupAct) error { return g.catchUp(a.Replica, a.N) }

// catchUp makes a replica apply the ops up to n.
func (g *group) catchUp(id, n int) error {
	if err := g.announceCommit(id, n); err != nil {
		return err
	}
	return g.members[id].applyTo(n)
}

func takePurgeLocally(g *group, a *groupAct) error {
	m := g.of(a)
	m.seen = m.seen[:0]
	if err := g.step(m, replica.Input{Intents: []replica.Intent{{Generation: a.G}}}); err != nil {
		return err
	}
	for range g.stepLimit() {
		if m.emitted(observe.PurgeComplete, 0) {
			return nil
		}
		if err := g.step(m, replica.Input{Work: true, Job: replica.PurgeOn}); err != nil {
			return err
		}
	}
	return &notTaken{observe.PurgeComplete}
}

// takeResetAnswer replays the action Answer in a reset-record group. It polls the leader, and checks
// that the reply holds the messages that follow the consumer's bookmark in the specification.
func takeResetAnswer(g *group, a *groupAct) error {
	q, err := a.Q.request()
	if err != nil {
		return err
	}
	reply, err := g.look(g.lead, q)
	if err != nil {
		return err
	}
	r := a.after.(*resetGroupState).Rep[replicaName(g.lead)]
	from := min(max(r.Start, r.Bookmark.Offset+1), len(r.Msgs))
	return differ("read", r.Msgs[from:], payloadsOf(reply.Records)).orNil()
}

func takeResetCrash(g *group, a *groupAct) error {
	for _, id := range g.ids(a.S) {
		g.members[id].crash(host.ProcessCrash())
	}
	return nil
}

func takeResetPowerLoss(g *group, a *groupAct) error {
	for _, id := range g.ids(a.S) {
		m := g.members[id]
		m.crash(host.SelectivePowerLoss(m.pull.kept))
	}
	return nil
}

func takeResetBoot(g *group, a *groupAct) error {
	if err := g.of(a).boot(); err != nil {
		return err
	}
	return g.catchUp(a.Replica, a.Applied)
}
