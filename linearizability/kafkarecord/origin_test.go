package kafkarecord

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/linearizability/verdict"
)

// In these tests the log has a record that no reply has acknowledged. It may be another writer's, or the broker's fault.

const ownProducer, otherProducer = 3, 4

// from gives a batch a producer, or none.
func from(producer int64, sequence int32) func(*kmsg.RecordBatch) {
	if producer == none {
		return func(*kmsg.RecordBatch) {}
	}
	return numbered(producer, sequence)
}

// dated gives a batch the timestamp that it would have at an offset.
func dated(offset int64) func(*kmsg.RecordBatch) {
	return func(b *kmsg.RecordBatch) { b.FirstTimestamp = testTime + offset }
}

// originCase has the producer of a recorded write, and that with which the broker returns another record.
type originCase struct {
	sender, stored int64
	want           verdict.Verdict
}

func (c originCase) require(t *testing.T, s *script) {
	t.Helper()
	o := s.end()
	require.Equal(t, c.want, o.Total.Verdict, "from %d, stored with %d: %s", c.sender, c.stored, o)
	switch c.want {
	case verdict.Pass:
		o.requireOtherWriters(t)
	case verdict.Undecided:
		o.requireUndecided(t, "the writer of a record")
	}
}

// writeElsewhere records a write to the topic u, and its read.
func (s *script) writeElsewhere(batch []byte) {
	acknowledged, read := produced(0, 0, -1), fetchResponse(holding(1, batch))
	acknowledged.Topics[0].Topic, read.Topics[0].Topic = "u", "u"
	s.a.exchange(produceRequest("u", 0, -1, batch), acknowledged)
	s.a.exchange(fetchRequest("u", 0), read)
}

func TestRecordWithARecordedProducerIsInvented(t *testing.T) {
	for _, c := range []originCase{{ownProducer, ownProducer, verdict.Fail}, {ownProducer, otherProducer, verdict.Pass}, {ownProducer, none, verdict.Pass}} {
		eachBeginning(t, func(t *testing.T, begin func(*script) *scriptedKafka) {
			s := newScript(t, 1)
			k := begin(s)
			s.writeElsewhere(batchAt(0, "a", from(c.sender, 0)))
			k.store(batchAt(1, "x", from(otherProducer, 0)))
			k.store(batchAt(2, "y", from(c.stored, 1)))
			k.show(s.recorder)
			c.require(t, s)
		})
	}
}

func TestCopyOfARecordedWrite(t *testing.T) {
	for _, c := range []originCase{
		{ownProducer, ownProducer, verdict.Fail}, {none, none, verdict.Fail},
		{ownProducer, otherProducer, verdict.Pass}, {ownProducer, none, verdict.Pass}, {none, otherProducer, verdict.Pass},
	} {
		original := batchAt(0, "a", from(c.sender, 0))
		s := newScript(t, 1)
		s.a.create()
		s.a.write(-1, 0, "a", from(c.sender, 0))
		s.a.read(0, holding(2, original, batchAt(1, "a", dated(0), from(c.stored, 0))))
		c.require(t, s)

		s = newScript(t, 1) // in a partition to which no recorded client writes
		s.a.create()
		s.a.write(-1, 0, "a", from(c.sender, 0))
		s.a.exchange(fetchRequest("t", 0, 0), fetchResponse(holding(1, original), holding(1, batchAt(0, "a", from(c.stored, 0)))))
		c.require(t, s)
	}
}

func TestProducerProvesNothingIfTheBrokerReplacesIt(t *testing.T) {
	for _, c := range []originCase{{ownProducer, none, verdict.Fail}, {none, otherProducer, verdict.Fail}} {
		s := newScript(t, 1)
		s.a.write(-1, 0, "a", from(c.sender, 0))
		s.a.read(0, holding(2, batchAt(0, "a", from(c.stored, 0)), batchAt(1, "a", dated(0), from(c.stored, 0))))
		c.require(t, s)
	}
}

func TestServiceMayForwardARecordedWrite(t *testing.T) {
	for _, c := range []originCase{{ownProducer, ownProducer, verdict.Fail}, {ownProducer, otherProducer, verdict.Pass}, {none, none, verdict.Undecided}} {
		for _, alsoWritten := range []bool{false, true} {
			s, k := newScript(t, 1), new(newScriptedKafka())
			k.serve(s.a, createRequest("t", 1))
			if alsoWritten {
				k.serve(s.a, produceRequest("t", 0, -1, batchAt(5, "b")))
			}
			s.writeElsewhere(batchAt(0, "a", from(c.sender, 0)))
			k.store(batchAt(0, "a", from(c.stored, 0)))
			k.show(s.recorder)
			c.require(t, s)
		}
	}
}

func TestClientMayForwardTheRecordsOfAnotherWriter(t *testing.T) {
	s, k := newScript(t, 1), new(newScriptedKafka())
	k.serve(s.a, createRequest("t", 1))
	k.store(batchAt(0, "a"))
	k.show(s.a)
	s.writeElsewhere(batchAt(0, "a"))
	k.store(batchAt(0, "a"))
	k.show(s.recorder)
	originCase{none, none, verdict.Pass}.require(t, s)
}

