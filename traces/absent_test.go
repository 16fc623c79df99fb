package traces

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/internal/suite"
	"purgelab/model/op"
	"purgelab/traces/tlc"
)

// bookmarkAtZero appends two messages, stores a bookmark at the first, and deletes that message.
var bookmarkAtZero = []observe.Event{
	{Action: Boot, Kind: "none", Front: 1, Applied: 1},
	{Action: Commit, Op: 2, Term: 1, Kind: "append", Count: 2, Applied: 1},
	{Action: Materialize, Op: 2, Kind: "append", Count: 2, Applied: 2, End: 2},
	{Action: Serve, Applied: 2, End: 2},
	{Action: Commit, Op: 3, Term: 1, Kind: "store", Key: "billing", Applied: 2, End: 2},
	{Action: Materialize, Op: 3, Kind: "store", Key: "billing", Applied: 3, End: 2},
	{Action: Commit, Op: 4, Term: 1, Kind: "advance", Offset: 1, Applied: 3, End: 2},
	{Action: Materialize, Op: 4, Kind: "advance", Offset: 1, Applied: 4, Start: 1, End: 2},
}

var bookmarkPurged = slices.Concat(bookmarkAtZero, []observe.Event{
	{Action: Commit, Op: 5, Term: 1, Kind: "purge", Generation: 1, Applied: 4, Start: 1, End: 2},
	{Action: PurgeBegin, Op: 5, Generation: 1, Applied: 4, Start: 1, End: 2},
	{Action: PurgeSwitch, Op: 5, Generation: 1, Applied: 4, Start: 1, End: 2},
	{Action: PurgeComplete, Op: 5, Generation: 1, Applied: 5},
})

// lookups lists replies that follow the given events. An empty reason means that the reply is valid.
var lookups = []struct {
	version   int
	after     []observe.Event
	kind, key string
	offset    op.Offset
	reason    string
}{
	{2, bookmarkPurged, "get-bookmark", "billing", -1, ""},
	{2, bookmarkPurged, "get-bookmark", "billing", 0, "as 0, but the replica holds none (reported as -1)"},
	{2, bookmarkAtZero, "get-bookmark", "billing", 0, ""},
	{2, bookmarkAtZero, "get-bookmark", "billing", -1, "as -1, but the replica holds 0"},
	{2, bookmarkAtZero, "list-offsets", "", -1, ""},
	{2, bookmarkAtZero, "list-offsets", "", 0, "list-offsets returns 0, but the start is 1"},
	{1, bookmarkPurged, "get-bookmark", "billing", 0, ""},
	{1, bookmarkPurged, "get-bookmark", "billing", -1, "holds none (reported as 0, or as -1 in version 2)"},
	{1, bookmarkAtZero, "list-offsets", "", 0, ""},
}

var lookupTraces = NewTraceSet(func(*testing.T) (list []*Trace) {
	for i, c := range lookups {
		reply := report(Answer, c.after[len(c.after)-1])
		reply.Kind, reply.Key, reply.Offset = c.kind, c.key, c.offset
		tr := &Trace{Name: fmt.Sprint("lookup-", i), Header: Header{Version: c.version, Design: "ordered", Replicas: 1, Partitions: 1}}
		for n, e := range append(slices.Clone(c.after), reply) {
			e.Replica = 1
			tr.Lines = append(tr.Lines, Line{Number: n + 2, Event: e})
		}
		list = append(list, tr)
	}
	return list
})

func TestAbsenceDiffersFromOffsetZero(t *testing.T) {
	suite.Integration(t)
	for i, r := range lookupTraces.Reports(t) {
		if c := lookups[i]; c.reason == "" {
			require.Equal(t, tlc.Pass, r.Verdict, "%s: %s %v", r.Trace, r.Reason, r.Rejections)
		} else if assertRejected(t, r, len(c.after)+2) {
			require.Contains(t, r.Rejections[0].Reason, c.reason)
		}
	}
}

// A Writer reports absence as its header's version does, also when it continues a trace.
func TestWriterKeepsToItsVersion(t *testing.T) {
	absent := observe.Event{Replica: 1, Action: Answer, Kind: "get-bookmark", Key: "billing", Offset: -1}
	for version, want := range map[int]op.Offset{0: -1, Version: 0, ExactVersion: -1} {
		var file bytes.Buffer
		w := NewWriter(&file, Header{Version: version, Design: "ordered", Replicas: 1, Partitions: 1})
		for i := range 2 {
			w.Observe(absent)
			require.NoError(t, w.Close())
			tr, err := Read(strings.NewReader(file.String()), "x")
			require.NoError(t, err)
			require.Equal(t, cmp.Or(version, ExactVersion), tr.Header.Version)
			require.Equal(t, want, tr.Lines[i].Offset)
			require.Equal(t, want == 0, tr.Ambiguous())
			w = ContinueWriter(&file, tr)
		}
	}
}
