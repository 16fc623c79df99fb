package kafkarecord

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// In these tests a service that is not recorded stores batches directly.

func (o outcome) requireOtherWriters(t *testing.T) {
	t.Helper()
	require.Contains(t, fmt.Sprint(o.NotJudged), "other writers in t", "%s", o)
}

// beginnings are the ways in which a recording meets its topic.
var beginnings = map[string]func(*script, *scriptedKafka){
	"empty":   func(_ *script, k *scriptedKafka) { k.exists = true },
	"created": func(s *script, k *scriptedKafka) { k.serve(s.a, createRequest("t", 1)) },
	"filled": func(_ *script, k *scriptedKafka) {
		k.exists = true
		k.store(batchAt(20, "old"))
	},
	"created again": func(s *script, k *scriptedKafka) {
		k.serve(s.a, createRequest("t", 1))
		k.store(batchAt(20, "old"))
		k.show(s.recorder)
		k.serve(s.a, deleteRequest("t"))
		s.wait(settling)
		k.serve(s.a, createRequest("t", 1))
	},
}

func eachBeginning(t *testing.T, test func(t *testing.T, begin func(*script) *scriptedKafka)) {
	for name, begin := range beginnings {
		t.Run(name, func(t *testing.T) {
			test(t, func(s *script) *scriptedKafka {
				k := new(newScriptedKafka())
				begin(s, k)
				k.show(s.a)
				return k
			})
		})
	}
}

func TestReaderOfAnotherService(t *testing.T) {
	harms := map[string]func(*scriptedKafka){
		"changed": func(k *scriptedKafka) { k.batches[len(k.batches)-2] = batchAt(k.end-2, "y") },
		"skipped": func(k *scriptedKafka) { k.batches[len(k.batches)-2] = nil },
		"shrunk":  func(k *scriptedKafka) { k.batches, k.end = k.batches[:len(k.batches)-1], k.end-1 },
	}
	eachBeginning(t, func(t *testing.T, begin func(*script) *scriptedKafka) {
		for _, harm := range harms {
			bothWays(t, 1, func(s *script, broken bool) {
				k := begin(s)
				for range 3 { // its records are equal
					k.store(batchAt(0, "x"))
					k.show(s.a)
				}
				k.serve(s.a, commitRequest("t", 0, k.end))
				if broken {
					harm(k)
				}
				k.show(s.recorder)
			}).requireOtherWriters(t)
		}
	})
}

func TestOtherWritersExcuseNoHarmToARecordedWrite(t *testing.T) {
	own := batchAt(9, "a")
	harms := map[string]func(k *scriptedKafka, index int){
		"lost":     func(k *scriptedKafka, i int) { k.batches[i] = nil },
		"replaced": func(k *scriptedKafka, i int) { k.batches[i] = batchAt(k.end-2, "y") },
		"cut":      func(k *scriptedKafka, _ int) { k.start = k.end - 1 },
		"repeated": func(k *scriptedKafka, _ int) { k.store(own) },
	}
	eachBeginning(t, func(t *testing.T, begin func(*script) *scriptedKafka) {
		for _, harm := range harms {
			for _, cleansUp := range []bool{false, true} {
				bothWays(t, 1, func(s *script, broken bool) {
					k := begin(s)
					k.store(batchAt(0, "x"))
					k.show(s.a)
					k.serve(s.a, produceRequest("t", 0, -1, own))
					k.store(batchAt(1, "x"))
					if broken {
						harm(k, len(k.batches)-2)
					}
					k.show(s.recorder)
					if cleansUp {
						k.serve(s.a, deleteRequest("t"))
						k.show(s.recorder)
					}
				}).requireOtherWriters(t)
			}
		}
	})
}

func TestRecordsOfAnotherWriterDoNotSurviveADeletion(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		k := new(newScriptedKafka())
		k.serve(s.a, createRequest("t", 1))
		k.store(batchAt(0, "x"))
		k.show(s.a)
		k.serve(s.a, deleteRequest("t"))
		s.wait(settling)
		k.serve(s.a, createRequest("t", 1))
		k.store(batchAt(either[int64](broken, 5, 0), "x"))
		k.show(s.recorder)
	}).requireOtherWriters(t)
}

func TestShareGroupReadsAnotherWriter(t *testing.T) {
	bothWays(t, 1, func(s *script, broken bool) {
		id := topicID{1}
		s.a.exchange(createRequest("t", 1), &kmsg.CreateTopicsResponse{Topics: []kmsg.CreateTopicsResponseTopic{{Topic: "t", TopicID: id}}})
		s.a.readShare(id, batchAt(0, "x"))
		s.recorder.read(0, holding(1, batchAt(0, either(broken, "x", "y"))))
	}).requireOtherWriters(t)
}

func TestAnotherWriterMayHoldUpAReader(t *testing.T) {
	s, k := newScript(t, 1), new(newScriptedKafka())
	k.serve(s.a, createRequest("t", 1), produceRequest("t", 0, -1, batchAt(0, "a")))
	k.show(s.a)
	k.isOpen, k.openAt = true, k.store(batchAt(1, "x", ofTransaction(scriptedProducer)))
	k.serve(s.a, produceRequest("t", 0, -1, batchAt(2, "b")))
	s.wait(time.Hour)
	k.show(s.a)
	k.endTransaction(false)
	k.show(s.recorder)
	s.end().requirePass(t, "holes")
}

func TestAnotherWriterMayDisplaceARecord(t *testing.T) {
	for _, limit := range []kmsg.CreateTopicsResponseTopicConfig{setting("cleanup.policy", "compact"), setting("retention.bytes", "1000")} {
		s := newScript(t, 1)
		s.a.create(limit)
		s.a.write(-1, 0, "", keyed("k=a"))
		reply := holding(2, stored(1, "k=b"))
		reply.LogStartOffset = either[int64](limit.Name == "retention.bytes", 0, 1)
		s.a.read(reply.LogStartOffset, reply)
		s.end().requireUndecided(t, "another writer may have displaced it")
	}
}

func TestAnotherWriterDisplacesOnlyItsOwnKeys(t *testing.T) {
	play := func(elapsed time.Duration, end int64) outcome {
		s := newScript(t, 1)
		s.a.createCompacted("600000")
		s.a.write(-1, 0, "", keyed("k=a"))
		s.wait(elapsed)
		s.a.read(0, holding(end, stored(1, "j=b")))
		return s.end()
	}
	play(time.Minute, 2).requireFail(t, "lost append")
	play(time.Hour, 2).requireUndecided(t, "another writer may have displaced it")   // by a tombstone that has expired
	play(time.Minute, 3).requireUndecided(t, "another writer may have displaced it") // by the record that nobody has read
}

// The recorder itself must read the records of the other writer, before a deletion and at the end.
func TestRecorderReadsWhatNoClientHas(t *testing.T) {
	eachMode(t, []string{"correct"}, func(t *testing.T, mode string) {
		for _, removal := range [][]kmsg.Request{nil, {deleteRecordsRequest("t", 2)}, {deleteRequest("t")}} {
			o := recordMock(t, mode, func(t *testing.T, r *Recorder, mock *node) {
				c, direct := newRawClient(t, r), rawClient{t, newClient(t, mock.address).SeedBrokers()[0]}
				direct.send(createRequest("t", 1))
				c.send(listOffsetsRequest("t", 0, latest))
				direct.send(produceRequest("t", 0, -1, batchAt(0, "xyz")))
				c.send(listOffsetsRequest("t", 0, latest))
				c.send(removal...)
			})
			o.requirePass(t)
			o.requireOtherWriters(t)
		}
	})
}
