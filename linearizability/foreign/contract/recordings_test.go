package contract

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/history"
	"purgelab/linearizability/verdict"
)

// Package kafkarecord tests the events that it writes. These tests cover files that it has not just written.

func judgeDeclared(t *testing.T, text string) *Report {
	h, err := LoadStream("f", strings.NewReader(text))
	require.NoError(t, err)
	c, err := Declared(h.Declared)
	require.NoError(t, err)
	report, err := c.Judge(t.Context(), h, Options{})
	require.NoError(t, err)
	return report
}

func TestRecordingsOfTheLastRelease(t *testing.T) {
	for name, want := range map[string]string{
		"commit-aborts":           "undecided: the verdict depends on something that is not checked: transactions",
		"compacted-loses-a-key":   "undecided: .*10 acknowledged, 0 read back, 0 removed",
		"deletion-without-effect": "fail: .*appended to the topic before it was deleted",
		"fenced-write-stored":     "fail: .*a was read, although its append failed",
	} {
		text, err := os.ReadFile("testdata/recordings/" + name + ".jsonl")
		require.NoError(t, err)
		total := judgeDeclared(t, string(text)).Total
		require.Regexp(t, want, fmt.Sprintf("%s: %s", total.Verdict, total.Reason), name)
	}
}

func event(f, topic, value string) string {
	return fmt.Sprintf(`{"process":"nemesis","type":"info","f":%q,"time":0,"topic":%q,"value":%s}`+"\n", f, topic, value)
}

// writeAndRead appends a at offset 0 and b at the given one, and reads both.
func writeAndRead(topic string, second int) string {
	return strings.NewReplacer("T", topic, "N", fmt.Sprint(second)).Replace(`
{"process":"T","type":"invoke","f":"Produce","time":1,"topic":"T","value":{"payloads":["a"]}}
{"process":"T","type":"ok","f":"Produce","time":2,"topic":"T","value":{"position":0}}
{"process":"T","type":"invoke","f":"Produce","time":3,"topic":"T","value":{"payloads":["b"]}}
{"process":"T","type":"ok","f":"Produce","time":4,"topic":"T","value":{"position":N}}
{"process":"T","type":"invoke","f":"Fetch","time":5,"topic":"T","value":{"at":0}}
{"process":"T","type":"ok","f":"Fetch","time":6,"topic":"T","value":{"records":[{"p":"a","at":0},{"p":"b","at":N}]}}
`)
}

var (
	recorded    = event("contract", "", `{"semantics":"kafka","time_unit":"us","recorded":true}`)
	oldRecorded = history.RecordingSignature + event("contract", "", `{"semantics":"kafka","time_unit":"us"}`)
)

func TestEventsOfARecorder(t *testing.T) {
	right, gap := writeAndRead("x", 1), writeAndRead("x", 5)+writeAndRead("y", 1)
	for text, want := range map[string]verdict.Verdict{
		recorded + right: verdict.Pass,
		recorded + gap:   verdict.Fail,
		recorded + gap + event("topic-allow", "x", `{"allow":["holes"]}`):                     verdict.Pass,
		recorded + gap + event("topic-allow", "y", `{"allow":["holes"]}`):                     verdict.Fail,
		recorded + gap + event("topic-allow", "", `{"allow":["holes"]}`):                      verdict.Pass,
		recorded + right + event("not-checked", "x", `{"what":"a","why":"b"}`):                verdict.Pass,
		recorded + right + event("not-checked", "x", `{"what":"a","why":"b","undecided":1}`):  verdict.Undecided,
		recorded + right + event("not-checked", "z", `{"what":"a","why":"b","undecided":1}`):  verdict.Undecided,
		recorded + gap + event("not-checked", "x", `{"what":"a","why":"b","undecided":1}`):    verdict.Fail,
		recorded + right + event("recording-error", "", `{"why":"b"}`):                        verdict.Undecided,
		recorded + gap + event("recording-error", "", `{"why":"b"}`):                          verdict.Fail,
		recorded + gap + event("recording-error", "y", `{"why":"b"}`):                         verdict.Fail,
		recorded + gap + event("recording-error", "x", `{"why":"b"}`):                         verdict.Undecided,
		strings.Replace(recorded, `"recorded"`, `"excerpt":"sparse","recorded"`, 1) + right:   verdict.Undecided,
		oldRecorded + right + `# not checked: "internal topics: 2 requests left out"` + "\n":  verdict.Pass,
		oldRecorded + right + `# error: "the final read is incomplete: it was interrupted"\n`: verdict.Undecided,
	} {
		text = strings.ReplaceAll(text, `\n`, "\n")
		total := judgeDeclared(t, text).Total
		require.Equal(t, want, total.Verdict, "%s\n%s", text, total.Reason)
	}
}

