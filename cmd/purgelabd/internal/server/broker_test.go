package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
	"purgelab/impl/storage/framed"
	"purgelab/impl/storage/record"
	"purgelab/model/op"
)

func TestEveryDesignPurgesAndRestarts(t *testing.T) {
	for _, nodes := range []int{1, 3, 5} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			c := startCluster(t, nodes, nil)
			designs := []replica.Design{replica.Ordered, replica.ResetRecord, replica.Advance}
			for i, d := range designs {
				policy := replica.Policy{Messages: replica.Durability(i / 2)}
				c.create(1+i%nodes, TopicConfig{Name: d.String(), Partitions: 2, Design: &d, Policy: &policy})
				c.put(d.String(), 0, "old")
				c.put(d.String(), 1, "old")
				// Under reset-record each replica chooses its own boundary, so one that lags would
				// keep the old message or erase the new one.
				awaitReplicas := func(end op.Offset) {
					c.eventually("no replica lags", func() bool {
						return d != replica.ResetRecord || !slices.ContainsFunc(c.ids(), func(id int) bool {
							return c.local(id, d.String(), 0).End != end || c.local(id, d.String(), 1).End != end
						})
					})
				}
				awaitReplicas(1)
				replies, err := c.node(nodes).PurgeTopic(c.ctx, d.String(), 0, 0)
				for errors.Is(err, errUnknownOutcome) { // the leader of an advance partition changed
					replies, err = c.node(nodes).PurgeTopic(c.ctx, d.String(), 0, 0)
				}
				require.NoError(t, err)
				require.Equal(t, []op.Code{op.OK, op.OK}, []op.Code{replies[0].Code, replies[1].Code})
				awaitReplicas(0)
				c.put(d.String(), 1, "new")
			}
			c.stop(c.ids()...)
			c.start(c.ids()...)
			for _, d := range designs {
				require.Empty(t, c.read(d.String(), 0), d)
				require.Equal(t, []string{"new"}, c.read(d.String(), 1), d)
			}
			c.eventually("the addresses are known", func() bool { return c.node(1).Nodes()[nodes-1].HTTPAddr == fmt.Sprint("http-", nodes) })
		})
	}
}

func TestTopics(t *testing.T) {
	c := startCluster(t, 3, nil)
	for _, name := range []string{"", ".", "..", "../x", "a b", "é", strings.Repeat("a", MaxNameBytes+1)} {
		_, err := c.node(1).CreateTopic(c.ctx, TopicConfig{Name: name})
		require.ErrorIs(t, err, ErrInvalidName, name)
		require.ErrorIs(t, c.node(1).DeleteTopic(c.ctx, name), ErrUnknownTopic)
	}
	first := c.create(2, TopicConfig{Name: "a", Partitions: 2})
	_, err := c.node(3).CreateTopic(c.ctx, TopicConfig{Name: "a"})
	require.ErrorIs(t, err, ErrTopicExists)
	_, err = c.node(3).CreateTopic(c.ctx, TopicConfig{Name: "b", Partitions: MaxPartitions - 1})
	require.ErrorIs(t, err, ErrInvalid)
	for _, index := range []int{-1, 2} {
		require.Equal(t, op.UnknownPartition, c.do("a", index, op.Request{Kind: op.ListOffsets}).Code)
	}
	c.put("a", 0, "old")
	c.awaitEnd(3, "a", 1)

	// Node 3 misses the deletion and the creation of a namesake.
	c.stop(3)
	require.NoError(t, c.node(1).DeleteTopic(c.ctx, "a"))
	require.ErrorIs(t, c.node(2).DeleteTopic(c.ctx, "a"), ErrUnknownTopic)
	require.Equal(t, op.Reply{Code: op.UnknownPartition, Position: op.Position{Offset: -1}}, c.do("a", 0, op.Request{Kind: op.DeleteRecords}))
	second := c.create(1, TopicConfig{Name: "a", CompactOnly: true})
	require.NotEqual(t, first.ID, second.ID)
	c.start(3)
	c.ready()
	for _, id := range c.ids() {
		c.eventually("only the new partition is left", func() bool { return strings.Join(c.entries(id, partitionsDir), " ") == "2" })
	}
	require.Empty(t, c.read("a", 0))
	for _, kind := range []op.Kind{op.Purge, op.DeleteRecords} {
		require.Equal(t, op.PolicyViolation, c.do("a", 0, op.Request{Kind: kind}).Code)
	}
}

// A deletion is answered only after a majority has dropped the topic's replicas, which could
// otherwise still acknowledge an append to it.
func TestMajorityHasDroppedADeletedTopic(t *testing.T) {
	c := startCluster(t, 3, nil)
	for i := range 5 {
		c.create(1, TopicConfig{Name: "a"})
		c.awaitEnd(2, "a", 0)
		c.awaitEnd(3, "a", 0)
		require.EqualValues(t, i+1, c.local(1, "a", 0).Incarnation)
		require.NoError(t, c.node(max(1, c.node(1).Status().Controller)).DeleteTopic(c.ctx, "a"))
		running := slices.DeleteFunc(c.ids(), func(id int) bool { return len(c.node(id).Topics()) == 0 })
		require.Less(t, len(running), 2)
	}
}

