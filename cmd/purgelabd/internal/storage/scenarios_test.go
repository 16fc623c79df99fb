package storage_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/errgroup"

	"purgelab/cmd/purgelabd/internal/server"
	"purgelab/impl/replica"
	"purgelab/impl/storage/framed"
	"purgelab/model/op"
)

// deleteTo deletes the records of partition 0 below a cutoff, and checks the response.
func (c *client) deleteTo(cutoff, lowWatermark int64) {
	require.Equal(c.t, outcome{lowWatermark, nil}, c.deleteRecords(cutoff), "wrong response")
}

func cutoff(f *fixture) {
	f.deleteTo(8, 8)
	f.expectAll(8, 20)
	f.produce(0, 20, 24)
	f.deleteTo(16, 16)
	f.expectAll(16, 24)
}

func highWatermark(f *fixture) {
	f.deleteTo(-1, 20)
	f.expectAll(20, 20)
	f.produce(0, 20, 24)
	f.expectAll(20, 24)
}

// refused returns the scenario of invalid cutoffs, which must change nothing.
func refused(cutoffs ...int64) func(*fixture) {
	return func(f *fixture) {
		f.deleteTo(4, 4)
		for _, offset := range cutoffs {
			require.Equal(f.t, outcome{-1, kerr.OffsetOutOfRange}, f.deleteRecords(offset), "cutoff %d", offset)
		}
		f.expectAll(4, 20)
	}
}

func noOp(f *fixture) {
	f.deleteTo(0, 0)
	f.expectAll(0, 20)
	for _, offset := range []int64{8, 8, 3, 0} {
		f.deleteTo(offset, 8)
	}
	f.expectAll(8, 20)
	f.expect(1, 0, 0)
}

// besideSibling returns a scenario in which one DeleteRecords request names a partition that does
// not exist and then a valid one. The valid deletion must still succeed.
func besideSibling(unknown cut) func(*fixture) {
	return func(f *fixture) {
		outcomes, err := f.tryDelete(unknown, cut{topic, 0, 12})
		require.NoError(f.t, err)
		require.Equal(f.t, []outcome{{-1, kerr.UnknownTopicOrPartition}, {12, nil}}, outcomes)
		f.expectAll(12, 20)
	}
}

func straddlingBatch(f *fixture) {
	f.deleteTo(10, 10)
	f.expectAll(10, 20)
	f.deleteTo(19, 19)
	f.expectAll(19, 20)
}

func oppositeOrders(f *fixture) {
	f.produce(1, 0, 20)
	var group errgroup.Group
	for first := range int32(2) {
		c := f.connect(f.t, f.node)
		group.Go(func() error {
			for offset := range int64(13) {
				outcomes, err := c.tryDelete(cut{topic, first, offset}, cut{topic, 1 - first, offset})
				if err != nil {
					return err
				}
				if err := errors.Join(outcomes[0].err, outcomes[1].err); err != nil {
					return err
				}
			}
			return nil
		})
	}
	require.NoError(f.t, group.Wait())
	f.expectAll(12, 20)
	f.expect(1, 12, 20)
}

// failedRemoval returns a scenario in which the physical removal of deleted records fails at first.
// A later sweep must finish it, in the same process or, if restart is set, in the next.
func failedRemoval(restart bool) func(*fixture) {
	return func(f *fixture) {
		f.removalFails.Store(true)
		f.deleteTo(10, 10)
		eventually(f.t, func() error {
			if f.failedRemovals.Load() == 0 {
				return errors.New("no removal was attempted")
			}
			return nil
		})
		f.expectStored(f.tb, f.t, 0, 20)
		f.expect(0, 10, 20)
		if restart {
			f.restart()
			f.expect(0, 10, 20)
		}
		f.removalFails.Store(false)
		f.expectAll(10, 20)
	}
}

func restart(f *fixture) {
	for _, start := range []int64{6, 20} {
		f.deleteTo(start, start)
		f.restart()
		f.expect(0, start, 20)
		f.expectAll(start, 20)
	}
	f.produce(0, 20, 24)
	f.expectAll(20, 24)
}

// idle waits long enough that the next append has to wait for the database.
func (f *fixture) idle() {
	if f.db != nil {
		time.Sleep(time.Second)
	}
}

// awaitStorageError lets the partition become idle, and then sends the batch at an offset until the
// answer is a storage error. An earlier attempt may have an unknown outcome, but none may succeed.
func (f *fixture) awaitStorageError(base int64) {
	f.idle()
	eventually(f.t, func() error {
		err := f.tryProduce(0, base)
		require.Error(f.t, err, "the batch was acknowledged")
		if err == kerr.KafkaStorageError {
			return nil
		}
		return err
	})
}

func outage(f *fixture) {
	f.deleteTo(4, 4)
	f.expectAll(4, 20)
	heal := sync.OnceFunc(f.interrupt(f.tb))
	defer heal()
	f.awaitStorageError(20)
	heal()
	f.produce(0, 20, 28)
	f.deleteTo(12, 12)
	f.expectAll(12, 28)
}

