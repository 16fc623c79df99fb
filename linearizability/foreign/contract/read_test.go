package contract

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/verdict"
	"purgelab/model/operation"
)

func readInputs(names ...string) (*History, error) {
	var paths []string
	for _, name := range names {
		paths = append(paths, filepath.Join("testdata", "input", name))
	}
	return Load(foreign.Auto, paths...)
}

// readPiped reads text from standard input.
func readPiped(t *testing.T, text string) *History {
	path := filepath.Join(t.TempDir(), "stdin")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
	f, err := os.Open(path)
	require.NoError(t, err)
	defer f.Close()
	defer func(old *os.File) { os.Stdin = old }(os.Stdin)
	os.Stdin = f
	h, err := Load(foreign.Auto, "-")
	require.NoError(t, err)
	return h
}

// outlineOps prints process, function, interval and messages of every operation.
func outlineOps(t *testing.T, h *History) string {
	ops := h.Operations()
	var lines []string
	for _, o := range ops {
		messages := o.Ask.Payloads
		for _, r := range o.Answer.Records {
			messages = append(messages, r.Payload)
		}
		line := fmt.Sprintf("%s %s %s-%s %v", h.ProcessName(o.Process), o.F, h.TimeText(o.Call), h.TimeText(o.Return), messages)
		switch {
		case o.Before != nil:
			line += " after " + o.Before.String()
		case o.FromStart:
			line += " from start"
		case o.Follows:
			line += " follows"
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "; ")
}

func TestReadInputs(t *testing.T) {
	const table, lines = "1 append 10-20 [a b]; 2 poll 30-40 [a b]", "1 append 1-2 [a]; 2 poll 3-4 [a]"
	const sends = "0 append 1-2 [1]; 0 append 3-4 [2]; "
	for name, want := range map[string]string{
		"bom.csv":                table,
		"extra-column.csv":       table,
		"semicolons.csv":         table,
		"space-in-list.csv":      table,
		"upper-header.csv":       table,
		"named-process.csv":      "producer-" + table,
		"base64.csv":             strings.ReplaceAll(table, "a b", "YQ== Yg=="),
		"hash-first-cell.csv":    strings.ReplaceAll(table, "a b", "#1"),
		"bom.jsonl":              lines,
		"unsorted.jsonl":         lines,
		"equal-times.jsonl":      "1 append 1-2 [a]; 2 poll 2-4 [a]",
		"null-value-first.jsonl": "3 purge 1-2 []",
		"obj.edn":                "0 append 1-never [1]; 1 append 3-4 [2]",
		"lost-head.edn":          sends + "1 poll 7-8 [2] from start",
		"skip-over-reassign.edn": sends + "0 append 5-6 [3]; 1 poll 9-10 [1]; 1 poll 13-14 [3] after 0",
		"sends-reversed.edn":     "0 append 1-2 [1]; 0 append 1-2 [2] follows",
		"string-process.edn":     "0 append 1-2 [1]; c1 poll 3-4 [99]",
	} {
		h, err := readInputs(name)
		require.NoError(t, err)
		require.Equal(t, want, outlineOps(t, h), name)
		text, err := os.ReadFile(h.Path)
		require.NoError(t, err)
		require.Equal(t, want, outlineOps(t, readPiped(t, string(text))), name)
	}
}

func TestReadRefusesAmbiguousInputs(t *testing.T) {
	for names, want := range map[string]string{
		"empty-call.csv":        ":4:3: call: expected a time, got an empty cell",
		"na-process.csv":        `:4:1: process: "#N/A" may be a value or start a comment`,
		"no-return.csv":         ":2:6: return: the time of the reply is missing",
		"bom.csv bom.csv":       "with itself",
		"bom.csv bom.jsonl":     "cannot merge a purgelab file with csv files",
		"bom.csv iso-times.csv": "iso-times.csv:2:3: call: expected a number",
		"obj.edn lost-head.edn": "obj.edn:1:1: time: required on every event of merged files",
	} {
		_, err := readInputs(strings.Fields(names)...)
		require.ErrorContains(t, err, want)
	}
}

func TestReadMerged(t *testing.T) {
	h, err := readInputs("bom.csv", "extra-column.csv")
	require.NoError(t, err)
	require.Equal(t, foreign.CSV, h.Format)
	require.Equal(t, []NotJudged{{Promise: "ignored fields", Why: "host"}}, h.Notes)
	first, second := h.Foreign[0], h.Foreign[2]
	require.NotEqual(t, first.Process, second.Process)
	require.Less(t, second.Call, first.Return)
	file, line := h.Locate(second.Line)
	require.Equal(t, "extra-column.csv", filepath.Base(file))
	require.Equal(t, 2, line)
	require.Equal(t, "1 of "+file, h.ProcessName(second.Process))
}

// Only a complete operation that a replica could have served is checked under the replicas' protocol.
func TestReadRecognizesReplicaOperations(t *testing.T) {
	for _, x := range []struct {
		f, request, answer string
		ours               bool
	}{
		{"append", `"payloads":["a"]`, `"position":0`, true},
		{"append", `"payloads":["a"]`, ``, false},
		{"append", `"payloads":["a"],"session":1,"sequence":1`, `"position":0`, true},
		{"append", `"payloads":["a"],"session":1,"sequence":0`, `"position":0`, false},
		{"append", `"payloads":["a"],"session":0,"sequence":1`, `"position":0`, false},
		{"purge", `"at":3`, `"position":3`, false},
		{"purge", ``, `"position":3,"count":0`, false},
		{"get-bookmark", `"key":"billing"`, `"position":3`, false},
		{"register", ``, `"session":3`, true},
	} {
		text := fmt.Sprintf(`{"process":0,"type":"invoke","f":%[1]q,"value":{%[2]s},"time":1}
{"process":0,"type":"ok","f":%[1]q,"value":{%[3]s},"time":2}`, x.f, x.request, x.answer)
		for _, indent := range []string{"", " "} { // an indented line is not canonical
			o := readPiped(t, indent+text).Foreign[0]
			require.Equal(t, x.ours, o.IsNative() && !o.Partial(), text)
		}
	}
}

func TestDelayedInstants(t *testing.T) {
	for _, x := range []struct{ name, by, want, wrongUnit string }{
		{"bom.csv", "19.5", "20", "1s"},
		{"bom.csv", "20", "30", "-1"},
		{"iso-times.csv", "2500ms", "2026-01-01T10:00:02Z", "2"},
	} {
		h, err := readInputs(x.name)
		require.NoError(t, err)
		later, err := h.source.Delayed(x.by)
		require.NoError(t, err)
		require.Equal(t, x.want, h.TimeText(later(h.Foreign[0].Call)))
		require.EqualValues(t, operation.Never, later(operation.Never))
		_, err = h.source.Delayed(x.wrongUnit)
		require.Error(t, err)
	}
}

func TestHistoryBuiltByHand(t *testing.T) {
	h := &History{Path: "p"}
	file, line := h.Locate(7)
	require.Equal(t, []any{"p", 7, "3", "4", "5"}, []any{file, line, h.ProcessName(3), h.PartitionName(4), h.TimeText(5)})
	later, err := h.source.Delayed("2")
	require.NoError(t, err)
	require.EqualValues(t, 7, later(5))
}

func TestPointThatMaySeparateThousands(t *testing.T) {
	for times, ambiguous := range map[[4]string]bool{
		{"900", "950", "2.500", "2.600"}:     true,
		{"2.500", "2.600", "900", "950"}:     true,
		{"900", "950", "990", "1.010"}:       true,
		{"900,5", "950,5", "2.500", "2.600"}: true,
		{"0", "1.250", "2.500", "2.600"}:     false,
		{"1", "2.125", "2.5", "3"}:           false,
		{"0.125", "1", "2.500", "3"}:         false,
	} {
		for _, separator := range []string{";", "\t", "|"} {
			table := "process;call;return;f\na;" + times[0] + ";" + times[1] + ";purge\nb;" + times[2] + ";" + times[3] + ";purge\n"
			if _, err := LoadStream("f", strings.NewReader(strings.ReplaceAll(table, ";", separator))); ambiguous {
				require.ErrorContains(t, err, "may separate thousands or decimals", times)
			} else {
				require.NoError(t, err, times)
			}
		}
	}
}

// A Jepsen history is undecided where its table would be.
func TestJepsenPollsThatMissAMessage(t *testing.T) {
	request := func(f, ask, reply string) string {
		return "{:process 0 :type :invoke :f :" + f + " :value " + ask + "}\n{:process 0 :type :ok :f :" + f + " :value " + reply + "}\n"
	}
	send, empty := request("send", `[[:send "k" 7]]`, `[[:send "k" [0 7]]]`), request("poll", "[[:poll]]", "[[:poll {}]]")
	assign := func(keys string) string { return request("assign", keys, keys) }
	for text, want := range map[string]verdict.Verdict{
		send + empty:                   verdict.Undecided,
		assign(`["k"]`) + send + empty: verdict.Undecided,
		assign(`["j"]`) + send + empty: verdict.Pass,
		empty + send:                   verdict.Pass,
		send + empty + request("poll", "[[:poll]]", `[[:poll {"k" [[0 7]]}]]`): verdict.Pass,
	} {
		report, err := Check(t.Context(), strings.NewReader(text), "kafka", "short-polls")
		require.NoError(t, err)
		require.Equal(t, want, report.Total.Verdict, "%s%s", text, report.Total)
	}
}
