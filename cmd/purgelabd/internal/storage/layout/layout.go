// Package layout holds what the storage drivers share: the schema version, the rule
// for log names, the encoding of batches and the search by timestamp.
package layout

import (
	"context"
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"

	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine/store"
	"purgelab/impl/storage/framed"
	"purgelab/model/op"
)

// Schema is the version of the format in which the storage drivers (SQL, key-value and object stores)
// lay out message logs in their tables, keys and objects.
const Schema = 1

// CheckSchema returns an error unless the format version that was read from a database, as a decimal
// string, equals Schema.
func CheckSchema(stored string) error {
	found, err := strconv.Atoi(stored)
	if err != nil {
		return &corrupt.Error{File: "schema", What: "version", Want: "a number", Got: fmt.Sprintf("%.20q", stored)}
	}
	if found != Schema {
		return &framed.VersionError{Format: "storage schema", Found: found, Supported: Schema}
	}
	return nil
}

// CheckName refuses a log name that could be mistaken for a path or for another log's key.
func CheckName(log string) error {
	if log == "" || len(log) > 128 || strings.Trim(log, "abcdefghijklmnopqrstuvwxyz0123456789-") != "" {
		return NoEffect(fmt.Errorf("invalid log name %.40q: want 1 to 128 characters from a-z, 0-9 and -", log))
	}
	return nil
}

// NoEffect wraps err so that it matches store.ErrNoEffect, which tells the caller that the failed
// storage call changed nothing and never will. It returns nil for nil.
func NoEffect(err error) error {
	if err == nil {
		return nil
	}
	return noEffect{err}
}

type noEffect struct{ error }

func (e noEffect) Unwrap() []error { return []error{e.error, store.ErrNoEffect} }

// batchHeader is the size in bytes of the header of an encoded batch of messages. It holds four
// big-endian 64-bit integers: the first offset, the end offset, the timestamp and the data's length.
const batchHeader = 32

// EncodeBatches serializes batches of messages into one value, each as a header followed by its data.
func EncodeBatches(batches ...store.Batch) []byte {
	size := 0
	for _, b := range batches {
		size += batchHeader + len(b.Data)
	}
	out := make([]byte, 0, size)
	for _, b := range batches {
		for _, field := range [...]uint64{uint64(b.Base), uint64(b.End), uint64(b.Timestamp), uint64(len(b.Data))} {
			out = binary.BigEndian.AppendUint64(out, field)
		}
		out = append(out, b.Data...)
	}
	return out
}

// DecodeBatches decodes one or more batches, whose data alias value. The key is for errors.
func DecodeBatches(key string, value []byte) (batches []store.Batch, err error) {
	for rest := value; len(rest) > 0 || batches == nil; {
		field := func(i int) uint64 { return binary.BigEndian.Uint64(rest[8*i:]) }
		if len(rest) < batchHeader || field(3) > uint64(len(rest)-batchHeader) {
			return nil, &corrupt.Error{File: key, Offset: int64(len(value) - len(rest)), What: "batch", Want: "a header and its data", Got: fmt.Sprintf("%d bytes", len(rest))}
		}
		end := batchHeader + int(field(3))
		batches = append(batches, store.Batch{Base: op.Offset(field(0)), End: op.Offset(field(1)), Timestamp: op.Timestamp(field(2)), Data: rest[batchHeader:end:end]})
		rest = rest[end:]
	}
	return batches, nil
}

// Find returns a log's first batch that ends after the offset from and whose timestamp is at least
// ts. Drivers use it to implement store.Store.Find. It does a binary search over offsets, so that
// appends need not maintain an index of timestamps.
func Find(ctx context.Context, s store.Store, log string, from op.Offset, ts op.Timestamp) (first store.Batch, found bool, err error) {
	state, err := s.Load(ctx, log)
	if err != nil {
		return store.Batch{}, false, err
	}
	// Binary search. Invariant: the result is the batch in first, unless a batch that overlaps [low,
	// high) matches.
	for low, high := from, state.End; low < high; {
		middle := low + (high-low)/2
		batches, err := s.Read(ctx, log, middle, high, 1)
		switch {
		case err != nil:
			return store.Batch{}, false, err
		case len(batches) == 0:
			high = middle
		case batches[0].Timestamp >= ts:
			first, found, high = batches[0], true, min(middle, batches[0].Base)
		default:
			low = max(middle+1, batches[0].End)
		}
	}
	return first, found, nil
}
