package kafkaapi

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/snappy/xerial"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"purgelab/cmd/purgelabd/internal/listen"
	"purgelab/internal/suite"
	"purgelab/model/op"
)

// encodings are the ways in which clients frame each codec. They take different paths through a decoder: franz-go's
// zstd frames declare their size, for example, and those of librdkafka and the Java client do not.
var encodings = []struct {
	name     string
	codec    kgo.CompressionCodecType
	compress func(testing.TB, []byte) []byte
}{
	{"gzip", kgo.CodecGzip, streamed(math.MaxInt, gzipWriter)},
	{"gzip flushed", kgo.CodecGzip, streamed(16<<10, gzipWriter)},
	{"snappy block", kgo.CodecSnappy, func(_ testing.TB, data []byte) []byte { return s2.EncodeSnappy(nil, data) }},
	{"snappy xerial", kgo.CodecSnappy, func(_ testing.TB, data []byte) []byte { return xerial.Encode(nil, data) }},
	{"lz4 with size", kgo.CodecLz4, streamed(math.MaxInt, func(out io.Writer, size int) (flusher, error) {
		w := lz4.NewWriter(out)
		return w, w.Apply(lz4.SizeOption(uint64(size)))
	})},
	{"lz4 flushed", kgo.CodecLz4, streamed(50_000, func(out io.Writer, _ int) (flusher, error) {
		w := lz4.NewWriter(out)
		return w, w.Apply(lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false))
	})},
	{"zstd one-shot", kgo.CodecZstd, func(_ testing.TB, data []byte) []byte { return zstdEncoder.EncodeAll(data, nil) }},
	{"zstd streamed", kgo.CodecZstd, streamed(math.MaxInt, zstdWriter)},
	{"zstd flushed with size", kgo.CodecZstd, streamed(16<<10, func(out io.Writer, size int) (flusher, error) {
		zstdEncoder.ResetContentSize(out, int64(size))
		return zstdEncoder, nil
	})},
	{"zstd flushed with a window of 128 MiB", kgo.CodecZstd, func(t testing.TB, data []byte) []byte {
		frame := streamed(16<<10, zstdWriter)(t, data)
		frame[5] = (27 - 10) << 3 // the window descriptor
		return frame
	}},
	{"zstd in two frames", kgo.CodecZstd, func(t testing.TB, data []byte) []byte {
		return append(zstdEncoder.EncodeAll(data[:len(data)/3], nil), streamed(math.MaxInt, zstdWriter)(t, data[len(data)/3:])...)
	}},
}

type flusher interface {
	io.WriteCloser
	Flush() error
}

var zstdEncoder, _ = zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))

func zstdWriter(out io.Writer, _ int) (flusher, error) {
	zstdEncoder.Reset(out)
	return zstdEncoder, nil
}

func gzipWriter(out io.Writer, _ int) (flusher, error) {
	return gzip.NewWriterLevel(out, gzip.BestSpeed)
}

// streamed compresses through a writer, and flushes it after each chunk.
func streamed(chunkBytes int, open func(out io.Writer, size int) (flusher, error)) func(testing.TB, []byte) []byte {
	return func(t testing.TB, data []byte) []byte {
		var out bytes.Buffer
		w, err := open(&out, len(data))
		require.NoError(t, err)
		for chunk := range slices.Chunk(data, chunkBytes) {
			_, err := w.Write(chunk)
			require.NoError(t, err)
			require.NoError(t, w.Flush())
		}
		require.NoError(t, w.Close())
		return out.Bytes()
	}
}

// noisyText returns repetitive text, of which about the given share is overwritten with random bytes.
func noisyText(seed byte, size int, noise float64) []byte {
	const line = `{"status":"paid","currency":"EUR","note":"deliver to the front door"}`
	source := rand.NewChaCha8([32]byte{seed})
	r, data := rand.New(source), bytes.Repeat([]byte(line), size/len(line)+1)[:size]
	for chunk := range slices.Chunk(data, 32) {
		if r.Float64() < noise {
			_, _ = source.Read(chunk) // never fails
		}
	}
	return data
}

var noises = []float64{0.01, 0, 0.1, 0.5, 1}

// Every batch within the limit becomes an append whose payloads encode to the same records again.
func TestEveryEncodingIsAccepted(t *testing.T) {
	seeds, largest := 100, maxBatchBytes*0.9 // records add their own fields
	if !suite.Exhaustive() {
		seeds, largest = 40, 1<<20
	}
	for seed := range seeds {
		size := int(math.Pow(largest, float64(seed)/float64(seeds-1)))
		var values []op.Payload
		for value := range slices.Chunk(noisyText(byte(seed), size, noises[seed%len(noises)]), 200<<(seed%12)) {
			values = append(values, op.Payload(value))
		}
		plain := build(t, values...).batch
		for _, e := range encodings {
			b := plain
			b.Attributes, b.Records = int16(e.codec), e.compress(t, plain.Records)
			req, err := decodeBatch(sealBatch(b), false, time.Now(), newLease())
			require.NoError(t, err, "%s, seed %d", e.name, seed)
			require.True(t, bytes.Equal(plain.Records, build(t, req.Payloads...).batch.Records), "%s, seed %d", e.name, seed)

			b.Records = b.Records[:len(b.Records)/2]
			_, err = decodeBatch(sealBatch(b), false, time.Now(), newLease())
			require.Equal(t, kerr.InvalidRecord.Code, codeOf(err), "half of %s, seed %d", e.name, seed)
		}
	}
}

func TestDecompressionLimitIsExact(t *testing.T) {
	for i, noise := range noises {
		if !suite.Exhaustive() && i > 0 {
			break
		}
		data := noisyText(1, maxBatchBytes+1, noise)
		for _, e := range encodings {
			for _, size := range []int{1, maxBatchBytes, maxBatchBytes + 1} {
				what := fmt.Sprintf("%s, %d bytes, noise %v", e.name, size, noise)
				got, err := decompress(int(e.codec), e.compress(t, data[:size]), listen.NewBudget(maxBatchBytes).Lease())
				if size > maxBatchBytes {
					require.Equal(t, errBatchTooLarge, err, what)
				} else {
					require.NoError(t, err, what)
					require.True(t, bytes.Equal(data[:size], got), what)
				}
			}
		}
	}
}

// The cost of a refusal depends on the lease, and not on the size of the data. It is measured in allocated bytes, which
// include the discarded smaller buffers and the decoder's own.
func TestDecompressionStopsAtTheLease(t *testing.T) {
	const decoderBytes = 9 << 20 // lz4 has two blocks of up to 4 MiB
	data := noisyText(1, 4*maxBatchBytes, 0)
	for _, e := range encodings {
		src := e.compress(t, data)
		for budget, want := range map[int64]error{1 << 20: listen.ErrOverBudget, maxBatchBytes: errBatchTooLarge} {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, err := decompress(int(e.codec), src, listen.NewBudget(budget).Lease())
			runtime.ReadMemStats(&after)
			require.Equal(t, want, err, e.name)
			require.Less(t, int64(after.TotalAlloc-before.TotalAlloc), 3*budget+decoderBytes, "%s within %d bytes", e.name, budget)
		}
	}
}
