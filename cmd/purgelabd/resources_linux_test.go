package main

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/cmd/purgelabd/internal/servertest"
	"purgelab/impl/replica"
	"purgelab/internal/suite"
	"purgelab/model/op"
)

// These benchmarks measure bytes, which do not depend on the machine's load, so each also fails if
// it misses its target. Run them with -benchtime 1x.

const mebibyte = 1 << 20

// process runs a stopped node as a program of its own, and returns a reader of its counters in /proc.
func process(b *testing.B, program string, n *servertest.Node) (counter func(file, name string) float64) {
	cmd := exec.Command(program, n.Args...)
	cmd.Env = append(os.Environ(), "GOGC=")
	require.NoError(b, cmd.Start())
	b.Cleanup(func() {
		require.NoError(b, cmd.Process.Kill())
		_ = cmd.Wait() // reports the signal
	})
	return func(file, name string) float64 {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", cmd.Process.Pid, file))
		require.NoError(b, err)
		value, err := strconv.ParseFloat(string(regexp.MustCompile(name + `:\s*(\d+)`).FindSubmatch(text)[1]), 64)
		require.NoError(b, err)
		return value
	}
}

func liveHeapMiB() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc) / mebibyte
}

func BenchmarkHeapGrowth(b *testing.B) {
	nodes := servertest.Start(b, servertest.Options{}).Nodes
	createTopic(b, nodes[0], "t", replica.Advance, 1)
	appendMegabytes(b, nodes, "t", 400)
	small := liveHeapMiB()
	appendMegabytes(b, nodes, "t", 3600)
	large := liveHeapMiB()
	b.ReportMetric(small, "MiB-at-400MB")
	b.ReportMetric(large, "MiB-at-4GB")
	require.Less(b, large-small, 4.0)
}

func BenchmarkRestartMemory(b *testing.B) {
	const partitions = 256
	n := servertest.Start(b, servertest.Options{}).Nodes[0]
	createTopic(b, n, "t", replica.Advance, partitions)
	serving := func() bool {
		count := 0
		for _, t := range statusOf(n).Topics {
			for _, p := range t.Partitions {
				if p.State == "serving" {
					count++
				}
			}
		}
		return count == partitions
	}
	await(b, "all partitions", serving)
	for i := range partitions { // each has a journal file once it has had a leader
		await(b, "a leader", func() bool {
			a, err := n.Broker.Do(b.Context(), "t", i, &op.Request{Kind: op.Poll, Strategy: op.First, Max: 1})
			return err == nil && a.Reply.Code == op.OK
		})
	}
	n.Stop()
	counter := process(b, suite.Purgelabd(b), n)
	await(b, "all partitions after the restart", serving)
	peak := counter("status", "VmHWM") / 1024
	b.ReportMetric(peak, "peak-MiB")
	require.Less(b, peak, 200.0)
}

// BenchmarkCatchUp measures how many bytes a restarted node reads, from sockets and files, to catch
// up on 450 MB of messages that were appended while it was down.
func BenchmarkCatchUp(b *testing.B) {
	const megabytes = 450
	program := suite.Purgelabd(b)
	for _, c := range []struct{ from, compactMiB string }{{"snapshot", "256"}, {"log", "1024"}} {
		b.Run(c.from, func(b *testing.B) {
			nodes := servertest.Start(b, servertest.Options{Nodes: 3, Args: withArgs("--compact-mib", c.compactMiB)}).Nodes
			createTopic(b, nodes[0], "t", replica.Advance, 1)
			late := nodes[2]
			require.Equal(b, op.OK, ask(b, nodes, "t", op.Request{Kind: op.Register}).Code)
			late.Stop()
			appendMegabytes(b, nodes, "t", megabytes)
			counter := process(b, program, late)
			await(b, "the late node", func() bool {
				topics := statusOf(late).Topics
				return len(topics) > 0 && topics[0].Partitions[0].End >= megabytes*1000
			})
			ratio := counter("io", "rchar") / (megabytes * 1e6)
			b.ReportMetric(ratio, "read/data")
			b.ReportMetric(counter("status", "VmHWM")/1024, "peak-MiB")
			require.Equal(b, c.from == "snapshot", statusOf(late).Transfers > 0)
			require.LessOrEqual(b, ratio, 3.0)
		})
	}
}

// BenchmarkSlowConsumers leaves Fetch responses of the largest size unread. After each, another
// client polls 1 MB.
func BenchmarkSlowConsumers(b *testing.B) {
	const consumers = 64
	nodes := servertest.Start(b, servertest.Options{Args: withArgs("--request-timeout", "1h")}).Nodes
	createTopic(b, nodes[0], "t", replica.Advance, 1)
	appendMegabytes(b, nodes, "t", 20)
	fetch, partition := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	partition.PartitionMaxBytes = 1 << 30
	fetch.Version, fetch.Topics = 4, []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	refused, before := 0, liveHeapMiB()
	for i := range consumers {
		conn, err := net.Dial("tcp", nodes[0].Kafka)
		require.NoError(b, err)
		defer conn.Close()
		require.NoError(b, conn.(*net.TCPConn).SetReadBuffer(4<<10))
		_, err = conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, fetch, 1))
		require.NoError(b, err)
		size := make([]byte, 4)
		_, err = io.ReadFull(conn, size)
		require.NoError(b, err)
		require.True(b, i > 0 || binary.BigEndian.Uint32(size) > 15<<20)
		if binary.BigEndian.Uint32(size) < 1000 || !stallPoll(b, nodes[0]) {
			refused++
		}
	}
	b.ReportMetric(float64(refused), "refused")
	b.ReportMetric(float64(statusOf(nodes[0]).Memory)/mebibyte, "leased-MiB")
	b.ReportMetric(liveHeapMiB()-before, "heap-MiB")
	require.Zero(b, refused)
}
