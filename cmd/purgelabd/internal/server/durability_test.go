package server_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/server"
	"purgelab/cmd/purgelabd/internal/servertest"
	"purgelab/impl/replica"
)

func TestStoreWithoutFsyncPromisesNoPersistence(t *testing.T) {
	skips := true
	c := servertest.New(t, servertest.Options{Configure: func(c *server.Config) { c.StoreSkipsFsync = skips }})
	n := c.Nodes[0]
	for range 2 { // the refusal leaves nothing that makes the directory count as an existing one
		require.ErrorContains(t, n.TryStart(), "--messages replicated --bookmarks replicated")
	}

	skips = false // as in earlier releases
	n.Start()
	_, err := n.Broker.CreateTopic(t.Context(), server.TopicConfig{Name: "old"})
	require.NoError(t, err)
	n.Stop()
	skips = true
	n.Start()
	c.AwaitReady()
	_, err = n.Broker.LookUp(t.Context(), "old")
	require.NoError(t, err)
	require.Contains(t, n.Log(), "a power loss can lose")

	for _, policy := range []*replica.Policy{nil, {Messages: replica.Replicated}, {Bookmarks: replica.Replicated}} {
		_, err := n.Broker.CreateTopic(t.Context(), server.TopicConfig{Name: "new", Policy: policy})
		require.ErrorIs(t, err, server.ErrInvalid)
	}
	replicated := replica.Policy{Messages: replica.Replicated, Bookmarks: replica.Replicated}
	for _, config := range []server.TopicConfig{{Name: "new", Policy: &replicated}, {Name: "own", Internal: true}} {
		created, err := n.Broker.CreateTopic(t.Context(), config)
		require.NoError(t, err)
		require.Equal(t, replicated, created.Policy)
	}
}
