package contract

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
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
	// twice in a row, and "hot" every other time the same key. "deleted" is like "hot", and deletes every fourth write.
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
			limits = append(limits, "unacked", "per_subject deleted")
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
	case (g.keys == "hot" || g.keys == "deleted") && write%2 == 0:
		return "hot"
	}
	return fmt.Sprint("k", write/2)
}

func (g growthCase) deletes(write int) bool { return g.keys == "deleted" && write%4 == 2 }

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
	left = slices.DeleteFunc(left, g.deletes)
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
		if g.deletes(write) {
			row("delete-message,,,,,,,%d,,", b.start+write)
		}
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

// measure writes a history to a file, and checks it with the program, whose garbage collection is part of the cost.
func (g growthCase) measure(b *testing.B, program string, writes int) figure {
	c, err := Find(g.contract)
	require.NoError(b, err)
	file := filepath.Join(b.TempDir(), "growth.csv")
	require.NoError(b, os.WriteFile(file, g.table(&c, writes), 0o644))
	args := []string{"check", file, "--json", "--semantics", g.contract, "--time-unit", "us", "--timeout", "0"}
	if limits := g.limits(writes).String(); limits != "" {
		args = append(args, "--limits", limits)
	}
	f := measure(b, program, args)
	require.Equal(b, verdict.Pass, f.Verdict, f.Reason)
	return f
}

const growthHeader = `| contract/limit/reader | writes | CPU seconds | MiB | ten times the writes: CPU seconds | ten times the writes: MiB | time ratio | memory ratio |
|---|---|---|---|---|---|---|---|
`

// BenchmarkGrowth compares each selected size with the previous one, for the table in docs/benchmarks.md.
func BenchmarkGrowth(b *testing.B) {
	program, table := buildProgram(b), growthHeader
	for _, g := range growthCases() {
		var previous figure
		for _, writes := range []int{10_000, 100_000, 1_000_000} {
			var f figure
			b.Run(fmt.Sprintf("%s/%d", g, writes), func(b *testing.B) {
				for b.Loop() {
					f = g.measure(b, program, writes)
				}
				b.ReportMetric(0, "ns/op") // it includes the making of the history
				b.ReportMetric(f.cpuSeconds, "CPU-s")
				b.ReportMetric(float64(f.peakKiB>>10), "MiB")
			})
			if previous.peakKiB > 0 && f.peakKiB > 0 {
				table += fmt.Sprintf("| %s | %d | %.2f | %d | %.2f | %d | %.1f | %.1f |\n", g, writes/10, previous.cpuSeconds, previous.peakKiB>>10,
					f.cpuSeconds, f.peakKiB>>10, f.cpuSeconds/previous.cpuSeconds, float64(f.peakKiB)/float64(previous.peakKiB))
			}
			previous = f
		}
	}
	publish(b, growthTable, table)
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
