package traces

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/model/op"
	"purgelab/traces/tlc"
)

// pollCases are polls for two records, of a mockBroker with the offsets 2 to 6 and a bookmark at 0. A case without a reason is accepted.
var pollCases = []struct {
	request observe.Request
	stores  op.Offset // -1 for no effect
	cut     op.Offset // if not 0, a deletion up to there precedes the reply
	kind    string
	from    op.Offset
	count   int
	reason  string
}{
	{observe.Request{}, 3, 0, "poll", 2, 2, ""},
	{observe.Request{}, 3, 0, "poll", 1, 2, "reads 2 from offset 2"},
	{observe.Request{Reset: "latest"}, -1, 0, "poll", 6, 0, ""},
	{observe.Request{Reset: "latest"}, -1, 0, "other", 0, 0, "the reply refuses op"},
	{observe.Request{Reset: "error"}, -1, 0, "other", 0, 0, ""},
	{observe.Request{Reset: "error"}, -1, 0, "poll", 6, 0, "must be refused"},
	{observe.Request{Strategy: "offset", Offset: 5}, 5, 0, "poll", 5, 1, ""},
	{observe.Request{Strategy: "offset", Offset: 7}, -1, 0, "other", 0, 0, ""},
	{observe.Request{Strategy: "offset", Offset: 1}, -1, 0, "poll", 6, 0, "must be refused"},
	{observe.Request{Strategy: "last"}, 5, 0, "poll", 4, 2, ""},
	{observe.Request{Strategy: "timestamp"}, 4, 0, "poll", 3, 2, ""},
	{observe.Request{Strategy: "timestamp"}, -1, 0, "poll", 6, 0, ""},
	{observe.Request{Strategy: "timestamp"}, 4, 0, "poll", 2, 2, "does not fit"},
	{observe.Request{Strategy: "timestamp"}, -1, 0, "poll", 4, 2, "does not fit"},
	{observe.Request{Strategy: "first"}, 3, 3, Gone, 2, 2, ""},
	{observe.Request{Strategy: "first"}, 3, 0, Gone, 2, 2, "nothing has removed them"},
	{observe.Request{Strategy: "last"}, 5, 4, Gone, 4, 2, "nothing has removed them"},
}

var pollTraces = NewTraceSet(func(t *testing.T) (list []*Trace) {
	for _, d := range designs {
		for _, c := range pollCases {
			b, q := newMockBroker(d), observe.Event{Kind: "other", Request: c.request}
			q.Request.Does, q.Request.Key, q.Request.Max = observe.Poll, mockKey, 2
			b.run(observe.Event{Kind: "advance", Offset: 2})
			effect := observe.Event{Kind: "store", Key: mockKey, Offset: c.stores}
			if c.stores < 0 {
				effect = observe.Event{Kind: "other"}
			}
			n := b.commit(q)
			b.materialize(n, effect)
			if c.cut != 0 {
				b.run(observe.Event{Kind: "advance", Offset: c.cut})
			}
			b.send(n, observe.Event{Action: Reply, Kind: c.kind, Offset: c.from, Count: c.count})
			list = append(list, b.trace(t, d.name, Header{Version: RequestVersion}))
		}
	}
	return list
})

func TestRepliesToPollsAreChecked(t *testing.T) {
	for i, r := range pollTraces.Reports(t) {
		c, want := pollCases[i%len(pollCases)], tlc.Fail
		if c.reason == "" {
			want = tlc.Pass
		}
		require.Equal(t, want, r.Verdict, "%s, %+v: %s", r.Trace, c, reasons(r))
		require.Contains(t, reasons(r), c.reason, "%s, %+v", r.Trace, c)
	}
}
