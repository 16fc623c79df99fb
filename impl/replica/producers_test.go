package replica

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/model/op"
)

// batchOf returns a batch of one message, as the Kafka API sends it to a partition that may not know the producer.
func batchOf(producer int64, sequence int32) *op.Request {
	return &op.Request{Kind: op.Append, Payloads: []op.Payload{"m"}, Batch: &op.Batch{Producer: producer, Sequence: sequence, Resume: sequence != 0}}
}

func (c *cluster) end() op.Offset {
	return c.do(&op.Request{Kind: op.ListOffsets, Which: op.LatestOffset}).Position.Offset
}

// evictAll fills the session table with new sessions.
func (c *cluster) evictAll() {
	for range c.cfg.Sessions {
		require.Equal(c.t, op.OK, c.do(&op.Request{Kind: op.Register}).Code)
	}
}

func TestRetryOfAnEvictedProducerIsNotAppended(t *testing.T) {
	c := newCluster(t, 3, 0)
	c.cfg.CheckpointOps = 3
	restart := func() {
		for _, id := range c.cfg.Members {
			c.crash(id, true)
			require.NoError(t, c.boot(id))
		}
		c.elect()
	}
	restart()
	var offsets []op.Offset
	for sequence := range int32(4) {
		offsets = append(offsets, c.do(batchOf(0, sequence)).Position.Offset)
		c.evictAll()
		if sequence%2 == 1 {
			c.evictAll() // so that a checkpoint covers the eviction
			restart()
		}
		for earlier, offset := range offsets {
			reply := c.do(batchOf(0, int32(earlier)))
			require.Equal(t, []any{op.OK, offset}, []any{reply.Code, reply.Position.Offset})
		}
		require.Equal(t, op.Mismatch, c.do(batchOf(0, sequence+2)).Code, "a gap")
		require.EqualValues(t, sequence+1, c.end())
	}
}

// The batch, the producer's eviction and the retry are all proposed before any of them is applied.
func TestRetryBehindAPendingEvictionIsNotAppended(t *testing.T) {
	c := newCluster(t, 3, 0)
	c.elect()
	for others := range 2 * c.cfg.Sessions {
		before, batch := c.end(), batchOf(int64(others), 0)
		first := c.ask(batch)
		for range others {
			c.ask(&op.Request{Kind: op.Register})
		}
		c.ask(batch)
		c.settle()
		require.Equal(t, c.answers[first].Position, c.do(batch).Position)
		require.Equal(t, before+1, c.end(), "after %d others", others)
	}
}

func TestNewProducersAreRefusedBeforeARecentOneIsForgotten(t *testing.T) {
	c := newCluster(t, 1, 0)
	c.cfg.Evicted = ProducerRetention{Producers: 6, MinAge: 60_000, MaxAge: 600_000}
	c.crash(1, false)
	require.NoError(t, c.boot(1))
	c.elect()
	var id int64
	for range 3 {
		var admitted []int64
		for range 10 {
			tokens := []uint64{c.ask(batchOf(id, 0)), c.ask(batchOf(id+1, 0)), c.ask(batchOf(id+2, 0))}
			c.settle()
			for _, token := range tokens {
				if code := c.answers[token].Code; code == op.OK {
					admitted = append(admitted, id)
				} else {
					require.Equal(t, op.Transient, code)
				}
				id++
			}
		}
		require.GreaterOrEqual(t, len(admitted), c.cfg.Evicted.Producers)
		require.LessOrEqual(t, len(admitted), c.cfg.Evicted.Producers+c.cfg.Sessions)
		c.evictAll()
		end := c.end()
		for _, producer := range admitted {
			require.Equal(t, op.OK, c.do(batchOf(producer, 0)).Code, "a retry")
			require.Equal(t, op.OK, c.do(batchOf(producer, 1)).Code, "a known producer continues")
		}
		require.Equal(t, end+op.Offset(len(admitted)), c.end())
		c.evictAll()
		c.now += int64(c.cfg.Evicted.MinAge)
	}
}
