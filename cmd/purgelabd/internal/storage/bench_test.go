package storage_test

import (
	"context"
	"fmt"
	"runtime"
	"runtime/metrics"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/daemon"
	"purgelab/cmd/purgelabd/internal/server"
	"purgelab/cmd/purgelabd/internal/servertest"
	"purgelab/cmd/purgelabd/internal/storage/storagetest"
	"purgelab/impl/storage/engine/store"
	"purgelab/model/op"
)

// Every append of the benchmarks has this many records of this many bytes.
const benchRecords, benchBytes = 100, 16

// bench is one node with an advance topic, which the benchmarks call without a network.
type bench struct {
	b       *testing.B
	broker  *server.Broker
	append  op.Request
	removed atomic.Int64 // the offset up to which removal is complete
}

func newBench(b *testing.B, db storagetest.Database) *bench {
	x := &bench{b: b}
	x.broker = servertest.Start(b, servertest.Options{
		Args: func(int) []string {
			return append(storageArgs(db.URL()), "--design", "advance")
		},
		Configure: func(c *server.Config) { c.Store = watchedStore{c.Store, &x.removed} },
	}).Nodes[0].Broker
	_, err := x.broker.CreateTopic(b.Context(), server.TopicConfig{Name: topic})
	require.NoError(b, err)
	x.append = op.Request{Kind: op.Append, Payloads: slices.Repeat([]op.Payload{op.Payload(strings.Repeat("x", benchBytes))}, benchRecords)}
	x.time(x.append)
	return x
}

func (x *bench) time(req op.Request) (time.Duration, op.Reply) {
	start := time.Now()
	reply := do(x.b, x.broker, topic, req)
	return time.Since(start), reply
}

// appendAll submits n appends and then waits for them.
func (x *bench) appendAll(n int) {
	calls := make([]*server.Call, n)
	for i := range calls {
		req := x.append
		calls[i] = x.broker.Submit(topic, 0, &req)
	}
	for _, call := range calls {
		answer, err := call.Wait(x.b.Context())
		require.NoError(x.b, err)
		require.Equal(x.b, op.OK, answer.Reply.Code)
	}
}

// drain waits until every append has reached the database. It does so by sending a read, which the
// replica answers only after the earlier appends are stored there.
func (x *bench) drain() { x.time(op.Request{Kind: op.ListOffsets, Which: op.LatestOffset}) }

// appendWhile appends sequentially while more returns true, and returns the latency of each append.
func (x *bench) appendWhile(more func(done int) bool) (latencies []time.Duration) {
	for more(len(latencies)) {
		latency, _ := x.time(x.append)
		latencies = append(latencies, latency)
	}
	return latencies
}

// deleteAll deletes all records, and keeps appending until they are physically removed. It returns
// the latency of the deletion and of each append.
func (x *bench) deleteAll() (answer time.Duration, appends []time.Duration) {
	answer, reply := x.time(op.Request{Kind: op.DeleteRecords, At: op.Position{Offset: -1}, Bare: true})
	return answer, x.appendWhile(func(int) bool { return x.removed.Load() < int64(reply.Position.Offset) })
}

type watchedStore struct {
	store.Store
	removed *atomic.Int64
}

func (s watchedStore) Volatile() bool { return store.Volatile(s.Store) }

func (s watchedStore) Remove(ctx context.Context, log string, after, upTo op.Offset, limit int) (op.Offset, error) {
	next, err := s.Store.Remove(ctx, log, after, upTo, limit)
	if err == nil {
		s.removed.Store(int64(next))
	}
	return next, err
}

func percentile(samples []time.Duration, p int) float64 {
	slices.Sort(samples)
	return samples[(len(samples)-1)*p/100].Seconds() * 1000
}

