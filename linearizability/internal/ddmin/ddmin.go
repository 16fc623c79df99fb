// Package ddmin searches for a smaller input that still fails, by delta debugging (Zeller
// and Hildebrandt, 2002). It serves the minimizers of runs and of histories.
//
// Candidates are tested in parallel, but the search always takes the first failing one in
// a fixed order. Neither the result nor the number of tests that it reports depends on the
// number of workers.
package ddmin

import (
	"context"
	"errors"
	"fmt"

	"purgelab/internal/batch"
)

// Candidate is an input that the search tries to shrink. It must be a pointer to an immutable value,
// so that a function that changes a candidate can return nil if the change does not apply.
type Candidate interface {
	comparable
	Key() string // equal for equal inputs
	Size() (ops, faults int)
}

// Progress reports how many candidates a search has tested, and how far the input has shrunk.
type Progress struct {
	Runs                int // candidates tested so far
	Ops, Faults         int // size of the best candidate
	FromOps, FromFaults int // size of the original input
}

// Search shrinks a failing test input by delta debugging, and holds the smallest failing input
// found so far. To use it, set the fields Jobs through Reseed, call Start, and then call the
// methods that try smaller inputs.
type Search[C Candidate] struct {
	Jobs     int            // parallel tests; 0 means one per core
	Progress func(Progress) // may be nil
	// Fails tests a candidate. An error ends the search.
	Fails func(context.Context, C) (bool, error)
	// A candidate that passes is also tested under the seeds 1 to ExtraSeeds, which Reseed sets.
	ExtraSeeds int
	Reseed     func(C, uint64) C

	Best C
	Runs int   // distinct candidates that a sequential search would have tested
	Err  error // the error that ended the search

	first   C
	results *batch.Store[bool] // whether each candidate fails, by key
	counted map[string]bool    // keys included in Runs
}

// Start begins the search with the candidate first. If stateFile is not empty, the result of every
// test is saved there, so that a search with the same description resumes without repeating tests.
func (s *Search[C]) Start(first C, stateFile, description string) (err error) {
	s.Best, s.first, s.counted = first, first, map[string]bool{}
	s.results, err = batch.Open[bool](stateFile, fmt.Sprintf("%s %s by build %s", first.Key(), description, batch.Build()))
	switch {
	case errors.Is(err, batch.ErrUnusable):
		return fmt.Errorf("minimize: %w; it was left by a different minimization or build, so remove it or choose another output path", err)
	case err != nil:
		return fmt.Errorf("minimize: %w", err)
	}
	return nil
}

// Active reports whether the search has neither failed nor been interrupted.
func (s *Search[C]) Active(ctx context.Context) bool { return s.Err == nil && ctx.Err() == nil }

// Try applies one change to s.Best, the smallest failing input so far, and reports whether the
// changed input still fails. If so, it becomes s.Best.
func (s *Search[C]) Try(ctx context.Context, change func(C) C) bool {
	best := s.Best
	return s.takeFirst(ctx, 1, func(int) C { return change(best) }) == 0
}

// First tests the inputs candidate(0) to candidate(n-1), and returns the index of the first that
// fails, or -1. The failing input becomes the search's current result, s.Best. The inputs may be
// unrelated to the previous result.
func (s *Search[C]) First(ctx context.Context, n int, candidate func(i int) C) int {
	return s.takeFirst(ctx, n, candidate)
}

// TryEach tries a change on each element of a list in the smallest failing input so far, and keeps
// the changes after which the input still fails. length returns the length of the list.
func (s *Search[C]) TryEach(ctx context.Context, length func(C) int, change func(c C, i int) C) {
	for at := 0; s.Active(ctx); at++ {
		n, best := length(s.Best), s.Best
		if at >= n {
			return
		}
		i := s.takeFirst(ctx, n-at, func(i int) C { return change(best, at+i) })
		if i < 0 {
			return
		}
		at += i
		if length(s.Best) < n {
			at-- // the change removed the element, and its successor now has this index
		}
	}
}

// RemoveChunks shrinks a list in the smallest failing input so far, by removing each range without
// which the input still fails. The ranges halve in size, down to single elements. The function
// length returns the list's length, and the function without returns a copy of c that lacks the
// range [from, to).
func (s *Search[C]) RemoveChunks(ctx context.Context, length func(C) int, without func(c C, from, to int) C) {
	for size := length(s.Best); size >= 1 && s.Active(ctx); {
		for at := 0; at < length(s.Best) && s.Active(ctx); {
			n, best := length(s.Best), s.Best
			i := s.takeFirst(ctx, (n-at+size-1)/size, func(i int) C {
				return without(best, at+i*size, min(n, at+(i+1)*size))
			})
			if i < 0 {
				break
			}
			at += i * size
		}
		size = min(size/2, length(s.Best))
	}
}

// takeFirst tests the inputs changed(0) to changed(n-1), and returns the index of the first that
// fails, or -1. The failing input becomes s.Best, the smallest failing input found so far.
func (s *Search[C]) takeFirst(ctx context.Context, n int, changed func(i int) C) int {
	var none C
	seeds := 1 + s.ExtraSeeds
	candidate := func(i int) C {
		c := changed(i / seeds)
		if seed := i % seeds; seed > 0 && c != none {
			c = s.Reseed(c, uint64(seed))
		}
		return c
	}
	keys, found := s.firstFailing(ctx, n*seeds, candidate)
	for _, key := range keys {
		if key != "" && !s.counted[key] {
			s.counted[key] = true
			s.Runs++
		}
	}
	if found {
		s.Best = candidate(len(keys) - 1)
	}
	if s.Progress != nil {
		p := Progress{Runs: s.Runs}
		p.Ops, p.Faults = s.Best.Size()
		p.FromOps, p.FromFaults = s.first.Size()
		s.Progress(p)
	}
	if !found {
		return -1
	}
	return (len(keys) - 1) / seeds
}

// firstFailing tests the inputs candidate(0) to candidate(n-1) until one fails. It returns the keys
// under which their test results are cached, up to and including the failing input's. A nil input
// is skipped, and has an empty key.
func (s *Search[C]) firstFailing(ctx context.Context, n int, candidate func(i int) C) (keys []string, found bool) {
	if s.Err != nil {
		return nil, false
	}
	keys = make([]string, n)
	first := n
	untilFailure := func(yield func(int) bool) {
		for i := 0; i < first && yield(i); i++ {
		}
	}
	test := func(ctx context.Context, i int) (bool, error) {
		var none C
		c := candidate(i)
		if c == none {
			return false, nil
		}
		keys[i] = c.Key()
		return s.test(ctx, keys[i], c)
	}
	err := batch.Run(ctx, s.Jobs, untilFailure, test, func(i int, fails bool) {
		if fails {
			first = min(first, i)
		}
	})
	if err != nil {
		if ctx.Err() == nil {
			s.Err = err
		}
		return nil, false
	}
	return keys[:min(first+1, n)], first < n
}

// test returns the recorded result of a candidate, or tests it and records the result.
func (s *Search[C]) test(ctx context.Context, key string, c C) (bool, error) {
	if fails, ok := s.results.Get(key); ok {
		return fails, nil
	}
	fails, err := s.Fails(ctx, c)
	if err == nil {
		err = ctx.Err() // an interrupted test has no result
	}
	if err != nil {
		return false, err
	}
	return fails, s.results.Put(key, fails)
}
