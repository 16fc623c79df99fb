// Package servertest starts purgelabd nodes for tests, on free loopback ports. The nodes run
// in the test's process and take the same flags as the program.
package servertest

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/daemon"
	"purgelab/cmd/purgelabd/internal/server"
)

// Patience is the time limit of every wait in a server test. It is long because tests share their
// machine.
const Patience = 2 * time.Minute

// Options describe a cluster.
type Options struct {
	// Nodes is 1, 3 or 5. 0 means 1.
	Nodes int
	// Args returns further flags for the node with an ID, from 1. It may be nil.
	Args func(id int) []string
	// Configure edits the broker's configuration at each start of a node. It may be nil.
	Configure func(*server.Config)
}

// Cluster is a set of nodes. Nodes[0] has the ID 1.
type Cluster struct{ Nodes []*Node }

// Node is one server. Its addresses and directory survive a restart.
type Node struct {
	ID          int
	Dir         string
	HTTP, Kafka string // host:port
	// Args are the flags of the next Start.
	Args []string
	// Broker is nil while the node is stopped.
	Broker *server.Broker

	t         testing.TB
	configure func(*server.Config)
	daemon    *daemon.Daemon
	log       lockedBuffer
}

// Start starts a cluster and waits until every node is ready. The nodes stop when the test
// ends, and a failed test prints their logs.
func Start(t testing.TB, o Options) *Cluster {
	t.Helper()
	c := New(t, o)
	for _, n := range c.Nodes {
		n.Start()
	}
	c.AwaitReady()
	return c
}

// New configures a test cluster as Start does, but leaves its nodes stopped. A test can start them in
// its own process, or pass each node's Args to the purgelabd executable that Binary builds.
func New(t testing.TB, o Options) *Cluster {
	t.Helper()
	c := &Cluster{}
	peers := make([]string, max(o.Nodes, 1))
	for i := range peers {
		peers[i] = FreeAddr(t)
	}
	for i := range peers {
		n := &Node{ID: i + 1, Dir: t.TempDir(), HTTP: FreeAddr(t), Kafka: FreeAddr(t), t: t, configure: o.Configure}
		n.Args = []string{"--data", n.Dir, "--http", n.HTTP, "--kafka", n.Kafka}
		if len(peers) > 1 {
			n.Args = append(n.Args, "--id", strconv.Itoa(n.ID), "--peers", strings.Join(peers, ","))
		}
		if o.Args != nil {
			n.Args = append(n.Args, o.Args(n.ID)...)
		}
		t.Cleanup(func() {
			defer func() {
				if t.Failed() {
					t.Logf("log of node %d:\n%s", n.ID, n.Log())
				}
			}()
			n.Stop()
		})
		c.Nodes = append(c.Nodes, n)
	}
	return c
}

// AwaitReady waits until every running node has caught up with the metadata plane.
func (c *Cluster) AwaitReady() {
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	for _, n := range c.Nodes {
		if n.Broker != nil {
			require.NoError(n.t, n.Broker.Ready(ctx), "node %d", n.ID)
		}
	}
}

// KafkaAddrs returns the Kafka addresses of all nodes.
func (c *Cluster) KafkaAddrs() (addrs []string) {
	for _, n := range c.Nodes {
		addrs = append(addrs, n.Kafka)
	}
	return addrs
}

// Start starts a stopped node. It does not wait until the node is ready.
func (n *Node) Start() {
	n.t.Helper()
	// A child process of another test holds copies of the closed listeners between its fork and its exec.
	err := n.TryStart()
	for deadline := time.Now().Add(Patience); errors.Is(err, syscall.EADDRINUSE) && time.Now().Before(deadline); {
		time.Sleep(10 * time.Millisecond)
		err = n.TryStart()
	}
	require.NoError(n.t, err, "node %d", n.ID)
}

// TryStart is Start for a test that expects an error.
func (n *Node) TryStart() (err error) {
	fs := pflag.NewFlagSet("purgelabd", pflag.ContinueOnError)
	flags := daemon.NewFlags(fs)
	flags.Configure = n.configure
	if err := fs.Parse(n.Args); err != nil {
		return err
	}
	if n.daemon, err = daemon.Start(context.Background(), flags, &n.log); err == nil {
		n.Broker = n.daemon.Broker
	}
	return err
}

// Stop stops the node cleanly, if it is running.
func (n *Node) Stop() {
	n.t.Helper()
	if d := n.daemon; d != nil {
		n.daemon, n.Broker = nil, nil
		require.NoError(n.t, d.Close(), "node %d", n.ID)
	}
}

// AwaitFailure waits until the node stops by itself, and returns the cause.
func (n *Node) AwaitFailure() error {
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	d := n.daemon
	n.daemon, n.Broker = nil, nil
	return d.Run(ctx)
}

// Log returns what the node has logged in all its runs.
func (n *Node) Log() string {
	n.log.mu.Lock()
	defer n.log.mu.Unlock()
	return n.log.text.String()
}

type lockedBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

// FreeAddr returns a free loopback address for a test server. Its port lies below the ephemeral
// range, so that no outgoing connection takes it while a node is down, and below the ports that
// "purgelab probe" uses. A UDP socket on the same port reserves it against other tests until this one
// ends.
func FreeAddr(t testing.TB) string {
	t.Helper()
	const first, count = 10000, 10000
	for range 100 {
		addr := "127.0.0.1:" + strconv.Itoa(first+rand.IntN(count))
		reservation, err := net.ListenPacket("udp", addr)
		if err != nil {
			continue
		}
		t.Cleanup(func() { reservation.Close() })
		if l, err := net.Listen("tcp", addr); err == nil {
			require.NoError(t, l.Close())
			return addr
		}
	}
	t.Fatal("no free port on 127.0.0.1")
	return ""
}
