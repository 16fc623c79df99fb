package history

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"

	"github.com/klauspost/compress/zstd"

	"purgelab/internal/textfile"
)

// Stdin is the path that stands for standard input.
const Stdin = "-"

// These are the limits on compressed input: a maximum size after decompression, and a maximum
// compression ratio. Real histories compress by a factor of only about 10 to 30, so the ratio can
// be low enough to stop a decompression bomb long before it reaches the maximum size.
const (
	maxDecompressed = 4 << 30 // bytes
	maxRatio        = 250
	ratioFrom       = 8 << 20 // any ratio is accepted up to this many decompressed bytes
)

var gzipMagic = []byte{0x1f, 0x8b}

// Magic numbers of zstd frames. A skippable frame may have any value in the low four bits.
const (
	zstdFrame     = 0xfd2fb528
	zstdSkippable = 0x184d2a50
)

// Open opens a history file, or standard input for Stdin, as a stream of UTF-8
// without a byte order mark. It recognizes gzip, zstd and UTF-16 by their first
// bytes. Reading fails once compressed input exceeds the limits in docs/history.md.
func Open(path string) (io.ReadCloser, error) {
	file, size := io.NopCloser(os.Stdin), int64(0)
	if path != Stdin {
		f, err := os.Open(path)
		if err != nil {
			return nil, fmt.Errorf("history: %w", err)
		}
		if info, err := f.Stat(); err == nil {
			size = info.Size()
		}
		file = f
	}
	raw := &countingReader{in: file}
	decompressed, err := decompress(raw)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("history: %s: %w", path, err), file.Close())
	}
	return &fileReader{textfile.NewReader(decompressed), decompressed, file, raw, size}, nil
}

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

// limitedReader enforces the size limits on the decompressed text of a history file.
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
	const advice = "decompress it first if it is a real history"
	switch {
	case l.decompressed > maxDecompressed:
		l.err = fmt.Errorf("the file unpacks to more than the limit of %d GiB; %s", maxDecompressed>>30, advice)
	case l.decompressed > max(ratioFrom, maxRatio*l.compressed.bytes.Load()):
		l.err = fmt.Errorf("the file unpacks to more than the limit of %d times its size; %s", maxRatio, advice)
	case errors.Is(l.err, io.ErrUnexpectedEOF):
		l.err = fmt.Errorf("the compressed file is cut off: %w", l.err)
	}
	return n, l.err
}

// fileReader reads a history file. Close closes both the decompressor and the file.
type fileReader struct {
	io.Reader
	decompressor, file io.Closer
	raw                *countingReader
	size               int64 // 0 if it is unknown
}

// Progress is the fraction of the file that has been read, or 0 if that is unknown. It may be
// called during a Read.
func (o *fileReader) Progress() float64 {
	if o.size == 0 {
		return 0
	}
	return float64(o.raw.bytes.Load()) / float64(o.size)
}

func (o *fileReader) Close() error { return errors.Join(o.decompressor.Close(), o.file.Close()) }
