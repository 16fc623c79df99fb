package objectstore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"purgelab/cmd/purgelabd/internal/storage/layout"
	"purgelab/impl/corrupt"
	"purgelab/impl/engine/store"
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

// term is a run of consecutive commits to a log by one writer (it is not a Raft term). The commits
// have the versions First to Last, and their batches end at the offset End.
type term struct {
	Writer, First, Last int64
	End                 op.Offset
}

// committed reports whether the batches in object o are part of the log. A commit writes that object
// first and the log's state r afterwards, so a failed commit can leave one that readers must ignore.
func (r record) committed(o object) bool {
	return slices.ContainsFunc(r.Terms, func(t term) bool {
		return t.Writer == o.writer && t.First <= o.version && o.version <= t.Last
	})
}

// advance returns the log's state record as it will be after a commit that sets the state to next.
// It also notes which writer made that commit, so that readers accept the commit's batches.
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

// pruneTerms keeps the log's state record r small. It forgets each run of commits by one writer
// whose batches lie below the log's start offset and have all been removed from the bucket.
func (s *Store) pruneTerms(ctx context.Context, log string, r record) (record, error) {
	first, err := s.list(ctx, log, "", 1)
	r.Terms = slices.DeleteFunc(slices.Clone(r.Terms), func(t term) bool {
		return t.End <= r.Start && (len(first) == 0 || t.End < first[0].end)
	})
	return r, err
}
