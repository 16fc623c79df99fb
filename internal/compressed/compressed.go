// Package compressed reads a file that may be compressed with gzip or zstd, within limits that stop a decompression bomb.
package compressed

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/klauspost/compress/zstd"
)

// These are the limits on compressed input: a maximum size after decompression, and a maximum
// compression ratio. Real files compress by a factor of only about 10 to 30, so the ratio can
// be low enough to stop a decompression bomb long before it reaches the maximum size.
const (
	maxDecompressed = 4 << 30 // bytes
	maxRatio        = 250
	RatioFrom       = 8 << 20 // any ratio is accepted up to this many decompressed bytes
)

var gzipMagic = []byte{0x1f, 0x8b}

// Magic numbers of zstd frames. A skippable frame may have any value in the low four bits.
const (
	zstdFrame     = 0xfd2fb528
	zstdSkippable = 0x184d2a50
)

// A Reader reads the decompressed bytes. Closing it does not close its input.
type Reader struct {
	io.ReadCloser
	raw *countingReader
}

// NewReader recognizes the compression by the first bytes of in. Other input passes through unchanged.
func NewReader(in io.Reader) (*Reader, error) {
	raw := &countingReader{in: in}
	decompressed, err := decompress(raw)
	if err != nil {
		return nil, err
	}
	return &Reader{decompressed, raw}, nil
}

// Consumed returns the number of bytes that have been read from the input. It may be called during a Read.
func (r *Reader) Consumed() int64 { return r.raw.bytes.Load() }

func decompress(compressed *countingReader) (io.ReadCloser, error) {
	b := bufio.NewReaderSize(compressed, 32<<10)
	magic, err := b.Peek(4)
	switch {
	case err != nil && err != io.EOF:
		return nil, err
	case bytes.HasPrefix(magic, gzipMagic):
		d, err := gzip.NewReader(b)
		if err != nil {
			return nil, err
		}
		return &limitedReader{ReadCloser: d, compressed: compressed}, nil
	case isZstd(magic):
		d, err := zstd.NewReader(b, zstd.WithDecoderConcurrency(1))
		if err != nil {
			return nil, err
		}
		return &limitedReader{ReadCloser: d.IOReadCloser(), compressed: compressed}, nil
	}
	return io.NopCloser(b), nil
}

func isZstd(magic []byte) bool {
	if len(magic) < 4 {
		return false
	}
	n := binary.LittleEndian.Uint32(magic)
	return n == zstdFrame || n&^0xf == zstdSkippable
}

// countingReader counts the bytes read through it.
type countingReader struct {
	in    io.Reader
	bytes atomic.Int64
}

func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.in.Read(p)
	c.bytes.Add(int64(n))
	return n, err
}

// limitedReader enforces the size limits on decompressed text.
type limitedReader struct {
	io.ReadCloser
	compressed   *countingReader
	decompressed int64
	err          error // sticky, because a caller's Peek discards the error
}

func (l *limitedReader) Read(p []byte) (n int, err error) {
	if l.err != nil {
		return 0, l.err
	}
	n, l.err = l.ReadCloser.Read(p)
	l.decompressed += int64(n)
	const advice = "decompress it first if that is its real size"
	switch {
	case l.decompressed > maxDecompressed:
		l.err = fmt.Errorf("the file unpacks to more than the limit of %d GiB; %s", maxDecompressed>>30, advice)
	case l.decompressed > max(RatioFrom, maxRatio*l.compressed.bytes.Load()):
		l.err = fmt.Errorf("the file unpacks to more than the limit of %d times its size; %s", maxRatio, advice)
	case errors.Is(l.err, io.ErrUnexpectedEOF):
		l.err = fmt.Errorf("the compressed file is cut off: %w", l.err)
	}
	return n, l.err
}
