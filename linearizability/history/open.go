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

	"github.com/klauspost/compress/zstd"
)

// Stdin is the path that stands for standard input.
const Stdin = "-"

// Limits on compressed input. Recordings compress about 10 to 30 times, so the
// ratio stops a decompression bomb long before the absolute limit would.
const (
	maxUnpacked = 4 << 30 // bytes
	maxRatio    = 250
	ratioFrom   = 8 << 20 // unpacked bytes up to which any ratio is accepted
)

var gzipMagic = []byte{0x1f, 0x8b}

// Magic numbers of zstd frames. The low four bits of a skippable frame's are free.
const (
	zstdFrame     = 0xfd2fb528
	zstdSkippable = 0x184d2a50
)

// Open opens a history file, or standard input for Stdin, as a stream of UTF-8
// without a byte order mark. It recognizes gzip, zstd and UTF-16 by their first
// bytes. Reading fails once compressed input exceeds the limits in docs/history.md.
func Open(path string) (io.ReadCloser, error) {
	file := io.NopCloser(os.Stdin)
	if path != Stdin {
		var err error
		if file, err = os.Open(path); err != nil {
			return nil, fmt.Errorf("history: %w", err)
		}
	}
	unpacked, err := unpack(file)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("history: %s: %w", path, err), file.Close())
	}
	return &opened{toUTF8(unpacked), unpacked, file}, nil
}

func unpack(file io.Reader) (io.ReadCloser, error) {
	packed := &counter{in: file}
	b := bufio.NewReaderSize(packed, 32<<10)
	magic, err := b.Peek(4)
	switch {
	case err != nil && err != io.EOF:
		return nil, err
	case bytes.HasPrefix(magic, gzipMagic):
		d, err := gzip.NewReader(b)
		if err != nil {
			return nil, err
		}
		return &limited{ReadCloser: d, packed: packed}, nil
	case isZstd(magic):
		d, err := zstd.NewReader(b, zstd.WithDecoderConcurrency(1))
		if err != nil {
			return nil, err
		}
		return &limited{ReadCloser: d.IOReadCloser(), packed: packed}, nil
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

// counter counts the bytes read through it.
type counter struct {
	in    io.Reader
	bytes int64
}

func (c *counter) Read(p []byte) (int, error) {
	n, err := c.in.Read(p)
	c.bytes += int64(n)
	return n, err
}

// limited enforces the limits on a decompressor's output.
type limited struct {
	io.ReadCloser
	packed   *counter
	unpacked int64
	err      error // sticky, because a Peek further up discards the error it meets
}

func (l *limited) Read(p []byte) (n int, err error) {
	if l.err != nil {
		return 0, l.err
	}
	n, l.err = l.ReadCloser.Read(p)
	l.unpacked += int64(n)
	const advice = "decompress it first if it is a real history"
	switch {
	case l.unpacked > maxUnpacked:
		l.err = fmt.Errorf("the file unpacks to more than the limit of %d GiB; %s", maxUnpacked>>30, advice)
	case l.unpacked > max(ratioFrom, maxRatio*l.packed.bytes):
		l.err = fmt.Errorf("the file unpacks to more than the limit of %d times its size; %s", maxRatio, advice)
	case errors.Is(l.err, io.ErrUnexpectedEOF):
		l.err = fmt.Errorf("the compressed file is cut off: %w", l.err)
	}
	return n, l.err
}

// opened closes the decompressor and the file.
type opened struct {
	io.Reader
	decompressor, file io.Closer
}

func (o *opened) Close() error { return errors.Join(o.decompressor.Close(), o.file.Close()) }
