package kafkarecord

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/linearizability/foreign/contract"
)

// keyed replaces the records of a batch by one for each word. The word k=v has a value, k= an empty one, and k none.
func keyed(words string) func(*kmsg.RecordBatch) {
	return func(b *kmsg.RecordBatch) {
		b.Records, b.NumRecords = nil, 0
		for i, word := range strings.Fields(words) {
			key, value, hasValue := strings.Cut(word, "=")
			r := kmsg.Record{OffsetDelta: int32(i), TimestampDelta64: int64(i), Key: []byte(key)}
			if hasValue {
				r.Value = append([]byte{}, value...)
			}
			r.Length = int32(len(r.AppendTo(nil)) - 1)
			b.Records, b.NumRecords, b.LastOffsetDelta = r.AppendTo(b.Records), b.NumRecords+1, int32(i)
		}
	}
}

func stored(offset int64, words string, changes ...func(*kmsg.RecordBatch)) []byte {
	return batchAt(offset, "", append(changes, keyed(words))...)
}

func ofTransaction(producer int64) func(*kmsg.RecordBatch) {
	return func(b *kmsg.RecordBatch) {
		b.Attributes, b.ProducerID, b.ProducerEpoch = b.Attributes|transactionalBit, producer, 0
	}
}

func marker(offset, producer int64, commits bool) []byte {
	return stored(offset, either(commits, "\x00\x00\x00\x00=", "\x00\x00\x00\x01="), ofTransaction(producer), withAttributes(controlBit))
}

func (b scriptedBroker) createCompacted(retention string) {
	b.create(setting("cleanup.policy", "compact"), setting("delete.retention.ms", retention))
}

func (b scriptedBroker) endTransaction(producer int64, commits bool, code int16) {
	b.exchange(&kmsg.EndTxnRequest{ProducerID: producer, Commit: commits}, &kmsg.EndTxnResponse{ErrorCode: code})
}

// aborting adds a transaction of the producer 7 to the list of a reply.
func aborting(reply fetched, first int64) fetched {
	reply.AbortedTransactions = append(reply.AbortedTransactions, kmsg.FetchResponseTopicPartitionAbortedTransaction{ProducerID: 7, FirstOffset: first})
	return reply
}

func stableAt(offset int64, reply fetched) fetched {
	reply.LastStableOffset = offset
	return reply
}

func TestOnlyASupersededRecordMayBeCompacted(t *testing.T) {
	for _, broken := range []struct{ policy, words string }{{"delete", "k=a k=b"}, {"compact", "j=a k=b"}} {
		o := bothWays(t, 1, func(s *script, isBroken bool) {
			s.a.create(setting("cleanup.policy", either(isBroken, "compact", broken.policy)))
			s.a.write(-1, 0, "", keyed(either(isBroken, "k=a k=b", broken.words)))
			s.a.read(0, holding(2, stored(1, "k=b")))
		})
		require.Equal(t, contract.Tally{Acknowledged: 2, ReadBack: 1, Removed: 1}, o.Account.Records)
	}
}

func TestEmptyValueIsNoTombstone(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		s.a.createCompacted("0")
		s.a.write(-1, 0, "", keyed(either(broken, "k j=a", "k= j=a")))
		s.a.read(0, holding(2, stored(1, "j=a")))
	})
}

func TestTombstoneStaysForItsRetention(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		s.a.createCompacted("60000")
		s.a.write(-1, 0, "", keyed("k=a k j=b"))
		s.wait(either(broken, 61*time.Second, 50*time.Second))
		s.a.read(0, holding(3, stored(2, "j=b")))
	})
}

func TestLongerRetentionMayComeTooLateForATombstone(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		s.a.createCompacted("60000")
		raise := func() {
			s.a.alterTopic("delete.retention.ms", "900000", 0)
			s.wait(2 * time.Second)
			s.liftLimits(s.topics["t"], s.lock())
			s.mu.Unlock()
		}
		if broken {
			raise()
		}
		s.a.write(-1, 0, "", keyed("k j=b"))
		raise()
		s.wait(time.Minute)
		s.a.read(0, holding(2, stored(1, "j=b")))
	})
}

func TestAnotherReplicaMayKeepAValueOnlyWithItsTombstone(t *testing.T) {
	bothWays(t, 3, func(s *script, broken bool) {
		s.a.createCompacted("0")
		s.a.write(-1, 0, "", keyed("k=a k j=b"))
		s.a.read(0, holding(3, stored(2, "j=b")))
		for range 2 {
			s.b.read(0, holding(3, stored(0, "k=a")))
			s.b.read(1, holding(3, either(broken, stored(1, "k j=b"), stored(2, "j=b"))))
		}
	})
}

func TestReaderStepsOverBatchesWithoutRecords(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		s.a.createCompacted("0")
		s.a.write(-1, 0, "", keyed(either(broken, "k=a k=b", "j=a k=b")))
		s.a.read(0, holding(2, stored(0, "", func(b *kmsg.RecordBatch) { b.LastOffsetDelta = 0 })))
		s.a.read(1, holding(2, stored(1, "k=b")))
	})
}

// One producer aborts and commits in each order. Without the first entry of the list, or with one too many, a client
// gets an aborted record, or misses a committed one.
func TestClientsFilterDecidesWhatWasRead(t *testing.T) {
	for _, commits := range [][2]bool{{false, false}, {false, true}, {true, false}, {true, true}} {
		bothWays(t, 1, func(s *script, broken bool) {
			s.a.create()
			var batches [][]byte
			for i, committed := range commits {
				offset := int64(2 * i)
				s.a.write(-1, offset, "", keyed("k=a"), ofTransaction(7))
				s.a.endTransaction(7, committed, 0)
				batches = append(batches, stored(offset, "k=a", ofTransaction(7)), marker(offset+1, 7, committed))
			}
			reply := holding(4, batches...)
			s.a.read(0, reply)
			if commits[0] == broken {
				reply = aborting(reply, 0)
			}
			if !commits[1] {
				reply = aborting(reply, 2)
			}
			s.a.readAt(readCommitted, reply)
		}, "holes")
	}
}

