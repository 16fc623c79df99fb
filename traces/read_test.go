package traces

import (
	"bytes"
	"strings"
	"testing"

	fuzz "github.com/google/gofuzz"
	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
)

const head = `{"format":"purgelab-trace","version":1,"design":"ordered","replicas":3,"partitions":1}`

func TestMalformedTraces(t *testing.T) {
	good := `{"t":5,"replica":1,"partition":0,"action":"Serve","offset":0,"applied":1,"start":0,"end":0}`
	for _, c := range []struct{ text, want string }{
		{"", `x:1: the file is empty; the first line must be a header such as {`},
		{"{}", `x:1: no header; the first line must be a header`},
		{`{"format":"purgelab-behaviour","version":2,"design":"ordered","model":"sim-ordered"}`, `x:1: format "purgelab-behaviour": this file holds behaviours of the specification, not a trace`},
		{strings.Replace(head, `"version":1`, `"version":5`, 1), `x:1: header: version 5: must be between 1 and 4`},
		{strings.Replace(head, `"ordered"`, `"another"`, 1), `x:1: header: design "another": must be one of ordered, reset-record, advance`},
		{strings.Replace(head, `"replicas":3`, `"replicas":0`, 1), `x:1: header: replicas 0: must be between 1 and 99`},
		{strings.Replace(head, `"replicas":3`, `"replicas":100000000`, 1), `x:1: header: replicas 100000000: must be between 1 and 99`},
		{strings.Replace(head, `"partitions":1`, `"partitions":300000000`, 1), `x:1: header: partitions 300000000: must be between 1 and 9999`},
		{strings.Replace(head, `"design"`, `"plan"`, 1), `x:1: header: unknown field "plan"`},
		{head + "\nnot json", `x:2: each line must be one JSON object`},
		{"[" + head + ",", `x:1: not a whole JSON object`},
		{"[" + head + "]", `x:1: each line must be one JSON object; the first line must be a header`},
		{head + "\n" + good + ",", `x:2: unexpected text after the JSON value: ,`},
		{head + "\n" + good + "\n" + good[:40], `x:3: not a whole JSON object`},
		{head + "\n\n" + good[:40], `x:3: not a whole JSON object: the line is cut off`},
		{head + "\r" + good, `x:1: header: unexpected text after the JSON value: {"t":5,"replica":1,"…; each line holds one object, and ends in LF or CRLF`},
		{head + "} junk", `x:1: header: unexpected text after the JSON value: } junk`},
		{head + "\n" + good + "]", `x:2: unexpected text after the JSON value: ]`},
		{strings.Replace(head, `"replicas":3`, `"replicas":1,"replicas":3`, 1), `x:1: header: field "replicas" is given twice`},
		{head + "\n" + strings.Replace(good, `"applied":1`, `"applied":99,"applied":1`, 1), `x:2: field "applied" is given twice`},
		{head + "\n" + strings.Replace(good, `"t":5`, `"t":1766687000000`, 1), `count milliseconds from the start of the trace`},
		{good, `x:1: no header`},
		{head + "\n" + good + good, `x:2: unexpected text after the JSON value`},
		{head + "\n" + strings.Replace(good, `"applied":1`, `"applied":1.5`, 1), `x:2: field "applied" must be an integer, not 1.5`},
		{head + "\n" + strings.Replace(good, `"applied":1`, `"applied":null`, 1), `x:2: field "applied" must be an integer, not null`},
		{head + "\n" + strings.Replace(good, `"applied":1`, `"applied":"1"`, 1), `x:2: field "applied" must be an integer, not "1"`},
		{head + "\n" + strings.Replace(good, `"applied":1`, `"applied":2147483648`, 1), `x:2: field "applied" must be between -1 and 2147483647, not 2147483648`},
		{head + "\n" + strings.Replace(good, `"applied":1,`, ``, 1), `x:2: missing field "applied"; every event has t, replica, partition, action, offset, applied, start, end`},
		{head + "\n" + strings.Replace(good, `"applied"`, `"done"`, 1), `x:2: unknown field "done"; the fields are action, applied, `},
		{head + "\n" + strings.Replace(good, `"offset":0`, `"offset":0,"who":1`, 1), `x:2: unknown field "who"`},
		{head + "\n" + strings.Replace(good, `"replica":1`, `"replica":4`, 1), `x:2: replica 4 is out of range: replicas are numbered from 1, and the header declares 3`},
		{head + "\n" + strings.Replace(good, `"partition":0`, `"partition":1`, 1), `x:2: partition 1 is out of range: partitions are numbered from 0`},
		{head + "\n" + strings.Replace(good, `Serve`, `Purge`, 1), `x:2: unknown action "Purge"; the design ordered has Answer, BecomeLeader, Boot,`},
		{head + "\n" + good + "\n" + strings.Replace(good, `"t":5`, `"t":4`, 1), `x:3: t must not decrease, but is 4 after 5`},
		{head + "\n" + strings.Replace(good, `"offset":0`, `"offset":7`, 1), `x:2: Serve does not use the field "offset", but it is set to 7`},
		{head + "\n" + strings.Replace(good, `Serve`, `PurgeBegin`, 1), `x:2: PurgeBegin requires a nonzero "op" (op numbers start at 1`},
		{head + "\n" + strings.Replace(good, `Serve`, `PowerLoss`, 1), `x:2: PowerLoss has gen=0 applied=1 start=0 end=0, but all must be 0`},
		{head + "\n" + strings.Replace(good, `"Serve"`, `"PurgeBegin","op":4`, 1), `x:2: PurgeBegin requires a nonzero "gen"`},
		{head + "\n" + strings.Replace(good, `"Serve"`, `"Boot","kind":"none"`, 1), `x:2: Boot requires a nonzero "front" (op numbers start at 1`},
		{head + "\n" + strings.Replace(good, `"Serve"`, `"Boot","kind":"none","front":1,"last":1`, 1), `x:2: Boot does not use the field "last"`},
		{head + "\n" + strings.Replace(good, `"Serve"`, `"Boot","front":1,"kind":"half"`, 1), `x:2: Boot: kind "half": must be one of "none", "begun", "complete"`},
		{head + "\n" + strings.Replace(good, `"Serve"`, `"Materialize","op":4,"kind":"append"`, 1), `x:2: Materialize of kind append requires a nonzero "count"`},
		{head + "\n" + strings.Replace(good, `"Serve","offset":0`, `"Commit","op":4,"term":2,"kind":"append","count":1,"offset":3`, 1), `x:2: Commit of kind append must have offset 0, not 3`},
		{head + "\n" + strings.Replace(good, `"Serve"`, `"Materialize","op":4,"kind":"delete","key":"group-1","count":2`, 1), `x:2: Materialize of kind delete does not use the field "count"`},
		{head + "\n" + strings.Replace(good, `"Serve"`, `"NewIncarnation","op":4,"count":2,"key":"group-1"`, 1), `x:2: NewIncarnation: position "group-1"`},
		{head + "\n" + strings.Replace(good, `"Serve"`, `"NewIncarnation","incarnation":2,"op":4,"count":8,"key":"i1:g0:3"`, 1), `x:2: NewIncarnation: count 8 names an incarnation later than the event's own, 2`},
		{strings.Replace(head, `ordered`, `reset-record`, 1) + "\n" + strings.Replace(good, `Serve`, `BeginSequence`, 1), `x:2: BeginSequence has gen=0 applied=1 start=0 end=0, but all must be 0`},
		{head + "\n" + strings.Replace(good, `"Serve"`, `"Materialize","op":4,"kind":"delete","key":"a\"b"`, 1), `x:2: field "key" is "a\"b": quotes, backslashes and newlines are not allowed`},
	} {
		_, err := Read(strings.NewReader(c.text), "x")
		require.ErrorContains(t, err, c.want)
		var line *LineError
		require.ErrorAs(t, err, &line)
	}
	tr, err := Read(strings.NewReader(head+"\n"+good+"\n"), "x")
	require.NoError(t, err)
	require.Equal(t, 2, tr.Lines[0].Number)
	require.Empty(t, Split(tr), "a trace without a materialized op says nothing")
}

