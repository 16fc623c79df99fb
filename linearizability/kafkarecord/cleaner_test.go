package kafkarecord

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/linearizability/verdict"
)

// harmfulModes maps each mode of the mock that harms keys or transactions to its violation.
var harmfulModes = map[string]string{
	"key-lost":        "lost append",
	"tombstone-lost":  "deleted key returned",
	"abort-unlisted":  "uncommitted message read",
	"commit-aborted":  "committed message hidden",
	"marker-unheeded": "reader stuck",
}

// createCompactedRequest keeps the default retention of tombstones, unless they expire at once.
func createCompactedRequest(expires bool) kmsg.Request {
	create := createRequest("t", 1)
	configs := []kmsg.CreateTopicsRequestTopicConfig{{Name: "cleanup.policy", Value: new("compact")}, {Name: "delete.retention.ms", Value: new("0")}}
	create.Topics[0].Configs = either(expires, configs[:1], configs)
	return create
}

// writeKeysAndTransactions interleaves the writes of a plain producer and two transactional ones at random, and reads
// nothing. The first of the latter commits and then aborts, and the other does the opposite.
func writeKeysAndTransactions(c rawClient, seed uint64) {
	const commit, abort = "commit", "abort"
	steps := [][]string{{"only=1", "a=1", "b=1", "c=1", "a", "c=2"}, {"p=1", commit, "b=2", abort}, {"c", "q=1", abort, "r=1", commit}}
	r, clock, sequences := rand.New(rand.NewPCG(seed, 1)), int64(testTime), [3]int32{}
	write := func(producer int, word string) {
		clock += 100 // each record begins a segment
		attributes := either[int16](producer > 0, 0, transactionalBit)
		c.send(produceRequest("t", 0, -1, stored(0, word, datedAt(clock), numbered(int64(producer), sequences[producer]), withAttributes(attributes))))
		sequences[producer]++
	}
	for len(steps[0])+len(steps[1])+len(steps[2]) > 0 {
		producer := r.IntN(len(steps))
		if len(steps[producer]) == 0 {
			continue
		}
		if step := steps[producer][0]; step == commit || step == abort {
			c.send(&kmsg.EndTxnRequest{ProducerID: int64(producer), Commit: step == commit})
		} else {
			write(producer, step)
		}
		steps[producer] = steps[producer][1:]
	}
	for i := range 3 {
		write(0, fmt.Sprint("last=", i))
	}
}

func recordKeysAndTransactions(t *testing.T, mode string, seed uint64, cleansUp bool) outcome {
	r := startWith(t, Options{Bootstrap: []string{startMock(t, mode).address}, Patience: mockPatience / 2, MaxDeletionDelay: 100 * time.Millisecond})
	t.Run("clients", func(t *testing.T) {
		c := newRawClient(t, r)
		c.send(createCompactedRequest(harmfulModes[strings.Split(mode, ",")[0]] == "")) // a pass could remove what those modes harm
		writeKeysAndTransactions(c, seed)
		if cleansUp {
			c.send(deleteRequest("t"))
		}
	})
	return finish(t, r)
}

func TestHarmsOfKeysAndTransactionsFail(t *testing.T) {
	modes := []string{"correct", "redpanda"}
	for mode := range harmfulModes {
		modes = append(modes, mode)
	}
	eachMode(t, modes, func(t *testing.T, mode string) {
		for seed := range uint64(4) {
			// With short segments, no single reply has a value and lacks its tombstone.
			o := recordKeysAndTransactions(t, mode+either(seed >= 2, "", ",short-segments"), seed, seed%2 == 1)
			if harmfulModes[mode] == "" {
				o.requirePass(t, "holes")
				continue
			}
			require.Equal(t, verdict.Fail, o.Total.Verdict, "seed %d: %s", seed, o)
			require.Contains(t, fmt.Sprint(o.Partitions[0].Violations), harmfulModes[mode], "seed %d", seed)
		}
	})
}

// One reading cannot tell this from a cleaner that has overtaken it, and without transactions nothing else makes a second.
func TestLostTombstoneNeedsASecondReading(t *testing.T) {
	eachMode(t, []string{"tombstone-lost,short-segments"}, func(t *testing.T, mode string) {
		recordMock(t, mode, func(t *testing.T, r *Recorder, _ *node) {
			c := newRawClient(t, r)
			c.send(createCompactedRequest(true))
			for _, word := range []string{"k=1", "k", "j=1"} {
				c.send(produceRequest("t", 0, -1, stored(0, word)))
			}
		}).requireFail(t, "deleted key returned")
	})
}

// recordCleaner lets Kafka's cleaner remove superseded and aborted records, tombstones and markers while clients read.
func recordCleaner(t *testing.T, broker string) {
	const topic = "cleaned"
	r := start(t, realPatience, broker)
	options := []kgo.Opt{kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0)}
	plain, transactional := newClient(t, r.Address(), options...), newClient(t, r.Address(), append(options, kgo.TransactionalID(topic))...)
	admin := kadm.NewClient(plain)
	createTopic(t, admin, topic, 1, map[string]*string{
		"cleanup.policy": new("compact,delete"), "segment.ms": new("1"), "min.cleanable.dirty.ratio": new("0"), "delete.retention.ms": new("0"),
	})
	write := func(client *kgo.Client, key string, value []byte) {
		time.Sleep(3 * time.Millisecond) // the record then begins a segment
		require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Key: []byte(key), Value: value}).FirstErr())
	}
	write(plain, "deleted", []byte("old"))
	write(plain, "emptied", []byte{})
	write(plain, "deleted", nil)
	require.ErrorIs(t, plain.ProduceSync(t.Context(), kgo.StringRecord("no key")).FirstErr(), kerr.InvalidRecord)
	for _, commits := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit, kgo.TryAbort} {
		require.NoError(t, transactional.BeginTransaction())
		write(transactional, "emptied", either(bool(commits), nil, []byte{}))
		require.NoError(t, transactional.EndTransaction(t.Context(), commits))
	}
	// The recorder counts a record as removed only if no reply has had it, so a client that bypasses it looks for the passes.
	direct := newClient(t, broker)
	require.Eventually(t, func() bool {
		write(plain, "spare", []byte("-"))
		req := fetchRequest(topic, 2)
		req.Topics[0].TopicID = must(kadm.NewClient(direct).ListTopics(t.Context(), topic))[topic].ID
		found, err := r.decodeBatches(must(req.RequestWith(t.Context(), direct.SeedBrokers()[0])).Topics[0].Partitions[0].RecordBatches, abortFilter{})
		return err == nil && len(found.records) > 0 && found.records[0].offset > 3
	}, time.Minute, 100*time.Millisecond)
	_, err := admin.ListOffsetsAfterMilli(t.Context(), 0, topic)
	require.NoError(t, err)
	var gap kadm.Offsets
	gap.AddOffset(topic, 0, 1, -1)
	require.NoError(t, must(admin.DeleteRecords(t.Context(), gap)).Error())
	plain.Close()
	transactional.Close()
	o := finish(t, r)
	o.requirePass(t, "holes")
	require.GreaterOrEqual(t, o.Account.Records.Removed, 4)
}
