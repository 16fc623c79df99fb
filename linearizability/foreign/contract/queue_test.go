package contract

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"purgelab/linearizability/verdict"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// The queue model treats the messages that a purge removed before anyone received them as
// interchangeable. That shrinks the search enough to decide a history of 16 clients. The number of
// those messages is still checked.
func TestWhatNobodyNamesIsAlike(t *testing.T) {
	c, err := Find("rabbitmq")
	require.NoError(t, err)
	ops := live(&queueWorld{held: map[string][]op.Payload{}}, rand.New(rand.NewPCG(1, 1)), 16, 5000, 0)
	judged := func(ops []operation.Op) verdict.Result {
		rep, err := c.Judge(context.Background(), &History{Foreign: ops}, Options{})
		require.NoError(t, err)
		return rep.Total
	}
	require.Equal(t, verdict.Pass, judged(ops).Verdict)

	message := func(at int64, p op.Payload) operation.Op {
		return operation.Op{Process: int(at), F: operation.Append, Ask: operation.Ask{Payloads: []op.Payload{p}}, Outcome: operation.Answered, Call: at, Return: 100 + at, Line: int(at)}
	}
	var many []operation.Op
	for i := range int64(12) {
		many = append(many, message(i+1, op.Payload(rune('a'+i))))
	}
	purge := func(count int) operation.Op {
		return operation.Op{F: operation.Purge, Outcome: operation.Answered, Call: 200, Return: 201, Line: 90, Answer: operation.Answer{Count: number(count)}}
	}
	require.Equal(t, verdict.Pass, judged(append(many, purge(12))).Verdict)
	require.Equal(t, verdict.Fail, judged(append(many, purge(11))).Verdict)
}

// fifo is the state of a plain FIFO queue, which keeps its messages in one definite order.
type fifo struct{ returned, ready, held []op.Payload }

func (q fifo) step(o *operation.Op) (bool, fifo) {
	q = fifo{slices.Clone(q.returned), slices.Clone(q.ready), slices.Clone(q.held)}
	key, size := op.Payload(o.Ask.Key), len(q.returned)+len(q.ready)
	switch {
	case o.F == operation.Append:
		q.ready = append(q.ready, o.Ask.Payloads...)
	case o.F == operation.Purge:
		return int(*o.Answer.Count) == size, fifo{held: q.held}
	case o.F != operation.Poll:
		i := slices.Index(q.held, key+o.Ask.Payloads[0])
		if i < 0 {
			return false, q
		}
		if q.held = slices.Delete(q.held, i, i+1); o.F == operation.Return {
			q.returned = append(q.returned, o.Ask.Payloads...)
		}
	case size == 0 || len(o.Answer.Records) == 0:
		return size == len(o.Answer.Records), q
	default:
		from := &q.ready
		if len(q.returned) > 0 {
			from = &q.returned
		}
		head := (*from)[0]
		if *from = (*from)[1:]; !o.Ask.AutoCommit {
			q.held = append(q.held, key+head)
		}
		return head == o.Answer.Records[0].Payload, q
	}
	return true, q
}

// singleGets is a simulated queue whose polls each ask for one message.
type singleGets struct{ world }

func (w singleGets) pick(r *rand.Rand, n int) operation.Op {
	o := w.world.pick(r, n)
	if o.F == operation.Poll {
		o.Ask.Max = number(1)
	}
	return o
}

// The queue model leaves the order of concurrent publishes open. It accepts the same
// histories as porcupine does over a plain FIFO queue.
func TestQueueModelIsFIFO(t *testing.T) {
	plain := porcupine.Model{
		Init:  func() any { return fifo{} },
		Step:  func(state, input, _ any) (bool, any) { return state.(fifo).step(input.(*operation.Op)) },
		Equal: func(a, b any) bool { return fmt.Sprint(a) == fmt.Sprint(b) },
	}
	c, count := find(t, "rabbitmq"), map[bool]uint64{}
	for seed := range 30 * seedCount() {
		r := rand.New(rand.NewPCG(seed, 5))
		ops := live(singleGets{newQueueWorld()}, r, 2+r.IntN(4), 18, 0)
		damage(ops, r)
		var operations []porcupine.Operation
		for i := range ops {
			operations = append(operations, porcupine.Operation{Input: &ops[i], Call: ops[i].Call, Return: ops[i].Return})
		}
		want := porcupine.CheckOperations(plain, operations)
		count[want]++
		got, err := c.Judge(t.Context(), &History{Foreign: ops}, Options{})
		require.NoError(t, err)
		require.Equal(t, passIf(want), got.Total.Verdict, "seed %d: %s%s", seed, got.Total.Reason, listing(ops))
	}
	require.Greater(t, min(count[true], count[false]), 3*seedCount())
}
