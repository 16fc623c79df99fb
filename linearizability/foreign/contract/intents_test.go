package contract

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/check"
	"purgelab/linearizability/verdict"
	"purgelab/model"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// intentWorld is a replica whose clients mostly purge. Some purges are conditional, and some are
// acknowledged first and applied later, in any order.
type intentWorld struct {
	state   *model.State
	intent  op.Generation
	waiting []op.Request
	// accepted holds the lines of the purges that were acknowledged before they applied.
	accepted map[int]bool
}

func (w *intentWorld) pick(r *rand.Rand, n int) (o operation.Op) {
	request := op.Request{Kind: op.Append, Payloads: payload(n)}
	switch k := r.IntN(10); {
	case k < 2:
		request = op.Request{Kind: op.Poll, Strategy: op.First, Max: 9}
	case k < 7:
		w.intent += op.Generation(1 + r.IntN(2))
		if request = (op.Request{Kind: op.Purge, Intent: w.intent}); k < 4 {
			request.Expected = &op.Position{Incarnation: 1, Generation: w.state.Generation(), Offset: w.state.End()}
		}
	}
	o.SetRequest(&request)
	return o
}

func (w *intentWorld) sees(*operation.Op) {}

func (w *intentWorld) does(o *operation.Op, r *rand.Rand) {
	if len(w.waiting) > 0 && r.IntN(3) == 0 {
		n := r.IntN(len(w.waiting))
		w.state, _ = model.Semantics{}.Step(w.state, &w.waiting[n], model.Choice{})
		w.waiting = slices.Delete(w.waiting, n, n+1)
	}
	request := o.ReplicaRequest()
	reply := op.Reply{Position: op.Position{Incarnation: 1, Generation: request.Intent}}
	if w.accepted[o.Line] = o.F == operation.Purge && r.IntN(2) == 0; w.accepted[o.Line] {
		w.waiting = append(w.waiting, request)
	} else {
		w.state, reply = model.Semantics{}.Step(w.state, &request, model.Choice{Timestamp: 1})
	}
	o.SetReply(&reply, false)
	o.Normalize()
}

func liveIntents(r *rand.Rand) []operation.Op {
	w := &intentWorld{state: model.Init(), accepted: map[int]bool{}}
	ops := live(w, r, 1+r.IntN(3), 3+r.IntN(10), 0.2*r.Float64())
	for i := range ops {
		if o := &ops[i]; o.Outcome == operation.Answered && w.accepted[o.Line] {
			o.Outcome = operation.Accepted
		}
	}
	return ops
}

// The fast search, porcupine and a search without reductions agree on accepted and conditional
// purges, and the reference model accepts each order that they find.
func TestCheckersAgreeOnIntents(t *testing.T) {
	count, runs := map[bool]uint64{}, 200*seedCount()
	for seed := range runs {
		r := rand.New(rand.NewPCG(seed, 5))
		ops := liveIntents(r)
		for range r.IntN(3) {
			damage(ops, r)
		}
		p := model.PartitionOf(model.Semantics{}, ops)
		if len(p.Violations) > 0 {
			continue
		}
		want := exhaustive(&p.Problem)
		count[want]++
		for _, checker := range []string{"fast", "porcupine"} {
			_, got, err := check.History(t.Context(), ops, check.Options{Checker: checker})
			require.NoError(t, err)
			require.Equal(t, passIf(want), got[0].Verdict, "%s, seed %d: %s%s", checker, seed, got[0].Reason, listing(ops))
			require.Equal(t, got[0].Verdict == verdict.Pass, got[0].Order != nil)
		}
	}
	require.Greater(t, min(count[true], count[false]), runs/20)
}
