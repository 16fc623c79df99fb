package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/server"
	"purgelab/cmd/purgelabd/internal/servertest"
	"purgelab/cmd/purgelabd/internal/storage/sqlstore"
	"purgelab/cmd/purgelabd/internal/storage/storagetest"
	"purgelab/impl/replica"
	"purgelab/impl/storage/engine/store"
	"purgelab/internal/suite"
	"purgelab/model/op"
)

func fileEngines() []string {
	if sqlstore.HasLibSQL {
		return []string{"turso", "libsql"}
	}
	return []string{"turso"}
}

const (
	messageBytes = 250_000
	// smallDiskMessages is an upper bound on the messages in a database on a smallDisk.
	smallDiskMessages = smallDiskBytes / messageBytes
)

// incompressible returns an append of one message of messageBytes.
func incompressible() op.Request {
	data := make([]byte, messageBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	return op.Request{Kind: op.Append, Payloads: []op.Payload{op.Payload(data)}}
}

// fill appends to the topic t until that is refused, and returns the number of messages.
func fill(t *testing.T, nodes []*servertest.Node) (stored int) {
	for req := incompressible(); ask(t, nodes, "t", req).Code == op.OK; stored++ {
		require.Less(t, stored, 1000)
	}
	return stored
}

// deletions are the ways to free the space of the topic t, which holds stored messages. Each leaves
// at most the newest keep of them.
var deletions = []struct {
	name   string
	design replica.Design
	free   func(t *testing.T, nodes []*servertest.Node, stored, keep int)
}{
	{"delete-records", replica.Advance, func(t *testing.T, nodes []*servertest.Node, stored, keep int) {
		cut := op.Position{Offset: op.Offset(stored - keep)}
		require.Equal(t, op.OK, ask(t, nodes, "t", op.Request{Kind: op.DeleteRecords, At: cut, Bare: true}).Code)
		requireMessages(t, nodes, stored-keep, stored)
	}},
	{"purge", replica.Ordered, func(t *testing.T, nodes []*servertest.Node, _, _ int) {
		require.Equal(t, op.OK, ask(t, nodes, "t", op.Request{Kind: op.Purge}).Code)
	}},
	{"delete topic", replica.Advance, func(t *testing.T, nodes []*servertest.Node, _, _ int) {
		require.NoError(t, nodes[0].Broker.DeleteTopic(t.Context(), "t"))
	}},
}

func requireMessages(t *testing.T, nodes []*servertest.Node, from, to int) {
	for at := from; at < to; {
		reply := ask(t, nodes, "t", op.Request{Kind: op.Poll, Strategy: op.AtOffset, At: op.Position{Offset: op.Offset(at)}, Bare: true, Max: 10})
		require.Equal(t, op.OK, reply.Code, "offset %d", at)
		require.NotEmpty(t, reply.Records)
		at += len(reply.Records)
	}
}

// testFullDatabase fills a database that has room for at most capacity messages, and restarts the nodes.
// They must serve every acknowledged message, and take appends again after a deletion. whileDown runs
// while the nodes are stopped.
func testFullDatabase(t *testing.T, deletion, capacity int, o servertest.Options, whileDown func()) {
	c := servertest.Start(t, o)
	createTopic(t, c.Nodes[0], "t", deletions[deletion].design, 1)
	createTopic(t, c.Nodes[0], "other", replica.Advance, 1)
	stored := fill(t, c.Nodes)
	require.Greater(t, stored, 12)
	requireMessages(t, c.Nodes, 0, stored)
	for _, n := range c.Nodes {
		n.Stop()
	}
	whileDown()
	for _, n := range c.Nodes {
		n.Start()
	}
	c.AwaitReady()
	requireMessages(t, c.Nodes, 0, stored)

	// A node acknowledges appends before the database has them, so stored may exceed the capacity.
	fit := min(stored, capacity)
	deletions[deletion].free(t, c.Nodes, stored, fit/4)
	for range fit / 3 {
		await(t, "an append", func() bool { return ask(t, c.Nodes, "other", incompressible()).Code == op.OK })
	}
	require.Equal(t, op.OK, ask(t, c.Nodes, "other", op.Request{Kind: op.ListOffsets}).Code) // waits for the commit
	await(t, "all commits in the database", func() bool {
		return !slices.ContainsFunc(c.Nodes, func(n *servertest.Node) bool {
			waiting, _ := os.ReadDir(filepath.Join(n.Dir, "overflow"))
			return len(waiting) > 0
		})
	})
}

func TestFullDatabaseFileComesBack(t *testing.T) {
	suite.Integration(t)
	for i, engine := range fileEngines() {
		for deletion, d := range deletions {
			for _, nodes := range []int{1, 3} {
				if !suite.Exhaustive() && (nodes > 1 || deletion != i) {
					continue
				}
				t.Run(fmt.Sprint(engine, "/", d.name, "/", nodes), func(t *testing.T) {
					t.Parallel()
					var disks []string
					for range nodes {
						disks = append(disks, smallDisk(t))
					}
					args := func(id int) []string { return []string{"--storage", engine + ":" + disks[id-1] + "/log.db"} }
					testFullDatabase(t, deletion, smallDiskMessages, servertest.Options{Nodes: nodes, Args: args}, func() {
						for _, disk := range disks {
							takeAllSpace(t, disk)
						}
					})
				})
			}
		}
	}
}

func TestFullPostgresComesBack(t *testing.T) {
	for deletion, d := range deletions {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			disk := smallDisk(t)
			url, admin := storagetest.OwnPostgres(t)
			storagetest.AddTablespace(t, admin, "small", disk)
			args := withArgs("--storage", url+"&default_tablespace=small")
			testFullDatabase(t, deletion, smallDiskMessages, servertest.Options{Args: args}, func() { takeAllSpace(t, disk) })
		})
	}
}

