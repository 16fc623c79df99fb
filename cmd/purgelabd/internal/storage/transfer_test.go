package storage_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/server"
	"purgelab/cmd/purgelabd/internal/servertest"
	"purgelab/cmd/purgelabd/internal/storage/storagetest"
)

// stateTransfer lets node 3 fall behind the journals of nodes 1 and 2, which use
// another engine. It then makes node 3 the leader and reads what it has installed.
func stateTransfer(t *testing.T, from, to storagetest.Engine) {
	backends := []*backend{newBackend(t, from), newBackend(t, from), newBackend(t, to)}
	cluster := servertest.Start(t, servertest.Options{
		Nodes: 3,
		Args: func(id int) []string {
			return append(backends[id-1].args(), "--compact-ops", "4", "--compact-keep", "0", "--file-kib", "1")
		},
		Configure: func(c *server.Config) { backends[c.ID-1].configure(t, c) },
	})
	nodes := cluster.Nodes
	backends[2].dir = nodes[2].Dir
	c := newClient(t, nodes...)
	defer c.kafka.Close()
	c.createTopic(1)
	c.produce(0, 0, 4)
	awaitEnd := func(end int64) {
		eventually(t, func() error {
			if found, ok := nodes[2].Broker.Topic(topic); !ok || int64(found.Partitions[0].End) != end {
				return fmt.Errorf("node 3 has not reached offset %d: %+v", end, found.Partitions)
			}
			return nil
		})
	}
	awaitEnd(4)

	nodes[2].Stop()
	c.produce(0, 4, 20)
	c.deleteTo(10, 10)
	c.produce(0, 20, 60)
	// A restart drops the entries that the leader still holds in memory.
	for _, node := range nodes[:2] {
		node.Stop()
		node.Start()
	}
	nodes[2].Start()
	awaitEnd(60)
	require.Positive(t, nodes[2].Broker.Status().SnapshotsInstalled)

	// Node 2 misses a batch, so only node 3 can succeed node 1.
	nodes[1].Stop()
	c.produce(0, 60, 64)
	nodes[0].Stop()
	nodes[1].Start()
	c.expect(0, 10, 64)
	backends[2].expectStored(t, t, 10, 64)
}
