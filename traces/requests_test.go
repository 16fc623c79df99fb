package traces

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/model/op"
	"purgelab/traces/tlc"
)

func position(i op.Incarnation, g op.Generation, o op.Offset) observe.Position {
	return observe.Position{Position: op.Position{Incarnation: i, Generation: g, Offset: o}, Set: true}
}

func numbered(session uint64, sequence int64, count int) observe.Event {
	return observe.Event{Kind: "append", Count: count, Request: observe.Request{Session: session, Sequence: sequence}}
}

func produced(epoch int, sequence int64) observe.Event {
	return observe.Event{Kind: "append", Count: 2, Request: observe.Request{Producer: true, Session: mockSession, Epoch: epoch, Sequence: sequence}}
}

func resumed(sequence int64) observe.Event {
	e := produced(0, sequence)
	e.Request.Resume = true
	return e
}

func storeAt(at observe.Position) observe.Event {
	return observe.Event{Kind: "store", Key: mockKey, Offset: at.Offset, Request: observe.Request{At: at}}
}

func deleteIf(at observe.Position) observe.Event {
	return observe.Event{Kind: "advance", Offset: 2, Request: observe.Request{Expected: at}}
}

// decisions lists requests to a new mockBroker whose table holds two sessions. All but the last take effect.
var decisions = []struct {
	name        string
	takesEffect bool
	requests    []observe.Event
}{
	{"a sequence after a gap", true, []observe.Event{numbered(mockSession, 1, 1), numbered(mockSession, 3, 1)}},
	{"another request with the last sequence", false, []observe.Event{numbered(mockSession, 1, 1), numbered(mockSession, 1, 2)}},
	{"an evicted session", false, []observe.Event{registration(8), registration(9), numbered(mockSession, 1, 1)}},
	{"a session that was used since", true, []observe.Event{registration(8), numbered(mockSession, 1, 1), registration(9), numbered(mockSession, 2, 1)}},
	{"a producer's next batch", true, []observe.Event{produced(0, 0), produced(0, 2)}},
	{"a retry of an earlier batch", false, []observe.Event{produced(0, 0), produced(0, 2), produced(0, 0)}},
	{"a batch after a gap", false, []observe.Event{produced(0, 0), produced(0, 3)}},
	{"an unknown producer", false, []observe.Event{produced(0, 2)}},
	{"a sequence that wraps", true, []observe.Event{resumed(maxInt), produced(0, 1)}},
	{"a new epoch", true, []observe.Event{produced(0, 0), produced(1, 0)}},
	{"an old epoch", false, []observe.Event{produced(1, 0), produced(0, 2)}},
	{"a current position", true, []observe.Event{storeAt(position(1, 0, 3))}},
	{"another generation", false, []observe.Event{storeAt(position(1, 1, 3))}},
	{"another incarnation", false, []observe.Event{storeAt(position(2, 0, 3))}},
	{"a condition that holds", true, []observe.Event{deleteIf(position(1, 0, 6))}},
	{"a condition that fails", false, []observe.Event{deleteIf(position(1, 0, 5))}},
}

// decided has, for each design and each of decisions, the right trace and the one in which the last request fares otherwise.
var decided = NewTraceSet(func(t *testing.T) (list []*Trace) {
	for _, d := range designs {
		for _, c := range decisions {
			for _, takesEffect := range []bool{c.takesEffect, !c.takesEffect} {
				b := newMockBroker(d)
				for i, q := range c.requests {
					b.settle(q, takesEffect || i < len(c.requests)-1)
				}
				list = append(list, b.trace(t, fmt.Sprintf("%s, %s", d.name, c.name), Header{Version: RequestVersion, Sessions: 2}))
			}
		}
	}
	return list
})

func TestSpecificationDecidesEachRequest(t *testing.T) {
	for i, r := range decided.Reports(t) {
		if i%2 == 0 {
			require.Equal(t, tlc.Pass, r.Verdict, "%s: %s %+v", r.Trace, r.Reason, r.Rejections)
			require.Empty(t, r.Unchecked)
			continue
		}
		require.Equal(t, tlc.Fail, r.Verdict, r.Trace)
		want := map[bool]string{true: "must take effect", false: "must have no effect"}[decisions[i/2%len(decisions)].takesEffect]
		require.Contains(t, r.Rejections[0].Reason, want, r.Trace)
	}
}

