package replay

import (
	"errors"
	"fmt"
	"slices"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// This file sends client requests to a group.

// errRefused means that the leader refused a request.
var errRefused = errors.New("the leader rejected the request")

// ask submits the request for op n and lets the leader journal it. It does not wait for
// the reply.
func (g *group) ask(n int, r *op.Request) error {
	m := g.members[g.lead]
	if g.watch != nil {
		g.watch.Asked(uint64(n), r)
	}
	g.answers = g.answers[:0]
	if err := g.step(m, replica.Input{Request: &replica.Request{Token: uint64(n), Op: r}}); err != nil {
		return err
	}
	if len(g.answers) > 0 && g.answers[0].Reply.Code != op.OK {
		return fmt.Errorf("%w: %v", errRefused, g.answers[0].Reply.Code)
	}
	return g.write(m)
}

// These are the correlation IDs of the client requests that a test sends to a replica group. The
// purge to generation g has the ID purgeToken+g. Any other write has its op number as its ID.
const (
	readToken     = 1 << 40
	registerToken = 1 << 41
	purgeToken    = 1 << 42
)

// look runs a read on a replica without confirming its leadership.
func (g *group) look(id int, q *op.Request) (op.Reply, error) {
	m := g.members[id]
	g.answers = g.answers[:0]
	m.Replica.Look(replica.Request{Token: readToken, Op: q})
	for range g.stepLimit() {
		if i := slices.IndexFunc(g.answers, func(x replica.Answer) bool { return x.Token == readToken }); i >= 0 {
			return g.answers[i].Reply, nil
		}
		if err := g.step(m, replica.Input{Work: true, Job: replica.ReadOn}); err != nil {
			return op.Reply{}, err
		}
	}
	return op.Reply{}, &notTaken{observe.Answer}
}
