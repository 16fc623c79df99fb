package kafkarecord

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func (b scriptedBroker) readAt(isolation int8, reply fetched) {
	req := fetchRequest("t", 0)
	req.IsolationLevel = isolation
	b.exchange(req, fetchResponse(reply))
}

func TestRecordersReadExcusesNoClient(t *testing.T) {
	o := failsIfBroken(t, 1, func(s *script, broken bool) {
		s.a.write(-1, 0, "a")
		for range stalledFetches {
			s.a.readAt(readCommitted, holding(1))
		}
		s.recorder.readAt(either[int8](broken, readCommitted, 0), holding(1, batchAt(0, "a")))
	})
	o.requireUndecided(t, "only the recorder got the record")
}

func TestFirstBatchMustBeWhole(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		s.a.write(-1, 0, "ab")
		for range stalledFetches {
			s.a.readAt(readCommitted, holding(2, batchAt(0, "ab")[:either(broken, len(batchAt(0, "ab")), 30)]))
		}
		s.recorder.read(0, holding(2, batchAt(0, "ab")))
	})
}

func TestSessionFromBeforeTheRecordingIsChecked(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		s.a.write(-1, 0, "a")
		reply := fetchResponse(holding(1, batchAt(0, either(broken, "a", "x"))))
		reply.SessionID = 7
		s.a.exchange(&kmsg.FetchRequest{ReplicaID: -1, ReplicaState: kmsg.NewFetchRequestReplicaState(), SessionID: 7, SessionEpoch: 9}, reply)
	})
}

func (b scriptedBroker) readShare(id topicID, batches []byte) {
	b.exchange(
		&kmsg.ShareFetchRequest{GroupID: new("g"), Topics: []kmsg.ShareFetchRequestTopic{{TopicID: id}}},
		&kmsg.ShareFetchResponse{Topics: []kmsg.ShareFetchResponseTopic{{TopicID: id, Partitions: []kmsg.ShareFetchResponseTopicPartition{{Records: batches}}}}})
}

func TestShareGroupGetsNoDeletedBatch(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		id := topicID{1}
		s.a.exchange(createRequest("t", 1), &kmsg.CreateTopicsResponse{Topics: []kmsg.CreateTopicsResponseTopic{{Topic: "t", TopicID: id}}})
		s.a.write(-1, 0, "ab")
		s.a.read(0, holding(2, batchAt(0, "ab")))
		s.a.exchange(deleteRecordsRequest("t", either[int64](broken, 1, 2)), cutTo(either[int64](broken, 1, 2)))
		s.a.readShare(id, batchAt(0, "ab"))
	})
}

func TestUncheckedRepliesPreventAPass(t *testing.T) {
	id := topicID{1}
	for reason, play := range map[string]func(scriptedBroker){
		"a share group that got no records": func(b scriptedBroker) {
			b.readShare(id, nil)
			b.write(-1, 1, "b")
			b.read(1, holding(2, batchAt(1, "b")))
			for range stalledFetches {
				b.readShare(id, nil)
			}
		},
		"timestamp below -2": func(b scriptedBroker) { b.exchange(listOffsetsRequest("t", 0, -3), offsetIs(0)) },
		"topic ID that no reply had named": func(b scriptedBroker) {
			req, resp := produceRequest("", 0, -1, batchAt(1, "b")), produced(0, 1, -1)
			req.Topics[0].TopicID, resp.Topics[0].Topic, resp.Topics[0].TopicID = topicID{2}, "", topicID{2}
			b.exchange(req, resp)
			b.read(1, holding(2, batchAt(1, "b"))) // that fails if the write is ignored
		},
	} {
		s := newScript(t, 1)
		s.a.exchange(createRequest("t", 1), &kmsg.CreateTopicsResponse{Topics: []kmsg.CreateTopicsResponseTopic{{Topic: "t", TopicID: id}}})
		s.a.write(-1, 0, "a")
		s.a.read(0, holding(1, batchAt(0, "a")))
		play(s.a)
		s.end().requireUndecided(t, reason)
	}
}