func TestRetriedPurgeRunsOnce(t *testing.T) {
	c := startCluster(t, 3, nil)
	c.create(1, TopicConfig{Name: "a", Partitions: 2})
	session, err := c.node(1).RegisterPurger(c.ctx)
	require.NoError(t, err)
	purge := func(id, index int, req op.Request) op.Reply {
		req.Kind = op.Purge
		a, err := c.node(id).Do(c.ctx, "a", index, &req)
		require.NoError(t, err)
		return a.Reply
	}
	first := purge(1, 0, op.Request{Session: session, Sequence: 1, Intent: 77})
	require.Equal(t, op.Reply{Position: op.Position{Incarnation: 1, Generation: 1}}, first)
	c.put("a", 0, "kept")
	for _, id := range c.ids() {
		require.Equal(t, first, purge(id, 0, op.Request{Session: session, Sequence: 1}))
	}
	require.Equal(t, op.StaleSequence, purge(2, 1, op.Request{Session: session, Sequence: 1}).Code, "reused for another partition")
	require.Equal(t, op.SessionExpired, purge(2, 0, op.Request{Session: session &^ purgerBit, Sequence: 2}).Code)
	require.Equal(t, op.BadRequest, purge(2, 0, op.Request{Session: session}).Code)
	require.Equal(t, op.Mismatch, purge(3, 0, op.Request{Expected: &op.Position{Incarnation: 1, Generation: 1}}).Code)
	require.Equal(t, []string{"kept"}, c.read("a", 0))
	require.Equal(t, op.OK, purge(3, 0, op.Request{Expected: &op.Position{Incarnation: 1, Generation: 1, Offset: 1}}).Code)
	require.Empty(t, c.read("a", 0))
}

func TestResetRecordRefusesConditionsAndSeals(t *testing.T) {
	c := startCluster(t, 1, func(c *Config) { c.Design = replica.ResetRecord })
	c.create(1, TopicConfig{Name: "a"})
	c.put("a", 0, "kept")
	require.Equal(t, op.PolicyViolation, c.do("a", 0, op.Request{Kind: op.Purge, Expected: &op.Position{}}).Code)
	require.ErrorIs(t, c.node(1).SealPartition(c.ctx, "a", 0, 0), ErrInvalid)
	require.Equal(t, []string{"kept"}, c.read("a", 0))
}

func TestSubmitKeepsOrderAndWaitWakes(t *testing.T) {
	c := startCluster(t, 1, nil)
	b := c.node(1)
	c.create(1, TopicConfig{Name: "a"})
	c.put("a", 0, "first")
	ended, cancel := context.WithCancel(c.ctx)
	cancel()
	require.ErrorIs(t, b.Wait(ended, "a", 0, 1), context.Canceled, "nothing has changed")
	woken := make(chan error)
	go func() { woken <- b.Wait(c.ctx, "a", 0, 1) }()
	var calls []*Call
	for _, p := range numbered(200) {
		calls = append(calls, b.Submit("a", 0, &op.Request{Kind: op.Append, Payloads: []op.Payload{op.Payload(p)}}))
	}
	for i, call := range calls {
		a, err := call.Wait(c.ctx)
		require.NoError(t, err)
		require.EqualValues(t, i+1, a.Reply.Position.Offset)
	}
	require.NoError(t, <-woken)
}

func TestDataDirectoryIsGuarded(t *testing.T) {
	c := startCluster(t, 1, nil)
	c.create(1, TopicConfig{Name: "a"})
	c.put("a", 0, "kept")
	refused := func() error {
		_, err := c.open(1)
		require.Error(t, err)
		return err
	}
	require.ErrorContains(t, refused(), "in use")
	c.stop(1)

	own := c.configs[0]
	c.configs[0].Peers = make([]string, 3)
	require.ErrorContains(t, refused(), "belongs to node 1 of 1")
	c.configs[0].Peers = make([]string, 2)
	require.ErrorContains(t, refused(), "1, 3 or 5")
	c.configs[0] = own

	file := filepath.Join(own.Dir, nodeFile)
	intact, err := os.ReadFile(file)
	require.NoError(t, err)
	require.NoError(t, os.Remove(file))
	require.ErrorContains(t, refused(), "is missing")
	require.NoError(t, os.WriteFile(file, intact[:len(intact)-1], 0o644))
	require.ErrorContains(t, refused(), "corrupt")
	require.NoError(t, os.WriteFile(file, record.Encode(record.Identity{}, []byte(`{"version":2,"id":"x"}`)), 0o644))
	require.ErrorIs(t, refused(), framed.ErrVersion)

	require.NoError(t, os.WriteFile(file, intact, 0o644))
	c.start(1)
	require.Equal(t, []string{"kept"}, c.read("a", 0))
}
