package main

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/server"
	"purgelab/cmd/purgelabd/internal/servertest"
	"purgelab/impl/replica"
	"purgelab/internal/suite"
	"purgelab/model/op"
)

// Node 3 has a disk of 32 MiB, and so lags behind the 60 MB that the others take.
func TestDeletionFreesAFollowerThatLags(t *testing.T) {
	suite.Integration(t)
	disk := smallDisk(t)
	c := servertest.Start(t, servertest.Options{Nodes: 3, Args: func(id int) []string {
		if id < 3 {
			return nil
		}
		return []string{"--data", filepath.Join(disk, "data")}
	}})
	createTopic(t, c.Nodes[0], "t", replica.Advance, 1)
	local := func() server.Partition {
		topic, _ := c.Nodes[2].Broker.Topic("t")
		return topic.Partitions[0]
	}
	c.Nodes[2].Stop() // it must not lead, or its disk would limit the others
	await(t, "the topic on the other nodes", func() bool {
		return !slices.ContainsFunc(c.Nodes[:2], func(n *servertest.Node) bool { return len(n.Broker.Topics()) == 0 })
	})
	appendMegabytes(t, c.Nodes, "t", 60)
	c.Nodes[2].Start()
	c.AwaitReady()
	await(t, "a full disk", func() bool { return statusOf(c.Nodes[2]).Disk.Full })
	keep := func(megabytes op.Offset) {
		req := op.Request{Kind: op.DeleteRecords, At: op.Position{Offset: (60 - megabytes) * 1000}, Bare: true}
		require.Equal(t, op.OK, ask(t, c.Nodes, "t", req).Code)
	}

	keep(35)
	await(t, "the advice in the status", func() bool { return local().NoRoom != "" })
	require.Contains(t, local().NoRoom, "give the node more disk space")
	status := c.Nodes[2].Broker.Status()
	require.ErrorContains(t, status.CheckReplicas(), "catching-up")

	keep(10)
	await(t, "the retained messages", func() bool {
		p := local()
		return p.Start == 50_000 && p.End == 60_000 && p.State == server.Serving && !p.DiskFull && p.NoRoom == ""
	})
	require.Zero(t, c.Nodes[2].Broker.Status().Restarts)
}
