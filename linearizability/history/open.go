package history

import (
	"errors"
	"fmt"
	"io"
	"os"

	"purgelab/internal/compressed"
	"purgelab/internal/textfile"
)

// Stdin is the path that stands for standard input.
const Stdin = "-"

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
	decompressed, err := compressed.NewReader(file)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("history: %s: %w", path, err), file.Close())
	}
	return &fileReader{textfile.NewReader(decompressed), decompressed, file, size}, nil
}

// fileReader reads a history file. Close closes both the decompressor and the file.
type fileReader struct {
	io.Reader
	decompressor *compressed.Reader
	file         io.Closer
	size         int64 // 0 if it is unknown
}

// Progress is the fraction of the file that has been read, or 0 if that is unknown. It may be
// called during a Read.
func (o *fileReader) Progress() float64 {
	if o.size == 0 {
		return 0
	}
	return float64(o.decompressor.Consumed()) / float64(o.size)
}

func (o *fileReader) Close() error { return errors.Join(o.decompressor.Close(), o.file.Close()) }
