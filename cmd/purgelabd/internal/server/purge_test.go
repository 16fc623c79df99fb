package server

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
	"purgelab/model/op"
)

func TestPartitionsAreAskedConcurrentlyWithinABound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked atomic.Int32
		answers, done := make(chan error), make(chan error)
		go func() {
			done <- (&topic{partitions: make([]*partition, MaxPartitions)}).askEach(t.Context(), func(ctx context.Context, _ int, _ *partition) error {
				asked.Add(1)
				select {
				case err := <-answers:
					return err
				case <-ctx.Done():
					return ctx.Err()
				}
			})
		}()
		synctest.Wait()
		require.EqualValues(t, maxAsked, asked.Load())
		answers <- nil
		synctest.Wait()
		failure := errors.New("no leader")
		answers <- failure
		require.ErrorIs(t, <-done, failure)
		require.EqualValues(t, maxAsked+1, asked.Load())
	})
}

// A client gives up while a purge is under way. Its retries purge no partition a second time.
func TestRetryOfAnInterruptedTopicPurge(t *testing.T) {
	for _, design := range []replica.Design{replica.Ordered, replica.Advance} {
		t.Run(design.String(), func(t *testing.T) {
			const partitions = maxAsked + 8
			c := startCluster(t, 1, nil)
			b := c.node(1)
			c.create(1, TopicConfig{Name: "t", Partitions: partitions, Design: &design})
			for i := range partitions {
				c.put("t", i, numbered(1+i%3)...) // so that the partitions' next sessions differ
			}
			session, err := b.RegisterPurger(c.ctx)
			require.NoError(t, err)

			ctx, giveUp := context.WithCancel(c.ctx)
			_, purged := b.catalog.Load().partition("t", 0).running().Watch()
			go func() {
				defer giveUp()
				_, _ = await(ctx, b, purged) // fails only when the test ends
			}()
			if _, err := b.PurgeTopic(ctx, "t", session, 1); err != nil {
				require.ErrorContains(t, err, "purge partition")
			}
			c.put("t", 0, "fresh")

			first, err := b.PurgeTopic(c.ctx, "t", session, 1)
			require.NoError(t, err)
			for i := 1; i < partitions; i++ {
				c.put("t", i, "fresh")
			}
			second, err := b.PurgeTopic(c.ctx, "t", session, 1)
			require.NoError(t, err)
			for i := range partitions {
				require.Equal(t, op.OK, second[i].Code)
				require.Equal(t, first[i].Position, second[i].Position)
				require.Equal(t, []string{"fresh"}, c.read("t", i), "partition %d", i)
			}
		})
	}
}

// Every request of a purger's session is sent with the sequence number of every other.
func TestPurgerRefusesARetryThatDiffers(t *testing.T) {
	c := startCluster(t, 1, nil)
	b := c.node(1)
	c.create(1, TopicConfig{Name: "a", Partitions: 2})
	c.create(1, TopicConfig{Name: "b", Design: new(replica.Advance)})
	c.create(1, TopicConfig{Name: "c"})
	session, err := b.RegisterPurger(c.ctx)
	require.NoError(t, err)
	var requests []func(op.Sequence) op.Code
	for _, x := range []struct {
		index    int
		expected *op.Position
	}{{0, nil}, {1, nil}, {0, &op.Position{Incarnation: 1, Generation: 1}}, {0, &op.Position{Incarnation: 1, Generation: 2}}} {
		requests = append(requests, func(n op.Sequence) op.Code {
			return c.do("a", x.index, op.Request{Kind: op.Purge, Expected: x.expected, Session: session, Sequence: n}).Code
		})
	}
	for _, name := range []string{"b", "a"} {
		requests = append(requests, func(n op.Sequence) op.Code {
			replies, err := b.PurgeTopic(c.ctx, name, session, n)
			require.NoError(t, err)
			return replies[0].Code
		})
	}
	requests = append(requests, func(n op.Sequence) op.Code {
		code, err := b.DeleteTopicOnce(c.ctx, "c", session, n)
		require.NoError(t, err)
		return code
	})
	for i, original := range requests {
		n := op.Sequence(i + 1)
		require.Equal(t, op.OK, original(n), "request %d", i)
		for j, other := range requests {
			want := map[bool]op.Code{true: op.OK, false: op.StaleSequence}[i == j]
			require.Equal(t, want, other(n), "request %d after %d", j, i)
		}
		code, err := b.DeleteTopicOnce(c.ctx, "a", session, n)
		require.NoError(t, err)
		require.Equal(t, op.StaleSequence, code)
	}
}