func TestEqualRecordWithTheBrokersTimestamp(t *testing.T) {
	stamped := withAttributes(appendTimeBit)
	for _, c := range []originCase{{ownProducer, ownProducer, verdict.Fail}, {ownProducer, otherProducer, verdict.Pass}, {none, none, verdict.Undecided}} {
		s := newScript(t, 1)
		s.a.exchange(produceRequest("t", 0, -1, batchAt(9, "a", from(c.sender, 0))), produced(0, 0, testTime))
		s.a.read(0, holding(2, batchAt(0, "a", stamped, from(c.sender, 0)), batchAt(1, "a", stamped, from(c.stored, 0))))
		c.require(t, s)
	}
}

func TestUnknownRecordBesideAWriteWithoutAReply(t *testing.T) {
	for _, c := range []originCase{
		{ownProducer, ownProducer, verdict.Fail}, {ownProducer, none, verdict.Pass}, {none, otherProducer, verdict.Pass}, {none, none, verdict.Undecided},
	} {
		s := newScript(t, 1)
		s.a.write(-1, 0, "a", from(c.sender, 0))
		s.a.exchange(produceRequest("t", 0, -1, batchAt(1, "b", from(c.sender, 1))), nil)
		s.recorder.read(0, holding(2, batchAt(0, "a", from(c.sender, 0)), batchAt(1, "x", from(c.stored, 1))))
		c.require(t, s)
	}
}

// The old topic has two records from before the recording, and the first read of the new one already finds some.
func TestAnotherWriterMayFillANewTopic(t *testing.T) {
	now := func(b *kmsg.RecordBatch) { b.FirstTimestamp = time.Now().UnixMilli() }
	fillings := map[string]func(*scriptedKafka){
		"shorter": func(k *scriptedKafka) { k.store(batchAt(0, "x")) },
		"newer": func(k *scriptedKafka) {
			for range 3 {
				k.store(batchAt(0, "x", now))
			}
		},
	}
	for name, fill := range fillings {
		t.Run(name, func(t *testing.T) {
			bothWays(t, 1, func(s *script, broken bool) {
				k := new(newScriptedKafka())
				k.exists = true
				old := batchAt(0, "ab")
				k.store(old)
				s.a.exchange(listOffsetsRequest("t", 0, latest), offsetIs(2))
				k.serve(s.a, deleteRequest("t"))
				s.wait(settling)
				k.serve(s.a, createRequest("t", 1))
				if broken {
					k.store(old)
				}
				fill(k)
				k.show(s.recorder)
			}).requireOtherWriters(t)
		})
	}
}

func TestAnotherWriterMayRepeatItsRecordsInANewTopic(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		k := new(newScriptedKafka())
		k.serve(s.a, createRequest("t", 1))
		k.store(batchAt(0, "x", from(otherProducer, 0)))
		k.show(s.a)
		k.serve(s.a, deleteRequest("t"))
		s.wait(settling)
		k.serve(s.a, createRequest("t", 1))
		k.store(batchAt(0, "x", from(either[int64](broken, otherProducer+1, otherProducer), 0)))
		k.show(s.recorder)
	}).requireOtherWriters(t)
}

func TestRecordsOfAnotherWriterMayExpire(t *testing.T) {
	for _, isRead := range []bool{false, true} {
		o := failsIfBroken(t, 1, func(s *script, broken bool) {
			k := new(newScriptedKafka())
			k.exists = true
			s.a.create(setting("retention.ms", "30000"))
			k.show(s.a)
			k.store(batchAt(0, "x"))
			if isRead {
				k.show(s.a)
			}
			s.wait(settling)
			k.serve(s.a, produceRequest("t", 0, -1, batchAt(1, "a")))
			k.start = either[int64](broken, 1, 2)
			k.show(s.recorder)
		})
		if isRead {
			o.requirePass(t)
		} else {
			o.requireUndecided(t, "some offsets were gone before any read")
		}
	}
}

func TestGapFailsUnlessItHasExpired(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		offset := either[int64](broken, 1, 2)
		s.a.write(-1, 0, "a")
		s.a.write(-1, offset, "b")
		s.recorder.read(0, holding(offset+1, batchAt(0, "a"), batchAt(offset, "b")))
	})
}

func TestRecordOfAnotherWriterMayBeCompactedUnread(t *testing.T) {
	s := newScript(t, 1)
	s.a.create(setting("cleanup.policy", "compact"))
	s.a.read(0, holding(0))
	s.a.write(-1, 1, "", keyed("k=a"))
	s.recorder.read(0, holding(2, stored(1, "k=a")))
	s.end().requireUndecided(t, "some offsets were gone before any read")
}

func TestTransactionFromBeforeTheRecordingMayHoldUpAReader(t *testing.T) {
	s, k := newScript(t, 1), new(newScriptedKafka())
	k.exists = true
	k.isOpen, k.openAt = true, k.store(batchAt(1, "x", ofTransaction(scriptedProducer)))
	k.serve(s.a, produceRequest("t", 0, -1, batchAt(2, "b")))
	s.wait(time.Hour)
	k.show(s.a)
	k.endTransaction(false)
	k.show(s.recorder)
	s.end().requirePass(t, "holes")
}
