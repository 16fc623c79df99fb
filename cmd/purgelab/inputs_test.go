package main

import (
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/run"
)

const smallRun = "run --seed 1 --replicas 1 --clients 1 --ops 4"

// enterInputDir changes to a temporary directory with one input of each kind. The
// run files were written by revision 30ce5cb; do not regenerate them.
func enterInputDir(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS("testdata/stored-run")))
	behaviour := fileText(t, "../../traces/replay/testdata/example.ndjson")
	t.Chdir(dir)
	require.NoError(t, os.WriteFile("behaviour.ndjson", []byte(behaviour), 0o644))
	scenario := "scenario: example\nsays: x\ndesign: ordered\n\ncrash r2\nappend a b -> 0..1\n"
	require.NoError(t, os.WriteFile("scenario.txt", []byte(scenario), 0o644))
}

func fileText(t *testing.T, name string) string {
	text, err := os.ReadFile(name)
	require.NoError(t, err)
	return string(text)
}

func editFile(t *testing.T, name string, edit func(string) string) {
	require.NoError(t, os.WriteFile(name, []byte(edit(fileText(t, name))), 0o644))
}

// outputOf runs a command, checks its exit code and returns both output streams.
func outputOf(t *testing.T, code int, command string) string {
	t.Helper()
	var stdout, stderr strings.Builder
	got := execute(t.Context(), strings.Fields(command), &stdout, &stderr)
	output := stdout.String() + stderr.String()
	require.Equal(t, code, got, output)
	return output
}

// withWindowsLayout adds a BOM, CRLF and blank lines. Line n becomes line 2n.
func withWindowsLayout(text string) string {
	return "\ufeff\r\n" + strings.ReplaceAll(text, "\n", "\r\n \r\n")
}

func TestInputFiles(t *testing.T) {
	const report = "report . --out page.html"
	for _, c := range []struct{ file, command, cutOff, limit string }{
		{"faults.json", smallRun + " --faults faults.json", ":12: the JSON value is cut off", "256 MiB"},
		{"workload.jsonl", "run --seed 1 --workload workload.jsonl", ":8: not a whole JSON object", "1 MiB"},
		{"scenario.txt", "scenario --steps scenario.txt", `:12:15: "0.." is not an answer`, "1 MiB"},
		{"behaviour.ndjson", "trace replay --json behaviour.ndjson", ":32: not a whole JSON object", "1 MiB"},
		{"trace.ndjson", report, ":48: not a whole JSON object", "1 MiB"},
		{"run.json", report, ": line 392: the JSON value is cut off", "16 MiB"},
	} {
		t.Run(c.file, func(t *testing.T) {
			enterInputDir(t)
			result := func() string {
				output := outputOf(t, exitPass, c.command)
				if c.command == report {
					return fileText(t, "page.html")
				}
				return output
			}
			want := result()
			editFile(t, c.file, withWindowsLayout)
			require.Equal(t, want, result())

			editFile(t, c.file, func(text string) string {
				return text[:len(strings.TrimRight(text, " \r\n"))-1]
			})
			require.Contains(t, outputOf(t, exitUsage, c.command), c.file+c.cutOff)

			require.NoError(t, os.Truncate(c.file, 257<<20))
			require.Contains(t, outputOf(t, exitUsage, c.command), "exceeds the size limit of "+c.limit)
		})
	}
}

func TestInputBehaviourErrorCountsBlankLines(t *testing.T) {
	enterInputDir(t)
	editFile(t, "behaviour.ndjson", strings.NewReplacer(`"PurgeComplete"`, `"No\nSuch"`).Replace)
	editFile(t, "behaviour.ndjson", withWindowsLayout)
	output := outputOf(t, exitUsage, "trace replay behaviour.ndjson")
	require.Contains(t, output, "behaviour.ndjson:20: ")
	require.Equal(t, 1, strings.Count(output, "\n"), output)
}

func TestInputNamesDoNotChangeTheDigest(t *testing.T) {
	enterInputDir(t)
	digest := func(files string) string {
		var record run.Record
		output := outputOf(t, exitPass, "run --json --seed 1 --replicas 1 "+files)
		require.NoError(t, json.Unmarshal([]byte(output), &record))
		require.Contains(t, record.Replay, files)
		return record.Digest
	}
	want := digest("--workload workload.jsonl --faults faults.json")
	require.NoError(t, os.Rename("workload.jsonl", "a.jsonl"))
	require.NoError(t, os.Rename("faults.json", "b.json"))
	require.Equal(t, want, digest("--workload a.jsonl --faults b.json"))
	editFile(t, "b.json", strings.NewReplacer(`"for":50`, `"for":90`).Replace)
	require.NotEqual(t, want, digest("--workload a.jsonl --faults b.json"))
}

func TestInputDirectoryOfAnEarlierRevision(t *testing.T) {
	enterInputDir(t)
	outputOf(t, exitPass, "report . --out page.html")
	require.Contains(t, fileText(t, "page.html"), "e34712ecd068c678")

	record, err := run.ReadRecord(".")
	require.NoError(t, err)
	history, trace := fileText(t, run.HistoryFile), fileText(t, run.TraceFile)
	require.NoError(t, os.Rename(run.PlanFile, record.Settings.Faults))
	replay := strings.TrimPrefix(record.Replay, "purgelab ") + " --out ."
	outputOf(t, exitUsage, replay) // the files have no checksum
	require.Equal(t, history, fileText(t, run.HistoryFile))
	outputOf(t, exitPass, replay+" --force")
	const contract = `{"process":"nemesis","type":"info","f":"contract","value":{"semantics":"restart"},"time":0}` + "\n"
	require.Equal(t, history+contract, fileText(t, run.HistoryFile))
	// The run stores no bookmark, which version 2 of the trace reports as -1.
	trace = regexp.MustCompile(`("get-bookmark".*"offset"):0`).ReplaceAllString(trace, "$1:-1")
	// Version 3 adds the reply to the run's only write, and version 4 the requests and the journal's fsyncs.
	trace = strings.NewReplacer(`"version":1`, `"version":4`, `"events":23,`, `"purgeAck":"applied","sessions":256,`).Replace(trace)
	added := regexp.MustCompile(`.*"action":"(Reply|JournalSync)".*\n|"request":\{.*?\},|"events":\d+,`)
	require.Equal(t, trace, added.ReplaceAllString(fileText(t, run.TraceFile), ""))
}
