package model

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// drawHistory returns a history and the order in which it was executed. Operations overlap, some have no reply and take effect late or never, and
// new incarnations return to earlier states.
func drawHistory(t *rapid.T, sem Semantics) (ops []operation.Op, order []Placed) {
	states := []*State{Init()} // after each entry
	begun, unanswered := 0, 0  // the entries before the present incarnation, and the requests without a reply
	for n := range rapid.IntRange(1, 14).Draw(t, "operations") {
		now, s := int64(100+10*n), states[len(states)-1]
		r, c := drawRequest(t, s, n), Choice{Timestamp: op.Timestamp(rapid.IntRange(1, 40).Draw(t, "clock"))}
		if rapid.IntRange(0, 2).Draw(t, "appends") == 0 {
			r = &op.Request{Kind: op.Append, Payloads: []op.Payload{op.Payload(rune('a' + n))}}
		}
		x := Placed{Index: int32(n)}
		if rapid.IntRange(0, 7).Draw(t, "restarts") == 0 {
			kept := rapid.IntRange(begun, len(order)).Draw(t, "kept")
			r, s = &op.Request{Kind: op.NewIncarnation, MayLose: op.LosesMessages | op.LosesBookmarks}, states[kept]
			order, states = append(order, Placed{Index: x.Index, As: Cut, Open: int64(kept)}), append(states, s)
			begun = len(order) + 1
		}
		next, reply := sem.Step(s, r, c)
		o := exchangeAt(now, *r, &reply)
		o.Call, o.Return = now-rapid.Int64Range(0, 25).Draw(t, "early"), now+rapid.Int64Range(0, 25).Draw(t, "late")
		if r.Kind != op.NewIncarnation && unanswered < 4 && rapid.IntRange(0, 2).Draw(t, "unanswered") == 0 {
			o = exchangeAt(now-rapid.Int64Range(0, 99).Draw(t, "delay"), *r, nil)
			unanswered++
			if r.Kind == op.Append {
				x.Open = int64(reply.Timestamp)
			}
		}
		ops = append(ops, o)
		if answered(&o) || rapid.Bool().Draw(t, "executed") {
			order, states = append(order, x), append(states, next)
		}
	}
	return ops, order
}

// The guided passes find most orders, and would hide an exhaustive pass that refutes a correct history.
func TestExhaustivePassesFindEveryOrder(t *testing.T) {
	drawn, found := 0, 0
	rapid.Check(t, func(rt *rapid.T) {
		for range 5 {
			drawn++
			sem := drawSemantics(rt)
			ops, order := drawHistory(rt, sem)
			if Verify(sem, ops, order) != nil { // such as a session that the history uses without its registration
				continue
			}
			h := newSearched(sem, operation.Effective(ops), nil)
			for _, p := range passes[slices.IndexFunc(passes, func(p pass) bool { return p.exhaustive }):] {
				s := newSearcher(h, p, search.NewBudget(t.Context(), search.Limits{Steps: 20_000}))
				end := s.run()
				require.True(rt, end != nil || s.stopped(), "%+v", p)
				if end != nil && !p.relaxed {
					found++
					require.NoError(rt, Verify(sem, ops, end.path.entries()))
				}
			}
		}
	})
	require.Greater(t, 10*found, 8*drawn)
}

func appendAt(call int64, at op.Position, payload op.Payload) operation.Op {
	return exchangeAt(call, op.Request{Kind: op.Append, Payloads: []op.Payload{payload}}, &op.Reply{Position: at})
}

// The relaxed pass may store the bookmark twice with one request, and the exact one must then refute the history.
func TestRequestWithoutReplyTakesEffectOnce(t *testing.T) {
	at := func(o op.Offset) op.Position { return op.Position{Incarnation: 1, Offset: o} }
	store := func(call int64, o op.Offset, reply *op.Reply) operation.Op {
		return exchangeAt(call, op.Request{Kind: op.StoreBookmark, At: at(o)}, reply)
	}
	ops := []operation.Op{appendAt(2, at(0), "a"), appendAt(4, at(1), "b"), store(6, 1, nil), store(8, 1, nil)}
	for call := int64(10); call < 40; call += 10 {
		require.True(t, Porcupine(t.Context(), Semantics{}, ops, nil, search.Limits{}).Linearizable)
		ops = append(ops, store(call, 0, &op.Reply{}), exchangeAt(call+2, op.Request{Kind: op.GetBookmark}, &op.Reply{Found: true, Position: at(1)}))
	}
	f := Porcupine(t.Context(), Semantics{}, ops, nil, search.Limits{})
	require.NoError(t, f.Err)
	require.False(t, f.Linearizable)
	require.Equal(t, 32, f.Stuck.Line)
	require.Equal(t, "the reply has position i1:g0:1, but the contract gives i1:g0:0", f.Reason)
}