// secondServer starts another node on the same data directory and database.
func secondServer(f *fixture) {
	require.ErrorContains(f.t, f.newNode("--data", f.dir).TryStart(), "in use")
	f.produce(0, 20, 24)
	f.expectAll(0, 24)
}

// olderCopy starts a second node on an outdated copy of the data directory and the same database.
// That node must refuse to start, and the first must keep working. The start is skipped for segment
// files and the in-memory engine, where the two nodes would share no database.
func olderCopy(f *fixture) {
	second := f.newNode()
	f.node.Stop()
	require.NoError(f.t, os.CopyFS(second.Dir, os.DirFS(f.dir)))
	f.restart()
	f.produce(0, 20, 24)
	f.expectAll(0, 24)
	if f.db != nil && !f.inMemory() {
		require.ErrorContains(f.t, second.TryStart(), "the directory is older")
	}
	f.produce(0, 24, 28)
	f.expectAll(0, 28)
}

// emptyDatabase starts the node once on another, empty database.
func emptyDatabase(f *fixture) {
	if f.db != nil && !f.inMemory() {
		f.node.Stop()
		own := f.node.Args
		f.node.Args = append(slices.Clone(own), "--storage", f.engine.New(f.tb).URL())
		require.ErrorContains(f.t, f.node.TryStart(), "it was emptied or is the wrong one")
		f.node.Args = own
	}
	f.restart()
	f.expect(0, 0, 20)
}

// secondWriter lets another node take over with a current copy of the data directory. The first
// node, which was idle, acknowledges nothing more.
func secondWriter(f *fixture) {
	if f.db == nil {
		secondServer(f)
		return
	}
	second := f.newNode()
	eventually(f.t, func() error { // until the copy is current
		if err := errors.Join(os.RemoveAll(second.Dir), os.CopyFS(second.Dir, os.DirFS(f.dir))); err != nil {
			return err
		}
		return second.TryStart()
	})
	c := f.connect(f.t, second)
	c.producer = f.producer
	c.expect(0, 0, 20)
	if f.inMemory() { // it has no stamp, so only the log is fenced
		f.awaitStorageError(20)
	} else {
		f.idle()
		require.Error(f.t, f.tryProduce(0, 20), "the batch was acknowledged")
		require.ErrorContains(f.t, f.node.AwaitFailure(), "do not match")
	}
	c.produce(0, 20, 28)
	c.deleteTo(8, 8)
	f.expectStored(f.tb, f.t, 8, 28)
	c.expect(0, 8, 28)
}

func newerSchema(f *fixture) {
	f.node.Stop()
	f.setSchema(f.tb, +1)
	before := f.contents(f.tb)
	if f.inMemory() { // its URL always opens a new bucket
		_, err := f.db.Open(f.tb)
		require.ErrorIs(f.t, err, framed.ErrVersion)
	} else {
		require.ErrorIs(f.t, f.node.TryStart(), framed.ErrVersion)
	}
	require.Equal(f.t, before, f.contents(f.tb))
	f.setSchema(f.tb, -1)
	f.node.Start()
	f.expectAll(0, 20)
}

// purge purges and then deletes a topic of the ordered design, in which a purge is a log entry that
// restarts the offsets. The Kafka protocol has no request for such a purge.
func purge(f *fixture) {
	const name = "ordered"
	b, ctx := f.node.Broker, f.tb.Context()
	_, err := b.CreateTopic(ctx, server.TopicConfig{Name: name, Design: new(replica.Ordered)})
	require.NoError(f.t, err)
	awaitStored := func(payload string, want bool) {
		eventually(f.t, func() error {
			if bytes.Contains(f.contents(f.tb), []byte(payload)) != want {
				return fmt.Errorf("%s is in the storage: %t, want %t", payload, !want, want)
			}
			return nil
		})
	}

	do(f.tb, b, name, op.Request{Kind: op.Append, Payloads: []op.Payload{"<purged>"}})
	awaitStored("<purged>", true)
	do(f.tb, b, name, op.Request{Kind: op.Purge})
	appended := do(f.tb, b, name, op.Request{Kind: op.Append, Payloads: []op.Payload{"<kept>"}})
	require.Equal(f.t, op.Offset(0), appended.Position.Offset)
	awaitStored("<purged>", false)
	awaitStored("<kept>", true)

	require.NoError(f.t, b.DeleteTopic(ctx, name))
	awaitStored("<kept>", false)
	f.expectAll(0, 20)
}

// do runs a request on partition 0, and repeats it while it is refused without effect.
func do(t testing.TB, b *server.Broker, topic string, req op.Request) (reply op.Reply) {
	eventually(t, func() error {
		answer, err := b.Do(t.Context(), topic, 0, &req)
		require.NoError(t, err)
		if reply = answer.Reply; reply.Code == op.NotLeader || reply.Code == op.NotReady || reply.Code == op.Transient {
			return errors.New(reply.Code.String())
		}
		return nil
	})
	require.Equal(t, op.OK, reply.Code)
	return reply
}
