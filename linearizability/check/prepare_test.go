package check

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"purgelab/linearizability/history"
	"purgelab/linearizability/verdict"
	"purgelab/model"
	"purgelab/model/op"
)

// alone checks the history of partition 0 and returns its result.
func alone(t *testing.T, rec *history.Recorder, o Options) Result {
	ops, err := rec.Ops()
	require.NoError(t, err)
	return checkOperations(context.Background(), Operations(ops, 0), o)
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

// TestPrepare checks that a program that runs porcupine itself, through model.Prepare, gets the
// verdict and the history line of the wrong reply.
func TestPrepare(t *testing.T) {
	ctx := context.Background()
	p := model.Prepare(model.Semantics{}, Operations(broken(t), 0), model.Limits{})
	require.True(t, p.Cut(ctx))
	result, info := porcupine.CheckOperationsVerbose(p.Model(ctx), p.Operations, 0)
	require.Equal(t, porcupine.Illegal, result)
	require.Empty(t, p.Interrupted())
	stuck, ok := p.Explain(slices.MaxFunc(info.PartialLinearizations()[0], func(a, b []int) int { return len(a) - len(b) }))
	require.True(t, ok)
	require.Regexp(t, fmt.Sprintf("^line %d, .*, but no request removed it", p.Operations[stuck.At].Metadata), stuck.Reason)

	rec, _ := generate(1, shape{clients: 4, ops: 1500, unknown: 0.02, keys: 2})
	ops, err := rec.Ops()
	require.NoError(t, err)
	p = model.Prepare(model.Semantics{}, Operations(ops, 0), model.Limits{Steps: 200_000})
	require.False(t, p.Cut(ctx))
	require.True(t, porcupine.CheckOperations(p.Model(ctx), p.Operations))
}
