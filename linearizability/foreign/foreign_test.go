package foreign

import (
	"bufio"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/model/op"
	"purgelab/model/operation"
)

func read(t *testing.T, format Format, text string) ([]operation.Op, error) {
	t.Helper()
	return Read("f", format, bufio.NewReader(strings.NewReader(text)))
}

// TestDetect: the first bytes of a file tell its format.
func TestDetect(t *testing.T) {
	for _, x := range []struct {
		text string
		want Format
	}{
		{`{"process":1,"type":"invoke","f":"append","value":{"payloads":["a"]},"time":1}`, Purgelab},
		{"\n{\"process\":1}", Purgelab},
		{"", Purgelab},
		{"# run 7\r\n\r\n// node 1\n{\"process\":1}", Purgelab},
		{"# run 7\n[{\"process\": 0}]", Jepsen},
		{"# {\"process\":1}\nprocess,call,return,f\n", CSV},
		{`{:process 0, :type :ok}`, Jepsen},
		{"; made by hand\n{:process 0}", Jepsen},
		{`[{:process 0}]`, Jepsen},
		{`({:process 0})`, Jepsen},
		{`#jepsen.history.Op{:index 0}`, Jepsen},
		{`[{"process": 0}]`, Jepsen},
		{`{"index":0,"process":0}`, Jepsen},
		{`{"process":0,"type":"invoke","f":"poll","value":[["poll"]]}`, Jepsen},
		{`{"process":0,"type":"invoke","f":"crash","value":null}`, Jepsen},
		{`{"index":0,"process":0,"type":"invoke","f":"purge","value":null}`, Purgelab},
		{`[{"process":0,"type":"invoke","f":"purge"}]`, Purgelab},
		{";;;\nprocess;call;return;f\n", CSV},
		{"[draft] run 7\nprocess,call,return,f\n", CSV},
		{"process,call,return,f\n", CSV},
		{"# what this is\nprocess,call,return,f\n", CSV},
	} {
		got, r := Detect(strings.NewReader(x.text))
		require.Equal(t, x.want, got, x.text)
		rest := make([]byte, len(x.text))
		_, _ = r.Read(rest)
		require.Equal(t, x.text, string(rest))
	}
}

// A comment line in a JSON history is read like a blank line, so later lines keep their numbers.
func TestJSONComments(t *testing.T) {
	for _, events := range [][2]string{
		{`{"process":0,"type":"invoke","f":"append","value":{"payloads":["#a//"]},"time":1}`, `{"process":0,"type":"ok","f":"append","time":2}`},
		{`{"process":0,"type":"invoke","f":"send","value":[["send",5,1]]}`, `{"process":0,"type":"ok","f":"send","value":[["send",5,[0,1]]]}`},
	} {
		lines := []string{"", "\n" + events[0] + "\n", "\n" + events[1] + "\n", ""}
		want, err := read(t, Auto, strings.Join(lines, ""))
		require.NoError(t, err)
		require.Len(t, want, 1)
		for _, comment := range []string{`# a 5" {comment}`, "// run 7\r", "#", "//"} {
			got, err := read(t, Auto, strings.Join(lines, comment))
			require.NoError(t, err, comment)
			require.Equal(t, want, got, comment)
		}
	}
	_, err := read(t, Auto, "# run 7\n{\"process\":0, # inside an event\n}")
	require.ErrorContains(t, err, "f:2:")
}

