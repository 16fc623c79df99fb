package check

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/history"
	"purgelab/linearizability/verdict"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// alone checks the history of partition 0 and returns its result.
func alone(t *testing.T, rec *history.Recorder, o Options) Result {
	ops, err := rec.Operations()
	require.NoError(t, err)
	return checkOnePartition(context.Background(), t, ops, o)
}

// Of two concurrent stores of a consumer offset, either may apply last. A store of unknown outcome
// may take effect later or never.
func TestConcurrentStores(t *testing.T) {
	key := op.Key{ID: 1}
	store := func(o op.Offset) *op.Request { return &op.Request{Kind: op.StoreBookmark, Key: key, At: at(o)} }
	for _, x := range []struct {
		found int
		want  verdict.Verdict
	}{{0, verdict.Pass}, {1, verdict.Pass}, {2, verdict.Pass}, {3, verdict.Fail}, {-1, verdict.Fail}} {
		var rec history.Recorder
		rec.Invoke(1, 1, &op.Request{Kind: op.Append, Payloads: []op.Payload{"a", "b", "c", "d"}})
		rec.Answer(1, 2, &op.Reply{Position: at(0)})
		rec.Invoke(3, 3, store(2))
		rec.Unknown(3, 4, 0, "no answer")
		rec.Invoke(1, 5, store(0))
		rec.Invoke(2, 6, store(1))
		rec.Answer(1, 7, &op.Reply{})
		rec.Answer(2, 8, &op.Reply{})
		rec.Invoke(1, 9, &op.Request{Kind: op.GetBookmark, Key: key})
		found := &op.Reply{}
		if x.found >= 0 {
			found.Found, found.Position = true, at(op.Offset(x.found))
		}
		rec.Answer(1, 10, found)
		r := alone(t, &rec, Options{})
		require.Equal(t, x.want, r.Verdict, "bookmark %d: %s", x.found, r.Reason)
		if x.want == verdict.Fail {
			require.Equal(t, 9, r.Line, r.Reason)
		}
	}
}

func at(o op.Offset) op.Position { return op.Position{Incarnation: 1, Offset: o} }

// Porcupine fails a long history at the reply that shows a lost append, and the fast search passes a
// longer correct one in few steps.
func TestLongHistories(t *testing.T) {
	ops := broken(t)
	r := checkOnePartition(t.Context(), t, ops, Options{Checker: "porcupine"})
	require.Equal(t, verdict.Fail, r.Verdict)
	require.Contains(t, r.Reason, ", but no request removed it")
	require.True(t, slices.ContainsFunc(ops, func(o operation.Op) bool { return o.Line == r.Line && o.HasAnswer() }))

	rec, _ := generate(1, shape{clients: 4, ops: 1500, unknown: 0.02, keys: 2})
	r = alone(t, rec, Options{Checker: "fast", MaxSteps: 200_000})
	require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
}
