package kafkarecord

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/linearizability/verdict"
)

// These tests give the rules the replies of a correct broker, which must pass. For each rule that leaves something out,
// they also give the most similar replies of a broken broker, which must fail.

func TestEmptyFetchCountsIfTheRecordNeverComes(t *testing.T) {
	o := bothWays(t, 1, func(s *script, broken bool) {
		s.a.create()
		s.a.write(-1, 0, "ab")
		for range stalledFetches {
			s.a.read(0, holding(2))
		}
		if !broken {
			s.a.read(0, holding(2, batchAt(0, "ab")))
		}
		s.a.delete()
		s.a.create()
		s.a.write(-1, 0, "c")
		s.a.read(0, holding(1, batchAt(0, "c")))
	})
	require.True(t, o.omits("3 left out, because a byte limit"), o)
}

func TestPartitionMayStarveAnother(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		s.a.write(-1, 0, "ab")
		s.a.exchange(produceRequest("t", 1, -1, batchAt(0, "c")), produced(1, 0, -1))
		for range stalledFetches {
			s.a.exchange(fetchRequest("t", 0, 0), fetchResponse(holding(either[int64](broken, 2, 0), batchAt(0, "ab")[:30]), holding(1, batchAt(0, "c"))))
		}
		s.recorder.read(0, holding(2, batchAt(0, "ab")))
	})
}

func TestRedirectionIsNoRead(t *testing.T) {
	for _, redirect := range []func(*fetched){
		func(p *fetched) { p.DivergingEpoch.EndOffset = 1 },
		func(p *fetched) { p.PreferredReadReplica = 2 },
	} {
		bothWays(t, 1, func(s *script, broken bool) {
			s.a.write(-1, 0, "a")
			reply := holding(1)
			if !broken {
				redirect(&reply)
			}
			s.a.read(9, reply)
			s.a.read(0, holding(1, batchAt(0, "a")))
		})
	}
}

func TestSessionImpliesEmptyFetches(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		s.a.write(-1, 0, "a")
		s.a.read(0, holding(1, batchAt(0, "a")))
		first, reply := fetchRequest("t", 1), fetchResponse(holding(1))
		first.SessionEpoch, reply.SessionID = 0, 7
		s.a.exchange(first, reply)
		next := &kmsg.FetchRequest{ReplicaID: -1, ReplicaState: first.ReplicaState, SessionID: 7, SessionEpoch: 1}
		s.a.exchange(next, &kmsg.FetchResponse{SessionID: 7})
		s.a.write(-1, 1, "b")
		s.a2.exchange(next, &kmsg.FetchResponse{SessionID: 7, ThrottleMillis: either[int32](broken, 5, 0)})
		reply = fetchResponse(holding(2, batchAt(1, "b")))
		reply.SessionID = 7
		s.a2.exchange(next, reply) // a session belongs to its broker
		next.ForgottenTopics = []kmsg.FetchRequestForgottenTopic{{Topic: "t", Partitions: []int32{0}}}
		s.a.exchange(next, &kmsg.FetchResponse{SessionID: 7})
	})
}

func TestOnlyAnotherBrokerMayLag(t *testing.T) {
	outOfRange := holding(-1)
	outOfRange.ErrorCode = kerr.OffsetOutOfRange.Code
	for _, reply := range []fetched{holding(1), outOfRange} {
		bothWays(t, 3, func(s *script, broken bool) {
			s.a.write(-1, 0, "a")
			s.a.write(-1, 1, "bc")
			next := either(broken, s.b, s.a)
			next.read(0, holding(either[int64](broken, 1, 3), batchAt(0, "a")))
			next.read(2, reply)
			next.read(1, holding(3, batchAt(1, "bc")))
		})
	}
}

func TestNewLeaderMustKeepAcknowledgedRecords(t *testing.T) {
	bothWays(t, 3, func(s *script, broken bool) {
		s.a.write(-1, 0, "a")
		s.a.write(-1, 1, "b")
		s.b.read(0, holding(1, batchAt(0, "a")))
		s.b.exchange(listOffsetsRequest("t", 0, latest), offsetIs(either[int64](broken, 2, 1)))
		if !broken {
			s.b.read(1, holding(2, batchAt(1, "b")))
		}
	})
}