func TestEqualRequestsWithoutReplyAreRefuted(t *testing.T) {
	ops := []operation.Op{
		exchangeAt(2, op.Request{Kind: op.Purge}, nil), exchangeAt(4, op.Request{Kind: op.Purge}, nil),
		appendAt(6, op.Position{Incarnation: 1, Offset: 1}, "a"),
	}
	f := Porcupine(t.Context(), Semantics{}, ops, nil, search.Limits{Steps: 1000})
	require.NoError(t, f.Err)
	require.False(t, f.Linearizable)
}

func TestDeadlineOfAnAcceptedPurge(t *testing.T) {
	latest := func(call int64, g op.Generation, end op.Offset) operation.Op {
		return exchangeAt(call, op.Request{Kind: op.ListOffsets, Which: op.LatestOffset}, &op.Reply{Found: true, Position: op.Position{Incarnation: 1, Generation: g, Offset: end}})
	}
	for name, c := range map[string]struct {
		expected *op.Position
		read     []operation.Op
		want     bool
	}{
		"in time":            {nil, []operation.Op{latest(10, 0, 1), latest(30, 1, 0)}, true},
		"late":               {nil, []operation.Op{latest(30, 0, 1)}, false},
		"conditional, never": {&op.Position{Incarnation: 1, Offset: 1}, []operation.Op{latest(30, 0, 1)}, true},
		"conditional, late":  {&op.Position{Incarnation: 1, Offset: 1}, []operation.Op{latest(30, 0, 1), latest(40, 1, 0)}, false},
	} {
		purge := exchangeAt(4, op.Request{Kind: op.Purge, Intent: 1, Expected: c.expected}, &op.Reply{Position: op.Position{Incarnation: 1, Generation: 1}})
		purge.Outcome = operation.Accepted
		ops := append([]operation.Op{appendAt(2, op.Position{Incarnation: 1}, "a"), purge}, c.read...)
		require.True(t, Porcupine(t.Context(), Semantics{}, ops, nil, search.Limits{}).Linearizable, name)
		f := Porcupine(t.Context(), Semantics{}, ops, func(returned int64) int64 { return returned + 15 }, search.Limits{})
		require.NoError(t, f.Err, name)
		require.Equal(t, c.want, f.Linearizable, name)
	}
}

func TestKindsThatRemoveComeFromTheModel(t *testing.T) {
	ops := []operation.Op{
		exchangeAt(2, op.Request{Kind: op.Append, Payloads: []op.Payload{"a", "b"}}, nil), exchangeAt(4, op.Request{Kind: op.StoreBookmark}, nil),
		exchangeAt(6, op.Request{Kind: op.DeleteRecords, At: op.Position{Incarnation: 1, Offset: 1}}, nil),
	}
	require.Equal(t, map[string]bool{operation.DeleteRecords: true}, kindsThatRemove(Semantics{}, operation.Effective(ops)))
}

func TestRestoredStateAnswersLikeTheOriginal(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		sem, s := drawSemantics(t), Init()
		for n := range rapid.IntRange(0, 20).Draw(t, "steps") {
			s, _ = sem.Step(s, drawRequest(t, s, n), Choice{})
		}
		var bookmarks []Bookmark
		for _, b := range slices.Backward(s.bookmarks) {
			bookmarks = append(bookmarks, Bookmark{b.key, b.offset})
		}
		restored := Restore(s.position(s.End()), s.start, bookmarks)
		require.Equal(t, s.bounds(op.OK), restored.bounds(op.OK))
		require.True(t, slices.Equal(s.bookmarks, restored.bookmarks))
	})
}
