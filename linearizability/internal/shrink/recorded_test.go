package shrink

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/verdict"
	"purgelab/model/operation"
)

// The check adds operations for the bounds of a Fetch, and a partition for each life of a topic. Its caller has neither.
func TestResultsIndexTheCallersHistory(t *testing.T) {
	const rows = `process,call,return,f,partition,offset,payloads,records,start,end
p,1,2,Produce,0,0,a,,,
p,3,4,Produce,1,0,b,,,
c,5,6,Fetch,1,0,,0=b,0,1
admin,7,8,%s,0,,,,,
admin,9,10,create-topic,0,,,,,
nemesis,11,11,settled,,,,,,
p,12,13,Produce,1,%d,x,,,
c,14,15,Fetch,1,%[2]d,,%s,,
`
	c, err := contract.Find("kafka")
	require.NoError(t, err)
	for request, offset := range map[string]int{"DeleteTopics": 0, "recreate-topic": 0, "create-topic": 1} {
		t.Run(request, func(t *testing.T) {
			judge := func(records string) (*contract.History, []operation.Op, *contract.Report) {
				h, err := contract.LoadStream("history", strings.NewReader(fmt.Sprintf(rows, request, offset, records)))
				require.NoError(t, err)
				parts := operation.ByPartition(h.Operations())
				report, err := c.Judge(t.Context(), h, contract.Options{})
				require.NoError(t, err)
				require.Len(t, report.Partitions, len(parts))
				return h, parts[1], report
			}
			var ordered, cited, kept []int
			var certificate, minimized bytes.Buffer

			h, part, report := judge(fmt.Sprint(offset, "=x"))
			for _, x := range report.Partitions[1].Order {
				ordered = append(ordered, operation.Effective(part)[x.Index].Line)
			}
			require.Equal(t, []int{3, 4, 8, 9}, ordered)
			require.NoError(t, c.WriteCertificate(&certificate, h, report.Partitions))
			verified, _, err := c.VerifyCertificate(t.Context(), h, &certificate)
			require.NoError(t, err)
			require.Equal(t, "pass Linearizable", verified.String())

			h, part, report = judge("")
			for _, i := range report.Partitions[1].Violations[0].Support {
				cited = append(cited, part[i].Line)
			}
			require.Subset(t, cited, []int{8, 9})
			recorded, write := Of(&c, h)
			require.Len(t, recorded.Calls, h.Len())
			small, err := History(t.Context(), recorded, HistoryOptions{Jobs: 1})
			require.NoError(t, err)
			for _, i := range small.Ops {
				kept = append(kept, h.Operations()[i].Line)
			}
			require.Subset(t, kept, cited)
			require.EqualValues(t, 1, small.Result.Partition)
			require.NoError(t, write(&minimized, small))
			report, err = contract.Check(t.Context(), &minimized, "kafka")
			require.NoError(t, err)
			require.Equal(t, verdict.Fail, report.Total.Verdict)
		})
	}
}

// Without the topic's compaction the first failure would be a lost append. Without the abort, which the history records
// in another topic, the second one would be undecided.
func TestMinimizedHistoryKeepsLimitsAndEnds(t *testing.T) {
	const events = `{"process":"nemesis","type":"info","f":"contract","value":{"semantics":"kafka","time_unit":"ms"},"time":0}
{"process":"nemesis","type":"info","f":"topic-limits","topic":"t","value":{"tombstone_ms":5},"time":0}
{"process":0,"type":"invoke","f":"append","topic":"t","value":{"payloads":["v","x"],"on_wire":{"keys":["k","k"],"tombstones":[1]}},"time":10}
{"process":0,"type":"ok","f":"append","topic":"t","value":{"position":0},"time":11}
{"process":0,"type":"invoke","f":"append","topic":"t","value":{"payloads":["a"],"subject":"j","transactional_id":"x"},"time":12}
{"process":0,"type":"ok","f":"append","topic":"t","value":{"position":2},"time":13}
{"process":0,"type":"invoke","f":"EndTxn","topic":"u","value":{"transactional_id":"x","committed":false},"time":14}
{"process":0,"type":"ok","f":"EndTxn","topic":"u","time":15}
{"process":1,"type":"invoke","f":"Fetch","topic":"t","value":{"at":0,"isolation_level":1},"time":30}
{"process":1,"type":"ok","f":"Fetch","topic":"t","value":{"records":[%s],"resume_at":4},"time":31}
`
	for record, class := range map[string]string{`{"p":"v","at":0}`: "deleted key returned", `{"p":"a","at":2}`: "its transaction was aborted"} {
		h, err := contract.LoadStream("history", strings.NewReader(fmt.Sprintf(events, record)))
		require.NoError(t, err)
		c, err := contract.Declared(h.Declared)
		require.NoError(t, err)
		recorded, write := Of(&c, h)
		small, err := History(t.Context(), recorded, HistoryOptions{Jobs: 1})
		require.NoError(t, err)
		var minimized bytes.Buffer
		require.NoError(t, write(&minimized, small))
		report, err := contract.Check(t.Context(), &minimized, "kafka")
		require.NoError(t, err)
		require.Contains(t, report.Total.Reason, class)
	}
}

// Only the whole recording shows that the session 7 is a recorded client's, and that the session 8 is another writer's.
func TestMinimizedRecordingKeepsWhoHasWritten(t *testing.T) {
	const events = `{"process":"nemesis","type":"info","f":"contract","value":{"semantics":"kafka","time_unit":"ms","recorded":true},"time":0}
{"process":0,"type":"invoke","f":"Produce","topic":"u","value":{"payloads":["a"],"session":7,"sequence":0},"time":10}
{"process":0,"type":"ok","f":"Produce","topic":"u","value":{"position":0},"time":11}
{"process":1,"type":"invoke","f":"Fetch","topic":"t","value":{"at":0},"time":12}
{"process":1,"type":"ok","f":"Fetch","topic":"t","value":{"records":[],"end":0},"time":13}
{"process":1,"type":"invoke","f":"Fetch","topic":"t","value":{"at":0,"on_wire":{"producers":[[0,%d]]}},"time":14}
{"process":1,"type":"ok","f":"Fetch","topic":"t","value":{"records":[{"p":"x","at":0}]},"time":15}
{"process":1,"type":"invoke","f":"Fetch","topic":"t","value":{"at":0,"on_wire":{"producers":[[0,8]]}},"time":16}
{"process":1,"type":"ok","f":"Fetch","topic":"t","value":{"records":[{"p":"y","at":0}]},"time":17}
`
	for session, want := range map[int][2]string{7: {`"invented":[0]`, "no other writer can have"}, 8: {`"outside":[0]`, "holds both"}} {
		h, err := contract.LoadStream("history", strings.NewReader(fmt.Sprintf(events, session)))
		require.NoError(t, err)
		c, err := contract.Declared(h.Declared)
		require.NoError(t, err)
		recorded, write := Of(&c, h)
		small, err := History(t.Context(), recorded, HistoryOptions{Jobs: 1})
		require.NoError(t, err)
		var minimized bytes.Buffer
		require.NoError(t, write(&minimized, small))
		require.Contains(t, minimized.String(), want[0])
		report, err := contract.Check(t.Context(), &minimized, "kafka")
		require.NoError(t, err)
		require.Contains(t, report.Total.Reason, want[1])
	}
}
