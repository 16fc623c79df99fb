// Package compaction lists the short sequences of values, tombstones and ends of transactions with which a search
// tests a compacted topic. It knows no broker, and package exhaustive adds the faults and the passes of the cleaner.
//
// These rules keep the sequences few:
//
//   - There are two keys and two transactional producers. Both are interchangeable, so the first is used first.
//   - A tombstone follows a value of its key.
//   - Every transaction ends, and every sequence has a tombstone or a transaction.
package compaction

import "slices"

// The numbers of keys and of transactional producers.
const keys, producers = 2, 2

// Kind is the kind of a request.
type Kind uint8

const (
	Value Kind = iota
	Tombstone
	Commit
	Abort
)

// Request writes a key, or ends the transaction of a producer.
type Request struct {
	Kind Kind
	// Key counts from 0. Producer counts from 1, and is 0 for a write outside a transaction.
	Key, Producer int
}

func (r Request) writes() bool { return r.Kind == Value || r.Kind == Tombstone }

// Script is a sequence of requests in three phases. The middle one, [From, To), is not empty: a replica misses it, and
// the cleaner runs at its end.
type Script struct {
	Requests []Request
	From, To int
}

// Equal reports whether two scripts have the same requests and phases.
func (s Script) Equal(other Script) bool {
	return s.From == other.From && s.To == other.To && slices.Equal(s.Requests, other.Requests)
}

// FewestSteps is the length of the shortest scripts.
const FewestSteps = 2

// Space says which requests a broker supports.
type Space struct{ Tombstones, Transactions bool }

// Scripts returns all scripts of n requests. Their number grows about twelvefold with each request.
func (s Space) Scripts(n int) (scripts []Script) {
	s.extend(nil, n, func(requests []Request) {
		requests = slices.Clone(requests)
		for to := n; to > 0; to-- {
			for from := range to {
				scripts = append(scripts, Script{requests, from, to})
			}
		}
	})
	return scripts
}

// extend calls complete with each sequence of n requests that begins with the given ones.
func (s Space) extend(requests []Request, n int, complete func([]Request)) {
	open := openTransactions(requests)
	switch missing := n - len(requests); {
	case missing < len(open):
	case missing > 0:
		for _, r := range s.next(requests, open) {
			s.extend(append(requests, r), n, complete)
		}
	case slices.ContainsFunc(requests, func(r Request) bool { return r.Kind != Value }):
		complete(requests)
	}
}

// next returns the requests that can follow the given ones, the plainest first.
func (s Space) next(requests []Request, open []int) (next []Request) {
	var hasValue [keys]bool
	usedKeys, usedProducers := 0, 0
	for _, r := range requests {
		usedProducers = max(usedProducers, r.Producer)
		if r.Kind == Value {
			hasValue[r.Key] = true
			usedKeys = max(usedKeys, r.Key+1)
		}
	}
	writers := 1
	if s.Transactions {
		writers += min(usedProducers+1, producers)
	}
	for producer := range writers {
		for key := range min(usedKeys+1, keys) {
			next = append(next, Request{Value, key, producer})
			if s.Tombstones && hasValue[key] {
				next = append(next, Request{Tombstone, key, producer})
			}
		}
	}
	for _, producer := range open {
		next = append(next, Request{Kind: Commit, Producer: producer}, Request{Kind: Abort, Producer: producer})
	}
	return next
}

// openTransactions returns the producers whose transactions are open after some requests.
func openTransactions(requests []Request) (open []int) {
	for _, r := range requests {
		switch {
		case !r.writes():
			open = slices.DeleteFunc(open, func(producer int) bool { return producer == r.Producer })
		case r.Producer > 0 && !slices.Contains(open, r.Producer):
			open = append(open, r.Producer)
		}
	}
	return open
}