// quota is a database that has room for a number of batches. A removal frees all of it.
type quota struct {
	store.Store
	room *atomic.Int64
}

const quotaBatches = 16

func (q quota) Commit(ctx context.Context, log string, next store.State, batches []store.Batch) error {
	if q.room.Load() <= 0 { // not even the stamp can be written
		return store.ErrFull
	}
	q.room.Add(-int64(len(batches)))
	return q.Store.Commit(ctx, log, next, batches)
}

func (q quota) Remove(ctx context.Context, log string, after, upTo op.Offset, limit int) (op.Offset, error) {
	q.room.Store(quotaBatches)
	return q.Store.Remove(ctx, log, after, upTo, limit)
}

// Unlike the tests above, this one needs no privilege.
func TestDatabaseQuota(t *testing.T) {
	t.Parallel()
	var room atomic.Int64
	room.Store(quotaBatches)
	testFullDatabase(t, 0, quotaBatches, servertest.Options{
		Args:      withArgs("--storage", "turso:"+t.TempDir()+"/log.db"),
		Configure: func(c *server.Config) { c.Store = quota{c.Store, &room} },
	}, func() {})
}

// A journal on the same disk needs the space that a purge frees in a database file.
func TestPurgeShrinksTheDatabaseFile(t *testing.T) {
	suite.Integration(t)
	for _, engine := range fileEngines() {
		t.Run(engine, func(t *testing.T) {
			t.Parallel()
			file := filepath.Join(t.TempDir(), "log.db")
			nodes := servertest.Start(t, servertest.Options{Args: withArgs("--storage", engine+":"+file)}).Nodes
			createTopic(t, nodes[0], "gone", replica.Ordered, 1)
			createTopic(t, nodes[0], "t", replica.Ordered, 1)
			appendMegabytes(t, nodes, "gone", 12)
			appendMegabytes(t, nodes, "t", 1)
			require.Equal(t, op.OK, ask(t, nodes, "gone", op.Request{Kind: op.Purge}).Code)
			await(t, "a smaller file", func() bool { return apparentSize(file)+apparentSize(file+"-wal") < 3e6 })
			requireMessages(t, nodes, 0, 1000)
		})
	}
}