func TestFollowerMayLagOnlyDuringADeletion(t *testing.T) {
	bothWays(t, 3, func(s *script, broken bool) {
		s.a.write(-1, 0, "ab")
		s.a.read(0, holding(2, batchAt(0, "ab")))
		reply := s.a.send(deleteRecordsRequest("t", 1))
		acknowledge := func() {
			reply(&kmsg.DeleteRecordsResponse{Topics: []kmsg.DeleteRecordsResponseTopic{
				{Topic: "t", Partitions: []kmsg.DeleteRecordsResponseTopicPartition{{LowWatermark: 1}}},
			}})
		}
		s.a.exchange(listOffsetsRequest("t", 0, earliest), offsetIs(1))
		if broken {
			acknowledge()
		}
		s.b.read(0, holding(2, batchAt(0, "ab")))
		if !broken {
			acknowledge()
		}
	})
}

func TestLeadersAcknowledgementWaitsForTheHighWatermark(t *testing.T) {
	bothWays(t, 3, func(s *script, broken bool) {
		s.a.write(1, 0, "a")
		s.a.read(0, holding(0))
		s.a.exchange(listOffsetsRequest("t", 0, latest), offsetIs(1))
		s.a.read(0, either(broken, holding(1, batchAt(0, "a")), holding(0)))
	})
	alone := newScript(t, 1)
	alone.a.write(1, 0, "a")
	alone.a.read(0, holding(0))
	alone.end().requireFail(t, "")
}

func TestOnlyANewLeaderMayLoseWhatTheLeaderAcknowledged(t *testing.T) {
	o := failsIfBroken(t, 3, func(s *script, broken bool) {
		s.a.write(1, 0, "a")
		next := either(broken, s.b, s.a)
		next.write(1, 0, "b")
		next.read(0, holding(1, batchAt(0, "b")))
	})
	o.requireUndecided(t, "records: 2 acknowledged, 1 read back, 0 removed")
}

func TestNewLeadersAcknowledgementCountsAgain(t *testing.T) {
	bothWays(t, 3, func(s *script, broken bool) {
		s.a.write(-1, 0, "a")
		s.b.write(-1, 1, "b")
		s.b.read(0, holding(2, batchAt(0, "a"), batchAt(1, "b")))
		s.b.write(1, 2, "c")
		s.b.exchange(listOffsetsRequest("t", 0, latest), offsetIs(3))
		s.b.read(2, either(broken, holding(3, batchAt(2, "c")), holding(2)))
		s.b.exchange(listOffsetsRequest("t", 0, latest), offsetIs(either[int64](broken, 3, 2)))
	})
}

func TestNewTopicConfirmsNoWriteOfTheOldOne(t *testing.T) {
	s := newScript(t, 3)
	s.a.write(-1, 0, "a")
	s.a.read(0, holding(1, batchAt(0, "a")))
	s.a.delete()
	s.a.create()
	s.a.write(1, 1, "b") // the broker still has the old topic
	s.a.write(-1, 0, "cd")
	s.a.read(0, holding(2, batchAt(0, "cd")))
	s.end().requirePass(t, "holes")
}

// passesUnlessChanged plays a script in which the broker may return an unknown record in place of a write without a reply.
// Another writer could have sent that, so it only prevents a pass.
func passesUnlessChanged(t *testing.T, play func(s *script, broken bool)) outcome {
	correct, broken := newScript(t, 1), newScript(t, 1)
	play(correct, false)
	play(broken, true)
	broken.end().requireUndecided(t, "a write without a reply is missing")
	o := correct.end()
	o.requirePass(t, "holes")
	return o
}

