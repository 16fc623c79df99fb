package foreign

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/internal/jsonl"
	"purgelab/model/operation"
)

func record(t testing.TB, text string) *Recording {
	t.Helper()
	var r Reader
	require.NoError(t, r.Add("f", Auto, strings.NewReader(text)))
	out, err := r.Finish()
	require.NoError(t, err)
	return out
}

func TestSpreadsheetExport(t *testing.T) {
	const header = "Process|Call|Return|F|Key|Auto Commit|Max|Records|Node\r\n"
	const text = "Run \"7\r\n||\r\n" + header +
		"c1|0.5|1.25|Poll|\"a \"\"b\"\"\r\nc\"|TRUE|5.0|\"3=YQ==; 123=;k=v\"|n1\r\n" +
		"||||||||\r\n" + header + "# a 5\" comment\r\n# 1|2|3|purge|||||\r\nnemesis|2|3|kill|||||n1\r\n"
	for _, separator := range separators {
		r := record(t, strings.ReplaceAll(text, "|", string(separator)))
		require.Equal(t, []operation.Op{{
			F: operation.Poll, Outcome: operation.Answered, Call: 1, Return: 2, Line: 4, Column: 1,
			Conditions: &operation.Conditions{Settled: operation.Never, Fence: operation.Never, NextSettled: operation.Never, Fault: 2},
			Ask:        operation.Ask{Key: "a \"b\"\nc", AutoCommit: true, Max: new(uint32(5))},
			Answer:     operation.Answer{Records: []operation.Record{{At: operation.At(3), Payload: "YQ=="}, {Payload: "123="}, {Payload: "k=v"}}},
		}}, r.Ops)
		require.Equal(t, []Note{
			{"ignored fields", "Node"}, {"title rows", "1 skipped above the header"}, {"repeated headers", "1 skipped"},
			{"commented-out rows", "1 skipped"},
		}, r.Notes)
	}
}

func TestDecimalOrder(t *testing.T) {
	var last stamp
	for i, text := range []string{"-2", "-1.5", "-1.25", "0", "1e-05", ".5", "1.5E3", "1767261600.000000001", "1767261600.000000002"} {
		s, ok := parseDecimal(text)
		require.True(t, ok, text)
		require.True(t, i == 0 || last.compare(s) < 0, text)
		last = s
	}
	for _, text := range []string{"", ".", "1e", "1e19", "1.2.3", "NaN", "9223372036854775808"} {
		_, ok := parseDecimal(text)
		require.False(t, ok, text)
	}
}

// When events have equal times, sorting keeps every order that the times imply, and adds only the
// order of events within a process.
func TestEqualTimes(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for range 300 {
		var text strings.Builder
		times := []int{0} // by line
		processes := 1 + random.IntN(3)
		for p := range processes {
			for i, now := 0, 0; i < 8; i++ {
				now += random.IntN(2)
				times = append(times, now)
				fmt.Fprintf(&text, `{"process":%d,"type":%q,"f":"purge","time":%d}`+"\n", p, jsonl.Types[i%2], now)
			}
		}
		r := record(t, text.String())
		for _, a := range r.Ops {
			require.Less(t, a.Call, a.Return)
			for _, b := range r.Ops {
				earlier, own := times[a.Line+1] < times[b.Line], a.Process == b.Process && a.Line < b.Line
				if mayBeLost := own && !earlier && len(r.Notes) > 0; !mayBeLost {
					require.Equal(t, earlier || own, a.Return < b.Call, text.String())
				}
			}
		}
	}
}

// A replica's history gives the same operations with its lines reversed and an extra field, and after
// it was written again.
func TestReplicaHistoryInAnyForm(t *testing.T) {
	text, err := os.ReadFile("../check/testdata/many-outcomes.jsonl")
	require.NoError(t, err)
	want := record(t, string(text)).Ops
	require.True(t, slices.ContainsFunc(want, func(o operation.Op) bool { return o.F == operation.NewIncarnation }))
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	slices.Reverse(lines)
	got := record(t, byteOrderMark+strings.ReplaceAll(strings.Join(lines, "\r\n"), `{"process":`, `{"host": [1], "process": `))
	require.Equal(t, []Note{{"ignored fields", "host"}}, got.Notes)
	require.Len(t, got.Ops, len(want))

	var written strings.Builder
	require.NoError(t, Write(&written, want))
	again := record(t, written.String()).Ops
	require.Len(t, again, len(want))
	for i, o := range got.Ops {
		o.Line = len(lines) + 1 - o.Line
		require.Equal(t, want[i], o)
		o.Call, o.Return, o.Line = again[i].Call, again[i].Return, again[i].Line
		require.Equal(t, o, again[i])
	}
}

func TestDocumentedFormats(t *testing.T) {
	page, err := os.ReadFile("../../docs/history.md")
	require.NoError(t, err)
	examples := regexp.MustCompile("(?s)```(?:csv|clojure)\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	require.Len(t, examples, 2)
	for _, example := range examples {
		require.NotEmpty(t, record(t, example[1]).Ops)
	}
	for _, name := range knownColumns {
		require.Contains(t, string(page), "`"+name+"`")
	}
}

func TestErrorThatSharesItsLine(t *testing.T) {
	events := call("purge", "", "") + "\r" + strings.ReplaceAll(call("Produce", appendA, `,"value":{"code":7}`), `"process":0`, `"process":1`)
	var r Reader
	require.NoError(t, r.Add("f", Auto, strings.NewReader(strings.ReplaceAll(events, "\n", "\r"))))
	_, err := r.Finish()
	require.ErrorContains(t, err, "write each event on a line of its own")
}