// TestJepsen checks how the micro-operations of a Jepsen transaction become operations.
func TestJepsen(t *testing.T) {
	ops, err := read(t, Jepsen, `
{:process 3, :type :invoke, :f :assign, :value [5]}
{:process 3, :type :ok, :f :assign, :value [5]}
{:process 3, :type :invoke, :f :txn, :value [[:send 5 1] [:poll] [:send 6 2]]}
{:process 4, :type :invoke, :f :send, :value [[:send 5 9]]}
{:process 5, :type :invoke, :f :send, :value [[:send 5 8]]}
{:process :nemesis, :type :info, :f :kill}
{:process 3, :type :ok, :f :txn, :value [[:send 5 [10 1]] [:poll {5 [[4 "x"] [6 :y]], 6 []}] [:send 6 [nil 2]]]}
{:process 3, :type :invoke, :f :poll, :value [[:poll]]}
{:process 3, :type :ok, :f :poll, :value [[:poll {5 [[10 1]]}]]}
{:process 5, :type :fail, :f :send, :value [[:send 5 8]]}`)
	require.NoError(t, err)
	require.Len(t, ops, 6)
	require.Equal(t, operation.Op{
		Process: 3, F: operation.Append, Partition: 5, Ask: operation.Ask{Payloads: []op.Payload{"1"}}, Answer: operation.Answer{Position: operation.At(10)},
		Outcome: operation.Answered, Call: 3, Return: 6, Line: 4, Column: 1,
	}, ops[0])
	two := uint32(2)
	require.Equal(t, operation.Op{
		Process: 3, F: operation.Poll, Partition: 5, Ask: operation.Ask{Strategy: op.AtOffset, At: operation.At(4), Max: &two},
		Answer:  operation.Answer{Position: operation.At(4), Records: []operation.Record{{At: operation.At(4), Payload: `"x"`}, {At: operation.At(6), Payload: ":y"}}},
		Outcome: operation.Answered, Call: 3, Return: 6, Line: 4, Column: 1,
	}, ops[1])
	require.Nil(t, ops[2].Answer.Position, "an offset that is not known")
	require.Equal(t, operation.Unknown, ops[3].Outcome)
	require.EqualValues(t, operation.Never, ops[3].Return)
	require.Equal(t, operation.NoEffect, ops[4].Outcome)
	require.Equal(t, &operation.Position{Ledger: operation.NoLedger, Offset: 6}, ops[5].Before)
}

// In a CSV history, operations with equal times overlap, and omitted fields are nil.
func TestCSV(t *testing.T) {
	ops, err := read(t, CSV, `process,call,return,outcome,f,payloads,key,at,records,position
1,5,9,,append,a;b,,,,7:3
2,9,12,ok,poll,,c,,7:3=a;b,
3,9,,,store-bookmark,,c,7:4,,
`)
	require.NoError(t, err)
	require.Len(t, ops, 3)
	require.Equal(t, []op.Payload{"a", "b"}, ops[0].Ask.Payloads)
	require.Equal(t, "7:3", ops[0].Answer.Position.String())
	require.Less(t, ops[1].Call, ops[0].Return, "they are at the same time, so they overlap")
	require.Equal(t, []operation.Record{{At: &operation.Position{Ledger: 7, Offset: 3}, Payload: "a"}, {Payload: "b"}}, ops[1].Answer.Records)
	require.Nil(t, ops[1].Answer.Position)
	require.Equal(t, operation.Unknown, ops[2].Outcome)
}

