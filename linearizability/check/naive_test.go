package check

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"purgelab/internal/seeds"
	"purgelab/linearizability/history"
	"purgelab/linearizability/verdict"
	"purgelab/model"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// naive is a brute-force checker that serves as the test oracle. It treats an operation of
// unknown outcome as one that returns at the end of time with any reply, and it tries every
// choice of the model. It takes exponential time, and is undecided after half a second.
func naive(sem model.Semantics, recorded []operation.Op) verdict.Verdict {
	ops := modelSteps(recorded)
	var stamps []op.Timestamp
	for _, o := range ops {
		stamps = append(stamps, o.request.Timestamp) // may be the only evidence of a message's timestamp
		if o.reply == nil {
			continue
		}
		stamps = append(stamps, o.reply.Timestamp)
		for _, r := range o.reply.Records {
			stamps = append(stamps, r.Timestamp)
		}
	}
	slices.Sort(stamps)
	stamps = slices.Compact(stamps)
	var all []porcupine.Operation
	for i := range ops {
		o := &ops[i]
		p := porcupine.Operation{ClientId: o.Process, Input: i, Call: o.Call, Return: o.Return}
		if o.reply == nil {
			p.Return = operation.Never
		}
		all = append(all, p)
	}
	w := worlds{sem: sem, ops: ops, stamps: stamps}
	m := porcupine.NondeterministicModel{
		Init: func() []any { return []any{w.first()} },
		Step: func(state, in, _ any) []any {
			var out []any
			for _, s := range w.intended(state.(world)) {
				for _, next := range w.step(s, in.(int)) {
					out = append(out, next)
				}
			}
			return out
		},
		Equal: func(a, b any) bool { return a.(world).equal(b.(world)) },
		Hash:  func(s any) uint64 { return s.(world).state.Hash() },
	}
	switch porcupine.CheckOperationsTimeout(m.ToModel(), all, time.Second/2) {
	case porcupine.Ok:
		return verdict.Pass
	case porcupine.Illegal:
		return verdict.Fail
	}
	return verdict.Undecided
}

// distort makes a small random change to one reply, as a faulty system might.
func distort(r *rand.Rand, events []history.Event) []history.Event {
	out := slices.Clone(events)
	var answered []int
	for i := range out {
		if out[i].Type == history.OK {
			answered = append(answered, i)
		}
	}
	if len(answered) == 0 {
		return out
	}
	e := &out[answered[r.IntN(len(answered))]]
	a := *e.Reply
	a.Records = slices.Clone(a.Records)
	step := op.Offset(1 - 2*r.IntN(2))
	switch r.IntN(8) {
	case 0:
		a.Position.Offset += step
	case 1:
		a.Position.Generation++
	case 2:
		if a.Position.Generation > 0 {
			a.Position.Generation--
		}
	case 3:
		if n := len(a.Records); n > 0 {
			a.Records, a.Count = a.Records[:n-1], uint32(n-1)
		}
	case 4:
		a.Found = !a.Found
		a.Position.Incarnation = 1
	case 5:
		a.Start += step
	case 6:
		a.End += step
		if e.Kind == op.NewIncarnation && r.IntN(2) == 0 {
			a.Agreed.Offset += step
		}
	case 7:
		a.Code = []op.Code{op.OK, op.NotFound, op.OffsetOutOfRange, op.InvalidOffset, op.Gone}[r.IntN(5)]
	}
	e.Reply = &a
	return out
}

// TestAgreesWithNaive compares the checker with naive on small histories, both as recorded
// and distorted.
func TestAgreesWithNaive(t *testing.T) { agreeWithNaive(t, false) }

func agreeWithNaive(t *testing.T, begins bool) {
	n := 6 * seeds.OrFewer(seeds.Count(), 5)
	count := map[verdict.Verdict]int{}
	begun := map[verdict.Verdict]int{}
	for seed := uint64(1); seed <= n; seed++ {
		r := rand.New(rand.NewPCG(seed, 7))
		s := shape{clients: 2 + r.IntN(3), ops: 4 + r.IntN(12), unknown: 0.1 + 0.6*r.Float64(), keys: 1, sessions: r.IntN(4) == 0, dense: true}
		if s.sessions {
			s.repeats, s.semantics.Sessions = r.IntN(3) > 0, 2*r.IntN(2)
		}
		if r.IntN(5) == 0 {
			s.semantics.Numbering = model.Continue
		}
		if begins {
			s.begins, s.loses = 1+r.IntN(2), op.Losses(r.IntN(8))
			if s.forced = seed%3 == 0; s.forced {
				s.begins, s.loses, s.ops = 3, op.LosesSynced, min(s.ops, 10)
			}
		}
		rec, _ := generate(seed, s)
		for kind := range 3 {
			events := rec.Events()
			for range kind {
				events = distort(r, events)
			}
			ops, err := history.Operations("generated", events)
			require.NoError(t, err)
			want := naive(s.semantics, ops)
			got, _, err := History(context.Background(), ops, Options{Semantics: s.semantics})
			require.NoError(t, err)
			if want == verdict.Undecided {
				continue
			}
			count[want]++
			for _, o := range ops {
				if o.F == operation.NewIncarnation {
					begun[want]++
				}
			}
			if want != got.Verdict {
				printOperations(ops)
			}
			require.Equal(t, want, got.Verdict, "seed %d, distorted %d times: %s", seed, kind, got.Reason)
		}
	}
	t.Log(count, "new incarnations:", begun)
	require.Greater(t, count[verdict.Fail], int(n)/4)
	require.Greater(t, count[verdict.Pass], int(n)/4)
}