func TestWritesWithoutAcknowledgementMayBeLostButNotInvented(t *testing.T) {
	o := passesUnlessChanged(t, func(s *script, broken bool) {
		for i, letter := range []string{"a", "b", "c", "d", "e", "f"} {
			s.a.write(0, int64(i), letter)
		}
		s.a.read(0, holding(2, batchAt(0, "a"), batchAt(1, either(broken, "b", "x"))))
	})
	require.True(t, o.omits("acks=0: 4 were not found"), o)
}

func TestEqualWritesWithoutAcknowledgementAreFound(t *testing.T) {
	simultaneous := func(b *kmsg.RecordBatch) {
		b.FirstTimestamp, b.Records = testTime, nil
		for i := range b.NumRecords {
			r := kmsg.Record{OffsetDelta: i}
			r.Length = int32(len(r.AppendTo(nil)) - 1)
			b.Records = r.AppendTo(b.Records)
		}
	}
	for _, keepsBatches := range []bool{true, false} {
		bothWays(t, 1, func(s *script, broken bool) {
			var stored [][]byte
			var end int64
			for i := range 200 {
				letters := strings.Repeat("a", 1+i%7)
				s.a.write(0, 0, letters, simultaneous)
				stored, end = append(stored, batchAt(end, letters, simultaneous)), end+int64(len(letters))
			}
			if keepsBatches { // a second connection's write overtakes an equal one
				s.a.write(0, 0, "a", simultaneous)
				s.b.write(0, 0, "a", simultaneous)
				s.b.write(0, 0, "aa", simultaneous)
				s.b.write(0, end+3, "b")
				stored = append(stored, batchAt(end, "a", simultaneous), batchAt(end+1, "aa", simultaneous), batchAt(end+3, "b"), batchAt(end+4, "a", simultaneous))
				end += 5
			} else { // and a reply ends within a write
				s.a.read(0, holding(end, batchAt(0, "aaaa", simultaneous)))
				stored = [][]byte{batchAt(0, strings.Repeat("a", int(end)), simultaneous)}
			}
			s.a.read(0, holding(end, stored...))
			s.a.exchange(listOffsetsRequest("t", 0, latest), offsetIs(either(broken, end, end-1)))
		})
	}
}

func TestWriteWithoutAcknowledgementMayBeReadOutOfOrder(t *testing.T) {
	passesUnlessChanged(t, func(s *script, broken bool) {
		s.a.write(-1, 0, "a")
		s.a.read(0, holding(1, batchAt(0, "a")))
		s.a.write(0, 1, "b")
		s.a.write(0, 2, "c")
		s.a.read(2, holding(3, batchAt(2, either(broken, "c", "x"))))
	})
}

func TestRetryIsStoredOnce(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		req := produceRequest("t", 0, -1, batchAt(0, "ab", numbered(0, 0)))
		s.a.exchange(req, nil)
		s.a.exchange(req, produced(0, 0, testTime+1))
		s.a.exchange(req, produced(0, either[int64](broken, 0, 2), testTime+1))
		s.a.read(0, holding(either[int64](broken, 2, 4), batchAt(0, "ab")))
	})
}

func TestBrokerMayReplaceTimestampsOnlyIfItSaysSo(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		s.a.exchange(produceRequest("t", 0, -1, batchAt(5, "ab")), produced(0, 0, either[int64](broken, testTime, -1)))
		s.a.read(0, holding(2, batchAt(0, "ab", withAttributes(either[int16](broken, appendTimeBit, 0)))))
	})
}

func TestEarlierRecordsMayEqualNewOnes(t *testing.T) {
	same := func(b *kmsg.RecordBatch) { b.FirstTimestamp = testTime }
	bothWays(t, 1, func(s *script, broken bool) {
		s.a.write(-1, 2, "a", same)
		s.a.read(0, holding(3, batchAt(0, "a", same), batchAt(1, "a", same), batchAt(2, "a", same)))
		s.a.read(1, holding(3, batchAt(1, either(broken, "a", "b"), same)))
	})
}

