package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/server"
	"purgelab/cmd/purgelabd/internal/servertest"
	"purgelab/impl/replica"
	"purgelab/impl/storage/engine/store"
	"purgelab/internal/suite"
	"purgelab/model/op"
)

func await(t testing.TB, what string, done func() bool) {
	t.Helper()
	for end := time.Now().Add(servertest.Patience); !done(); time.Sleep(10 * time.Millisecond) {
		require.True(t, time.Now().Before(end), what)
	}
}

// ask sends a request to partition 0 until a leader that is ready has answered it.
func ask(t testing.TB, nodes []*servertest.Node, topic string, req op.Request) (reply op.Reply) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), servertest.Patience)
	defer cancel()
	await(t, "an answer", func() bool {
		return slices.ContainsFunc(nodes, func(n *servertest.Node) bool {
			if n.Broker == nil {
				return false
			}
			answer, err := n.Broker.Do(ctx, topic, 0, new(req))
			reply = answer.Reply
			return err == nil && !reply.Code.Retriable()
		})
	})
	return reply
}

func appendOf(count, bytes int) op.Request {
	return op.Request{Kind: op.Append, Payloads: slices.Repeat([]op.Payload{op.Payload(strings.Repeat("x", bytes))}, count)}
}

func appendMegabytes(t testing.TB, nodes []*servertest.Node, topic string, megabytes int) {
	req := appendOf(1000, 1000)
	for range megabytes {
		require.Equal(t, op.OK, ask(t, nodes, topic, req).Code)
	}
}

func createTopic(t testing.TB, n *servertest.Node, name string, design replica.Design, partitions int) {
	_, err := n.Broker.CreateTopic(t.Context(), server.TopicConfig{Name: name, Design: &design, Partitions: partitions})
	require.NoError(t, err)
}

// apparentSize adds up the lengths of all files, which is at least the space that they take.
func apparentSize(dir string) (bytes int64) {
	_ = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error { // files vanish meanwhile
		if err == nil {
			if info, err := d.Info(); err == nil {
				bytes += info.Size()
			}
		}
		return nil
	})
	return bytes
}

type nodeStatus struct {
	Ready bool
	Disk  struct {
		Full bool
		Free int64 `json:"free_bytes"`
	}
	Removal struct {
		Bytes    int64 `json:"pending_bytes"`
		Failures int
		Error    string
	}
	Memory    int64 `json:"request_memory"`
	Transfers int   `json:"state_transfers"`
	Topics    []struct {
		Partitions []struct {
			State string
			End   int
		}
	}
}

// statusOf fetches a node's status. It returns the zero value if the node does not answer.
func statusOf(n *servertest.Node) (s nodeStatus) {
	if r, err := http.Get("http://" + n.HTTP + "/v1/status"); err == nil {
		defer r.Body.Close()
		_ = json.NewDecoder(r.Body).Decode(&s)
	}
	return s
}

func withArgs(args ...string) func(int) []string { return func(int) []string { return args } }

func TestPurgeFreesTheDataDirectory(t *testing.T) {
	megabytes := 600
	if !suite.Exhaustive() {
		megabytes = 30
	}
	for _, design := range []replica.Design{replica.Ordered, replica.Advance, replica.ResetRecord} {
		t.Run(design.String(), func(t *testing.T) {
			nodes := servertest.Start(t, servertest.Options{}).Nodes
			createTopic(t, nodes[0], "t", design, 1)
			appendMegabytes(t, nodes, "t", megabytes)
			journal := apparentSize(filepath.Join(nodes[0].Dir, "partitions/0/p0/journal"))
			require.True(t, 30e6 < journal && journal < 300<<20, "the journal has %d bytes", journal)
			require.Equal(t, op.OK, ask(t, nodes, "t", op.Request{Kind: op.Purge}).Code)
			// What stays is the reserve and one preallocated journal file.
			await(t, "free space", func() bool { return apparentSize(nodes[0].Dir) < 13<<20 })
		})
	}
}

