// Command pebble is an adapter for a log in Pebble. Each op is one synced batch, and a checkpoint flushes the memtable.
package main

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"libraries/serve"
)

var boundsKey = []byte("bounds")

func messageKey(offset int) []byte { return binary.BigEndian.AppendUint64([]byte("m"), uint64(offset)) }

type log struct{ *pebble.DB }

func main() {
	serve.Requests(func(dir string) (serve.Log, error) {
		db, err := pebble.Open(dir, &pebble.Options{MemTableSize: 64 << 10, CacheSize: 1 << 20})
		if err != nil {
			return nil, err
		}
		return log{db}, nil
	})
}

func (l log) Append(end int, messages []string) error {
	start, _, err := l.Bounds()
	batch := l.NewBatch()
	for i, m := range messages {
		err = errors.Join(err, batch.Set(messageKey(end+i), []byte(m), nil))
	}
	if err != nil {
		return err
	}
	return commit(batch, start, end+len(messages))
}

func (l log) DeleteBefore(offset int) error {
	start, end, err := l.Bounds()
	if err != nil {
		return err
	}
	batch := l.NewBatch()
	if err := batch.DeleteRange(messageKey(start), messageKey(offset), nil); err != nil {
		return err
	}
	return commit(batch, offset, end)
}

func commit(batch *pebble.Batch, start, end int) error {
	if err := batch.Set(boundsKey, fmt.Append(nil, start, end), nil); err != nil {
		return err
	}
	return batch.Commit(pebble.Sync)
}

func (l log) Bounds() (start, end int, err error) {
	text, err := l.value(boundsKey)
	if errors.Is(err, pebble.ErrNotFound) {
		return 0, 0, nil
	}
	if err == nil {
		_, err = fmt.Sscan(text, &start, &end)
	}
	return start, end, err
}

func (l log) Read(offset int) (string, error) { return l.value(messageKey(offset)) }

func (l log) value(key []byte) (string, error) {
	data, closer, err := l.Get(key)
	if err != nil {
		return "", err
	}
	defer closer.Close()
	return string(data), nil
}

func (l log) Sync() error { return l.Flush() }