func TestWrongEventsOfARecorderAreRefused(t *testing.T) {
	right := writeAndRead("x", 1)
	onWire := func(value string) string { return strings.Replace(right, `["a"]`, `["a"],"on_wire":`+value, 1) }
	for text, want := range map[string]string{
		recorded + right + event("topic-limits", "x", `{"age":5}`):             `unknown field "age"`,
		recorded + right + event("topic-limits", "x", `{"bytes":-1}`):          "0 or more",
		recorded + right + event("topic-allow", "x", `["holes"]`):              "needs an object",
		recorded + right + event("topic-allow", "x", `{"allow":["prefetch"]}`): `kafka has no allowance "prefetch"`,
		recorded + right + event("not-checked", "x", `{"why":"b"}`):            "lacks its text",
		right + event("topic-limits", "x", `{"age_ms":5}`):                     "time_unit",
		recorded + onWire(`{"age_ms":[1,2]}`):                                  "2 ages for 1 payloads",
		recorded + onWire(`{"socket":1}`):                                      `unknown field "socket"`,
	} {
		_, err := Check(t.Context(), strings.NewReader(text), "kafka")
		require.ErrorContains(t, err, want)
	}
}

func TestExcerptKeepsTheAllowancesOfItsTopic(t *testing.T) {
	h, err := LoadStream("f", strings.NewReader(recorded+writeAndRead("x", 5)+event("topic-allow", "x", `{"allow":["holes"]}`)))
	require.NoError(t, err)
	var written bytes.Buffer
	require.NoError(t, foreign.Write(&written, h.Operations()))
	require.Equal(t, verdict.Pass, judgeDeclared(t, recorded+written.String()).Total.Verdict)
}

func TestExcerptKeepsTheOrderOfAConnection(t *testing.T) {
	const swapped = `
{"process":1,"type":"invoke","f":"Produce","time":1,"value":{"payloads":["a"],"on_wire":{"connection":1}}}
{"process":2,"type":"invoke","f":"Produce","time":2,"value":{"payloads":["b"],"on_wire":{"connection":1}}}
{"process":1,"type":"ok","f":"Produce","time":3,"value":{"position":1}}
{"process":2,"type":"ok","f":"Produce","time":4,"value":{"position":0}}`
	var written bytes.Buffer
	require.NoError(t, foreign.Write(&written, judgeDeclared(t, recorded+swapped).History.Operations()))
	require.Contains(t, judgeDeclared(t, recorded+written.String()).Total.Reason, "b was sent after a on the same connection")
}

func TestCertificateProvesNoPassOfAnIncompleteRecording(t *testing.T) {
	c, whole := find(t, "kafka"), judgeDeclared(t, recorded+writeAndRead("x", 1))
	var order bytes.Buffer
	require.NoError(t, c.WriteCertificate(&order, whole.History, whole.Partitions))
	for extra, want := range map[string]verdict.Verdict{"": verdict.Pass, event("recording-error", "", `{"why":"b"}`): verdict.Undecided} {
		h, err := LoadStream("f", strings.NewReader(recorded+writeAndRead("x", 1)+extra))
		require.NoError(t, err)
		r, _, err := c.VerifyCertificate(t.Context(), h, bytes.NewReader(order.Bytes()))
		require.NoError(t, err)
		require.Equal(t, want, r.Verdict)
	}
}

func TestSwappedSequenceNumbers(t *testing.T) {
	numbered := func(first, second int) string {
		return strings.NewReplacer(`["a"]`, fmt.Sprintf(`["a"],"session":7,"sequence":%d`, first), `["b"]`, fmt.Sprintf(`["b"],"session":7,"sequence":%d`, second)).
			Replace(writeAndRead("x", 1))
	}
	for text, want := range map[string]verdict.Verdict{
		numbered(0, 1): verdict.Pass, numbered(1, 0): verdict.Fail,
		numbered(57, 0): verdict.Pass, // the broker has dropped the producer's state
	} {
		require.Equal(t, want, judgeDeclared(t, recorded+text).Total.Verdict)
	}
}
