package kafkaapi

import (
	"bytes"
	"errors"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy/xerial"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kerr"

	"purgelab/cmd/purgelabd/internal/listen"
)

// codecs are indexed by Kafka's codec numbers. Each decompresses src into the capacity of
// dst, or returns io.ErrShortBuffer.
var codecs = []func(dst, src []byte) ([]byte, error){1: gunzip, 2: unsnappy, 3: unlz4, 4: unzstd}

// decompress returns the records of a batch. It does not trust the sizes that the data declares: it
// tries growing buffers up to maxBatchBytes, and charges each to the request's memory lease.
func decompress(codec int, src []byte, lease *listen.Lease) ([]byte, error) {
	if codec == 0 {
		return src, nil
	}
	if codec >= len(codecs) {
		return nil, refuse(kerr.UnsupportedCompressionType, "unknown compression codec %d", codec)
	}
	for size := 0; size < maxBatchBytes; {
		next := min(4*max(size, len(src), 256), maxBatchBytes)
		if err := lease.Grow(next - size); err != nil {
			return nil, err
		}
		size = next
		switch out, err := codecs[codec](make([]byte, 0, size), src); {
		case err == nil:
			return out, nil
		case !errors.Is(err, io.ErrShortBuffer):
			return nil, refuse(kerr.InvalidRecord, "cannot decompress the batch: %v", err)
		}
	}
	return nil, errBatchTooLarge
}

func gunzip(dst, src []byte) ([]byte, error) {
	r, err := gzip.NewReader(bytes.NewReader(src))
	if err != nil {
		return nil, err
	}
	return readInto(dst, r)
}

func unlz4(dst, src []byte) ([]byte, error) {
	return readInto(dst, lz4.NewReader(bytes.NewReader(src)))
}

func readInto(dst []byte, r io.Reader) ([]byte, error) {
	for len(dst) < cap(dst) {
		n, err := r.Read(dst[len(dst):cap(dst)])
		if dst = dst[:len(dst)+n]; err == io.EOF {
			return dst, nil
		} else if err != nil {
			return nil, err
		}
	}
	switch _, err := io.ReadFull(r, make([]byte, 1)); err {
	case io.EOF: // the data fills dst exactly
		return dst, nil
	case nil:
		return nil, io.ErrShortBuffer
	default:
		return nil, err
	}
}

// unsnappy decompresses Snappy data, either a raw block or the xerial framing that Kafka's Java
// client uses.
func unsnappy(dst, src []byte) ([]byte, error) {
	out, err := xerial.DecodeCapped(dst, src)
	if errors.Is(err, xerial.ErrDstTooSmall) {
		err = io.ErrShortBuffer
	}
	return out, err
}

var zstdDecoder = sync.OnceValues(func() (*zstd.Decoder, error) {
	return zstd.NewReader(nil, zstd.WithDecodeAllCapLimit(true))
})

// zstdBlockBytes is the most that one block of a zstd frame decompresses to (RFC 8878).
const zstdBlockBytes = 128 << 10

// unzstd decodes straight into dst, because a streaming decoder would allocate the window that the frame
// declares, which is 128 MiB at the highest level. The decoder cannot tell a block that overflows dst from a corrupt
// one, so an error proves corruption only if dst had room for a whole block.
func unzstd(dst, src []byte) ([]byte, error) {
	d, err := zstdDecoder()
	if err != nil {
		return nil, err
	}
	out, err := d.DecodeAll(src, dst)
	if errors.Is(err, zstd.ErrDecoderSizeExceeded) || err != nil && cap(dst)-len(out) < zstdBlockBytes {
		err = io.ErrShortBuffer
	}
	return out, err
}
