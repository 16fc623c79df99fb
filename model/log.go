package model

import (
	"slices"

	"github.com/cespare/xxhash/v2"

	"purgelab/model/op"
	"purgelab/model/search"
)

// chunkSize is the number of messages per chunk. It balances the two costs of branching a
// log: copying one chunk and copying the list of chunks.
const chunkSize = 32

// log holds the messages of one generation from offset 0, including deleted ones;
// State.start decides which are readable.
//
// It is a persistent data structure: append returns a log that shares its prefix with the
// original. The first append to a log writes in place, so n appends in sequence cost O(n). A
// different append to the same log creates a branch, which copies one chunk and the list of
// chunks. Logs derived from one another must therefore be used by a single goroutine.
type log struct {
	chunks *chunks // nil if the log is empty
	n      int
	hash   uint64 // of all messages in order
}

// chunks is the storage of the model's in-memory message log: a list of fixed-size arrays of
// messages, which versions of the log share. All but the last are full.
type chunks struct{ list []*chunk }

// chunk holds consecutive messages. messages[:used] is immutable.
type chunk struct {
	used     int
	messages [chunkSize]op.Record
}

func (l log) len() op.Offset { return op.Offset(l.n) }

func (l log) at(o op.Offset) op.Record { return l.chunks.list[o/chunkSize].messages[o%chunkSize] }

func (l log) append(batch []op.Payload, ts op.Timestamp) log {
	for _, p := range batch {
		if m := (op.Record{Payload: p, Timestamp: ts}); !l.continuesWith(m) {
			c := l.writableChunk()
			c.messages[c.used] = m
			c.used++
		}
		l.n++
		l.hash = mix(mix(l.hash, xxhash.Sum64String(string(p))), uint64(ts))
	}
	return l
}

// continuesWith reports whether the storage slot after l's last message already holds m, so that
// appending m needs no write. Versions of a log share storage, and another version may have appended m.
func (l log) continuesWith(m op.Record) bool {
	k, i := l.n/chunkSize, l.n%chunkSize
	return l.chunks != nil && k < len(l.chunks.list) && i < l.chunks.list[k].used && l.chunks.list[k].messages[i] == m
}

// writableChunk returns the array to which the next message can be appended. Versions of a log share
// these arrays, so it copies the last one if another version has already appended to it.
func (l *log) writableChunk() *chunk {
	k, used := l.n/chunkSize, l.n%chunkSize
	if l.chunks == nil {
		l.chunks = &chunks{}
	}
	if used > 0 && l.chunks.list[k].used == used {
		return l.chunks.list[k]
	}
	c := &chunk{used: used}
	if used > 0 {
		copy(c.messages[:used], l.chunks.list[k].messages[:used])
	}
	if len(l.chunks.list) > k {
		l.chunks = &chunks{slices.Clone(l.chunks.list[:k])}
	}
	l.chunks.list = append(l.chunks.list, c)
	return c
}

// firstAt returns the first offset in [from, len) with a timestamp of at least ts, or len if
// there is none. Timestamps never decrease, so it uses binary search.
func (l log) firstAt(ts op.Timestamp, from op.Offset) op.Offset {
	lo, hi := from, l.len()
	for lo < hi {
		if mid := lo + (hi-lo)/2; l.at(mid).Timestamp < ts {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo
}

// records returns the n messages that start at from. The result may alias a chunk, so the
// caller must not modify it.
func (l log) records(from op.Offset, n uint32) []op.Record {
	if n == 0 {
		return nil
	}
	if at := int(from % chunkSize); at+int(n) <= chunkSize {
		return l.chunks.list[from/chunkSize].messages[at : at+int(n) : at+int(n)]
	}
	out := make([]op.Record, n)
	for i := range out {
		out[i] = l.at(from + op.Offset(i))
	}
	return out
}

func (l log) equal(o log) bool {
	if l.hash != o.hash || l.n != o.n {
		return false
	}
	for k, n := 0, l.n; n > 0; k, n = k+1, n-chunkSize {
		a, b, used := l.chunks.list[k], o.chunks.list[k], min(n, chunkSize)
		if a != b && !slices.Equal(a.messages[:used], b.messages[:used]) {
			return false
		}
	}
	return true
}

// mix folds v into the hash h.
func mix(h, v uint64) uint64 { return search.Mix(h, v) }
