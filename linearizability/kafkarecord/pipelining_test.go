package kafkarecord

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// In these tests the correct broker gets the second request on another connection.

func TestWritesOfOneConnectionKeepTheirOrder(t *testing.T) {
	for _, acks := range []int16{-1, 1, 0} {
		bothWays(t, 3, func(s *script, broken bool) {
			first := s.a.send(produceRequest("t", 0, acks, batchAt(1, "a")))
			second := either(broken, s.a2, s.a).send(produceRequest("t", 0, acks, batchAt(0, "b")))
			first(produced(0, 1, -1))
			second(produced(0, 0, -1))
			s.a.read(0, holding(2, batchAt(0, "b"), batchAt(1, "a")))
		})
	}
}

func TestWritesOfOneProducerKeepTheirOrder(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		first := s.a.send(produceRequest("t", 0, -1, batchAt(1, "a", numbered(1, 0))))
		second := s.a2.send(produceRequest("t", 0, -1, batchAt(0, "b", numbered(either[int64](broken, 2, 1), 1))))
		first(produced(0, 1, -1))
		second(produced(0, 0, -1))
		s.a.read(0, holding(2, batchAt(0, "b"), batchAt(1, "a")))
	})
}

func TestRetryMayGetAnEarlierOffset(t *testing.T) {
	s, timedOut := newScript(t, 1), produced(0, -1, -1)
	timedOut.Topics[0].Partitions[0].ErrorCode = kerr.RequestTimedOut.Code
	req := produceRequest("t", 0, -1, batchAt(0, "a", numbered(1, 0)))
	s.a.exchange(req, timedOut)
	s.a.write(-1, 1, "b", numbered(1, 1))
	s.a.exchange(req, produced(0, 0, -1))
	s.a.read(0, holding(2, batchAt(0, "a"), batchAt(1, "b")))
	s.end().requirePass(t)
}

func TestCommitsOfOneConnectionKeepTheirOrder(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		first, second := s.a.send(commitRequest("t", 0, 1)), either(broken, s.a2, s.a).send(commitRequest("t", 0, 2))
		first(committed())
		second(committed())
		s.a.readCommit(false, 1)
	})
}

func TestReadFollowsTheWriteBeforeIt(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		s.a.write(-1, 0, "ab")
		s.a.read(0, holding(2, batchAt(0, "ab")))
		cut, query := s.a.send(deleteRecordsRequest("t", 1)), either(broken, s.a2, s.a).send(listOffsetsRequest("t", 0, earliest))
		cut(cutTo(1))
		query(offsetIs(0))
	})
}

func TestRefusedWriteHasNoEffect(t *testing.T) {
	for _, refusal := range []*kerr.Error{kerr.InvalidProducerEpoch, kerr.InvalidRecord, kerr.MessageTooLarge, kerr.OutOfOrderSequenceNumber} {
		bothWays(t, 1, func(s *script, broken bool) {
			s.a.exchange(produceRequest("t", 1, -1, batchAt(0, "x")), produced(1, 0, -1))
			reply := produced(0, -1, -1)
			reply.Topics[0].Partitions[0].ErrorCode = refusal.Code
			s.a.exchange(produceRequest("t", 0, -1, batchAt(0, "a")), reply)
			s.a.exchange(fetchRequest("t", 0, 0), fetchResponse(either(broken, holding(0), holding(1, batchAt(0, "a"))), holding(1, batchAt(0, "x"))))
		})
	}
	bothWays(t, 1, func(s *script, broken bool) {
		s.a.commit(1)
		reply := committed()
		reply.Topics[0].Partitions[0].ErrorCode = kerr.IllegalGeneration.Code
		s.a.exchange(commitRequest("t", 0, 2), reply)
		s.a.readCommit(false, either[int64](broken, 1, 2))
	})
}

func committed() *kmsg.OffsetCommitResponse {
	return &kmsg.OffsetCommitResponse{Topics: []kmsg.OffsetCommitResponseTopic{{Topic: "t", Partitions: make([]kmsg.OffsetCommitResponseTopicPartition, 1)}}}
}

func cutTo(start int64) *kmsg.DeleteRecordsResponse {
	return &kmsg.DeleteRecordsResponse{Topics: []kmsg.DeleteRecordsResponseTopic{
		{Topic: "t", Partitions: []kmsg.DeleteRecordsResponseTopicPartition{{LowWatermark: start}}},
	}}
}
