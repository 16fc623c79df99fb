package kafkarecord

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// scriptedKafka computes the replies of a script. It is a correct broker with the partition t-0, the group g and the
// transactional producer 7. Unlike the mock it is a value, so a test can apply a request late, twice or to a copy.
type scriptedKafka struct {
	exists     bool
	batches    [][]byte
	start, end int64
	// expires is set while the topic's retention is short.
	expires bool
	// commit is the group's offset, and pending that of the open transaction. Either may be none.
	commit, pending int64
	epoch           int16
	// openAt is the first offset of the open transaction, or none. isOpen is also set for one without a record.
	openAt int64
	isOpen bool
	// committed is the outcome of the last transaction.
	committed bool
	aborted   []kmsg.FetchResponseTopicPartitionAbortedTransaction
}

const (
	scriptedProducer = 7
	scriptedTimeout  = 10 * time.Minute
	// settling exceeds each delay that Kafka may have, and no trial settles often enough to reach scriptedTimeout.
	settling = time.Minute
)

func newScriptedKafka() scriptedKafka {
	return scriptedKafka{commit: none, pending: none, openAt: none}
}

func (k scriptedKafka) clone() *scriptedKafka {
	k.batches, k.aborted = slices.Clone(k.batches), slices.Clone(k.aborted)
	return &k
}

// store appends a batch, and returns its offset.
func (k *scriptedKafka) store(batch []byte) int64 {
	first, batch := k.end, slices.Clone(batch)
	binary.BigEndian.PutUint64(batch, uint64(first))
	k.batches, k.end = append(k.batches, batch), offsetAfter(batch)
	return first
}

// produce recognizes a retry by its bytes.
func (k *scriptedKafka) produce(raw []byte) (offset int64, code int16) {
	var batch kmsg.RecordBatch
	_ = batch.ReadFrom(raw) // the test has built it
	transactional := batch.Attributes&transactionalBit != 0
	earlier := slices.IndexFunc(k.batches, func(b []byte) bool { return slices.Equal(b[afterLength:], raw[afterLength:]) })
	switch {
	case !k.exists:
		return none, kerr.UnknownTopicOrPartition.Code
	case earlier >= 0:
		return int64(binary.BigEndian.Uint64(k.batches[earlier])), 0
	case transactional && (batch.ProducerEpoch != k.epoch || !k.isOpen):
		return none, kerr.InvalidProducerEpoch.Code
	case transactional && k.openAt == none:
		k.openAt = k.end
	}
	return k.store(raw), 0
}

// endTransaction writes the markers of the open transaction, if there is one.
func (k *scriptedKafka) endTransaction(commits bool) {
	if !k.isOpen {
		return
	}
	k.store(marker(0, scriptedProducer, commits))
	if commits && k.pending != none {
		k.commit = k.pending
	}
	if !commits && k.openAt != none {
		k.aborted = append(k.aborted, kmsg.FetchResponseTopicPartitionAbortedTransaction{ProducerID: scriptedProducer, FirstOffset: k.openAt})
	}
	k.isOpen, k.openAt, k.pending, k.committed = false, none, none, commits
}

// fence is what a new producer and a timeout do.
func (k *scriptedKafka) fence() {
	k.endTransaction(false)
	k.epoch++
}

func (k *scriptedKafka) endTxn(req *kmsg.EndTxnRequest) int16 {
	switch {
	case req.ProducerEpoch != k.epoch:
		return kerr.ProducerFenced.Code
	case !k.isOpen && k.committed != req.Commit:
		return kerr.InvalidTxnState.Code
	}
	k.endTransaction(req.Commit)
	return 0
}

