package main

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/server"
	"purgelab/cmd/purgelabd/internal/servertest"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/internal/suite"
	"purgelab/model/op"
	"purgelab/traces"
	"purgelab/traces/tlc"
)

// tracedCluster is a cluster whose nodes each write a trace of the topic "traced".
type tracedCluster struct {
	*servertest.Cluster
	t     *testing.T
	ctx   context.Context
	files []string
}

func startTraced(t *testing.T, nodes int, design replica.Design) *tracedCluster {
	ctx, cancel := context.WithTimeout(context.Background(), servertest.Patience)
	t.Cleanup(cancel)
	c, dir := &tracedCluster{t: t, ctx: ctx}, t.TempDir()
	c.Cluster = servertest.Start(t, servertest.Options{
		Nodes: nodes,
		Args: func(id int) []string {
			c.files = append(c.files, filepath.Join(dir, fmt.Sprintf("%v-%d-of-%d.ndjson", design, id, nodes)))
			return []string{"--trace", c.files[id-1]}
		},
		Configure: func(c *server.Config) {
			c.Compact, c.JournalBytes, c.SegmentBytes = replica.Compaction{Ops: 16}, 1<<10, 1<<10
		},
	})
	_, err := c.Nodes[0].Broker.CreateTopic(ctx, server.TopicConfig{Name: "traced", Partitions: 2, Design: &design})
	require.NoError(t, err)
	return c
}

// do tries the running nodes in turn until one answers.
func (c *tracedCluster) do(partition int, req op.Request) op.Reply {
	for ; c.ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
		for _, n := range c.Nodes {
			if n.Broker == nil {
				continue
			}
			if a, err := n.Broker.Do(c.ctx, "traced", partition, &req); err == nil && !a.Reply.Code.Retriable() {
				return a.Reply
			}
		}
	}
	c.t.Fatalf("no answer to %v", req.Kind)
	return op.Reply{}
}

// work sends every kind of request to both partitions.
func (c *tracedCluster) work() {
	key := op.Key{Kind: op.Group, ID: 7}
	for partition := range 2 {
		session := c.do(partition, op.Request{Kind: op.Register}).Session
		batch := &op.Batch{Producer: int64(session), Timestamp: 1}
		for range 2 { // the second time, each is a retry
			c.do(partition, op.Request{Kind: op.Append, Session: session, Sequence: 1, Payloads: []op.Payload{"s"}})
			c.do(partition, op.Request{Kind: op.Append, Batch: batch, Payloads: []op.Payload{"p"}})
		}
		c.do(partition, op.Request{Kind: op.DeleteBookmark, Key: op.Key{Kind: op.Group, ID: 8}}) // is refused
		for i := range 20 {
			at := c.do(partition, op.Request{Kind: op.Append, Payloads: []op.Payload{"a", op.Payload(fmt.Sprintf("%0200d", i))}}).Position
			switch i {
			case 3, 15:
				c.do(partition, op.Request{Kind: op.StoreBookmark, Key: key, At: at})
				c.do(partition, op.Request{Kind: op.Poll, Key: key, Max: 1, AutoCommit: true})
				c.do(partition, op.Request{Kind: op.GetBookmark, Key: key})
			case 6:
				c.do(partition, op.Request{Kind: op.DeleteRecords, At: at})
				c.do(partition, op.Request{Kind: op.ListOffsets})
			case 12:
				c.do(partition, op.Request{Kind: op.Purge})
				c.do(partition, op.Request{Kind: op.Poll, Strategy: op.First, Max: 5})
			}
		}
	}
}

// finish stops the nodes and reads their traces.
func (c *tracedCluster) finish() (list []*traces.Trace) {
	for i, n := range c.Nodes {
		n.Stop()
		trace, err := traces.ReadFile(c.files[i])
		require.NoError(c.t, err)
		require.Equal(c.t, traces.RequestVersion, trace.Header.Version)
		require.Len(c.t, trace.Header.Unrecorded, len(c.Nodes)-1)
		list = append(list, trace)
	}
	return list
}

func TestLiveTraces(t *testing.T) {
	alone := startTraced(t, 1, replica.Ordered)
	alone.work()
	list := alone.finish()
	isSwitch := func(l traces.Line) bool { return l.Action == traces.PurgeSwitch }
	require.True(t, slices.ContainsFunc(list[0].Lines, isSwitch))
	replies := map[string]bool{}
	for _, l := range list[0].Lines {
		if l.Action == traces.Reply {
			replies[l.Kind] = true
		}
	}
	require.ElementsMatch(t, strings.Fields("register append store poll advance purge other"), slices.Collect(maps.Keys(replies)))
}

// A sequence may have 64 bits, which a trace cannot hold.
func TestTraceEndsBeforeALargeSequence(t *testing.T) {
	c := startTraced(t, 1, replica.Ordered)
	session := c.do(0, op.Request{Kind: op.Register}).Session
	reply := c.do(0, op.Request{Kind: op.Append, Session: session, Sequence: 1 << 40, Payloads: []op.Payload{"a"}})
	require.Equal(t, op.OK, reply.Code)
	require.False(t, slices.ContainsFunc(c.finish()[0].Lines, func(l traces.Line) bool { return l.Kind == "append" }))
}

