package kafkarecord

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/linearizability/foreign/contract"
)

func datedAt(millis int64) func(*kmsg.RecordBatch) {
	return func(b *kmsg.RecordBatch) { b.FirstTimestamp = millis }
}

// startsAt shows the start of the log, and reads the letters that follow it.
func (b scriptedBroker) startsAt(start int64, letters string) {
	b.exchange(listOffsetsRequest("t", 0, earliest), offsetIs(start))
	if letters != "" {
		reply := holding(start+int64(len(letters)), batchAt(start, letters))
		reply.LogStartOffset = start
		b.read(start, reply)
	}
}

func (b scriptedBroker) alterTopic(name, value string, code int16) {
	b.exchange(
		&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t", Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
		}}},
		&kmsg.IncrementalAlterConfigsResponse{Resources: []kmsg.IncrementalAlterConfigsResponseResource{
			{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t", ErrorCode: code},
		}})
}

// wait moves the recorder's clock.
func (s *script) wait(d time.Duration) { s.began = s.began.Add(-d) }

// describe gives the recorder the reply to a DescribeConfigs.
func (s *script) describe(name, value string) {
	now := s.lock()
	defer s.mu.Unlock()
	told := s.topics["t"].settings
	told.set(name, &value)
	s.learnSettings(s.topics["t"], told, now)
}

func TestOnlyOldRecordsMayExpire(t *testing.T) {
	for _, old := range []int64{0, 1, time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli()} {
		o := bothWays(t, 1, func(s *script, broken bool) {
			s.a.create()
			s.a.write(-1, 0, "a", datedAt(either(broken, old, time.Now().UnixMilli())))
			s.a.write(-1, 1, "b")
			s.a.startsAt(1, "b")
		})
		require.Equal(t, contract.Tally{Acknowledged: 2, ReadBack: 1, Removed: 1}, o.Account.Records)
	}
}

func TestOldRecordExcusesNoOther(t *testing.T) {
	t.Run("after it", func(t *testing.T) {
		bothWays(t, 1, func(s *script, broken bool) {
			s.a.write(-1, 0, "a", datedAt(0))
			s.a.write(-1, 1, "b")
			s.a.startsAt(either[int64](broken, 1, 2), either(broken, "b", ""))
		})
	})
	t.Run("before it", func(t *testing.T) {
		bothWays(t, 1, func(s *script, broken bool) {
			s.a.write(-1, 0, "a")
			s.a.write(-1, 1, "b", datedAt(0))
			s.a.read(0, holding(2, batchAt(0, "a")))
			if !broken {
				s.a.exchange(deleteRecordsRequest("t", 1), cutTo(1))
			}
			s.a.startsAt(2, "")
		})
	})
	t.Run("in its batch", func(t *testing.T) {
		fresh := time.Now().UnixMilli()
		mixed := func(b *kmsg.RecordBatch) {
			b.FirstTimestamp, b.Records = 0, nil
			for i, timestamp := range []int64{0, fresh} {
				r := kmsg.Record{OffsetDelta: int32(i), TimestampDelta64: timestamp}
				r.Length = int32(len(r.AppendTo(nil)) - 1)
				b.Records = r.AppendTo(b.Records)
			}
		}
		bothWays(t, 1, func(s *script, broken bool) {
			s.a.write(-1, 0, "ab", mixed)
			s.a.read(0, holding(2, batchAt(0, "ab", mixed)))
			s.a.startsAt(either[int64](broken, 1, 2), "")
		})
	})
}

func TestRecordsExpireAtTheirAge(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		s.a.create(setting("retention.ms", "60000"))
		s.a.write(-1, 0, "a")
		s.wait(either(broken, 61*time.Second, 30*time.Second))
		s.a.startsAt(1, "")
	})
}

func TestSizeLimitRemovesOnlyWhatLaterRecordsDisplace(t *testing.T) {
	size := len(batchAt(0, "a"))
	bothWays(t, 1, func(s *script, broken bool) {
		s.a.create(setting("retention.bytes", strconv.Itoa(either(broken, 2*size, 2*size+1))))
		for i, letter := range []string{"a", "b", "c"} {
			s.a.write(-1, int64(i), letter)
		}
		s.a.startsAt(1, "bc")
	})
}