// Every parse error names the file, line and column, and what was expected.
func TestErrors(t *testing.T) {
	csv := "process,call,return,f,payloads,max\n"
	line := `{"process":1,"type":"invoke","f":"append","value":{"payloads":["a"]},"time":1}` + "\n"
	send := "{:process 0, :type :invoke, :f :send, :value [[:send 1 7]]}\n"
	for _, x := range []struct {
		format     Format
		text, want string
	}{
		{Auto, "run 7\n" + line, "f:2:1: expected a table, got JSON or EDN: remove any text before"},
		{CSV, "", "f:1:1: expected a header"},
		{CSV, "process,call,return\n", "f:1:1: expected the columns process, call, return and f, got no f"},
		{CSV, "process,call,return,f,f\n", `f:1:23: column "f" is given twice`},
		{CSV, csv + "1,1,2,append,a\n", "f:2:1: wrong number of fields"},
		{CSV, csv + "1,1,2,apend,a,\n", `f:2:7: f: expected one of [append`},
		{CSV, csv + "1,1,2,append,,\n", "f:2:1: payloads: required on this append"},
		{CSV, csv + "1,3,2,append,a,\n", "f:2:5: return: 2 is earlier than the call, 3"},
		{CSV, csv + "1,-3,2,append,a,\n", "f:2:3: call: expected a time of 0 or more"},
		{CSV, csv + ",3,4,append,a,\n", "f:2:1: process: expected a number or a name"},
		{CSV, csv + "1,3,4,poll,,\"5\n", "f:2:13: the quote that opens here is never closed"},
		{CSV, "1,1,2,append,a,\n" + csv, "before the first operation"},
		{CSV, "process,call,return,f,postion\n", `f:1:23: unknown field "postion" looks like a misspelling of "position"`},
		{CSV, csv + "1,1,2026-01-01T10:00:00Z,purge,,\n", "f:2:5: return: expected a number like the times before it"},
		{CSV, csv + "1,2026-01-01 10:00:00,2026-01-01T10:00:00Z,purge,,\n", "without a zone like the times before it"},
		{CSV, csv + "1,1.7E+12,1.7E+12,purge,,\n", "rounded by a spreadsheet"},
		{CSV, csv + "1,\"1,200\",1300,purge,,\n", "thousands or decimals"},
		{CSV, csv + "1,-\x1b" + strings.Repeat("x", 9000) + ",2,purge,,\n", `got -\x1bxxx`},
		{Purgelab, line + line, "f:2:1: process 1 invokes again before its append of line 1"},
		{Purgelab, line + `{"process":1,"type":"ok","f":"append","time":0}`, "f:2:1: time: 0 is earlier than the invoke at line 1, which has time 1"},
		{Purgelab, line + `{"process":1,"type":"ok","f":"append","time":2,"position":0}`, "position: belongs inside value"},
		{Purgelab, line + `{"process":1,"type":"ok","f":"append","time":2,"value":{"cdoe":"gone"}}`, `misspelling of "code"`},
		{Purgelab, `{"process":1,"type":"ok","f":"append","time":1}`, "f:1:1: process 1: the ok event of append has no matching invoke"},
		{Purgelab, `{"process":1,"type":"ok","f":"append","time":1,"partiton":2}`, `f:1:48: unknown field "partiton"`},
		{Purgelab, `[1]`, "f:1:2: expected an object, got a number"},
		{Purgelab, line + `{"process":1,"type":"ok","f":"append","value":{"max":1},"time":2}`, `f:2:1: max: belongs on the invoke`},
		{Purgelab, line + `{"process":1,"type":"okay","f":"append","time":2}`, `f:2:21: type: expected one of`},
		{Purgelab, line + `{"process":1,"type":"ok","f":"append","value":{"code":"transient"},"time":2}`, `f:2:1: code: transient means that the request had no effect`},
		{Purgelab, line[:40], "f:1:41: the value is incomplete: the file is cut off"},
		{Jepsen, send + send, "f:2:1: process 0 invokes again before its send of line 1 has completed"},
		{Jepsen, "{:process 0, :type :ok, :f :send, :value []}", "f:1:1: process 0: the ok event of send has no matching invoke"},
		{Jepsen, "{:process 0, :type :invoke, :f :cas, :value []}", `f:1:32: f: expected one of [send poll txn`},
		{Jepsen, send + "{:process 0, :type :ok, :f :send, :value [[:send 1]]}", "f:2:43: expected [:send k v] or [:poll], got [:send 1]"},
		{Jepsen, send + "{:process 0, :type :ok, :f :send, :value [[:send 1 [1.5 7]]]}", "f:2:53: expected a whole number, got 1.5"},
		{Jepsen, send + "{:process 0, :type :ok, :f :send, :value [[:poll {1 5}]]}", "f:2:53: expected [[offset value] ...], got 5"},
		{Jepsen, send + "{:process 0, :type :ok, :f :send, :value []}", "f:2:1: value: expected 1 micro-operations as invoked at line 1, got 0"},
	} {
		_, err := read(t, x.format, x.text)
		require.Error(t, err, x.text)
		require.Contains(t, err.Error(), x.want, x.text)
		require.Less(t, len(err.Error()), 300)
		var e *Error
		require.ErrorAs(t, err, &e)
	}
}

// FuzzRead checks that, for any input in any format, an error has a position within the input.
func FuzzRead(f *testing.F) {
	files, err := filepath.Glob("testdata/*/*")
	require.NoError(f, err)
	require.NotEmpty(f, files)
	formats := map[string]Format{".csv": CSV, ".edn": Jepsen, ".json": Jepsen, ".jsonl": Purgelab}
	for _, name := range files {
		text, err := os.ReadFile(name)
		require.NoError(f, err)
		f.Add(string(formats[filepath.Ext(name)]), text)
	}
	f.Fuzz(func(t *testing.T, format string, text []byte) {
		ops, err := Read("f", Format(format), bufio.NewReader(strings.NewReader(string(text))))
		if err != nil {
			var e *Error
			if format == string(CSV) || format == string(Jepsen) || format == string(Purgelab) {
				require.ErrorAs(t, err, &e)
				require.LessOrEqual(t, e.Line, 2+strings.Count(string(text), "\n")+strings.Count(string(text), "\r"))
				require.Positive(t, e.Column)
			}
			return
		}
		for _, o := range ops {
			require.Less(t, o.Call, o.Return)
		}
	})
}
