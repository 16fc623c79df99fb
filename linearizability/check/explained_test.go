package check_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/check"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// checked returns the checker's result for ops, using each operation's call time as its line
// number.
func checked(t *testing.T, ops []operation.Op) check.Result {
	_, results, err := check.History(t.Context(), ops, check.Options{})
	require.NoError(t, err)
	return results[0]
}

// explained requires that bad fails with the given class and cites the operations with the
// given call times, and that every history in good passes.
func explained(t *testing.T, class broker.Class, calls []int64, bad []operation.Op, good ...[]operation.Op) {
	t.Helper()
	got := checked(t, bad)
	require.Equal(t, verdict.Fail, got.Verdict)
	var cited []int64
	for _, s := range got.Shown {
		cited = append(cited, s.Call)
	}
	require.Equal(t, class, got.Class, got.Reason)
	require.Equal(t, calls, cited, got.Reason)
	for i, g := range good {
		r := checked(t, g)
		require.Equal(t, verdict.Pass, r.Verdict, "history %d: %s", i, r.Reason)
	}
}

// These functions build operations from a call time and a return time. A return time of 0
// means an unknown outcome.

func exchange(call, ret int64, r op.Request, a op.Reply) operation.Op {
	o := operation.Op{Process: int(call), Call: call, Return: operation.Never, Line: int(call)}
	o.SetRequest(&r)
	if ret > 0 {
		o.Outcome, o.Return = operation.Answered, ret
		o.SetReply(&a, false)
		o.Normalize()
	}
	return o
}

func pos(g op.Generation, o op.Offset) op.Position {
	return op.Position{Incarnation: 1, Generation: g, Offset: o}
}

func appended(call, ret int64, p op.Position, messages ...op.Payload) operation.Op {
	return exchange(call, ret, op.Request{Kind: op.Append, Payloads: messages}, op.Reply{Position: p})
}

func records(messages []op.Payload) (out []op.Record) {
	for _, m := range messages {
		out = append(out, op.Record{Payload: m})
	}
	return out
}

func read(call, ret int64, r op.Request, p op.Position, messages ...op.Payload) operation.Op {
	r.Kind, r.Max = op.Poll, 9
	return exchange(call, ret, r, op.Reply{Position: p, Records: records(messages), Count: uint32(len(messages))})
}

func first(call, ret int64, p op.Position, messages ...op.Payload) operation.Op {
	return read(call, ret, op.Request{Strategy: op.First}, p, messages...)
}

func next(call, ret int64, p op.Position, messages ...op.Payload) operation.Op {
	return read(call, ret, op.Request{}, p, messages...)
}

func purged(call, ret int64, g op.Generation) operation.Op {
	return exchange(call, ret, op.Request{Kind: op.Purge, Intent: g}, op.Reply{Position: pos(g, 0)})
}

func stored(call, ret int64, p op.Position) operation.Op {
	return exchange(call, ret, op.Request{Kind: op.StoreBookmark, At: p}, op.Reply{})
}

func bookmarked(call, ret int64, p op.Position) operation.Op {
	return exchange(call, ret, op.Request{Kind: op.GetBookmark}, op.Reply{Found: true, Position: p})
}

func newest(call, ret int64, p op.Position) operation.Op {
	return exchange(call, ret, op.Request{Kind: op.ListOffsets, Which: op.LatestOffset}, op.Reply{Found: true, Position: p})
}

func earliest(call, ret int64, p op.Position) operation.Op {
	return exchange(call, ret, op.Request{Kind: op.ListOffsets}, op.Reply{Found: true, Position: p})
}

func trimmed(call, ret int64, p op.Position) operation.Op {
	return exchange(call, ret, op.Request{Kind: op.DeleteRecords, At: p}, op.Reply{Position: p})
}

func again(o operation.Op) operation.Op {
	o.Again = true
	return o
}

func numbered(n op.Sequence, o operation.Op) operation.Op {
	o.Ask.Session, o.Ask.Sequence = 7, &n
	return o
}

// in assigns an operation to incarnation n, the n-th lifetime of the partition.
func in(n op.Incarnation, o operation.Op) operation.Op {
	o.Ask.Incarnation = n
	if o.Answer.Position != nil {
		o.Answer.Position = new(*o.Answer.Position)
		o.Answer.Position.Incarnation = n
	}
	return o
}

func begun(call, ret int64, n op.Incarnation, agreed op.Position, end op.Offset) operation.Op {
	p := agreed
	p.Incarnation, p.Offset = n, -1
	return exchange(call, ret, op.Request{Kind: op.NewIncarnation, MayLose: op.LosesSynced}, op.Reply{Position: p, End: end, Agreed: agreed})
}

func deleted(call, ret int64, code op.Code) operation.Op {
	return exchange(call, ret, op.Request{Kind: op.DeleteBookmark}, op.Reply{Code: code})
}

func unknown(call int64, r op.Request) operation.Op {
	return exchange(call, 0, r, op.Reply{})
}
