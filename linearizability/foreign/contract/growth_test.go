package contract

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/history"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
)

// growthCase describes correct histories of any length, with one producer and one reader.
type growthCase struct {
	contract, limit string
	// keys says how a compacted topic's writes are spread: "round" writes all keys and then all again, "pairs" each key
	// twice in a row, and "hot" every other time the same key.
	keys string
	// follows says that the reader keeps up with the producer. Otherwise it reads what is left at the end.
	follows bool
}

func (g growthCase) String() string {
	reader := map[bool]string{false: "backlog", true: "follows"}[g.follows]
	return fmt.Sprintf("%s/%s/%s", g.contract, strings.TrimSuffix(g.limit+"-"+g.keys, "-"), reader)
}

// growthCases pairs each contract with each of its limits.
func growthCases() (cases []growthCase) {
	for _, c := range Contracts {
		limits := []string{"none"}
		if c.base.Kind != broker.Queue {
			limits = append(limits, "messages", "bytes", "age", "per_subject round", "per_subject pairs", "per_subject hot", "tombstone_age pairs")
		}
		if c.base.Kind == broker.Stream {
			limits = append(limits, "ack_wait")
		}
		if c.Name == "nats" {
			limits = append(limits, "unacked")
		}
		for _, limit := range limits {
			limit, keys, _ := strings.Cut(limit, " ")
			if limit != "tombstone_age" || slices.Contains([]string{"continue", "kafka", "pulsar"}, c.Name) {
				cases = append(cases, growthCase{c.Name, limit, keys, false}, growthCase{c.Name, limit, keys, true})
			}
		}
	}
	return cases
}

const growthBatch = 100

// limits returns limits that remove half of the writes, or a window that each poll fills.
func (g growthCase) limits(writes int) history.Limits {
	return map[string]history.Limits{
		"messages":      {Messages: uint32(writes / 2)},
		"bytes":         {Bytes: uint32(writes / 2 * len(growthPayload(0)))},
		"age":           {Age: fmt.Sprint(writes)},
		"per_subject":   {PerSubject: 1},
		"tombstone_age": {PerSubject: 1, TombstoneAge: "1h"},
		"ack_wait":      {AckWait: "1h"},
		"unacked":       {Unacked: growthBatch},
	}[g.limit]
}

func growthPayload(write int) string { return fmt.Sprintf("m%07d", write) }

func (g growthCase) subject(write, writes int) string {
	switch {
	case g.keys == "":
		return ""
	case g.keys == "round":
		return fmt.Sprint("k", write%(writes/2))
	case g.keys == "hot" && write%2 == 0:
		return "hot"
	}
	return fmt.Sprint("k", write/2)
}

// remaining returns the writes in [from, to) that the limit has left after the last of them.
func (g growthCase) remaining(from, to, writes int) (left []int) {
	if g.limit == "messages" || g.limit == "bytes" || g.limit == "age" {
		from = max(from, to-writes/2)
	}
	newer := map[string]bool{}
	for write := to - 1; write >= from; write-- {
		if subject := g.subject(write, writes); subject == "" || !newer[subject] {
			left, newer[subject] = append(left, write), true
		}
	}
	slices.Reverse(left)
	return left
}

// table returns a history as CSV, with times in microseconds. The number of writes is a multiple of growthBatch.
func (g growthCase) table(c *Contract, writes int) []byte {
	out, now := bytes.NewBufferString("process,call,return,f,key,subject,tombstone,payloads,position,strategy,at,max,records\n"), 0
	row := func(format string, args ...any) {
		now += 2
		fmt.Fprintf(out, "p,%d,%d,%s\n", now, now+1, fmt.Sprintf(format, args...))
	}
	b := newPlainBroker(c)
	read := func(from, to int) {
		for batch := range slices.Chunk(g.remaining(from, to, writes), growthBatch) {
			var messages []plainMessage
			var payloads []string
			for _, write := range batch {
				messages, payloads = append(messages, plainMessage{payload: growthPayload(write), at: b.start + write}), append(payloads, growthPayload(write))
			}
			records := strings.TrimPrefix(b.records(messages), " records=")
			if b.isQueue() || g.limit == "ack_wait" || g.limit == "unacked" {
				limit := len(batch)
				if g.limit == "unacked" { // only the window ends the poll
					limit++
				}
				row("poll,c,,,,,next,,%d,%s", limit, records)
				row("settle,c,,,%s,,,,,", strings.Join(payloads, ";"))
				continue
			}
			row("poll,,,,,,offset,%d,%d,%s", messages[0].at, len(batch), records)
		}
	}
	for write := range writes {
		tombstone := map[bool]string{true: "true"}[g.limit == "tombstone_age" && write%2 == 1]
		row("append,,%s,%s,%s,%s,,,,", g.subject(write, writes), tombstone, growthPayload(write), strings.TrimPrefix(b.position(b.start+write), " position="))
		if g.follows && (write+1)%growthBatch == 0 {
			read(write+1-growthBatch, write+1)
		}
	}
	if !g.follows {
		read(0, writes)
	}
	return out.Bytes()
}

// prepare returns a function that reads and checks a history.
func (g growthCase) prepare(t testing.TB, writes int) func() {
	c, err := Find(g.contract)
	require.NoError(t, err)
	c.Limits, c.TimeUnit = g.limits(writes), "us"
	table := g.table(&c, writes)
	return func() {
		h, err := LoadStream("growth", bytes.NewReader(table))
		require.NoError(t, err)
		report, err := c.Judge(t.Context(), h, Options{})
		require.NoError(t, err)
		require.Equal(t, verdict.Pass, report.Total.Verdict, "%s: %s", g, report.Total)
	}
}

func BenchmarkGrowth(b *testing.B) {
	for _, g := range growthCases() {
		for _, writes := range []int{10_000, 100_000, 1_000_000} {
			b.Run(fmt.Sprintf("%s/%d", g, writes), func(b *testing.B) {
				check := g.prepare(b, writes)
				b.ReportAllocs()
				for b.Loop() {
					check()
				}
			})
		}
	}
}

// The bytes that a check allocates stand for its work, because they do not depend on the load of the machine.
func TestAllocationsGrowLinearly(t *testing.T) {
	suite.Integration(t)
	for _, g := range growthCases() {
		allocated := func(writes int) uint64 {
			check := g.prepare(t, writes)
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			check()
			runtime.ReadMemStats(&after)
			return after.TotalAlloc - before.TotalAlloc
		}
		if g.keys != "" || g.contract == "nats" { // the other limits remove only from the start
			require.Less(t, allocated(4000), 6*allocated(1000), g.String())
		}
	}
}
