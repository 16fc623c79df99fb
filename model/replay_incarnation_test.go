package model

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/model/op"
)

// TestReplayOfNewIncarnations checks that a Cut (the rollback before a new incarnation) may discard
// only operations that the new incarnation may lose, and may be followed only by operations that
// another replica's log may hold.
func TestReplayOfNewIncarnations(t *testing.T) {
	at := func(i op.Incarnation, o op.Offset) op.Position { return op.Position{Incarnation: i, Offset: o} }
	now := int64(0)
	operation := func(in op.Incarnation, r op.Request, a *op.Reply) Operation {
		now += 2
		if r.Kind != op.NewIncarnation {
			r.Incarnation = in
		}
		return Operation{Request: &r, Reply: a, Call: now, Return: now + 1, Line: int(now)}
	}
	appended := func(in op.Incarnation, o op.Offset, m op.Payload) Operation {
		return operation(in, op.Request{Kind: op.Append, Payloads: []op.Payload{m}}, &op.Reply{Position: at(in, o)})
	}
	lost := func(in op.Incarnation, m op.Payload) Operation {
		return operation(in, op.Request{Kind: op.Append, Payloads: []op.Payload{m}}, nil)
	}
	began := func(end, agreed op.Offset, l op.Losses) Operation {
		return operation(0, op.Request{Kind: op.NewIncarnation, MayLose: l}, &op.Reply{Position: at(2, -1), End: end, Agreed: at(1, agreed)})
	}
	forced := func(i, from op.Incarnation, end op.Offset) Operation {
		return operation(0, op.Request{Kind: op.NewIncarnation, MayLose: op.LosesSynced}, &op.Reply{Position: at(i, -1), End: end, Agreed: at(from, 0)})
	}
	// Incarnation 2 loses b and appends c. The order has five entries up to there.
	prefix := []Operation{appended(1, 0, "a"), appended(1, 1, "b"), began(1, 1, op.LosesMessages), appended(2, 1, "c")}
	diverged := func(more ...Operation) []Operation { return slices.Concat(prefix, more) }
	after := func(more ...Placed) []Placed {
		return append([]Placed{{}, {Index: 1}, {Index: 2, As: Cut, Open: 1}, {Index: 2}, {Index: 3}}, more...)
	}
	purged := func(g op.Generation) Operation {
		return operation(1, op.Request{Kind: op.Purge, Intent: g}, &op.Reply{Position: op.Position{Incarnation: 1, Generation: g}})
	}
	again := func(o Operation) Operation { o.Again = true; return o }
	across := func(o Operation, ret int64) Operation { o.Return = ret; o.Reply.Position.Incarnation = 2; return o }
	cut := func(i int32, keep int64) Placed { return Placed{Index: i, As: Cut, Open: keep} }
	copied := func(i int32) Placed { return Placed{Index: i, As: Again} }
	type places = []Placed
	const m, all = op.LosesMessages, op.LosesMessages | op.LosesBookmarks
	for name, c := range map[string]struct {
		ops   []Operation
		order []Placed
		want  string
	}{
		"all is kept":    {[]Operation{appended(1, 0, "a"), began(1, 1, 0), appended(2, 1, "c")}, places{{}, {Index: 1}, {Index: 2}}, ""},
		"one is lost":    {[]Operation{appended(1, 0, "a"), appended(1, 1, "b"), began(1, 1, m), appended(2, 1, "c")}, places{{}, {Index: 1}, cut(2, 1), {Index: 2}, {Index: 3}}, ""},
		"without a cut":  {[]Operation{appended(1, 0, "a"), appended(1, 1, "b"), began(1, 1, m)}, places{{}, {Index: 1}, {Index: 2}}, "the reply shows end offset 1, but the log ends at 2"},
		"too much":       {[]Operation{appended(1, 0, "a"), appended(1, 1, "b"), began(1, 0, m)}, places{{}, {Index: 1}, cut(2, 0), {Index: 2}}, "the reply shows end offset 1, but the log ends at 0"},
		"persisted ones": {[]Operation{appended(1, 0, "a"), appended(1, 1, "b"), began(1, 1, op.LosesBookmarks)}, places{{}, {Index: 1}, cut(2, 1), {Index: 2}}, "keep= must be between 2 and 2 here, but is 1"},
		"of another":     {[]Operation{appended(1, 0, "a"), began(1, 1, m)}, places{{}, cut(0, 1)}, "keep= must name the new-incarnation that follows incarnation 1"},
		"twice":          {[]Operation{appended(1, 0, "a"), began(1, 1, m)}, places{{}, cut(1, 1), cut(1, 1)}, "a second keep= comes before the new-incarnation of the first"},
		"of an earlier incarnation": {[]Operation{appended(1, 0, "a"), began(1, 1, m), operation(0, op.Request{Kind: op.NewIncarnation, MayLose: m}, &op.Reply{Position: at(3, -1), Agreed: at(2, 0)})},
			places{{}, {Index: 1}, cut(2, 0), {Index: 2}}, "keep= must be between 2 and 2 here, but is 0"},
		"an unknown one follows":      {[]Operation{appended(1, 0, "a"), lost(1, "x"), appended(1, 1, "b"), began(2, 1, m)}, places{{}, {Index: 2}, cut(3, 1), {Index: 1}, {Index: 3}}, ""},
		"though another was agreed":   {[]Operation{appended(1, 0, "a"), lost(1, "x"), appended(1, 1, "b"), began(2, 2, m)}, places{{}, {Index: 2}, cut(3, 1), {Index: 1}, {Index: 3}}, "the message at offset 1 changed"},
		"and that was agreed":         {[]Operation{appended(1, 0, "a"), lost(1, "x"), began(2, 2, m)}, places{{}, cut(2, 1), {Index: 1}, {Index: 2}}, ""},
		"an answered one follows":     {[]Operation{appended(1, 0, "a"), appended(1, 1, "b"), began(1, 0, m)}, places{{}, cut(2, 1), {Index: 1}, {Index: 2}}, "only operations of unknown outcome can come between keep= and its new-incarnation"},
		"a single copy again":         {[]Operation{appended(1, 0, "a"), appended(1, 1, "b"), began(1, 0, m)}, places{{}, {Index: 1}, cut(2, 0), copied(1), {Index: 2}}, "the request was sent only once, so it cannot take effect again"},
		"one of several copies again": {[]Operation{appended(1, 0, "a"), again(appended(1, 1, "b")), began(1, 0, m)}, places{{}, {Index: 1}, cut(2, 0), copied(1), {Index: 2}}, ""},
		"one that is kept again":      {[]Operation{again(appended(1, 0, "a")), began(2, 1, m)}, places{{}, copied(0), {Index: 1}}, "it cannot take effect again"},
		"without a new incarnation":   {[]Operation{again(appended(1, 0, "a"))}, places{{}, copied(0)}, "no operation can take effect twice"},
		"the intent of a lost purge": {[]Operation{appended(1, 0, "a"), purged(1), began(1, 1, all), operation(2, op.Request{Kind: op.Poll, Max: 9, Strategy: op.First}, &op.Reply{Position: op.Position{Incarnation: 2, Generation: 1}})},
			places{{}, {Index: 1}, cut(2, 1), {Index: 2}, copied(1), {Index: 3}}, ""},
		"the intent of one that is kept": {[]Operation{appended(1, 0, "a"), purged(1)}, places{{}, {Index: 1}, copied(1)}, "no operation can take effect twice"},
		"an intent before its answer": {[]Operation{across(purged(1), 1<<20), operation(1, op.Request{Kind: op.Poll, Max: 9, Strategy: op.First}, &op.Reply{Position: op.Position{Incarnation: 1, Generation: 1}}),
			operation(0, op.Request{Kind: op.NewIncarnation}, &op.Reply{Position: op.Position{Incarnation: 2, Generation: 1, Offset: -1}, Agreed: op.Position{Incarnation: 1, Generation: 1}})},
			places{copied(0), {Index: 1}, {Index: 2}, {}}, ""},

		"forced from an older log":    {diverged(forced(3, 1, 2)), after(cut(4, 2), Placed{Index: 4}), ""},
		"forced from the wrong log":   {diverged(forced(3, 1, 2)), after(cut(4, 5), Placed{Index: 4}), "keep= must name a state of incarnation 1, but is 5"},
		"forced without a log":        {diverged(forced(3, 2, 0)), after(cut(4, 0), Placed{Index: 4}), ""},
		"forced from part of the log": {diverged(forced(3, 2, 1)), after(cut(4, 1), Placed{Index: 4}), "keep= must be between 4 and 5 here, but is 1"},
		"no log, but an unknown one":  {diverged(lost(2, "x"), forced(3, 2, 1)), after(cut(5, 0), Placed{Index: 4}, Placed{Index: 5}), "cannot inherit an operation"},
	} {
		err := Replay(Semantics{}, c.ops, c.order)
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
	ops := []Operation{
		{Request: &op.Request{Kind: op.Append, Incarnation: 1, Payloads: []op.Payload{"a"}}, Reply: &op.Reply{Position: op.Position{Incarnation: 1}}, Call: 1, Return: 2},
		{Request: &op.Request{Kind: op.NewIncarnation}, Call: 3},
		{Request: &op.Request{Kind: op.Purge, Intent: 1}, Promise: &op.Reply{Position: op.Position{Incarnation: 2, Generation: 1}}, Call: 4, Return: 5},
	}
	require.NoError(t, Replay(Semantics{}, ops, []Placed{{Index: 0}}))
}
