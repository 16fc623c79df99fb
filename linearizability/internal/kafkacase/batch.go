package kafkacase

import (
	"bytes"
	"hash/crc32"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// These are bits of a batch's attributes.
const codecBits, transactional = 0x07, 0x10

// Codecs lists the compression codecs by their number in a batch's attributes.
var Codecs = []string{"none", "gzip", "snappy", "lz4", "zstd"}

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	// compressors is indexed like Codecs.
	compressors = []func() kgo.Compressor{
		nil, compressor(kgo.GzipCompression()), compressor(kgo.SnappyCompression()), compressor(kgo.Lz4Compression()), compressor(kgo.ZstdCompression()),
	}
)

// compressor defers the creation, whose buffers would slow the start of every command.
func compressor(codec kgo.CompressionCodec) func() kgo.Compressor {
	return sync.OnceValue(func() kgo.Compressor {
		c, _ := kgo.DefaultCompressor(codec) // only an unknown codec is an error
		return c
	})
}

// NewBatch returns the header of an uncompressed record batch without a producer ID.
func NewBatch(timestamp int64) kmsg.RecordBatch {
	return kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
		FirstTimestamp: timestamp, MaxTimestamp: timestamp,
	}
}

// EncodeBatch returns the bytes of a batch with the given header and records.
func EncodeBatch(batch kmsg.RecordBatch, records []kmsg.Record) []byte {
	batch.LastOffsetDelta, batch.NumRecords = int32(len(records)-1), int32(len(records))
	for i, r := range records {
		r.OffsetDelta = int32(i)
		r.Length = int32(len(r.AppendTo(nil)) - 1) // a length of 0 takes one byte
		batch.Records, batch.MaxTimestamp = r.AppendTo(batch.Records), max(batch.MaxTimestamp, batch.FirstTimestamp+r.TimestampDelta64)
	}
	if codec := batch.Attributes & codecBits; codec != 0 {
		batch.Records, _ = compressors[codec]().Compress(new(bytes.Buffer), batch.Records) // the second result is the codec
	}
	// The length covers what follows its field, and so does the checksum.
	const afterLength, afterChecksum = 12, 21
	raw := batch.AppendTo(nil)
	batch.Length, batch.CRC = int32(len(raw)-afterLength), int32(crc32.Checksum(raw[afterChecksum:], castagnoli))
	return batch.AppendTo(raw[:0])
}
