package objectstore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"purgelab/cmd/purgelabd/internal/storage/layout"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine/store"
	"purgelab/model/op"
)

// record is the content of the object that stores a log's state. The zero value means that the
// object does not exist.
type record struct {
	store.State
	// Terms lists, in order, the writers whose batches may still be stored.
	Terms []term
	tag   string
}

// term records that one writer made a series of consecutive writes to a log in the bucket. It is
// unrelated to Raft terms. Each write increments the log's version number, and the series covers
// versions First to Last. Its batches end at offset End.
type term struct {
	Writer, First, Last int64
	End                 op.Offset
}

// committed reports whether the bucket object o holds committed batches, according to the log's
// metadata record r. A commit uploads the object first and updates the record afterwards. A failed
// commit can therefore leave an orphaned object, which readers must ignore.
func (r record) committed(o object) bool {
	return slices.ContainsFunc(r.Terms, func(t term) bool {
		return t.Writer == o.writer && t.First <= o.version && o.version <= t.Last
	})
}

// advance returns the log's metadata record, updated for one more commit; next is the log's state
// after that commit. The record also lists the writer and version of the commit. Readers treat an
// uploaded object as committed only if its writer and version are listed.
func (r record) advance(next store.State, hasBatches bool) record {
	terms := slices.Clone(r.Terms)
	if last := len(terms) - 1; last >= 0 && terms[last].Writer == next.Writer && terms[last].Last == r.Version {
		terms[last].Last, terms[last].End = next.Version, next.End
	} else if hasBatches {
		terms = append(terms, term{next.Writer, next.Version, next.Version, next.End})
	}
	return record{State: next, Terms: terms}
}

// encode returns the record as JSON, after a line with its checksum.
func (r record) encode() []byte {
	body, _ := json.Marshal(r) // a struct of integers cannot fail
	return append(checksumLine(body), body...)
}

func checksumLine(body []byte) []byte { return fmt.Appendf(nil, "%08x\n", crc32.ChecksumIEEE(body)) }

func decodeRecord(key string, data []byte) (r record, err error) {
	split := min(len(data), len("01234567\n"))
	if want := checksumLine(data[split:]); string(want) != string(data[:split]) {
		return r, &corrupt.Error{File: key, What: "checksum", Want: fmt.Sprintf("%q", want), Got: fmt.Sprintf("%q", data[:split])}
	}
	if err := json.Unmarshal(data[split:], &r); err != nil {
		return r, &corrupt.Error{File: key, What: "state", Want: "JSON", Got: err}
	}
	return r, nil
}

// record returns a log's cached state record if goodEnough accepts it, and otherwise reads the
// record from the bucket.
func (s *Store) record(ctx context.Context, log string, goodEnough func(record) bool) (record, error) {
	if err := layout.CheckName(log); err != nil {
		return record{}, err
	}
	if known, ok := s.known.Load(log); ok && goodEnough(known.(record)) {
		return known.(record), nil
	}
	data, tag, err := s.bucket.Get(ctx, stateKey(log))
	if errors.Is(err, ErrNotFound) {
		s.known.Delete(log)
		return record{}, nil
	} else if err != nil {
		return record{}, layout.NoEffect(err)
	}
	r, err := decodeRecord(stateKey(log), data)
	if err != nil {
		return record{}, err
	}
	r.tag = tag
	s.known.Store(log, r)
	return r, nil
}

// pruneTerms keeps the log's metadata record r small. r.Terms lists which writers committed which
// batches. An entry is dropped once all its batches are below the start offset and have been removed
// from the bucket.
func (s *Store) pruneTerms(ctx context.Context, log string, r record) (record, error) {
	first, err := s.list(ctx, log, "", 1)
	r.Terms = slices.DeleteFunc(slices.Clone(r.Terms), func(t term) bool {
		return t.End <= r.Start && (len(first) == 0 || t.End < first[0].end)
	})
	return r, err
}
