package check

import (
	"slices"

	"purgelab/model"
	"purgelab/model/op"
)

// remember saves the current state as one from which the partition may continue after it loses
// writes (a new incarnation).
func (g *generator) remember(before *model.State, r *op.Request) {
	if g.state == before || g.shape.begins == 0 {
		return
	}
	if r.Kind == op.Purge && g.semantics.Numbering == model.Restart {
		g.purges = append(g.purges, r)
	}
	if !loses(g.loses, r.Kind) {
		g.log = nil
	}
	g.log = append(g.log, g.state)
}

// loses reports whether a partition that restarts after data loss (a new incarnation) may lose an
// operation of kind k. It implements the rule of docs/contract.md independently of the model.
func loses(l op.Losses, k op.Kind) bool {
	switch {
	case l&op.LosesSynced != 0:
		return true
	case k == op.StoreBookmark || k == op.DeleteBookmark || k == op.Poll:
		return l&op.LosesBookmarks != 0
	case k == op.Purge:
		return l&(op.LosesMessages|op.LosesBookmarks) == op.LosesMessages|op.LosesBookmarks
	}
	return l&op.LosesMessages != 0
}

// named addresses a request to the incarnation of the partition that the client last saw. A client
// learns of a new incarnation, which follows data loss, after a random delay.
func (g *generator) named(x *client, r *op.Request) *op.Request {
	if g.shape.begins == 0 {
		return r
	}
	if x.belief == 0 || g.r.IntN(3) > 0 {
		x.belief = g.state.Incarnation()
	}
	c := *r
	c.Incarnation = x.belief
	return &c
}

// begin simulates data loss: it starts a new incarnation of the partition from an earlier state,
// after applying some of the delayed requests to that state.
func (g *generator) begin() {
	g.begins--
	log, latest := g.log, g.state.Incarnation()
	g.older = append(g.older, g.log)
	logless := g.forced && g.r.IntN(3) == 0
	if logless {
		latest += op.Incarnation(g.r.IntN(2)) // the predecessor may never have begun
		log = []*model.State{model.Create(latest)}
	} else if g.forced {
		log = g.older[g.r.IntN(len(g.older))]
	}
	cut := len(log) - 1 - min(g.r.IntN(len(log)), g.r.IntN(len(log)))
	s := log[cut]
	known := log[g.r.IntN(cut+1)]
	agreed := op.Position{Incarnation: known.Incarnation(), Generation: known.Generation(), Offset: known.End()}
	for !logless && len(g.late) > 0 && g.r.IntN(3) == 0 {
		i := g.r.IntN(len(g.late))
		s, _ = g.semantics.Step(s, g.late[i], model.Choice{Timestamp: op.Timestamp(g.now / 3)})
		g.late = slices.Delete(g.late, i, i+1)
	}
	g.rec.Invoke(-1, g.now, &op.Request{Kind: op.NewIncarnation, MayLose: g.loses})
	next, reply := g.semantics.Step(s, &op.Request{Kind: op.NewIncarnation}, model.Choice{Incarnation: latest + 1, Agreed: agreed})
	g.rec.Answer(-1, g.now, &reply)
	g.state, g.log = next, []*model.State{next}
	g.late = append(g.late, g.purges...) // a purge intent is retried until it is settled
}
