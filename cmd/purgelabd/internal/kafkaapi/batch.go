package kafkaapi

import (
	"encoding/binary"
	"hash/crc32"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/cmd/purgelabd/internal/envelope"
	"purgelab/cmd/purgelabd/internal/listen"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

const (
	// maxBatchBytes bounds a produced batch, before and after decompression.
	maxBatchBytes = 16 << 20
	// maxClockAhead is Kafka's default of message.timestamp.after.max.ms.
	maxClockAhead = time.Hour

	// Positions in the header of a record batch.
	afterLength, magicAt, afterChecksum, producerAt, batchHeaderBytes = 12, 16, 21, 43, 61
	// Bits of a batch's attributes.
	codecBits, transactionBits = 0x07, 0x30

	minRecordBytes = 7
	// payloadCost is the memory of a payload besides its fields.
	payloadCost = envelope.Overhead + 16
)

var (
	castagnoli       = crc32.MakeTable(crc32.Castagnoli)
	errBatchTooLarge = refuse(kerr.MessageTooLarge, "a batch may have %d bytes, before and after decompression", maxBatchBytes)
)

// decodeBatch validates a record batch from a Produce request, and converts it to an append request
// for the replica. If needKeys is set, a record with a null key is an error.
func decodeBatch(raw []byte, needKeys bool, now time.Time, lease *listen.Lease) (*op.Request, error) {
	var b kmsg.RecordBatch
	switch {
	case len(raw) > magicAt && raw[magicAt] != 2:
		return nil, refuse(kerr.InvalidRecord, "record format %d is not supported; use format 2", raw[magicAt])
	case b.ReadFrom(raw) != nil || int(b.Length) != len(raw)-afterLength:
		return nil, refuse(kerr.InvalidRecord, "a partition must have exactly one complete batch")
	case uint32(b.CRC) != crc32.Checksum(raw[afterChecksum:], castagnoli):
		return nil, refuse(kerr.CorruptMessage, "the checksum of the batch is wrong")
	case b.Attributes&transactionBits != 0:
		return nil, refuse(kerr.InvalidRecord, "transactions are not supported")
	case b.NumRecords < 1 || b.LastOffsetDelta != b.NumRecords-1:
		return nil, refuse(kerr.InvalidRecord, "the batch has %d records and the last offset delta %d", b.NumRecords, b.LastOffsetDelta)
	case b.ProducerID >= 0 && (b.ProducerEpoch < 0 || b.FirstSequence < 0):
		return nil, refuse(kerr.InvalidRecord, "the batch has a producer ID, but a negative epoch or sequence")
	}
	records, err := decompress(int(b.Attributes&codecBits), b.Records, lease)
	if err != nil {
		return nil, err
	}
	count := int(b.NumRecords)
	if count > len(records)/minRecordBytes {
		return nil, refuse(kerr.InvalidRecord, "%d records do not fit in %d bytes", count, len(records))
	}
	if err := lease.Grow(len(records) + count*payloadCost); err != nil {
		return nil, err
	}
	req := &op.Request{
		Kind: op.Append, Payloads: make([]op.Payload, count),
		Batch: &op.Batch{Producer: max(b.ProducerID, -1), Epoch: b.ProducerEpoch, Sequence: b.FirstSequence},
	}
	in := kbin.Reader{Src: records}
	for i := range count {
		record := kbin.Reader{Src: in.VarintBytes()}
		record.Int8() // unused attributes
		timestamp, delta := op.Timestamp(b.FirstTimestamp+record.Varlong()), record.Varint()
		switch hasKey, err := envelope.Check(record.Src); {
		case err != nil || int(delta) != i:
			return nil, refuse(kerr.InvalidRecord, "record %d is malformed", i)
		case needKeys && !hasKey:
			return nil, refuse(kerr.InvalidRecord, "record %d has no key, which a compacted topic requires", i)
		}
		req.Payloads[i] = envelope.Wrap(timestamp, record.Src)
		req.Batch.Timestamp = max(req.Batch.Timestamp, timestamp)
	}
	if len(in.Src) > 0 {
		return nil, refuse(kerr.InvalidRecord, "%d bytes follow the last record", len(in.Src))
	}
	if int64(req.Batch.Timestamp) > now.Add(maxClockAhead).UnixMilli() {
		return nil, refuse(kerr.InvalidTimestamp, "timestamp %d is more than %s ahead of the server", req.Batch.Timestamp, maxClockAhead)
	}
	if err := replica.CheckLimits(req); err != nil {
		return nil, refuse(kerr.MessageTooLarge, "%v", err)
	}
	return req, nil
}

// sequence is an idempotent producer's ID and epoch, with the sequence number of one record.
type sequence struct {
	producer int64
	epoch    int16
	number   int32
}

// sequencesOf reads a batch header, and returns the producer's sequence number for this batch and
// the one that its next batch must have.
func sequencesOf(header []byte) (first, next sequence) {
	in := kbin.Reader{Src: header[producerAt:]}
	first = sequence{in.Int64(), in.Int16(), in.Int32()}
	return first, sequence{first.producer, first.epoch, (first.number + in.Int32()) & math.MaxInt32}
}

// batchBuilder encodes consecutive records as one uncompressed batch.
type batchBuilder struct {
	batch          kmsg.RecordBatch
	record, fields []byte // reused buffers
}

// size returns the length of the encoded batch.
func (b *batchBuilder) size() int {
	if b.batch.NumRecords == 0 {
		return 0
	}
	return batchHeaderBytes + len(b.batch.Records)
}

// add appends a record to the batch. It first calls reserve with the number of bytes by which the
// batch would grow, and adds nothing if reserve returns false.
func (b *batchBuilder) add(offset op.Offset, r op.Record, reserve func(bytes int) bool) (added bool, err error) {
	var timestamp op.Timestamp
	if b.fields, timestamp, err = envelope.Unwrap(b.fields[:0], r); err != nil {
		return false, refuse(kerr.CorruptMessage, "offset %d: %v", offset, err)
	}
	batch, growth := &b.batch, 0
	if batch.NumRecords == 0 {
		*batch = kmsg.RecordBatch{
			FirstOffset: int64(offset), FirstTimestamp: int64(timestamp), MaxTimestamp: int64(timestamp),
			Magic: 2, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
		}
		growth = batchHeaderBytes
	}
	b.record = kbin.AppendVarlong(append(b.record[:0], 0), int64(timestamp)-batch.FirstTimestamp)
	b.record = kbin.AppendVarint(b.record, batch.NumRecords)
	length := len(b.record) + len(b.fields)
	if !reserve(growth + kbin.VarintLen(int32(length)) + length) {
		return false, nil
	}
	batch.Records = append(append(kbin.AppendVarint(batch.Records, int32(length)), b.record...), b.fields...)
	batch.LastOffsetDelta, batch.MaxTimestamp = batch.NumRecords, max(batch.MaxTimestamp, int64(timestamp))
	batch.NumRecords++
	return true, nil
}

// bytes returns the encoded batch. If there are no records, it returns an empty slice rather than
// nil, because Kafka clients reject a null records field.
func (b *batchBuilder) bytes(leaderEpoch int32) []byte {
	if b.batch.NumRecords == 0 {
		return []byte{}
	}
	b.batch.PartitionLeaderEpoch = leaderEpoch
	return sealBatch(b.batch)
}

// sealBatch encodes a batch with its length and checksum.
func sealBatch(b kmsg.RecordBatch) []byte {
	size := batchHeaderBytes + len(b.Records)
	b.Length = int32(size - afterLength)
	raw := b.AppendTo(make([]byte, 0, size))
	binary.BigEndian.PutUint32(raw[afterChecksum-4:], crc32.Checksum(raw[afterChecksum:], castagnoli))
	return raw
}
