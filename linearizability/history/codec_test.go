package history_test

import (
	"bufio"
	"bytes"
	"strings"
	"testing"

	fuzz "github.com/google/gofuzz"
	"github.com/stretchr/testify/require"

	"purgelab/internal/seeds"
	"purgelab/linearizability/foreign"
	"purgelab/linearizability/history"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// fuzzer generates requests and completions. It sets only the fields that the operation uses,
// because the format stores no others.
func fuzzer(seed int64) *fuzz.Fuzzer {
	return fuzz.NewWithSeed(seed).NilChance(0.5).NumElements(1, 4).Funcs(
		func(k *op.Kind, c fuzz.Continue) { *k = op.Register + op.Kind(c.Intn(int(op.NewIncarnation))) },
		func(l *op.Losses, c fuzz.Continue) { *l = op.Losses(c.Intn(8)) },
		func(k *op.ConsumerKind, c fuzz.Continue) { *k = op.ConsumerKind(c.Intn(2)) },
		func(s *op.Strategy, c fuzz.Continue) { *s = op.Strategy(c.Intn(5)) },
		func(r *op.Reset, c fuzz.Continue) { *r = op.Reset(c.Intn(3)) },
		func(w *op.Which, c fuzz.Continue) { *w = op.Which(c.Intn(3)) },
		func(x *op.Code, c fuzz.Continue) { *x = op.Code(c.Intn(int(op.BadRequest) + 1)) },
		func(r *op.Request, c fuzz.Continue) {
			c.FuzzNoCustom(r)
			r.Batch, r.MaxBytes, r.Original = nil, 0, 0
			if r.Kind != op.Append {
				r.Payloads = nil
			}
			if r.Kind != op.Poll {
				r.Strategy, r.Reset, r.Max = 0, 0, 0
			}
			if r.Kind != op.ListOffsets {
				r.Which = 0
			}
			if r.Kind != op.NewIncarnation {
				r.MayLose = 0
			}
			var o operation.Op
			o.SetRequest(r)
			if o.Ask.At == nil {
				r.At, r.Bare = op.Position{}, false
			}
			if r.Bare {
				r.At = op.Position{Offset: r.At.Offset}
			}
			if o.Ask.Key == "" {
				r.Key = op.Key{}
			}
		},
		func(e *history.Event, c fuzz.Continue) {
			c.Fuzz(&e.Kind)
			c.Fuzz(&e.Partition)
			e.Process, e.Type = c.Intn(9), history.OK+history.Type(c.Intn(3))
			switch e.Type {
			case history.Info:
				c.Fuzz(&e.Intent)
				c.Fuzz(&e.Again)
				c.Fuzz(&e.Note)
			default:
				e.Reply = &op.Reply{Code: op.NotReady}
				c.Fuzz(&e.Again)
				c.Fuzz(e.Reply)
				e.Reply.Count = uint32(len(e.Reply.Records))
				if e.Reply.Code == op.Gone {
					e.Reply.Records, e.Reply.Count = nil, 7
				}
				if e.Kind == op.NewIncarnation {
					e.Reply.Position.Incarnation |= 1
				} else if e.Reply.Agreed = (op.Position{}); e.Reply.Position.Incarnation == 0 {
					e.Reply.Position = op.Position{Offset: 3}
				}
				if e.Kind != op.Register {
					e.Reply.Session = 0
				}
				if e.Kind != op.GetBookmark && e.Kind != op.ListOffsets {
					e.Reply.Found = false
				}
				e.Accepted = e.Type == history.OK && e.Kind == op.Purge && e.Reply.Code == op.OK && c.RandBool()
			}
		},
	)
}

// fuzzKind draws requests until one has kind k.
func fuzzKind(k op.Kind, f *fuzz.Fuzzer) *op.Request {
	for {
		var r op.Request
		f.Fuzz(&r)
		if r.Kind == k {
			return &r
		}
	}
}

// read returns the operations of a history as the commands read them.
func read(name, text string) ([]operation.Op, error) {
	return foreign.Read(name, foreign.Purgelab, bufio.NewReader(strings.NewReader(text)))
}

// written returns operations as the commands write them.
func written(t *testing.T, ops []operation.Op) string {
	var b strings.Builder
	require.NoError(t, foreign.Write(&b, ops))
	return b.String()
}

// fuzzExchange draws an invocation and its completion, and returns them with their lines.
func fuzzExchange(t *testing.T, f *fuzz.Fuzzer) ([]history.Event, []byte) {
	var end history.Event
	for end.Type == history.Invoke || end.Type == history.OK && !history.Judged(end.Reply.Code) {
		end = history.Event{}
		f.Fuzz(&end)
	}
	call := history.Event{Process: end.Process, Kind: end.Kind, Partition: end.Partition, Request: fuzzKind(end.Kind, f), Time: 1}
	call.Request.Partition, end.Time = end.Partition, 2
	if end.Intent != 0 {
		call.Request.Intent = 0
	}
	events := []history.Event{call, end}
	var b bytes.Buffer
	require.NoError(t, history.Write(&b, events))
	return events, b.Bytes()
}

// A written history reads back as the operations of its events, and an encoded request as itself.
func TestRoundTrip(t *testing.T) {
	for seed := int64(1); seed <= seeds.OrFewer(int64(2000), 300); seed++ {
		events, text := fuzzExchange(t, fuzzer(seed))
		want, err := history.Operations("fuzz", events)
		require.NoError(t, err, "seed %d: %s", seed, text)
		got, err := read("fuzz", string(text))
		require.NoError(t, err, "seed %d: %s", seed, text)
		require.Equal(t, want, got, "seed %d: %s", seed, text)
		if got[0].HasAnswer() {
			require.Equal(t, *events[1].Reply, got[0].ReplicaReply(nil), "seed %d: %s", seed, text)
		}

		request := events[0].Request
		value, err := history.EncodeRequest(request)
		require.NoError(t, err)
		decoded, err := history.DecodeRequest(request.Kind, request.Partition, value)
		require.NoError(t, err, "seed %d: %s", seed, value)
		require.Equal(t, request, decoded, "seed %d: %s", seed, value)
	}
}

// TestParseNeverPanics parses corrupted lines.
func TestParseNeverPanics(t *testing.T) {
	for seed := int64(1); seed <= 500; seed++ {
		f := fuzzer(seed)
		_, line := fuzzExchange(t, f)
		var at, to uint16
		f.Fuzz(&at)
		f.Fuzz(&to)
		line[int(at)%len(line)] = byte(to)
		if _, err := read("fuzz", string(line)); err != nil {
			var p *foreign.Error
			require.ErrorAs(t, err, &p)
		}
	}
}

const invoke = `{"process":1,"type":"invoke","f":"append","value":{"payloads":["a"]},"time":10,"partition":0}` + "\n"

// TestErrorsNameTheLine checks that a parse error names the file, the line, the field and
// the conflicting values.
func TestErrorsNameTheLine(t *testing.T) {
	for _, c := range []struct{ name, text, want string }{
		{"not JSON", "hello", `h.jsonl:1:1: expected a JSON value, got "hello"`},
		{"unknown field", `{"process":1,"tyype":"ok"}`, `h.jsonl:1:14: unknown field "tyype"`},
		{"wrong type", `{"process":[1],"type":"ok","f":"append","time":1}`, `h.jsonl:1:12: process: expected`},
		{"negative", `{"process":1,"type":"ok","f":"append","time":1,"partition":-1}`, `h.jsonl:1:60: partition: expected a whole number from 0 to 4294967295, got -1`},
		{"wrong type in a value", strings.Replace(invoke, `["a"]`, `"a"`, 1), `h.jsonl:1:63: payloads: expected a list, got a string`},
		{"twice", invoke + `{"process":1,"process":2}`, `h.jsonl:2:14: key "process" is given twice`},
		{"no process", `{"type":"ok","f":"append","time":1}`, `h.jsonl:1:1: process: required on every event`},
		{"no time", `{"process":1,"type":"ok","f":"append"}`, `h.jsonl:1:1: time: required on every event`},
		{"type", `{"process":1,"type":"okay","f":"append","time":1}`, `h.jsonl:1:21: type: expected one of [invoke ok fail info], got "okay"`},
		{"f", `{"process":1,"type":"ok","f":"apend","time":1}`, `h.jsonl:1:30: f: expected one of [append poll`},
		{"position", invoke + `{"process":1,"type":"ok","f":"append","value":{"position":"i1:3"},"time":11}`, `h.jsonl:2:59: position "i1:3": expected a number, <ledger>:<entry> or i<incarnation>:g<generation>:<offset>`},
		{"fraction", invoke + `{"process":1,"type":"ok","f":"append","value":{"position":1.5},"time":11}`, `h.jsonl:2:59: position "1.5": expected a number, <ledger>:<entry> or i<incarnation>:g<generation>:<offset>`},
		{"code", invoke + `{"process":1,"type":"ok","f":"append","value":{"code":"oops"},"time":11}`, `h.jsonl:2:55: code "oops": expected one of [ok offset-out-of-range`},
		{"no key", `{"process":1,"type":"invoke","f":"get-bookmark","time":1}`, "h.jsonl:1:1: key: required on this get-bookmark"},
		{"no at", `{"process":1,"type":"invoke","f":"delete-records","time":1}`, "h.jsonl:1:1: at: required on this delete-records"},
		{"busy", invoke + strings.Replace(invoke, "10", "11", 1), "h.jsonl:2:1: process 1 invokes again before its append of line 1 has completed"},
		{"no invoke", `{"process":1,"type":"ok","f":"append","time":1}`, "h.jsonl:1:1: process 1: the ok event of append has no matching invoke"},
		{"other end", invoke + `{"process":1,"type":"ok","f":"poll","time":11}`, "h.jsonl:2:1: f: expected append as invoked at line 1, got poll"},
		{"other partition", invoke + `{"process":1,"type":"ok","f":"append","time":11,"partition":2}`, "h.jsonl:2:1: partition: expected 0 as invoked at line 1, got 2"},
		{"not judged", invoke + `{"process":1,"type":"ok","f":"append","value":{"code":"transient"},"time":11}`, "h.jsonl:2:1: code: transient means that the request had no effect; record it as fail, not ok"},
		{"accepted append", invoke + `{"process":1,"type":"ok","f":"append","value":{"accepted":true},"time":11}`, `h.jsonl:2:1: accepted: allowed only on the ok event of a purge without a code, not on the ok event of append`},
		{"loss", `{"process":-1,"type":"invoke","f":"new-incarnation","value":{"may_lose":["mail"]},"time":1}`, `h.jsonl:1:73: may_lose: loss "mail": expected one of [messages bookmarks synced]`},
		{"loss of an append", `{"process":1,"type":"invoke","f":"append","value":{"may_lose":["messages"]},"time":1}`, `h.jsonl:1:1: may_lose, agreed: allowed only on new-incarnation`},
		{"bare incarnation", `{"process":-1,"type":"invoke","f":"new-incarnation","time":1}` + "\n" + `{"process":-1,"type":"ok","f":"new-incarnation","value":{"position":3},"time":2}`, `h.jsonl:1:1: position, agreed: required on this new-incarnation`},
	} {
		_, err := read("h.jsonl", c.text)
		require.ErrorContains(t, err, c.want, c.name)
	}
}

// A history may omit what a replica's request needs, but an encoded request may not.
func TestDecodeRequestNamesTheField(t *testing.T) {
	for _, c := range []struct {
		kind        op.Kind
		value, want string
	}{
		{op.Poll, `{"strategy":"first"}`, "max: the poll's maximum number of records is required"},
		{op.GetBookmark, `{}`, "key: the bookmark's consumer or group is required"},
		{op.GetBookmark, `{"key":"c1"}`, `key "c1": expected consumer-<number> or group-<number>`},
		{op.DeleteRecords, `{}`, "at: delete-records requires a position"},
		{op.ListOffsets, `{}`, "which: earliest, latest or timestamp is required"},
		{op.Append, `{"may_lose":["messages"]}`, "may_lose: allowed only on new-incarnation, not on append"},
	} {
		_, err := history.DecodeRequest(c.kind, 0, []byte(c.value))
		require.EqualError(t, err, c.want)
	}
}

func TestOperationsRefuseUnmatchedEvents(t *testing.T) {
	type events = []history.Event
	call := history.Event{Process: 1, Kind: op.Append, Request: &op.Request{Kind: op.Append}}
	ok := func(kind op.Kind, partition op.Partition, code op.Code) history.Event {
		return history.Event{Process: 1, Type: history.OK, Kind: kind, Partition: partition, Reply: &op.Reply{Code: code}}
	}
	for want, list := range map[string]events{
		"h:2:1: process 1 invokes again before its append of line 1 has completed":               {call, call},
		"h:1:1: process 1: the ok event of append has no matching invoke":                        {ok(op.Append, 0, op.OK)},
		"h:2:1: f: expected append as invoked at line 1, got poll":                               {call, ok(op.Poll, 0, op.OK)},
		"h:2:1: partition: expected 0 as invoked at line 1, got 2":                               {call, ok(op.Append, 2, op.OK)},
		"h:2:1: code: transient means that the request had no effect; record it as fail, not ok": {call, ok(op.Append, 0, op.Transient)},
	} {
		_, err := history.Operations("h", list)
		require.EqualError(t, err, want)
	}
}

// TestOutcomes checks the outcome that each kind of completion produces.
func TestOutcomes(t *testing.T) {
	text := `
{"process":0,"type":"invoke","f":"append","value":{"payloads":["a","b"],"session":4,"sequence":1},"time":1}
{"process":0,"type":"ok","f":"append","value":{"position":"i1:g0:0","timestamp":5},"time":2}
{"process":0,"type":"invoke","f":"append","value":{"payloads":["c"]},"time":3}
{"process":0,"type":"fail","f":"append","value":{"code":"not-leader"},"time":4}
{"process":0,"type":"invoke","f":"append","value":{"payloads":["d"]},"time":5}
{"process":0,"type":"fail","f":"append","value":{"note":"connection refused"},"time":6}
{"process":0,"type":"invoke","f":"purge","time":7}
{"process":0,"type":"info","f":"purge","value":{"intent":3,"note":"time-out"},"time":8}
{"process":0,"type":"invoke","f":"delete-bookmark","value":{"key":"group-2"},"time":9}
{"process":0,"type":"fail","f":"delete-bookmark","value":{"code":"not-found"},"time":10}
{"process":0,"type":"invoke","f":"purge","time":11}
{"process":0,"type":"ok","f":"purge","value":{"position":"i1:g4:0","accepted":true,"intent":4},"time":12}
{"process":1,"type":"invoke","f":"poll","value":{"key":"group-2","max":2},"time":13}
`
	ops, err := read("h", text)
	require.NoError(t, err)
	require.Len(t, ops, 7)
	require.Equal(t, operation.Op{
		Process: 0, F: operation.Append, Outcome: operation.Answered, Call: 1, Return: 2, Line: 2, Column: 1,
		Ask:    operation.Ask{Payloads: []op.Payload{"a", "b"}, Session: 4, Sequence: new(op.Sequence(1))},
		Answer: operation.Answer{Position: &operation.Position{Incarnation: 1, Ledger: operation.NoLedger}, Timestamp: new(op.Timestamp(5))},
	}, ops[0])
	require.Equal(t, operation.NoEffect, ops[1].Outcome)
	require.Equal(t, operation.NoEffect, ops[2].Outcome)
	require.Equal(t, operation.Unknown, ops[3].Outcome)
	require.Equal(t, op.Generation(3), ops[3].Ask.Intent)
	require.EqualValues(t, operation.Never, ops[3].Return)
	require.Equal(t, operation.Answered, ops[4].Outcome, "an error of the contract is an answer")
	require.Equal(t, operation.Accepted, ops[5].Outcome)
	require.Equal(t, op.Generation(4), ops[5].Ask.Intent)
	require.Equal(t, op.Reply{Position: op.Position{Incarnation: 1, Generation: 4}}, ops[5].ReplicaReply(nil))
	require.Equal(t, operation.Unknown, ops[6].Outcome, "no end at all")
	require.Len(t, operation.ByPartition(ops), 1)
	require.Zero(t, ops[0].Partition)
}

func TestRecorderTimesAreUnique(t *testing.T) {
	var r history.Recorder
	req := &op.Request{Kind: op.GetBookmark}
	r.Invoke(0, 5, req)
	r.Invoke(1, 5, req)
	r.Answer(0, 5, &op.Reply{})
	r.Answer(1, 6, &op.Reply{Code: op.NotReady})
	r.Invoke(1, 7, req)
	r.Unknown(1, 7, 0, "gave up")
	var times []int64
	for _, e := range r.Events() {
		times = append(times, e.Time)
	}
	require.Equal(t, []int64{5000, 5001, 5002, 6000, 7000, 7001}, times)
	require.Equal(t, history.Fail, r.Events()[3].Type)
	require.Panics(t, func() { r.Answer(3, 8, &op.Reply{}) })
	r.Invoke(1, 8, req)
	require.Panics(t, func() { r.Invoke(1, 8, req) })
	ops, err := r.Operations()
	require.NoError(t, err)
	require.Len(t, ops, 4)
}
