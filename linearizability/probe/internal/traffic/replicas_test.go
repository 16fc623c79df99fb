package traffic

import (
	"errors"
	"io"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// parseLogs reads logs such as "a0 b1 | b0", in which each word is a payload and its offset.
func parseLogs(text string) (logs []replicaLog) {
	for part := range strings.SplitSeq(text, "|") {
		var l replicaLog
		for word := range strings.FieldsSeq(part) {
			offset, _ := strconv.ParseInt(word[1:], 10, 64)
			l = append(l, operation.Record{Payload: op.Payload(word[:1]), At: operation.At(offset)})
		}
		logs = append(logs, l)
	}
	return logs
}

func TestStuckIsNotDiverged(t *testing.T) {
	const stuck, diverged = broker.ReplicaStuck, broker.ReplicasDiverged
	for _, c := range []struct {
		why                 string
		logs                string // the clients have read the first
		restarts, latePurge bool
		want                broker.Class
	}{
		{"lacks an append", "a0 b1 | a0 b1 | a0", false, false, stuck},
		{"lacks everything", "a0 b1 | a0 b1 | ", true, true, stuck},
		{"lacks a deletion", "b1 c2 | a0 b1 | b1 c2", false, false, diverged},
		{"lacks a purge by subject", "a0 c2 | a0 b1 | a0 c2", false, false, diverged},
		{"lacks a purge that restarts the offsets", "c0 | a0 b1 | c0", true, false, diverged},
		{"no follower has begun", "a0 | | ", true, false, stuck},
		{"both followers have purged after the append", "a0 | | ", true, true, diverged},
		{"has deleted too much", "a0 b1 | b1 | a0 b1", false, false, diverged},
		{"has a hole", "a0 b1 c2 | a0 c2 | a0 b1 c2", false, false, diverged},
		{"has another message at an offset", "a0 b1 | a0 x1 | a0 b1", true, false, diverged},
		{"has only other messages", "a0 | x0 | a0", false, false, diverged},
		{"has a message at another offset", "b0 | a0 b1 | b0", true, false, diverged},
	} {
		logs := parseLogs(c.logs)
		require.Equal(t, c.want, disagreement(logs, logs[0], c.restarts, c.latePurge).Class, c.why)
	}
}

func TestLongLogsAreShownWhereTheyDiffer(t *testing.T) {
	logs := parseLogs("a0 b1 c2 d3 e4 f5 g6 h7 i8 j9 | a0 b1 c2")
	require.Equal(t, "replica stuck: node-1 holds 2 equal messages, c at 2, d at 3, e at 4, f at 5, g at 6, h at 7, 2 more; node-2 holds 2 equal messages, c at 2",
		disagreement(logs, nil, false, false).Reason)
}

func TestUndoneCutsExcuseOnlyWhatADeletionCovered(t *testing.T) {
	const held = "b1 c2 d3 | d3 | a0 b1 c2 d3"
	timeout := errors.New("timeout")
	for _, c := range []struct {
		why     string
		cutoff  int64
		failure error
		want    string
	}{
		{"an acknowledged deletion cannot be undone", 3, nil, held},
		{"a deletion without effect covers nothing", 3, adapter.NoEffect(timeout), held},
		{"a deletion covers only what is below its cutoff", 2, timeout, "c2 d3 | d3 | a0 c2 d3"},
		{"a message that the clients do not read stays", 3, timeout, "d3 | d3 | a0 d3"},
		{"a deletion of everything covers any message", -1, timeout, "d3 | d3 | a0 d3"},
	} {
		r, logs := NewRecorder(io.Discard, strings.NewReplacer()), parseLogs(held)
		r.complete(&operation.Op{F: operation.DeleteRecords, Ask: operation.Ask{At: operation.At(c.cutoff)}}, c.failure)
		dropUndoneCuts(logs, parseLogs(held)[0], r.unsureCutoff())
		require.Equal(t, parseLogs(c.want), logs, c.why)
		r.invoke(&operation.Op{F: operation.RecreateTopic})
		require.Zero(t, r.unsureCutoff(), "a topic that is created again has had no deletion")
	}
}
