// Command badger is an adapter for a log in Badger with its default options, which survive only a kill. One transaction
// commits each op.
package main

import (
	"errors"
	"flag"
	"fmt"

	"github.com/dgraph-io/badger/v4"

	"libraries/serve"
)

var boundsKey = []byte("bounds")

func messageKey(offset int) []byte { return fmt.Appendf(nil, "m%016d", offset) }

type log struct{ *badger.DB }

func main() {
	memtable := flag.Int64("segment", 1<<20, "the bytes of a memtable")
	flag.Parse()
	serve.Features = append(serve.Features, "kills-only")
	serve.Requests(func(dir string) (serve.Log, error) {
		options := badger.DefaultOptions(dir).WithLogger(nil).WithMemTableSize(*memtable)
		// A value in the memtable must fit in a transaction, which may take 15% of it.
		db, err := badger.Open(options.WithValueThreshold(min(options.ValueThreshold, *memtable/8)))
		if err != nil {
			return nil, err
		}
		return log{db}, nil
	})
}

func (l log) Append(end int, messages []string) error {
	start, _, err := l.Bounds()
	return l.Update(func(txn *badger.Txn) error {
		for i, m := range messages {
			err = errors.Join(err, txn.Set(messageKey(end+i), []byte(m)))
		}
		return errors.Join(err, txn.Set(boundsKey, fmt.Append(nil, start, end+len(messages))))
	})
}

// DeleteBefore stores the start first, because one transaction cannot delete a whole memtable's keys.
func (l log) DeleteBefore(offset int) error {
	start, end, err := l.Bounds()
	if err == nil {
		err = l.Update(func(txn *badger.Txn) error { return txn.Set(boundsKey, fmt.Append(nil, offset, end)) })
	}
	batch := l.NewWriteBatch()
	for at := start; at < offset && err == nil; at++ {
		err = batch.Delete(messageKey(at))
	}
	return errors.Join(err, batch.Flush())
}

func (l log) Bounds() (start, end int, err error) {
	text, err := l.value(boundsKey)
	if errors.Is(err, badger.ErrKeyNotFound) {
		return 0, 0, nil
	}
	if err == nil {
		_, err = fmt.Sscan(text, &start, &end)
	}
	return start, end, err
}

func (l log) Read(offset int) (string, error) { return l.value(messageKey(offset)) }

func (l log) value(key []byte) (text string, _ error) {
	err := l.View(func(txn *badger.Txn) error {
		item, err := txn.Get(key)
		if err != nil {
			return err
		}
		return item.Value(func(value []byte) error {
			text = string(value)
			return nil
		})
	})
	return text, err
}
