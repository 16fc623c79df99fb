package kafkarecord

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"strconv"

	"github.com/cespare/xxhash/v2"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/linearizability/history"
)

// These are the places of fields in a batch, and the bits of its attributes.
const (
	lengthAt, afterLength, magicAt, afterChecksum, lastDeltaAt, afterLastDelta = 8, 12, 16, 21, 23, 27

	codecBits, appendTimeBit, transactionalBit, controlBit = 0x07, 0x08, 0x10, 0x20
)

// maxBatchRecords limits the records of one batch, so that its line stays within the limits of a history. That of a
// Produce with keys has more values for each.
const maxBatchRecords, maxKeyedRecords = 500_000, 240_000

var (
	castagnoli      = crc32.MakeTable(crc32.Castagnoli)
	errInvalidBatch = errors.New("a record batch cannot be decoded")
	errChecksum     = errors.New("a record batch has a wrong checksum")
)

// record is what the history keeps of a record.
type record struct {
	offset, timestamp int64
	// digest covers the key, the value and the headers.
	digest uint64
	// session is that of its batch.
	session int64
	// key is a digest of the key, or 0 if there is none. tombstone is set if there is a key, and no value.
	key       uint64
	tombstone bool
	// appendTime is set if the broker has replaced the producer's timestamp.
	appendTime bool
	// batchSize is the number of records in the batch that it begins, or 0.
	batchSize int32
}

// appendName appends the payload under which the history knows the record: a part of its digest, and the end of its
// timestamp. The timestamp tells equal records apart, such as those that a test writes again to a re-created topic.
func (r *record) appendName(b []byte) []byte {
	const digestDigits, timestampDigits = 10, 6
	b = appendHex(b, r.digest, digestDigits)
	if r.appendTime {
		return b
	}
	return appendHex(append(b, '-'), uint64(r.timestamp), timestampDigits)
}

// appendEarlierName is appendName for a record from before the recording. The checker takes two of those with one name
// for one record that is stored twice.
func (r *record) appendEarlierName(b []byte) []byte {
	return append(strconv.AppendInt(append(r.appendName(b), history.PlaceSeparator...), r.offset, 10), "-earlier"...)
}

func appendHex(b []byte, n uint64, digits int) []byte {
	for shift := 4 * (digits - 1); shift >= 0; shift -= 4 {
		b = append(b, "0123456789abcdef"[n>>shift&15])
	}
	return b
}

// batches is the content of one partition in a Produce, or in the reply to a Fetch.
type batches struct {
	// records lacks the control records, and those that the filter drops.
	records []record
	// next is the offset after the last whole batch, or 0.
	next int64
	// truncated is set if a part of a batch follows.
	truncated     bool
	transactional bool
	// keyed is set if some record has a key.
	keyed bool
	// bytes is the size of the whole batches, and plainBytes that without compression.
	bytes, plainBytes int64
	// These are from the first batch.
	producer int64
	epoch    int16
	sequence int32
}

func (r *Recorder) decodeBatches(src []byte, aborted abortFilter) (batches, error) {
	all := batches{producer: -1}
	for first := true; len(src) > magicAt; first = false {
		size := afterLength + int64(binary.BigEndian.Uint32(src[lengthAt:]))
		if magic := src[magicAt]; magic < 2 {
			return all, fmt.Errorf("the records have the format v%d, and only v2, that of Kafka 0.11 and later, can be recorded", magic)
		} else if size > int64(len(src)) {
			break
		}
		var batch kmsg.RecordBatch
		if err := batch.ReadFrom(src[:size]); err != nil || batch.Magic != 2 {
			return all, errInvalidBatch
		}
		if uint32(batch.CRC) != crc32.Checksum(src[afterChecksum:size], castagnoli) {
			return all, errChecksum
		}
		if first {
			all.producer, all.epoch, all.sequence = batch.ProducerID, batch.ProducerEpoch, batch.FirstSequence
		}
		if err := all.add(&batch, aborted.drops(&batch), r.decompressor); err != nil {
			return all, err
		}
		src, all.bytes, all.plainBytes = src[size:], all.bytes+size, all.plainBytes+size-int64(len(batch.Records))
	}
	all.truncated = len(src) > 0
	return all, nil
}

// offsetAfter returns batches.next without decoding the records.
func offsetAfter(src []byte) (next int64) {
	for len(src) >= afterLastDelta {
		size := afterLength + int64(binary.BigEndian.Uint32(src[lengthAt:]))
		if size > int64(len(src)) || src[magicAt] != 2 {
			break
		}
		next, src = int64(binary.BigEndian.Uint64(src))+int64(binary.BigEndian.Uint32(src[lastDeltaAt:]))+1, src[size:]
	}
	return next
}

// anonymous is the session of a batch whose producer is not idempotent.
const anonymous = -1

// sessionOfBatch returns the number under which the history knows the producer and the epoch of a batch.
func sessionOfBatch(batch *kmsg.RecordBatch) int64 {
	const epochBits, sessionMask = 16, 1<<63 - 1
	if batch.ProducerID < 0 || batch.FirstSequence < 0 {
		return anonymous
	}
	return (batch.ProducerID<<epochBits | int64(batch.ProducerEpoch)) & sessionMask
}

func (all *batches) add(batch *kmsg.RecordBatch, aborted bool, decompressor kgo.Decompressor) error {
	all.next = batch.FirstOffset + int64(batch.LastOffsetDelta) + 1
	all.transactional = all.transactional || batch.Attributes&(transactionalBit|controlBit) != 0
	switch {
	case batch.Attributes&controlBit != 0, batch.NumRecords == 0, aborted:
		return nil
	case batch.NumRecords > maxBatchRecords:
		return fmt.Errorf("a batch exceeds the limit of %d records", maxBatchRecords)
	}
	data, err := decompressor.Decompress(batch.Records, kgo.CompressionCodecType(batch.Attributes&codecBits))
	if errors.Is(err, kgo.ErrMaxDecompress) {
		return fmt.Errorf("a decompressed batch exceeds the limit of %d MiB", MaxFrame>>20)
	} else if err != nil {
		return errInvalidBatch
	}
	all.plainBytes += int64(len(data))
	in := kbin.Reader{Src: data}
	for i := range batch.NumRecords {
		fields := kbin.Reader{Src: in.VarintBytes()}
		fields.Int8() // the attributes, which are unused
		r := record{timestamp: batch.FirstTimestamp + fields.Varlong(), offset: batch.FirstOffset + int64(fields.Varint()), session: sessionOfBatch(batch)}
		if !fields.Ok() {
			return errInvalidBatch
		}
		if batch.Attributes&appendTimeBit != 0 {
			r.timestamp, r.appendTime = batch.MaxTimestamp, true
		}
		if i == 0 {
			r.batchSize = batch.NumRecords
		}
		r.digest = xxhash.Sum64(fields.Src)
		if key := fields.VarintBytes(); key != nil {
			r.key, r.tombstone, all.keyed = max(xxhash.Sum64(key), 1), fields.Varint() < 0, true
		}
		all.records = append(all.records, r)
	}
	return nil
}
