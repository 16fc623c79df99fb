package contract

import (
	"fmt"
	"runtime"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/history"
	"purgelab/linearizability/verdict"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// compactedHistory writes each of n keys twice, and then reads the newer values in batches.
func compactedHistory(n int, keyOf func(write int) int) *History {
	var ops []operation.Op
	add := func(o operation.Op) {
		o.Outcome, o.Line, o.Call, o.Return = operation.Answered, len(ops)+1, int64(2*len(ops)+1), int64(2*len(ops)+2)
		ops = append(ops, o)
	}
	newest := map[int]int{}
	for i := range 2 * n {
		newest[keyOf(i)] = i
		ask := operation.Ask{Payloads: payload(i), Subject: fmt.Sprint("k", keyOf(i))}
		add(operation.Op{F: operation.Append, Ask: ask, Answer: operation.Answer{Position: operation.At(int64(i + 1))}})
	}
	var left []operation.Record
	for i := range 2 * n {
		if newest[keyOf(i)] == i {
			left = append(left, operation.Record{At: operation.At(int64(i + 1)), Payload: payload(i)[0]})
		}
	}
	from := operation.At(1)
	for batch := range slices.Chunk(left, 20) {
		add(operation.Op{F: operation.Poll, Ask: operation.Ask{Strategy: op.AtOffset, At: from, Max: number(20)}, Answer: operation.Answer{Records: batch}})
		from = operation.At(batch[len(batch)-1].At.Offset + 1)
	}
	return &History{Foreign: ops}
}

// The bytes that a check allocates stand for its work, because they do not depend on the load of the machine.
func TestCompactedTopicCostsLinearWork(t *testing.T) {
	suite.Integration(t)
	for name, keyOf := range map[string]func(write, keys int) int{
		"kafka": func(write, _ int) int { return write / 2 },
		"nats":  func(write, keys int) int { return write % keys },
	} {
		c := find(t, name)
		c.Limits = history.Limits{PerSubject: 1}
		allocated := func(keys int) uint64 {
			h := compactedHistory(keys, func(write int) int { return keyOf(write, keys) })
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			require.Equal(t, verdict.Pass, reportOf(t, c, h).Total.Verdict)
			runtime.ReadMemStats(&after)
			return after.TotalAlloc - before.TotalAlloc
		}
		require.Less(t, allocated(10_000), 15*allocated(1000), name)
	}
}