// A node whose free disk space has fallen to the reserved minimum refuses appends but no other
// request. Mounting a small disk to fill would need privileges, so the test instead sets the reserve
// slightly above the free space.
func TestReserveRefusesOnlyAppends(t *testing.T) {
	c := servertest.Start(t, servertest.Options{})
	n := c.Nodes[0]
	createTopic(t, n, "t", replica.Ordered, 1)
	require.Equal(t, op.OK, ask(t, c.Nodes, "t", appendOf(3, 1)).Code)
	disk := statusOf(n).Disk
	require.False(t, disk.Full)
	n.Stop()
	n.Args = append(n.Args, "--reserve-mib", fmt.Sprint(disk.Free>>20*8/7))
	n.Start()
	c.AwaitReady()
	require.True(t, statusOf(n).Disk.Full)
	require.Equal(t, op.StorageError, ask(t, c.Nodes, "t", appendOf(1, 1)).Code)
	require.Len(t, ask(t, c.Nodes, "t", op.Request{Kind: op.Poll, Strategy: op.First, Max: 10}).Records, 3)
	_, err := n.Broker.CreateTopic(t.Context(), server.TopicConfig{Name: "groups", Internal: true})
	require.NoError(t, err)
	require.Equal(t, op.OK, ask(t, c.Nodes, "groups", appendOf(1, 1)).Code)
	require.Equal(t, op.OK, ask(t, c.Nodes, "t", op.Request{Kind: op.Purge}).Code)
}

const smallDiskBytes = 32 << 20

// smallDisk mounts a file system of smallDiskBytes.
func smallDisk(t *testing.T) string {
	dir := t.TempDir()
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", fmt.Sprint("size=", smallDiskBytes), "tmpfs", dir).CombinedOutput(); err != nil {
		suite.Unsupported(t, "needs the privilege to mount a tmpfs:", string(out))
	}
	t.Cleanup(func() { require.NoError(t, exec.Command("umount", "-l", dir).Run()) })
	return dir
}

// takeAllSpace fills the disk, as another program might.
func takeAllSpace(t *testing.T, dir string) {
	f, err := os.CreateTemp(dir, "other")
	require.NoError(t, err)
	defer f.Close()
	for block := make([]byte, 4<<10); err == nil; {
		_, err = f.Write(block)
	}
	require.ErrorIs(t, err, syscall.ENOSPC)
}

func TestFullDiskComesBack(t *testing.T) {
	request := func(req op.Request) func(*testing.T, *servertest.Cluster) {
		return func(t *testing.T, c *servertest.Cluster) { require.Equal(t, op.OK, ask(t, c.Nodes, "t", req).Code) }
	}
	for _, x := range []struct {
		name   string
		design replica.Design
		free   func(*testing.T, *servertest.Cluster)
	}{
		{"purge", replica.Ordered, request(op.Request{Kind: op.Purge})},
		{"delete-records", replica.Advance, request(op.Request{Kind: op.DeleteRecords, At: op.Position{Offset: 100}, Bare: true})},
		{"delete topic", replica.Advance, func(t *testing.T, c *servertest.Cluster) {
			require.NoError(t, c.Nodes[0].Broker.DeleteTopic(t.Context(), "t"))
		}},
	} {
		for _, nodes := range []int{1, 3} {
			if nodes > 1 && !suite.Exhaustive() && x.name != "purge" {
				continue
			}
			t.Run(fmt.Sprint(x.name, "/", nodes), func(t *testing.T) {
				var disks []string
				for range nodes {
					disks = append(disks, smallDisk(t))
				}
				c := servertest.Start(t, servertest.Options{Nodes: nodes, Args: func(id int) []string {
					return []string{"--data", filepath.Join(disks[id-1], "data")}
				}})
				createTopic(t, c.Nodes[0], "t", x.design, 1)
				createTopic(t, c.Nodes[0], "other", x.design, 1)
				stored := 0
				for large := appendOf(1, 100_000); ask(t, c.Nodes, "t", large).Code == op.OK; {
					stored++
				}
				require.Greater(t, stored, 120)

				for i, n := range c.Nodes {
					takeAllSpace(t, disks[i])
					n.Stop()
					n.Start()
				}
				c.AwaitReady()
				require.Equal(t, op.StorageError, ask(t, c.Nodes, "other", appendOf(1, 1)).Code)
				last := op.Request{Kind: op.Poll, Strategy: op.AtOffset, At: op.Position{Offset: op.Offset(stored - 1)}, Bare: true, Max: 10}
				require.Len(t, ask(t, c.Nodes, "t", last).Records, 1)

				x.free(t, c)
				await(t, "room on every node", func() bool {
					return !slices.ContainsFunc(c.Nodes, func(n *servertest.Node) bool { return statusOf(n).Disk.Full })
				})
				await(t, "an append", func() bool { return ask(t, c.Nodes, "other", appendOf(10, 100_000)).Code == op.OK })
				for _, n := range c.Nodes {
					require.Zero(t, n.Broker.Status().Restarts)
				}
			})
		}
	}
}