// apply executes a write. It returns the value in its reply, if that has one, and its error.
func (k *scriptedKafka) apply(req kmsg.Request) (value int64, code int16) {
	switch req := req.(type) {
	case *kmsg.ProduceRequest:
		return k.produce(req.Topics[0].Partitions[0].Records)
	case *kmsg.DeleteRecordsRequest:
		cutoff := req.Topics[0].Partitions[0].Offset
		k.start = max(k.start, either(cutoff == latest, cutoff, k.end))
		return k.start, 0
	case *kmsg.CreateTopicsRequest:
		code = either(k.exists, 0, kerr.TopicAlreadyExists.Code)
		k.exists = true
	case *kmsg.DeleteTopicsRequest:
		code = either(k.exists, kerr.UnknownTopicOrPartition.Code, 0)
		*k = newScriptedKafka()
	case *kmsg.AlterConfigsRequest:
		k.expires = *req.Resources[0].Configs[0].Value != "-1"
	case *kmsg.IncrementalAlterConfigsRequest:
		k.expires = *req.Resources[0].Configs[0].Value != "-1"
	case *kmsg.OffsetCommitRequest:
		k.commit, k.pending = req.Topics[0].Partitions[0].Offset, none
	case *kmsg.OffsetDeleteRequest, *kmsg.DeleteGroupsRequest:
		k.commit, k.pending = none, none
	case *kmsg.InitProducerIDRequest:
		k.fence()
		return int64(k.epoch), 0
	case *kmsg.AddPartitionsToTxnRequest:
		if req.ProducerEpoch != k.epoch {
			return 0, kerr.ProducerFenced.Code
		}
		k.isOpen = true
	case *kmsg.TxnOffsetCommitRequest:
		if req.ProducerEpoch != k.epoch || !k.isOpen {
			return 0, kerr.InvalidProducerEpoch.Code
		}
		k.pending = req.Topics[0].Partitions[0].Offset
	case *kmsg.EndTxnRequest:
		code = k.endTxn(req)
	case *kmsg.WriteTxnMarkersRequest:
		k.isOpen = true // Kafka writes this marker even without a transaction
		k.endTransaction(req.Markers[0].Committed)
	default:
		panic(fmt.Sprintf("%T is no write", req))
	}
	return 0, code
}

// writeReply builds the reply to a write.
func writeReply(req kmsg.Request, value int64, code int16) kmsg.Response {
	resp := req.ResponseKind()
	switch resp := resp.(type) {
	case *kmsg.ProduceResponse:
		*resp = *produced(0, value, -1)
		resp.Topics[0].Partitions[0].ErrorCode = code
	case *kmsg.DeleteRecordsResponse:
		*resp = *cutTo(value)
		resp.Topics[0].Partitions[0].ErrorCode = code
	case *kmsg.CreateTopicsResponse:
		resp.Topics = []kmsg.CreateTopicsResponseTopic{{Topic: "t", ErrorCode: code}}
	case *kmsg.DeleteTopicsResponse:
		resp.Topics = []kmsg.DeleteTopicsResponseTopic{{Topic: new("t"), ErrorCode: code}}
	case *kmsg.AlterConfigsResponse:
		resp.Resources = []kmsg.AlterConfigsResponseResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t", ErrorCode: code}}
	case *kmsg.IncrementalAlterConfigsResponse:
		resp.Resources = []kmsg.IncrementalAlterConfigsResponseResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t", ErrorCode: code}}
	case *kmsg.OffsetCommitResponse:
		*resp = *committed()
		resp.Topics[0].Partitions[0].ErrorCode = code
	case *kmsg.OffsetDeleteResponse:
		resp.Topics = []kmsg.OffsetDeleteResponseTopic{{Topic: "t", Partitions: []kmsg.OffsetDeleteResponseTopicPartition{{ErrorCode: code}}}}
	case *kmsg.DeleteGroupsResponse:
		resp.Groups = []kmsg.DeleteGroupsResponseGroup{{Group: "g", ErrorCode: code}}
	case *kmsg.InitProducerIDResponse:
		resp.ProducerID, resp.ProducerEpoch, resp.ErrorCode = scriptedProducer, int16(value), code
	case *kmsg.AddPartitionsToTxnResponse:
		resp.Topics = []kmsg.AddPartitionsToTxnResponseTopic{{Topic: "t", Partitions: []kmsg.AddPartitionsToTxnResponseTopicPartition{{ErrorCode: code}}}}
	case *kmsg.TxnOffsetCommitResponse:
		resp.Topics = []kmsg.TxnOffsetCommitResponseTopic{{Topic: "t", Partitions: []kmsg.TxnOffsetCommitResponseTopicPartition{{ErrorCode: code}}}}
	case *kmsg.EndTxnResponse:
		resp.ErrorCode = code
	case *kmsg.WriteTxnMarkersResponse:
		topics := []kmsg.WriteTxnMarkersResponseMarkerTopic{{Topic: "t", Partitions: []kmsg.WriteTxnMarkersResponseMarkerTopicPartition{{ErrorCode: code}}}}
		resp.Markers = []kmsg.WriteTxnMarkersResponseMarker{{ProducerID: scriptedProducer, Topics: topics}}
	}
	return resp
}

