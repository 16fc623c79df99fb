package model

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// exchangeAt returns an operation that takes one tick, or whose outcome is unknown if a is nil.
func exchangeAt(call int64, r op.Request, a *op.Reply) operation.Op {
	o := operation.Op{Call: call, Return: operation.Never, Line: int(call)}
	o.SetRequest(&r)
	if a != nil {
		o.Outcome, o.Return = operation.Answered, call+1
		o.SetReply(a, false)
		o.Normalize()
	}
	return o
}

// TestReplayOfNewIncarnations checks that a Cut (the rollback before a new incarnation) may discard
// only operations that the new incarnation may lose, and may be followed only by operations that
// another replica's log may hold.
func TestReplayOfNewIncarnations(t *testing.T) {
	at := func(i op.Incarnation, o op.Offset) op.Position { return op.Position{Incarnation: i, Offset: o} }
	now := int64(0)
	exchange := func(in op.Incarnation, r op.Request, a *op.Reply) operation.Op {
		now += 2
		if r.Kind != op.NewIncarnation {
			r.Incarnation = in
		}
		return exchangeAt(now, r, a)
	}
	appended := func(in op.Incarnation, o op.Offset, m op.Payload) operation.Op {
		return exchange(in, op.Request{Kind: op.Append, Payloads: []op.Payload{m}}, &op.Reply{Position: at(in, o)})
	}
	lost := func(in op.Incarnation, m op.Payload) operation.Op {
		return exchange(in, op.Request{Kind: op.Append, Payloads: []op.Payload{m}}, nil)
	}
	began := func(end, agreed op.Offset, l op.Losses) operation.Op {
		return exchange(0, op.Request{Kind: op.NewIncarnation, MayLose: l}, &op.Reply{Position: at(2, -1), End: end, Agreed: at(1, agreed)})
	}
	forced := func(i, from op.Incarnation, end op.Offset) operation.Op {
		return exchange(0, op.Request{Kind: op.NewIncarnation, MayLose: op.LosesSynced}, &op.Reply{Position: at(i, -1), End: end, Agreed: at(from, 0)})
	}
	// Incarnation 2 loses b and appends c. The order has five entries up to there.
	prefix := []operation.Op{appended(1, 0, "a"), appended(1, 1, "b"), began(1, 1, op.LosesMessages), appended(2, 1, "c")}
	diverged := func(more ...operation.Op) []operation.Op { return slices.Concat(prefix, more) }
	after := func(more ...Placed) []Placed {
		return append([]Placed{{}, {Index: 1}, {Index: 2, As: Cut, Open: 1}, {Index: 2}, {Index: 3}}, more...)
	}
	purged := func(g op.Generation) operation.Op {
		return exchange(1, op.Request{Kind: op.Purge, Intent: g}, &op.Reply{Position: op.Position{Incarnation: 1, Generation: g}})
	}
	again := func(o operation.Op) operation.Op { o.Again = true; return o }
	across := func(o operation.Op, ret int64) operation.Op {
		o.Return = ret
		o.Answer.Position.Incarnation = 2
		return o
	}
	cut := func(i int32, keep int64) Placed { return Placed{Index: i, As: Cut, Open: keep} }
	copied := func(i int32) Placed { return Placed{Index: i, As: Again} }
	type places = []Placed
	const m, all = op.LosesMessages, op.LosesMessages | op.LosesBookmarks
	for name, c := range map[string]struct {
		ops   []operation.Op
		order []Placed
		want  string
	}{
		"all is kept":    {[]operation.Op{appended(1, 0, "a"), began(1, 1, 0), appended(2, 1, "c")}, places{{}, {Index: 1}, {Index: 2}}, ""},
		"one is lost":    {[]operation.Op{appended(1, 0, "a"), appended(1, 1, "b"), began(1, 1, m), appended(2, 1, "c")}, places{{}, {Index: 1}, cut(2, 1), {Index: 2}, {Index: 3}}, ""},
		"without a cut":  {[]operation.Op{appended(1, 0, "a"), appended(1, 1, "b"), began(1, 1, m)}, places{{}, {Index: 1}, {Index: 2}}, "the reply shows end offset 1, but the log ends at 2"},
		"too much":       {[]operation.Op{appended(1, 0, "a"), appended(1, 1, "b"), began(1, 0, m)}, places{{}, {Index: 1}, cut(2, 0), {Index: 2}}, "the reply shows end offset 1, but the log ends at 0"},
		"persisted ones": {[]operation.Op{appended(1, 0, "a"), appended(1, 1, "b"), began(1, 1, op.LosesBookmarks)}, places{{}, {Index: 1}, cut(2, 1), {Index: 2}}, "keep= must be between 2 and 2 here, but is 1"},
		"of another":     {[]operation.Op{appended(1, 0, "a"), began(1, 1, m)}, places{{}, cut(0, 1)}, "keep= must name the new-incarnation that follows incarnation 1"},
		"twice":          {[]operation.Op{appended(1, 0, "a"), began(1, 1, m)}, places{{}, cut(1, 1), cut(1, 1)}, "a second keep= comes before the new-incarnation of the first"},
		"of an earlier incarnation": {[]operation.Op{appended(1, 0, "a"), began(1, 1, m), exchange(0, op.Request{Kind: op.NewIncarnation, MayLose: m}, &op.Reply{Position: at(3, -1), Agreed: at(2, 0)})},
			places{{}, {Index: 1}, cut(2, 0), {Index: 2}}, "keep= must be between 2 and 2 here, but is 0"},
		"an unknown one follows":      {[]operation.Op{appended(1, 0, "a"), lost(1, "x"), appended(1, 1, "b"), began(2, 1, m)}, places{{}, {Index: 2}, cut(3, 1), {Index: 1}, {Index: 3}}, ""},
		"though another was agreed":   {[]operation.Op{appended(1, 0, "a"), lost(1, "x"), appended(1, 1, "b"), began(2, 2, m)}, places{{}, {Index: 2}, cut(3, 1), {Index: 1}, {Index: 3}}, "the message at offset 1 changed"},
		"and that was agreed":         {[]operation.Op{appended(1, 0, "a"), lost(1, "x"), began(2, 2, m)}, places{{}, cut(2, 1), {Index: 1}, {Index: 2}}, ""},
		"an answered one follows":     {[]operation.Op{appended(1, 0, "a"), appended(1, 1, "b"), began(1, 0, m)}, places{{}, cut(2, 1), {Index: 1}, {Index: 2}}, "only operations of unknown outcome can come between keep= and its new-incarnation"},
		"a single copy again":         {[]operation.Op{appended(1, 0, "a"), appended(1, 1, "b"), began(1, 0, m)}, places{{}, {Index: 1}, cut(2, 0), copied(1), {Index: 2}}, "the request was sent only once, so it cannot take effect again"},
		"one of several copies again": {[]operation.Op{appended(1, 0, "a"), again(appended(1, 1, "b")), began(1, 0, m)}, places{{}, {Index: 1}, cut(2, 0), copied(1), {Index: 2}}, ""},
		"one that is kept again":      {[]operation.Op{again(appended(1, 0, "a")), began(2, 1, m)}, places{{}, copied(0), {Index: 1}}, "it cannot take effect again"},
		"without a new incarnation":   {[]operation.Op{again(appended(1, 0, "a"))}, places{{}, copied(0)}, "no operation can take effect twice"},
		"the intent of a lost purge": {[]operation.Op{appended(1, 0, "a"), purged(1), began(1, 1, all), exchange(2, op.Request{Kind: op.Poll, Max: 9, Strategy: op.First}, &op.Reply{Position: op.Position{Incarnation: 2, Generation: 1}})},
			places{{}, {Index: 1}, cut(2, 1), {Index: 2}, copied(1), {Index: 3}}, ""},
		"the intent of one that is kept": {[]operation.Op{appended(1, 0, "a"), purged(1)}, places{{}, {Index: 1}, copied(1)}, "no operation can take effect twice"},
		"an intent before its answer": {[]operation.Op{across(purged(1), 1<<20), exchange(1, op.Request{Kind: op.Poll, Max: 9, Strategy: op.First}, &op.Reply{Position: op.Position{Incarnation: 1, Generation: 1}}),
			exchange(0, op.Request{Kind: op.NewIncarnation}, &op.Reply{Position: op.Position{Incarnation: 2, Generation: 1, Offset: -1}, Agreed: op.Position{Incarnation: 1, Generation: 1}})},
			places{copied(0), {Index: 1}, {Index: 2}, {}}, ""},

		"forced from an older log":    {diverged(forced(3, 1, 2)), after(cut(4, 2), Placed{Index: 4}), ""},
		"forced from the wrong log":   {diverged(forced(3, 1, 2)), after(cut(4, 5), Placed{Index: 4}), "keep= must name a state of incarnation 1, but is 5"},
		"forced without a log":        {diverged(forced(3, 2, 0)), after(cut(4, 0), Placed{Index: 4}), ""},
		"forced from part of the log": {diverged(forced(3, 2, 1)), after(cut(4, 1), Placed{Index: 4}), "keep= must be between 4 and 5 here, but is 1"},
		"no log, but an unknown one":  {diverged(lost(2, "x"), forced(3, 2, 1)), after(cut(5, 0), Placed{Index: 4}, Placed{Index: 5}), "cannot inherit an operation"},
	} {
		err := Verify(Semantics{}, c.ops, c.order)
		if c.want == "" {
			require.NoError(t, err, name)
			continue
		}
		require.ErrorContains(t, err, c.want, name)
	}
}

// The metadata plane accepts a purge for a new incarnation even if no replica ever starts it. Such a
// promise says nothing about the incarnation in which the history began.
func TestReplayOfAnIncarnationThatNeverBegins(t *testing.T) {
	ops := []operation.Op{
		exchangeAt(1, op.Request{Kind: op.Append, Incarnation: 1, Payloads: []op.Payload{"a"}}, &op.Reply{Position: op.Position{Incarnation: 1}}),
		exchangeAt(3, op.Request{Kind: op.NewIncarnation}, nil),
		exchangeAt(4, op.Request{Kind: op.Purge, Intent: 1}, &op.Reply{Position: op.Position{Incarnation: 2, Generation: 1}}),
	}
	ops[2].Outcome = operation.Accepted
	require.NoError(t, Verify(Semantics{}, ops, []Placed{{Index: 0}}))
}