// undroppable is a message store that fails to drop logs while the test marks it as broken.
type undroppable struct {
	store.Store
	broken *atomic.Bool
}

func (s undroppable) Volatile() bool { return true }

func (s undroppable) Drop(ctx context.Context, log string, limit int) (bool, error) {
	if s.broken.Load() {
		return false, errors.New("injected failure")
	}
	return s.Store.Drop(ctx, log, limit)
}

func TestStatusShowsFailingRemoval(t *testing.T) {
	var broken atomic.Bool
	broken.Store(true)
	nodes := servertest.Start(t, servertest.Options{
		Args: withArgs("--storage", "memory:"), Configure: func(c *server.Config) { c.Store = undroppable{c.Store, &broken} },
	}).Nodes
	n := nodes[0]
	shows := func(megabytes int64) {
		await(t, "the backlog in the status", func() bool {
			r := statusOf(n).Removal
			return r.Bytes/1e6 == megabytes && r.Failures > 0 && strings.Contains(r.Error, "injected failure") == (megabytes > 0)
		})
	}
	createTopic(t, n, "t", replica.Ordered, 1)
	appendMegabytes(t, nodes, "t", 2)
	require.Equal(t, op.OK, ask(t, nodes, "t", op.Request{Kind: op.Purge}).Code)
	shows(2)
	appendMegabytes(t, nodes, "t", 1)
	require.Equal(t, op.OK, ask(t, nodes, "t", op.Request{Kind: op.ListOffsets}).Code) // waits for the store's commit
	require.NoError(t, n.Broker.DeleteTopic(t.Context(), "t"))
	shows(3)

	broken.Store(false)
	createTopic(t, n, "u", replica.Ordered, 1)
	require.NoError(t, n.Broker.DeleteTopic(t.Context(), "u")) // starts the next sweep
	shows(0)
}

// stallPoll sends a poll over HTTP, and reads only the first bytes of its response.
func stallPoll(t testing.TB, n *servertest.Node) (served bool) {
	conn, err := net.Dial("tcp", n.HTTP)
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	require.NoError(t, conn.(*net.TCPConn).SetReadBuffer(4<<10))
	_, err = io.WriteString(conn, "POST /v1/topics/t/partitions/0/poll HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\n{}")
	require.NoError(t, err)
	head := make([]byte, len("HTTP/1.1 200"))
	_, err = io.ReadFull(conn, head)
	require.NoError(t, err)
	return string(head) == "HTTP/1.1 200"
}

func TestStalledPollsAreEvicted(t *testing.T) {
	nodes := servertest.Start(t, servertest.Options{Args: withArgs("--request-memory", "50", "--request-timeout", "1h")}).Nodes
	createTopic(t, nodes[0], "t", replica.Advance, 1)
	require.Equal(t, op.OK, ask(t, nodes, "t", appendOf(1, 12<<20)).Code)
	for range 3 { // the memory suffices for two
		await(t, "a poll", func() bool { return stallPoll(t, nodes[0]) })
	}
}