// A loss is the broker's, unless the wire shows another cause for it.
func TestOnlyEvidenceExcusesALoss(t *testing.T) {
	failsIfBroken(t, 1, func(s *script, broken bool) {
		s.a.write(-1, 0, "ab")
		if broken { // another writer removes nothing
			s.a.read(2, holding(3, batchAt(2, "x")))
		} else {
			s.a.exchange(&kmsg.ElectLeadersRequest{ElectionType: 1}, &kmsg.ElectLeadersResponse{
				Topics: []kmsg.ElectLeadersResponseTopic{{Topic: "t", Partitions: make([]kmsg.ElectLeadersResponseTopicPartition, 1)}},
			})
		}
		s.a.startsAt(1, "b")
	}).requireUndecided(t, "unclean election")
}

func TestRecordOfAnotherPartitionIsNoEvidenceOfABypass(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		s.a.exchange(produceRequest("t", 1, -1, batchAt(1, "x")), produced(1, 1, -1))
		s.a.exchange(fetchRequest("t", 0, 1), fetchResponse(holding(0), holding(2, batchAt(1, "x"))))
		s.a.write(-1, 0, "a")
		s.a.read(0, holding(2, batchAt(0, "a"), batchAt(1, either(broken, "y", "x"))))
	}).requireOtherWriters(t)
}

func TestTransactionsCommitCountsUnlessItAborts(t *testing.T) {
	for _, commits := range []bool{true, false} {
		bothWays(t, 1, func(s *script, broken bool) {
			s.a.create()
			s.a.commit(1)
			s.a.exchange(
				&kmsg.TxnOffsetCommitRequest{Group: "g", Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 2}}}}},
				&kmsg.TxnOffsetCommitResponse{Topics: []kmsg.TxnOffsetCommitResponseTopic{{Topic: "t", Partitions: make([]kmsg.TxnOffsetCommitResponseTopicPartition, 1)}}})
			s.a.exchange(&kmsg.EndTxnRequest{Commit: commits}, &kmsg.EndTxnResponse{})
			s.a.readCommit(false, 1)
			s.a.readCommit(true, either[int64](broken == commits, 2, 1))
		})
	}
}

func TestDeletionsOfCommits(t *testing.T) {
	for req, resp := range map[kmsg.Request]kmsg.Response{
		&kmsg.DeleteGroupsRequest{Groups: []string{"g"}}: &kmsg.DeleteGroupsResponse{Groups: []kmsg.DeleteGroupsResponseGroup{{Group: "g"}}},
		&kmsg.OffsetDeleteRequest{Group: "g", Topics: []kmsg.OffsetDeleteRequestTopic{{Topic: "t", Partitions: make([]kmsg.OffsetDeleteRequestTopicPartition, 1)}}}: &kmsg.OffsetDeleteResponse{
			Topics: []kmsg.OffsetDeleteResponseTopic{{Topic: "t", Partitions: make([]kmsg.OffsetDeleteResponseTopicPartition, 1)}},
		},
	} {
		bothWays(t, 1, func(s *script, broken bool) {
			s.a.commit(1)
			s.recorder.readCommit(false, 1)
			s.a.exchange(req, resp)
			s.a.readCommit(false, either[int64](broken, -1, 1))
		})
	}
}

func TestOnlyAMemberOfTheDeletedTopicMayKeepBeingRefused(t *testing.T) {
	joined, assigned := &kmsg.JoinGroupResponse{MemberID: "m"}, &kmsg.ConsumerGroupHeartbeatResponse{}
	for _, c := range []struct {
		join  kmsg.Request
		reply kmsg.Response
		want  verdict.Verdict
	}{
		{&kmsg.JoinGroupRequest{Group: "other"}, joined, verdict.Pass},
		{&kmsg.JoinGroupRequest{Group: "g", MemberID: "m"}, joined, verdict.Pass},
		{&kmsg.JoinGroupRequest{Group: "g"}, joined, verdict.Undecided},
		{&kmsg.ConsumerGroupHeartbeatRequest{Group: "g", MemberID: "m", MemberEpoch: 3}, assigned, verdict.Pass},
		{&kmsg.ConsumerGroupHeartbeatRequest{Group: "g", MemberID: "m"}, assigned, verdict.Undecided},
	} {
		s := newScript(t, 1)
		s.a.delete()
		s.a.create()
		s.a.write(-1, 0, "a")
		s.a2.exchange(c.join, c.reply)
		req := commitRequest("t", 0, 1)
		req.Generation, req.MemberID = 1, "m"
		for range repeatedFailures {
			s.a.exchange(req, &kmsg.OffsetCommitResponse{Topics: []kmsg.OffsetCommitResponseTopic{
				{Topic: "t", Partitions: []kmsg.OffsetCommitResponseTopicPartition{{ErrorCode: kerr.UnknownTopicOrPartition.Code}}},
			}})
		}
		s.a.read(0, holding(1, batchAt(0, "a")))
		require.Equal(t, c.want, s.end().Total.Verdict, "%+v", c.join)
	}
}

