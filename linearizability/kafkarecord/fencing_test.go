package kafkarecord

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// beginTransaction writes a record and the offset 2 in a transaction, after a plain commit of 1.
func beginTransaction(s *script) *scriptedKafka {
	k := new(newScriptedKafka())
	k.serve(s.a, createRequest("t", 1), commitRequest("t", 0, 1), initRequest(), joinRequest(), numberedRequest("k", 0, true), txnCommitRequest(2))
	return k
}

func TestCommitMayRaceWithANewProducer(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		k := beginTransaction(s)
		k.apply(endRequest(true))
		if broken {
			k.serve(s.a2, initRequest())
		}
		reply := s.a.send(endRequest(true))
		k.serve(s.a2, initRequest())
		reply(&kmsg.EndTxnResponse{})
		k.show(s.recorder)
	}, "holes")
}

func TestTransactionMustTimeOut(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		k := beginTransaction(s)
		k.serve(s.a, produceRequest("t", 0, -1, batchAt(1, "b")))
		s.wait(scriptedTimeout + either(broken, 35*time.Second, 45*time.Second))
		k.show(s.a)
		k.fence()
		s.wait(settling)
		k.show(s.recorder)
	}, "holes")
}

// Without a reply to its EndTxn, a transaction may commit or abort, but not half of it.
func TestRecordsAndOffsetsCommitTogether(t *testing.T) {
	for _, commits := range []bool{true, false} {
		bothWays(t, 1, func(s *script, broken bool) {
			k := beginTransaction(s)
			s.a.exchange(endRequest(true), nil)
			k.endTransaction(commits)
			k.commit = either[int64](commits != broken, 1, 2)
			k.show(s.recorder)
		}, "holes")
	}
}

func TestStableReadWaitsForTheTransaction(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		k := beginTransaction(s)
		s.a2.readCommit(broken, 1)
		k.serve(s.a, endRequest(true))
		k.show(s.recorder)
	}, "holes")
}

func TestOffsetsOfATransactionLeaveNoHole(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		s.a.write(-1, 0, "a")
		s.a.exchange(txnCommitRequest(1), writeReply(txnCommitRequest(1), 0, 0))
		s.a.exchange(endRequest(true), &kmsg.EndTxnResponse{})
		s.a.readCommit(true, 1)
		s.a.read(0, holding(either[int64](broken, 1, 2), batchAt(0, "a")))
	})
}