func TestLiveTracesAreValidated(t *testing.T) {
	suite.Integration(t)
	var list []*traces.Trace
	for _, design := range []replica.Design{replica.Ordered, replica.ResetRecord} {
		alone := startTraced(t, 1, design)
		alone.work()
		list = append(list, alone.finish()...)
	}
	for _, design := range []replica.Design{replica.Ordered, replica.Advance} {
		c := startTraced(t, 3, design)
		c.work()
		topic, _ := c.Nodes[0].Broker.Topic("traced")
		c.Nodes[max(topic.Partitions[0].Leader, 1)-1].Stop() // the others elect a new leader
		c.work()
		list = append(list, c.finish()...)
	}
	without := func(trace *traces.Trace, a observe.Action) *traces.Trace {
		lines := slices.DeleteFunc(slices.Clone(trace.Lines), func(l traces.Line) bool { return l.Action == a })
		return &traces.Trace{Name: "without " + string(a), Header: trace.Header, Lines: lines}
	}
	broken := []*traces.Trace{without(list[0], traces.PurgeSwitch), without(list[0], observe.JournalSync), without(list[1], traces.RequestPurge)}

	tool, err := tlc.Find(context.Background(), "../../.tools", os.Stderr)
	require.NoError(t, err)
	reports, err := traces.Validate(context.Background(), tool, traces.Options{Spec: "../../spec", Timeout: traces.Limit}, append(list, broken...))
	require.NoError(t, err)
	for _, r := range reports[:len(list)] {
		for _, x := range r.Rejections {
			t.Log(x.Explain(r.Trace))
		}
		t.Logf("%s: %v, %d events", filepath.Base(r.Trace), r.Verdict, r.Events)
		if r.Verdict != tlc.Pass {
			t.Errorf("%s is not accepted: %s", r.Trace, r.Reason)
		}
	}
	for _, r := range reports[len(list):] {
		require.Equal(t, tlc.Fail, r.Verdict, r.Trace)
	}
}

// A server is killed under load and restarted, twice, and its one trace is accepted.
func TestTraceOfAKilledServer(t *testing.T) {
	suite.Integration(t)
	var list []*traces.Trace
	for _, c := range []struct{ design, storage string }{{"ordered", "turso:"}, {"advance", "turso:"}, {"ordered", ""}, {"reset-record", ""}} {
		node, dir := servertest.New(t, servertest.Options{}).Nodes[0], t.TempDir()
		file := filepath.Join(dir, c.design+".ndjson")
		args := append(slices.Clone(node.Args), "--trace", file, "--design", c.design)
		if c.storage != "" {
			args = append(args, "--storage", c.storage+filepath.Join(dir, "log.db"))
		}
		for _, signal := range []syscall.Signal{syscall.SIGKILL, syscall.SIGKILL, syscall.SIGTERM} {
			serveUntil(t, args, "http://"+node.HTTP+"/v1/topics/t", signal)
			if signal == syscall.SIGKILL {
				code, output := runCommand("--data", t.TempDir(), "--http", "127.0.0.1:0", "--kafka", "off", "--trace", file)
				require.Equal(t, exitFailure, code)
				require.Contains(t, output, "belongs to the node with the data directory")
			}
		}
		require.NoFileExists(t, file+".open")
		trace, err := traces.ReadFile(file)
		require.NoError(t, err)
		count := map[observe.Action]int{}
		for _, l := range trace.Lines {
			count[l.Action]++
		}
		require.Equal(t, []int{2, 3}, []int{count[traces.ProcessCrash], count[traces.Boot]})
		list = append(list, trace)
	}
	tool, err := tlc.Find(t.Context(), "../../.tools", os.Stderr)
	require.NoError(t, err)
	reports, err := traces.Validate(t.Context(), tool, traces.Options{Spec: "../../spec", Timeout: traces.Limit}, list)
	require.NoError(t, err)
	for _, r := range reports {
		for _, x := range r.Rejections {
			t.Log(x.Explain(r.Trace))
		}
		assert.Equal(t, tlc.Pass, r.Verdict, "%s: %s", r.Trace, r.Reason)
	}
}

// serveUntil runs a server process, and sends it a signal while a client appends and purges.
func serveUntil(t *testing.T, args []string, topic string, signal syscall.Signal) {
	var log bytes.Buffer
	cmd := exec.CommandContext(t.Context(), os.Args[0], args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), childVariable+"=1"), &log
	require.NoError(t, cmd.Start())
	send := func(method, path, body string) bool {
		request, _ := http.NewRequest(method, topic+path, strings.NewReader(body))
		r, err := http.DefaultClient.Do(request)
		return err == nil && r.Body.Close() == nil && r.StatusCode == http.StatusOK
	}
	var appended atomic.Int64
	ctx, stop := context.WithCancel(t.Context())
	var client sync.WaitGroup
	client.Go(func() {
		for ctx.Err() == nil {
			if !send(http.MethodPost, "/partitions/0/append", `{"payloads":["a","b"]}`) {
				send(http.MethodPut, "", "")
				time.Sleep(20 * time.Millisecond)
			} else if appended.Add(1)%10 == 0 {
				send(http.MethodPost, "/partitions/0/purge", "{}")
			}
		}
	})
	served := assert.Eventually(t, func() bool { return appended.Load() >= 25 }, servertest.Patience, time.Millisecond)
	require.NoError(t, cmd.Process.Signal(signal))
	err := cmd.Wait()
	stop()
	client.Wait()
	require.True(t, served && (err == nil || signal == syscall.SIGKILL), "%v: %s", err, &log)
}