// Valid events are read back as they were written, except that a repeated Commit is written once.
func TestRoundTrip(t *testing.T) {
	for _, d := range designs {
		f := fuzz.NewWithSeed(1).NilChance(0).Funcs(func(*error, fuzz.Continue) {}) // a trace omits Event.Err
		var events []observe.Event
		for i := range 500 {
			var e observe.Event
			f.Fuzz(&e)
			events = append(events, legal(d.rules[i%len(d.rules)], e, i))
		}
		var buf bytes.Buffer
		w := NewWriter(&buf, Header{Version: RequestVersion, Design: d.name, Replicas: 3, Partitions: 2, Settings: []byte(`{"seed":7}`)})
		for _, e := range events {
			w.Observe(e)
			if e.Action == Commit {
				again := e
				again.Replica, again.Applied = 3, e.Applied+1
				w.Observe(again)
			}
		}
		require.NoError(t, w.Close())
		require.Equal(t, len(events), w.Len())
		tr, err := Read(&buf, "x")
		require.NoError(t, err)
		require.Len(t, tr.Lines, len(events))
		for i, l := range tr.Lines {
			require.Equal(t, events[i], l.Event)
		}
	}
}

// legal zeroes the fields of a random event that the rule does not allow.
func legal(r Rule, e observe.Event, i int) observe.Event {
	small := func(n uint64) uint64 { return n%1000 + 1 }
	out := observe.Event{
		Time: int64(i), Replica: i%3 + 1, Partition: e.Partition % 2, Action: r.Action, Generation: e.Generation%9 + 1,
		Applied: e.Applied % 1000, Start: 1, End: 2,
	}
	if r.leavesDown() || r.Action.Stateless() {
		out.Generation, out.Applied, out.Start, out.End = 0, 0, 0, 0
	}
	for _, name := range append(append([]string{}, r.Needs...), r.May...) {
		switch name {
		case "op":
			out.Op = e.Op%1000000 + 1
		case "gen":
			out.Generation = e.Generation%9 + 1
		case "term":
			out.Term = small(e.Term)
		case "front":
			out.Front = e.Front%1000 + 1
		case "last":
			out.Last = e.Last%1000 + 1
		case "offset":
			out.Offset = 3
		case "count":
			out.Count = 2
		case "key":
			if r.Action == NewIncarnation {
				out.Key, out.Incarnation = "i1:g0:3", 2
			}
			if r.Action == CommitInstall {
				out.Key = "h1"
			}
		case "kind":
			out.Kind = "poll"
			if r.Kinds != nil {
				out.Kind = r.Kinds[i%len(r.Kinds)]
			}
		}
	}
	if r.hasOpKind() {
		out.Offset, out.Count = 0, 0
		switch out.Kind {
		case "append":
			if out.Count = 2; !r.isRequest() {
				out.Offset = 3
			}
		case "store":
			out.Offset, out.Key = 3, "group-1"
		case "delete":
			out.Key = "consumer-1"
		case observe.Poll, Gone:
			out.Offset, out.Count = 3, 2
		case observe.Register:
			out.Request.Session = e.Request.Session | 1
		}
	}
	return out
}

// If two replicas report different ops for one number, both Commits are written, so that the
// specification can reject them.
func TestDifferingCommitsAreKept(t *testing.T) {
	var buf bytes.Buffer
	w := NewWriter(&buf, Header{Design: "ordered", Replicas: 3, Partitions: 1})
	e := observe.Event{Replica: 1, Action: Commit, Op: 4, Term: 1, Kind: "append", Count: 1}
	w.Observe(e)
	e.Replica = 2
	w.Observe(e)
	require.Equal(t, 1, w.Len())
	e.Term = 2
	w.Observe(e)
	require.Equal(t, 2, w.Len())
}