// olderDeletions has two traces of version 3 for each design. Both acknowledge a deletion without effect, but the
// first is a retry.
var olderDeletions = NewTraceSet(func(t *testing.T) (list []*Trace) {
	for _, d := range designs {
		for _, retry := range []bool{true, false} {
			b, q := newMockBroker(d), observe.Event{Kind: "delete", Key: mockKey}
			if retry {
				b.run(q)
				b.refill(1)
			} else {
				q = observe.Event{Kind: "advance", Offset: 2}
			}
			n := b.commit(q)
			b.apply(n, q, false)
			b.send(n, b.acknowledgement(q))
			list = append(list, b.trace(t, d.name, Header{Version: ReplyVersion}))
		}
	}
	return list
})

func TestOlderTraceNeedsAnOriginalForAReplyWithoutEffect(t *testing.T) {
	for i, r := range olderDeletions.Reports(t) {
		if i%2 == 0 {
			require.Equal(t, tlc.Pass, r.Verdict, "%s: %s %+v", r.Trace, r.Reason, r.Rejections)
			require.Contains(t, r.Unchecked, "why a request had no effect")
			continue
		}
		require.Equal(t, tlc.Fail, r.Verdict, r.Trace)
		require.Contains(t, r.Rejections[0].Reason, "acknowledges an advance to offset 2 that had no effect", r.Trace)
	}
}

func TestMalformedRequests(t *testing.T) {
	for _, c := range []struct {
		version             int
		kind, request, want string
	}{
		{3, "other", `{"session":1}`, "request needs version 4"},
		{4, "other", `null`, "must be an object"},
		{4, "other", `{"who":1}`, `unknown field "who"`},
		{4, "other", `{"does":"sing"}`, `does "sing"`},
		{4, "other", `{"does":"register"}`, `requires a nonzero "session"`},
		{4, "other", `{"does":"poll","max":1}`, `requires the field "key"`},
		{4, "other", `{"does":"poll","key":"a\"","max":1}`, "quotes"},
		{4, "other", `{"does":"poll","key":"a","max":1,"strategy":"any"}`, `strategy "any"`},
		{4, "other", `{"expected":"i1:g0:0"}`, "only an advance or a purge"},
		{4, "advance", `{"at":"3"}`, "position"},
		{4, "advance", `{"at":"i1:g0:3"}`, "must have the request's offset"},
		{4, "advance", `{"producer":true}`, "only an append"},
		{4, "advance", `{"session":1,"sequence":2147483648}`, "must be between"},
		{4, "advance", `{"max":1}`, "only a poll"},
	} {
		_, err := Read(strings.NewReader(fmt.Sprintf(`{"format":"purgelab-trace","version":%d,"design":"advance","replicas":1,"partitions":1}
{"t":0,"replica":1,"partition":0,"action":"Commit","op":2,"term":1,"kind":%q,"request":%s,"offset":0,"applied":1,"start":0,"end":0}`,
			c.version, c.kind, c.request)), "x")
		require.ErrorContains(t, err, c.want, c.request)
	}
}

func TestMalformedReplies(t *testing.T) {
	for _, c := range []struct {
		version      int
		fields, want string
	}{
		{3, `"kind":"poll"`, "Reply of kind poll needs version 4"},
		{4, `"kind":"register"`, "must have a request with the session"},
		{4, `"kind":"register","request":{"session":2,"sequence":1}`, "and nothing else"},
		{4, `"kind":"poll","request":{"session":2}`, `does not use the field "request"`},
		{4, `"kind":"poll","key":"a"`, `does not use the field "key"`},
		{4, `"kind":"gone"`, `requires a nonzero "count"`},
	} {
		_, err := Read(strings.NewReader(fmt.Sprintf(`{"format":"purgelab-trace","version":%d,"design":"advance","replicas":1,"partitions":1}
{"t":0,"replica":1,"partition":0,"action":"Reply","op":2,%s,"offset":0,"applied":0,"start":0,"end":0}`, c.version, c.fields)), "x")
		require.ErrorContains(t, err, c.want, c.fields)
	}
}
