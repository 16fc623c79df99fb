package server

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"purgelab/model/op"
)

const patience = time.Minute

// cluster runs brokers in this process, connected over loopback.
type cluster struct {
	t        *testing.T
	ctx      context.Context
	configs  []Config
	sockets  []*os.File // stay open while a node is down, so that it keeps its port
	brokers  []*Broker  // nil: down
	database *database  // if not nil, it is opened as the store of each node that starts
}

// newCluster configures n nodes without starting them.
func newCluster(t *testing.T, n int, adjust func(*Config)) *cluster {
	t.Parallel()
	ctx, cancel := context.WithTimeout(context.Background(), 3*patience)
	c := &cluster{t: t, ctx: ctx, brokers: make([]*Broker, n)}
	var addrs []string
	for range n {
		l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
		require.NoError(t, err)
		socket, err := l.File()
		require.NoError(t, err)
		addrs, c.sockets = append(addrs, l.Addr().String()), append(c.sockets, socket)
		require.NoError(t, l.Close())
	}
	for id := 1; id <= n; id++ {
		cfg := Config{
			Dir: filepath.Join(t.TempDir(), "data"), ID: id, Peers: addrs, HTTPAddr: fmt.Sprintf("http-%d", id), BootID: 1,
			SegmentBytes: 4 << 10, JournalBytes: 16 << 10,
			Logger: hclog.New(&hclog.LoggerOptions{Name: fmt.Sprint(id), Output: t.Output()}),
		}
		if adjust != nil {
			adjust(&cfg)
		}
		c.configs = append(c.configs, cfg)
	}
	t.Cleanup(func() {
		cancel()
		for i, b := range c.brokers {
			if b != nil {
				require.NoError(t, b.Close())
			}
			c.sockets[i].Close()
		}
	})
	return c
}

// startCluster starts n nodes and waits until they are ready.
func startCluster(t *testing.T, n int, adjust func(*Config)) *cluster {
	c := newCluster(t, n, adjust)
	c.start(c.ids()...)
	c.ready()
	return c
}

func (c *cluster) ids() (ids []int) {
	for i := range c.brokers {
		ids = append(ids, i+1)
	}
	return ids
}

func (c *cluster) node(id int) *Broker { return c.brokers[id-1] }

func (c *cluster) open(id int) (*Broker, error) {
	cfg := c.configs[id-1]
	if c.database != nil {
		cfg.Store = c.database.open()
	}
	var err error
	cfg.PeerListener, err = net.FileListener(c.sockets[id-1])
	require.NoError(c.t, err)
	return Open(cfg)
}

func (c *cluster) start(ids ...int) {
	for _, id := range ids {
		b, err := c.open(id)
		require.NoError(c.t, err)
		c.brokers[id-1] = b
	}
}

func (c *cluster) stop(ids ...int) {
	for _, id := range ids {
		require.NoError(c.t, c.node(id).Close())
		c.brokers[id-1] = nil
	}
}

// cutPower stops nodes without a clean shutdown of their replicas, and changes their boot IDs.
func (c *cluster) cutPower(ids ...int) {
	for _, id := range ids {
		b := c.node(id)
		b.peers.Close()
		for _, p := range b.catalog.Load().partitions {
			if n := p.node.Swap(nil); n != nil {
				b.cancel()
				n.Kill()
			}
		}
		c.stop(id)
		c.configs[id-1].BootID++
	}
}

func (c *cluster) ready() {
	for _, b := range c.brokers {
		if b != nil {
			require.NoError(c.t, b.Ready(c.ctx))
		}
	}
}

func (c *cluster) eventually(what string, holds func() bool) {
	c.t.Helper()
	require.Eventually(c.t, holds, patience, 5*time.Millisecond, what)
}

func (c *cluster) create(id int, cfg TopicConfig) Topic {
	c.t.Helper()
	topic, err := c.node(id).CreateTopic(c.ctx, cfg)
	require.NoError(c.t, err)
	return topic
}

// local describes a node's replica; it is zero if the node does not know the topic.
func (c *cluster) local(id int, topic string, index int) Partition {
	if t, ok := c.node(id).Topic(topic); ok {
		return t.Partitions[index]
	}
	return Partition{}
}

// awaitEnd waits until a node's replica of partition 0 serves the messages up to end.
func (c *cluster) awaitEnd(id int, topic string, end op.Offset) {
	c.t.Helper()
	c.eventually("the replica serves all messages", func() bool {
		p := c.local(id, topic, 0)
		return p.State == "serving" && p.End == end
	})
}

// do tries the nodes in turn until one answers. The request must be safe to repeat.
func (c *cluster) do(topic string, index int, req op.Request) op.Reply {
	c.t.Helper()
	for {
		for _, b := range c.brokers {
			if b == nil {
				continue
			}
			a, err := b.Do(c.ctx, topic, index, &req)
			if code := a.Reply.Code; err == nil && !code.Retriable() && code != op.StorageError {
				return a.Reply
			}
		}
		require.NoError(c.t, c.ctx.Err())
		time.Sleep(5 * time.Millisecond)
	}
}

// put appends each payload exactly once, in an op of its own.
func (c *cluster) put(topic string, index int, payloads ...string) {
	c.t.Helper()
	session := c.do(topic, index, op.Request{Kind: op.Register}).Session
	for i, p := range payloads {
		req := op.Request{Kind: op.Append, Session: session, Sequence: op.Sequence(i + 1), Payloads: []op.Payload{op.Payload(p)}}
		require.Equal(c.t, op.OK, c.do(topic, index, req).Code)
	}
}

func (c *cluster) read(topic string, index int) (payloads []string) {
	c.t.Helper()
	reply := c.do(topic, index, op.Request{Kind: op.Poll, Strategy: op.First, Max: 1000})
	require.Equal(c.t, op.OK, reply.Code)
	for _, r := range reply.Records {
		payloads = append(payloads, string(r.Payload))
	}
	return payloads
}

// entries lists a directory within a node's data directory.
func (c *cluster) entries(id int, dir string) (names []string) {
	list, _ := os.ReadDir(filepath.Join(c.configs[id-1].Dir, dir))
	for _, e := range list {
		names = append(names, e.Name())
	}
	return names
}

func numbered(n int) (payloads []string) {
	for i := range n {
		payloads = append(payloads, fmt.Sprintf("%0300d", i))
	}
	return payloads
}
