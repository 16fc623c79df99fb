package batch

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"sync"

	"github.com/cespare/xxhash/v2"

	"purgelab/internal/output"
)

// Store maps keys to results and appends each result to a file, so that an interrupted
// computation can resume. It is safe for concurrent use.
//
// The file is in JSON lines. Its first line names the owner: a description of everything
// that the results depend on, apart from their keys.
//
//	{"owner":"500 runs by build 5d41402abc4b2a76"}
//	{"key":"ordered, power-all","value":{...}}
//
// The file is not fsynced, because a result that a crash loses can be computed again.
type Store[V any] struct {
	file string

	mu      sync.Mutex
	results map[string]V
}

type header struct {
	Owner *string `json:"owner"`
}

type entry[V any] struct {
	Key   *string `json:"key"`
	Value *V      `json:"value"`
}

// Kind recognizes the file of a Store. It has no checksum, because Open reads every line, and refuses one that is not a result.
var Kind = output.Beginning("a file of saved progress", `\{"owner":`).WithoutChecksum()

// ErrUnusable marks a result file that is corrupt, or that a different computation wrote. Open
// leaves such a file unchanged.
var ErrUnusable = errors.New("cannot resume")

// Open loads the results in file, and creates the file and its directory if necessary. It
// discards an incomplete last line, which a crash can leave. With an empty file name, the
// results stay in memory.
func Open[V any](file, owner string) (*Store[V], error) {
	s := &Store[V]{file: file, results: map[string]V{}}
	if file == "" {
		return s, nil
	}
	text, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if len(text) == 0 {
		return s, s.create(owner)
	}
	first, rest, complete := bytes.Cut(text, []byte("\n"))
	var h header
	if !complete || json.Unmarshal(first, &h) != nil || h.Owner == nil {
		return nil, fmt.Errorf("%w: %s is not a file of results, or an earlier release wrote it", ErrUnusable, file)
	}
	if len(rest) == 0 {
		return s, s.create(owner) // the file holds no results, so any owner may take it over
	}
	if *h.Owner != owner {
		return nil, fmt.Errorf("%w: %s holds the results of %q, not of %q", ErrUnusable, file, *h.Owner, owner)
	}
	number := 1
	for line := range bytes.Lines(rest) {
		number++
		if !bytes.HasSuffix(line, []byte("\n")) {
			return s, output.Write(file, Kind, output.Bytes(text[:len(text)-len(line)]))
		}
		var e entry[V]
		if json.Unmarshal(line, &e) != nil || e.Key == nil || e.Value == nil {
			return nil, fmt.Errorf("%w: %s:%d is corrupt", ErrUnusable, file, number)
		}
		s.results[*e.Key] = *e.Value
	}
	return s, nil
}

func (s *Store[V]) create(owner string) error {
	line, err := json.Marshal(header{&owner})
	if err != nil {
		return err
	}
	return output.WriteFile(s.file, append(line, '\n')) // Open has checked the file
}

// Get returns the latest result that was stored under key.
func (s *Store[V]) Get(key string) (result V, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	result, ok = s.results[key]
	return result, ok
}

// Put stores a result under key.
func (s *Store[V]) Put(key string, result V) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.results[key] = result
	if s.file == "" {
		return nil
	}
	line, err := json.Marshal(entry[V]{&key, &result})
	if err != nil {
		return err
	}
	return output.Append(s.file, output.Claimed, append(line, '\n'))
}

// Build identifies this build by a hash of the running executable, since all uncommitted edits of a
// commit share its revision. If the executable cannot be read, the result is random, so that no other
// process is taken for the same build.
var Build = sync.OnceValue(func() string {
	sum, err := hashExecutable()
	if err != nil {
		sum = rand.Uint64()
	}
	return fmt.Sprintf("%016x", sum)
})

func hashExecutable() (uint64, error) {
	name, err := os.Executable()
	if err != nil {
		return 0, err
	}
	f, err := os.Open(name)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	h := xxhash.New()
	_, err = io.Copy(h, f)
	return h.Sum64(), err
}