func TestCommittedRecordNeedsACommittedRead(t *testing.T) {
	s := newScript(t, 1)
	s.a.write(-1, 0, "", keyed("k=a"), ofTransaction(7))
	s.a.endTransaction(7, true, 0)
	s.a.read(0, holding(2, stored(0, "k=a", ofTransaction(7)), marker(1, 7, true)))
	s.end().requireUndecided(t, "records: 1 acknowledged, 0 read back")
}

func TestTransactionThatTimedOutExcusesNoLaterOne(t *testing.T) {
	s := newScript(t, 1)
	s.a.write(-1, 0, "", keyed("k=a"), ofTransaction(7))
	s.a.write(-1, 2, "", keyed("k=b"), ofTransaction(8))
	s.a.endTransaction(8, true, 0)
	timedOut := append(stored(0, "k=a", ofTransaction(7)), marker(1, 7, false)...)
	s.a.read(0, holding(4, timedOut, stored(2, "k=b", ofTransaction(8)), marker(3, 8, true)))
	s.a.readAt(readCommitted, aborting(stableAt(2, holding(4, timedOut)), 0))
	require.False(t, s.topics["t"].partitions[0].isHeldAt(2, 0))
	s.end().requireUndecided(t, "records: 2 acknowledged, 1 read back")
}

func TestFencedProducerCommitsNothing(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		s.a.write(-1, 0, "", keyed("k=a"), ofTransaction(7))
		s.a.endTransaction(7, true, either(broken, kerr.CoordinatorNotAvailable, kerr.ProducerFenced).Code)
		s.a.readAt(readCommitted, holding(2, stored(0, "k=a", ofTransaction(7)), marker(1, 7, true)))
	}, "holes")
}

func TestBrokerMustLetATransactionEnd(t *testing.T) {
	s := newScript(t, 1)
	s.a.write(-1, 0, "", keyed("k=a"), ofTransaction(7))
	for range repeatedFailures {
		s.a.endTransaction(7, true, kerr.ConcurrentTransactions.Code)
	}
	s.a.read(0, holding(1, stored(0, "k=a", ofTransaction(7))))
	s.end().requireUndecided(t, "kept refusing its EndTxn")
}

func TestOpenTransactionHidesNoLoss(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		s.a.write(-1, 0, "", keyed("k=a"), ofTransaction(7))
		s.a.write(-1, 1, "b")
		s.wait(time.Hour)
		s.a.readAt(readCommitted, stableAt(0, holding(2)))
		s.a.read(0, holding(2, either(broken, stored(0, "k=a", ofTransaction(7)), nil), batchAt(1, "b")))
	}, "holes")
}

// A marker may be late for a while after each way to end a transaction, and for longer if a broker was away.
func TestReaderMayNotStayStuck(t *testing.T) {
	abort := func(s *script) { s.a.endTransaction(7, false, 0) }
	for _, end := range []func(*script){
		abort,
		func(s *script) {
			s.a.exchange(&kmsg.InitProducerIDRequest{TransactionalID: new("")}, &kmsg.InitProducerIDResponse{ProducerID: 7, ProducerEpoch: 1})
		},
		func(s *script) {
			abort(s)
			for _, brokers := range []int{2, 3} {
				s.wait(time.Hour)
				s.a.exchange(kmsg.NewPtrMetadataRequest(), &kmsg.MetadataResponse{Brokers: make([]kmsg.MetadataResponseBroker, brokers)})
				s.a.readAt(readCommitted, stableAt(0, holding(2)))
			}
		},
	} {
		bothWays(t, 3, func(s *script, broken bool) {
			s.a.write(-1, 0, "", keyed("k=a"), ofTransaction(7))
			s.a.write(-1, 1, "b")
			end(s)
			s.wait(either(broken, 20*time.Second, 40*time.Second))
			s.a.readAt(readCommitted, stableAt(0, holding(2)))
			s.a.readAt(readCommitted, aborting(holding(3, stored(0, "k=a", ofTransaction(7)), batchAt(1, "b"), marker(2, 7, false)), 0))
		}, "holes")
	}
}

func TestTransactionMayBeginBeforeItsFirstRecord(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		s.a.write(-1, 0, "a")
		if !broken {
			s.a.exchange(&kmsg.AddPartitionsToTxnRequest{ProducerID: 7, Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "t", Partitions: []int32{0}}}}, nil)
		}
		s.a.write(-1, 2, "b")
		s.a.write(-1, 3, "", keyed("k=c"), ofTransaction(7))
		query := listOffsetsRequest("t", 0, latest)
		query.IsolationLevel = readCommitted
		s.a.exchange(query, offsetIs(1))
		s.a.endTransaction(7, true, 0)
		s.a.readAt(readCommitted, holding(5, batchAt(0, "a"), batchAt(2, "b"), stored(3, "k=c", ofTransaction(7)), marker(4, 7, true)))
	}, "holes")
}

func TestAdministratorMayAbortATransaction(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		s.a.write(-1, 0, "", keyed("k=a"), ofTransaction(7))
		s.a.exchange(&kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{ProducerID: either[int64](broken, 7, 8)}}}, nil)
		s.a.endTransaction(7, true, 0)
		s.a.readAt(readCommitted, aborting(holding(2, stored(0, "k=a", ofTransaction(7)), marker(1, 7, false)), 0))
	}, "holes")
}