// BenchmarkDeleteRecords alternates deletions of 1,000 and 1,000,000 records, and compares their
// median latencies. It also compares the 99th percentile latency of appends while the million
// records are being removed with that of the same number of appends afterwards.
func BenchmarkDeleteRecords(b *testing.B) {
	for _, e := range storagetest.Engines() {
		b.Run(e.Name, func(b *testing.B) {
			x := newBench(b, e.New(b))
			var small, large, removing, idle []time.Duration
			fill := func(records int) {
				x.time(op.Request{Kind: op.DeleteRecords, At: op.Position{Offset: -1}, Bare: true})
				for left := records / benchRecords; left > 0; left -= 250 {
					x.appendAll(min(left, 250))
				}
				x.drain()
				time.Sleep(300 * time.Millisecond) // the checkpoint after the deletion above ends
			}
			for b.Loop() {
				fill(1_000)
				answer, _ := x.deleteAll()
				small = append(small, answer)

				fill(1_000_000)
				answer, appends := x.deleteAll()
				large, removing = append(large, answer), append(removing, appends...)
				idle = append(idle, x.appendWhile(func(done int) bool { return done < len(appends) })...)
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(percentile(small, 50), "ms/delete-1k")
			b.ReportMetric(percentile(large, 50)/percentile(small, 50), "1M/1k")
			b.ReportMetric(percentile(idle, 99), "ms/idle-p99")
			b.ReportMetric(percentile(removing, 99)/percentile(idle, 99), "removing/idle")
		})
	}
}

// BenchmarkRead reads a log that was written one small batch per commit, which is
// the worst case of an object store.
func BenchmarkRead(b *testing.B) {
	const batches = 2000
	for _, e := range storagetest.Engines() {
		b.Run(e.Name, func(b *testing.B) {
			s, state := open(b, e.New(b)), store.State{Version: 1}
			require.NoError(b, s.Commit(b.Context(), "log", state, nil))
			for range batches {
				next, batch := appendOne(state, 1)
				require.NoError(b, s.Commit(b.Context(), "log", next, batch))
				state = next
			}
			b.ReportAllocs()
			for b.Loop() {
				require.Len(b, readAll(b, s, "log", 0), batches)
			}
			b.ReportMetric(float64(b.N*batches)/b.Elapsed().Seconds(), "batches/s")
		})
	}
}

// throughput accumulates the measurements of one side of BenchmarkAppend: the server or the bare
// database driver.
type throughput struct {
	latencies []time.Duration
	elapsed   time.Duration
}

// turn repeats write for half a second, and then calls drain.
func (t *throughput) turn(write, drain func()) {
	begin := time.Now()
	for start := begin; start.Sub(begin) < 500*time.Millisecond; start = time.Now() {
		write()
		t.latencies = append(t.latencies, time.Since(start))
	}
	drain()
	t.elapsed += time.Since(begin)
}

func (t *throughput) rate() float64 { return float64(len(t.latencies)) / t.elapsed.Seconds() }

// BenchmarkAppend compares the throughput of durable appends through the server with that of direct
// writes through the database driver. The two take turns. For each group of concurrent appends, the
// driver writes the same number of bytes in one transaction. The server's turn ends only when the
// database has committed all its appends.
func BenchmarkAppend(b *testing.B) {
	daemon.PadHeap()
	for _, e := range storagetest.Engines() {
		for _, inFlight := range []int{1, 32} {
			b.Run(fmt.Sprintf("%s/%d", e.Name, inFlight), func(b *testing.B) {
				runtime.GC()
				before := liveHeap()
				x, bare := newBench(b, e.New(b)), e.New(b).Bare(b)
				values := slices.Repeat([][]byte{make([]byte, benchRecords*benchBytes)}, inFlight)
				var ours, theirs throughput
				var heap int64
				for b.Loop() {
					ours.turn(func() { x.appendAll(inFlight) }, x.drain)
					heap = max(heap, liveHeap()-before)
					theirs.turn(func() { bare(values) }, func() {})
				}
				b.ReportMetric(0, "ns/op")
				b.ReportMetric(ours.rate()*float64(inFlight), "appends/s")
				b.ReportMetric(ours.rate()/theirs.rate(), "of-bare")
				b.ReportMetric(percentile(ours.latencies, 99), "p99-ms")
				b.ReportMetric(percentile(theirs.latencies, 99), "bare-p99-ms")
				b.ReportMetric(float64(heap)/(1<<20), "heap-MiB")
			})
		}
	}
}

// liveHeap returns the bytes that were live at the last garbage collection.
func liveHeap() int64 {
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}