func TestNegativeCommitIsNone(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		s.a.commit(either[int64](broken, -2, 2))
		s.a.readCommit(false, -2)
	})
}

func TestListOfAllCommitsImpliesTheAbsentOnes(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		s.a.commit(1)
		listed := []kmsg.OffsetFetchResponseGroupTopic{{Topic: "t", Partitions: []kmsg.OffsetFetchResponseGroupTopicPartition{{Offset: 1}}}}
		s.a.exchange(&kmsg.OffsetFetchRequest{Version: 8, Groups: []kmsg.OffsetFetchRequestGroup{{Group: "g"}}},
			&kmsg.OffsetFetchResponse{Groups: []kmsg.OffsetFetchResponseGroup{{Group: "g", Topics: either(broken, listed, nil)}}})
	})
}

func TestOnlyAnEarlierTopicMayHaveEarlierCommits(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		if broken {
			s.a.create()
		}
		s.a.readCommit(false, 0)
		s.a.write(-1, 0, "a")
		s.a.read(0, holding(1, batchAt(0, "a")))
	})
}

func TestTopicIDNamesItsTopic(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		id := topicID{1}
		s.a.exchange(createRequest("t", 1), &kmsg.CreateTopicsResponse{Topics: []kmsg.CreateTopicsResponseTopic{{Topic: "t", TopicID: id}}})
		s.a.write(-1, 0, "a")
		req, resp := fetchRequest("", 0), fetchResponse(holding(1, batchAt(0, either(broken, "a", "b"))))
		req.Topics[0].TopicID, resp.Topics[0].Topic, resp.Topics[0].TopicID = id, "", id
		s.a.exchange(req, resp)
	})
}

func TestDeletionOfAnAbsentTopicIsLeftOutOnlyAtFirst(t *testing.T) {
	s := newScript(t, 1)
	notFound := &kmsg.DeleteTopicsResponse{Topics: []kmsg.DeleteTopicsResponseTopic{{Topic: new("t"), ErrorCode: kerr.UnknownTopicOrPartition.Code}}}
	s.a.exchange(deleteRequest("t"), notFound)
	s.a.create()
	s.a.exchange(deleteRequest("t"), notFound)
	require.Equal(t, 2, s.end().Operations)
}

func TestLongReplyIsSplit(t *testing.T) {
	s, letters := newScript(t, 1), strings.Repeat("a", recordsPerLine+1)
	s.a.write(-1, 0, letters)
	s.a.read(0, holding(int64(len(letters)), batchAt(0, letters)))
	o := s.end()
	require.Equal(t, verdict.Pass, o.Total.Verdict)
	require.Equal(t, [2]int{3, len(letters)}, [2]int{o.Operations, o.Evidence.Messages})
}

func TestCheckerKnowsEveryError(t *testing.T) {
	s := newScript(t, 1)
	for code := int16(-1); code < 200; code++ {
		reply := offsetIs(0)
		reply.Topics[0].Partitions[0].ErrorCode = code
		s.a.exchange(listOffsetsRequest("t", 0, earliest), reply)
	}
	require.Equal(t, 201, s.end().History.Len())
}
