package traces

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/model/op"
	"purgelab/traces/tlc"
)

// skip makes a follower, which has applied nothing, skip to op n.
func (b *mockBroker) skip(replica int, n op.Number) {
	b.events = append(b.events, observe.Event{Action: observe.Skip, Replica: replica, Op: n, Applied: firstOp})
}

// storeWith commits a bookmark after edit has changed the follower's JournalSync.
func (b *mockBroker) storeWith(edit func(sync *observe.Event)) {
	b.run(observe.Event{Kind: "store", Key: mockKey, Offset: 1})
	for i, e := range slices.Backward(b.events) {
		if e.Action == observe.JournalSync {
			edit(&b.events[i])
			return
		}
	}
}

// journalCases continue a new mockBroker. A case without a reason is accepted.
var journalCases = []struct {
	bookmarks string
	play      func(b *mockBroker)
	reason    string
}{
	{persisted, func(b *mockBroker) { b.storeWith(func(e *observe.Event) { e.Op-- }) }, "only 1 have reported a JournalSync"},
	{persisted, func(b *mockBroker) { b.storeWith(func(e *observe.Event) { e.Replica = 1 }) }, "only 1 have reported a JournalSync"},
	{persisted, func(b *mockBroker) { b.storeWith(func(e *observe.Event) { e.Replica = 3 }) }, "not running"},
	{replicated, func(b *mockBroker) { b.storeWith(func(e *observe.Event) { e.Op-- }) }, ""},
	{persisted, func(b *mockBroker) { // the follower holds another leader's op
		b.storeWith(func(*observe.Event) {})
		leaderSync, commit := &b.events[len(b.events)-5], &b.events[len(b.events)-3]
		leaderSync.Term, commit.Term = 2, 2
	}, "only 1 have reported a JournalSync"},
	{persisted, func(b *mockBroker) { b.skip(2, 3); b.refill(1) }, ""},
	{persisted, func(b *mockBroker) { b.skip(2, 1) }, "has already applied op 1"},
	{persisted, func(b *mockBroker) { b.skip(2, 5) }, "op 5 is not committed"},
	{persisted, func(b *mockBroker) {
		b.skip(2, 3)
		b.events = append(b.events, observe.Event{Action: Materialize, Replica: 2, Op: 2, Kind: "other", Applied: 2})
	}, "needs a snapshot"},
	{persisted, func(b *mockBroker) {
		b.events = append(b.events, observe.Event{Action: Boot, Replica: 3, Kind: "none", Front: firstOp, Applied: firstOp})
		b.skip(2, 3)
		b.skip(3, 3)
	}, "a majority whose journals all have gaps"},
}

var journalTraces = NewTraceSet(func(t *testing.T) (list []*Trace) {
	for _, c := range journalCases {
		b := newMockBroker(&advance)
		c.play(b)
		list = append(list, b.trace(t, c.reason, Header{Version: RequestVersion, Bookmarks: c.bookmarks}))
	}
	return list
})

func TestJournalsAreChecked(t *testing.T) {
	for i, r := range journalTraces.Reports(t) {
		if want := journalCases[i].reason; want == "" {
			require.Equal(t, tlc.Pass, r.Verdict, "case %d: %s", i, reasons(r))
		} else {
			require.Equal(t, tlc.Fail, r.Verdict, "case %d: %s", i, reasons(r))
			require.Contains(t, reasons(r), want, "case %d", i)
		}
	}
}

// partialTraces have only the events of replica 1, and so only its fsyncs. The first lists no replica as unrecorded.
var partialTraces = NewTraceSet(func(t *testing.T) (list []*Trace) {
	for _, d := range designs {
		for _, unrecorded := range [][]int{nil, {2, 3}} {
			b := newMockBroker(d)
			b.events = slices.DeleteFunc(b.events, func(e observe.Event) bool { return e.Replica != 1 })
			list = append(list, b.trace(t, d.name, Header{Version: RequestVersion, Unrecorded: unrecorded}))
		}
	}
	return list
})

func TestFsyncsOfUnrecordedReplicasAreTrusted(t *testing.T) {
	for i, r := range partialTraces.Reports(t) {
		if i%2 == 0 {
			require.Contains(t, reasons(r), "only 1 have reported a JournalSync", r.Trace)
			continue
		}
		require.Equal(t, tlc.Pass, r.Verdict, "%s: %s", r.Trace, reasons(r))
		require.Equal(t, []int{2, 3}, r.Unrecorded)
	}
}

func TestMalformedUnrecordedReplicas(t *testing.T) {
	for want, h := range map[string]Header{
		"needs version 4":        {Version: ReplyVersion, Unrecorded: []int{3}},
		"between 1 and 3":        {Version: RequestVersion, Unrecorded: []int{4}},
		"in ascending order":     {Version: RequestVersion, Unrecorded: []int{3, 3}},
		"replica 2 has an event": {Version: RequestVersion, Unrecorded: []int{2}},
	} {
		_, err := Read(bytes.NewReader(newMockBroker(&advance).text(t, h)), "x")
		require.ErrorContains(t, err, want)
	}
}