func (k *scriptedKafka) respond(req kmsg.Request) kmsg.Response {
	value, code := k.apply(req)
	return writeReply(req, value, code)
}

// serve records some writes with their correct replies.
func (k *scriptedKafka) serve(b scriptedBroker, requests ...kmsg.Request) {
	for _, req := range requests {
		b.exchange(req, k.respond(req))
	}
}

func (k *scriptedKafka) model() *scriptedKafka { return k.clone() }

func (k *scriptedKafka) timeOut() { k.fence() }

func (k *scriptedKafka) expire() { k.start = either(k.expires, k.start, k.end) }

func (k *scriptedKafka) revealOpen() { k.openAt = none }

func (k *scriptedKafka) revealAborted() { k.aborted = nil }

// show records the reads of the recorder's final read.
func (k *scriptedKafka) show(b scriptedBroker) {
	if !k.exists {
		absent := offsetIs(none)
		absent.Topics[0].Partitions[0].ErrorCode = kerr.UnknownTopicOrPartition.Code
		for range repeatedFailures {
			b.exchange(listOffsetsRequest("t", 0, latest), absent)
		}
		b.readCommit(false, k.commit)
		return
	}
	b.exchange(listOffsetsRequest("t", 0, latest), offsetIs(k.end))
	b.exchange(listOffsetsRequest("t", 0, earliest), offsetIs(k.start))
	for _, level := range []int8{readUncommitted, readCommitted} {
		// A reader continues where a reply ends, until it gets nothing.
		for offset, next := int64(none), k.start; offset < next; {
			offset = next
			req, reply := fetchRequest("t", offset), k.fetch(offset, level)
			req.IsolationLevel, next = level, offsetAfter(reply.RecordBatches)
			b.exchange(req, fetchResponse(reply))
		}
	}
	b.readCommit(!k.isOpen, k.commit)
}

func (k *scriptedKafka) fetch(offset int64, level int8) fetched {
	reply := holding(k.end)
	reply.LogStartOffset, reply.LastStableOffset = k.start, either(k.openAt == none, k.openAt, k.end)
	limit := k.end
	if level == readCommitted {
		limit, reply.AbortedTransactions = reply.LastStableOffset, k.aborted
	}
	for _, batch := range k.batches {
		if next := offsetAfter(batch); offset < next && next <= limit {
			reply.RecordBatches = append(reply.RecordBatches, batch...)
		}
	}
	return reply
}

func initRequest() kmsg.Request {
	return &kmsg.InitProducerIDRequest{TransactionalID: new("x"), TransactionTimeoutMillis: int32(scriptedTimeout.Milliseconds())}
}

func joinRequest() kmsg.Request {
	return &kmsg.AddPartitionsToTxnRequest{
		TransactionalID: "x", ProducerID: scriptedProducer, ProducerEpoch: 1, Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "t", Partitions: []int32{0}}},
	}
}

// numberedRequest appends one record. The transactional producer has the epoch 1, which its first InitProducerId gives it.
func numberedRequest(letter string, sequence int32, transactional bool) kmsg.Request {
	req := produceRequest("t", 0, -1, batchAt(0, letter, func(b *kmsg.RecordBatch) {
		b.ProducerID, b.ProducerEpoch, b.FirstSequence = either[int64](transactional, 3, scriptedProducer), 1, sequence
		b.Attributes |= either[int16](transactional, 0, transactionalBit)
	}))
	req.TransactionID = either(transactional, nil, new("x"))
	return req
}

func txnCommitRequest(offset int64) kmsg.Request {
	return &kmsg.TxnOffsetCommitRequest{TransactionalID: "x", Group: "g", ProducerID: scriptedProducer, ProducerEpoch: 1, Topics: []kmsg.TxnOffsetCommitRequestTopic{
		{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset}}},
	}}
}

func endRequest(commits bool) kmsg.Request {
	return &kmsg.EndTxnRequest{TransactionalID: "x", ProducerID: scriptedProducer, ProducerEpoch: 1, Commit: commits}
}
