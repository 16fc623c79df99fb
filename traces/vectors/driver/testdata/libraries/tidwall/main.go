// Command tidwall is an adapter for github.com/tidwall/wal, whose indexes start at 1.
package main

import (
	"errors"
	"flag"

	"github.com/tidwall/wal"

	"libraries/serve"
)

type log struct{ *wal.Log }

func main() {
	segmentBytes := flag.Int("segment", 20, "the bytes of a segment")
	flag.Parse()
	serve.Requests(func(dir string) (serve.Log, error) {
		w, err := wal.Open(dir, &wal.Options{SegmentSize: *segmentBytes, AllowEmpty: true})
		if err != nil {
			return nil, err
		}
		return log{w}, nil
	})
}

func (l log) Append(end int, messages []string) error {
	var batch wal.Batch
	for i, m := range messages {
		batch.Write(uint64(end+i+1), []byte(m))
	}
	return l.WriteBatch(&batch)
}

func (l log) DeleteBefore(offset int) error { return l.TruncateFront(uint64(offset + 1)) }

func (l log) Bounds() (start, end int, err error) {
	first, err1 := l.FirstIndex()
	last, err2 := l.LastIndex()
	return int(first) - 1, int(last), errors.Join(err1, err2)
}

func (l log) Read(offset int) (string, error) {
	data, err := l.Log.Read(uint64(offset + 1))
	return string(data), err
}