func TestLimitsNeedThePolicyDelete(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		s.a.create(setting("retention.bytes", "0"), setting("cleanup.policy", either(broken, "compact,delete", "compact")))
		s.a.write(-1, 0, "a")
		s.a.startsAt(1, "")
	})
}

func TestLimitsExcuseNothingInAnotherTopic(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		req := createRequest(either(broken, "t", "other"), 1)
		req.Topics[0].Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "retention.bytes", Value: new("0")}}
		s.a.exchange(req, &kmsg.CreateTopicsResponse{Topics: []kmsg.CreateTopicsResponseTopic{{Topic: req.Topics[0].Topic}}})
		s.a.write(-1, 0, "a")
		s.a.startsAt(1, "")
	})
}

func TestLimitsExcuseNothingInTheNextLife(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		s.a.create(setting("retention.bytes", "0"))
		s.a.delete()
		s.wait(time.Minute) // no broker has the old topic
		s.a.create(setting("retention.bytes", either(broken, "0", "-1")))
		s.a.write(-1, 0, "a")
		s.a.startsAt(1, "")
	})
}

func TestLimitAppliesOnlyWhileItIsSet(t *testing.T) {
	t.Run("not before", func(t *testing.T) {
		bothWays(t, 1, func(s *script, broken bool) {
			s.a.create()
			s.a.write(-1, 0, "a")
			if broken {
				s.a.startsAt(1, "")
			}
			s.a.alterTopic("retention.bytes", "0", 0)
			s.a.startsAt(1, "")
		})
	})
	t.Run("not if refused", func(t *testing.T) {
		bothWays(t, 1, func(s *script, broken bool) {
			s.a.create()
			s.a.write(-1, 0, "a")
			s.a.alterTopic("retention.bytes", "0", either(broken, kerr.RequestTimedOut.Code, kerr.InvalidConfig.Code))
			s.a.startsAt(1, "")
		})
	})
	t.Run("not long after", func(t *testing.T) {
		bothWays(t, 1, func(s *script, broken bool) {
			s.a.create(setting("retention.bytes", "0"))
			s.a.alterTopic("retention.bytes", "-1", 0)
			s.wait(either(broken, 0, 2*time.Second))
			s.describe("retention.bytes", "-1")
			s.a.startsAt(0, "")
			s.a.write(-1, 0, "a")
			s.a.startsAt(1, "")
		})
	})
}

func TestLimitThatOnlyTheBrokerTellsCountsFromTheLastLook(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		s.a.create(setting("retention.bytes", "-1"))
		s.wait(time.Minute)
		s.a.write(-1, 0, "a")
		s.a.startsAt(1, "")
		if broken {
			s.describe("retention.bytes", "-1")
		}
		s.describe("retention.bytes", "0")
	})
}

func TestOnlyEarlierRecordsMayHaveAnyAge(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		s.a.startsAt(0, "")
		s.a.write(-1, 5, "a")
		s.a.startsAt(either[int64](broken, 5, 6), either(broken, "a", ""))
	})
}

func TestCommitMayExpireOnlyAfterItsRetentionTime(t *testing.T) {
	commit := func(s *script, millis int64) {
		req := commitRequest("t", 0, 1)
		req.Version, req.RetentionTimeMillis = 2, millis
		s.a.exchange(req, committed())
	}
	o := bothWays(t, 1, func(s *script, broken bool) {
		commit(s, 60_000)
		s.wait(either(broken, 61*time.Second, 30*time.Second))
		s.a.readCommit(false, -1)
	})
	require.Equal(t, contract.Tally{Acknowledged: 1, Removed: 1}, o.Account.Commits)
	bothWays(t, 1, func(s *script, broken bool) {
		commit(s, 1)
		s.wait(time.Second)
		commit(s, either[int64](broken, 1, -1))
		s.wait(time.Second)
		s.a.readCommit(false, -1)
	})
}

func TestReplyWithAnOversizedStringIsNotEncoded(t *testing.T) {
	reply := &kmsg.MetadataResponse{Version: 9, ClusterID: new(strings.Repeat("c", 1<<15))}
	_, err := encodeReply(make([]byte, 9), reply)
	require.ErrorContains(t, err, "a string in a reply to Metadata is longer than the protocol allows")
}
