package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/broker"
	"purgelab/cmd/purgelabd/internal/servertest"
	"purgelab/impl/replica"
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
		Configure: func(c *broker.Config) {
			c.Compact, c.JournalBytes, c.SegmentBytes = replica.Compaction{Ops: 16}, 1<<10, 1<<10
		},
	})
	_, err := c.Nodes[0].Broker.CreateTopic(ctx, broker.TopicConfig{Name: "traced", Partitions: 2, Design: &design})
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
		c.do(partition, op.Request{Kind: op.Register})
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
	if testing.Short() {
		return // TLC takes too long to start
	}

	alone = startTraced(t, 1, replica.ResetRecord)
	alone.work()
	list = append(list, alone.finish()...)
	for _, design := range []replica.Design{replica.Ordered, replica.Advance} {
		c := startTraced(t, 3, design)
		c.work()
		topic, _ := c.Nodes[0].Broker.Topic("traced")
		c.Nodes[max(topic.Partitions[0].Leader, 1)-1].Stop() // the others elect a new leader
		c.work()
		list = append(list, c.finish()...)
	}
	broken := *list[0]
	broken.Lines = slices.DeleteFunc(slices.Clone(broken.Lines), isSwitch)

	tool, err := tlc.Find(context.Background(), "../../.tools", os.Stderr)
	require.NoError(t, err)
	reports, err := traces.Validate(context.Background(), tool, traces.Options{Spec: "../../spec", Timeout: traces.Limit}, append(list, &broken))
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
	require.Equal(t, tlc.Fail, reports[len(list)].Verdict, "a purge that skips a step is rejected")
}
