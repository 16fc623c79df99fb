package kafkarecord

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file builds the requests and replies of the tests.

// testTime is the timestamp of the record at offset 0. Each further one is a millisecond later.
const testTime = 4_000_000_000_000

// batchAt returns a batch with a record for each letter. A change may set fields of its header.
func batchAt(offset int64, letters string, changes ...func(*kmsg.RecordBatch)) []byte {
	b := kmsg.RecordBatch{
		FirstOffset: offset, Magic: 2, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
		FirstTimestamp: testTime + offset, MaxTimestamp: testTime + offset + int64(len(letters)-1),
		NumRecords: int32(len(letters)), LastOffsetDelta: int32(len(letters) - 1),
	}
	for i := range len(letters) {
		value := []byte(letters[i : i+1])
		r := kmsg.Record{OffsetDelta: int32(i), TimestampDelta64: int64(i), Key: value, Value: value, Headers: []kmsg.Header{{Key: "h", Value: value}}}
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		b.Records = r.AppendTo(b.Records)
	}
	for _, change := range changes {
		change(&b)
	}
	return encodeBatch(&b)
}

// encodeBatch sets the length and the checksum.
func encodeBatch(b *kmsg.RecordBatch) []byte {
	raw := b.AppendTo(nil)
	binary.BigEndian.PutUint32(raw[lengthAt:], uint32(len(raw)-afterLength))
	binary.BigEndian.PutUint32(raw[magicAt+1:], crc32.Checksum(raw[afterChecksum:], castagnoli))
	return raw
}

func compressed(codec kgo.CompressionCodec) func(*kmsg.RecordBatch) {
	return func(b *kmsg.RecordBatch) {
		compressor, _ := kgo.DefaultCompressor(codec)
		records, kind := compressor.Compress(new(bytes.Buffer), b.Records)
		b.Records, b.Attributes = records, b.Attributes|int16(kind)
	}
}

func numbered(producer int64, sequence int32) func(*kmsg.RecordBatch) {
	return func(b *kmsg.RecordBatch) { b.ProducerID, b.ProducerEpoch, b.FirstSequence = producer, 0, sequence }
}

func withAttributes(bits int16) func(*kmsg.RecordBatch) {
	return func(b *kmsg.RecordBatch) { b.Attributes |= bits }
}

func produceRequest(topic string, partition int32, acks int16, batch []byte) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Version: 9, Acks: acks, TimeoutMillis: 10_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}}},
	}}
}

// fetchRequest reads each partition, from 0 on, at its offset.
func fetchRequest(topic string, offsets ...int64) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.Topics = 12, []kmsg.FetchRequestTopic{{Topic: topic}}
	for i, offset := range offsets {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = int32(i), offset, 1<<20
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, p)
	}
	return req
}

func listOffsetsRequest(name string, index int32, timestamp int64) *kmsg.ListOffsetsRequest {
	req := offsetsQuery([]*query{{partition: &partition{topic: &topic{name: name}, index: index}, asked: timestamp}})
	req.Version = 6
	return req
}

// deleteRecordsRequest cuts each partition, from 0 on, at its offset.
func deleteRecordsRequest(topic string, offsets ...int64) *kmsg.DeleteRecordsRequest {
	req := &kmsg.DeleteRecordsRequest{Version: 2, TimeoutMillis: 10_000, Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: topic}}}
	for i, offset := range offsets {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.DeleteRecordsRequestTopicPartition{Partition: int32(i), Offset: offset})
	}
	return req
}

func createRequest(topic string, partitions int32) *kmsg.CreateTopicsRequest {
	return &kmsg.CreateTopicsRequest{Version: 5, TimeoutMillis: 10_000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: partitions, ReplicationFactor: 1}}}
}

func deleteRequest(topic string) *kmsg.DeleteTopicsRequest {
	return &kmsg.DeleteTopicsRequest{Version: 4, TimeoutMillis: 10_000, TopicNames: []string{topic}}
}

func commitRequest(topic string, partition int32, offset int64) *kmsg.OffsetCommitRequest {
	return &kmsg.OffsetCommitRequest{Version: 8, Group: "g", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: partition, Offset: offset}}},
	}}
}
