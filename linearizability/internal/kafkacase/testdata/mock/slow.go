package main

import (
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxStreak bounds the consecutive disturbed fetches of a connection, so that each record comes in the end.
const maxStreak = 6

var connections atomic.Uint64

// slowness disturbs the replies of one connection in the ways that the protocol allows.
type slowness struct {
	*rand.Rand
	streak int
}

func newSlowness() *slowness {
	return &slowness{Rand: rand.New(rand.NewPCG(*seed, connections.Add(1)))}
}

// disturb changes the response to a request that has taken effect.
func (s *slowness) disturb(resp kmsg.Response) {
	if s.IntN(8) == 0 {
		time.Sleep(time.Duration(s.IntN(5000)) * time.Microsecond)
	}
	switch resp := resp.(type) {
	case *kmsg.FetchResponse:
		s.shorten(&resp.Topics[0].Partitions[0])
		s.fail(200, &resp.Topics[0].Partitions[0].ErrorCode)
	case *kmsg.ListOffsetsResponse:
		s.fail(100, &resp.Topics[0].Partitions[0].ErrorCode)
	case *kmsg.ProduceResponse:
		s.fail(100, &resp.Topics[0].Partitions[0].ErrorCode)
	case *kmsg.OffsetCommitResponse:
		s.fail(30, &resp.Topics[0].Partitions[0].ErrorCode)
	case *kmsg.CreateTopicsResponse:
		s.fail(30, &resp.Topics[0].ErrorCode)
	case *kmsg.DeleteRecordsResponse:
		for _, t := range resp.Topics {
			s.fail(20, &t.Partitions[0].ErrorCode)
		}
	}
}

// fail replaces one in n error codes with a retriable one, in the mode retriable.
func (s *slowness) fail(n int, code *int16) {
	retriable := []*kerr.Error{kerr.RequestTimedOut, kerr.RequestTimedOut, kerr.KafkaStorageError, kerr.NotLeaderForPartition}
	if is("retriable") && s.IntN(n) == 0 {
		*code = retriable[s.IntN(len(retriable))].Code
	}
}

func (s *slowness) shorten(p *kmsg.FetchResponseTopicPartition) {
	s.streak++
	if s.streak > maxStreak {
		s.streak = 0
		return
	}
	switch s.IntN(5) {
	case 0: // the server has not read the partition in time
		*p = kmsg.FetchResponseTopicPartition{Partition: p.Partition, HighWatermark: -1, LastStableOffset: -1, LogStartOffset: -1}
	case 1:
		p.RecordBatches = nil
	case 2: // the last batch may be incomplete
		p.RecordBatches = p.RecordBatches[:s.IntN(len(p.RecordBatches)+1)]
	}
}
