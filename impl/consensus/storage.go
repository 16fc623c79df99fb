package consensus

import (
	"fmt"
	"math"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/internal/raftlog"
	"purgelab/model/op"
)

// Limits of the cache of recent entries, which avoids reading and converting an entry again when
// it commits or is resent.
const (
	tailEntries = 1024
	tailBytes   = 1 << 20
	// evictedBytes bounds the evicted entries that the cache's array still refers to.
	evictedBytes = tailBytes / 4
)

// entryOverhead is an upper bound on the bytes that encoding adds to an entry's data: up to 11 each
// for type, term and index, plus the data's length prefix.
const entryOverhead = 40

// storage adapts a raftlog.Log to raft.Storage, and caches the newest entries in tail. New entries
// enter that cache before the caller has written them to the log. That is safe because raft does
// not read them from storage until Advance.
type storage struct {
	log  raftlog.Log
	hard *raftpb.HardState
	conf *raftpb.ConfState // the current membership

	tail  []*raftpb.Entry // consecutive, ending with the last op appended by this process
	first uint64          // op of tail[0]
	bytes int             // of tail, as the sum of cost
	// evicted is the cost of the entries before tail in its array. Messages may alias them, so
	// they cannot be cleared, and only a copy of tail frees them.
	evicted int
	err     error // the log's first error; raft panics on it
}

var _ raft.Storage = (*storage)(nil)

func newStorage(log raftlog.Log, s raftlog.State, members Membership) *storage {
	commit := uint64(s.Commit)
	return &storage{
		log:  log,
		hard: &raftpb.HardState{Term: &s.Term, Vote: &s.Vote, Commit: &commit},
		conf: members.toRaft(),
	}
}

func (s *storage) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	return s.hard, s.conf, nil
}

func (s *storage) FirstIndex() (uint64, error) { return uint64(s.log.First()), nil }
func (s *storage) LastIndex() (uint64, error)  { return uint64(s.log.Last()), nil }

func (s *storage) Term(i uint64) (uint64, error) {
	if e := s.at(i); e != nil {
		return e.GetTerm(), nil
	}
	n := op.Number(i)
	if n+1 < s.log.First() {
		return 0, raft.ErrCompacted
	}
	if n > s.log.Last() {
		return 0, raft.ErrUnavailable
	}
	t, err := s.log.Term(n)
	return t, s.failed(err, "term of op %d", i)
}

func (s *storage) Entries(lo, hi, maxSize uint64) ([]*raftpb.Entry, error) {
	if s.at(lo) != nil && s.at(hi-1) != nil {
		es := s.tail[lo-s.first : hi-s.first]
		n, size := 1, cost(es[0])
		for n < len(es) {
			size += cost(es[n])
			if uint64(size) > maxSize {
				break
			}
			n++
		}
		return es[:n:n], nil
	}
	if op.Number(lo) < s.log.First() {
		return nil, raft.ErrCompacted
	}
	if op.Number(hi) > s.log.Last()+1 {
		return nil, raft.ErrUnavailable
	}
	es, err := s.log.Entries(op.Number(lo), op.Number(hi), int(min(maxSize, math.MaxInt)))
	if err != nil {
		return nil, s.failed(err, "entries of ops %d to %d", lo, hi-1)
	}
	return toRaft(es), nil
}

// at returns the entry of op i if it is cached.
func (s *storage) at(i uint64) *raftpb.Entry {
	if k := i - s.first; k < uint64(len(s.tail)) { // k wraps around if i < s.first
		return s.tail[k]
	}
	return nil
}

// extend caches entries that are about to be appended to the log.
func (s *storage) extend(es []*raftpb.Entry) {
	keep := 0
	if next := es[0].GetIndex(); s.first < next && next <= s.first+uint64(len(s.tail)) {
		keep = int(next - s.first)
	} else {
		s.first = next
	}
	if keep < len(s.tail) {
		for _, e := range s.tail[keep:] {
			s.bytes -= cost(e)
		}
		s.tail = s.tail[:keep:keep] // messages may alias the tail, so force append to copy it
	}
	if len(s.tail)+len(es) > cap(s.tail) {
		s.evicted = 0
	}
	s.tail = append(s.tail, es...)
	for _, e := range es {
		s.bytes += cost(e)
	}
	for len(s.tail) > 1 && (len(s.tail) > tailEntries || s.bytes > tailBytes) {
		s.drop()
	}
}

// release evicts an entry that alone exceeds the cache, if its op is at most n. extend keeps such an
// entry, so that its commit needs no read.
func (s *storage) release(n op.Number) {
	if s.bytes > tailBytes && op.Number(s.first) <= n {
		s.drop()
	}
}

// drop evicts the oldest cached entry.
func (s *storage) drop() {
	size := cost(s.tail[0])
	s.bytes -= size
	s.evicted += size
	s.tail, s.first = s.tail[1:], s.first+1
	if s.evicted > evictedBytes {
		s.tail, s.evicted = append([]*raftpb.Entry(nil), s.tail...), 0
	}
}

func (s *storage) failed(err error, format string, args ...any) error {
	if err == nil {
		return nil
	}
	if s.err == nil {
		s.err = fmt.Errorf("consensus: read "+format+": %w", append(args, err)...)
	}
	return s.err
}

// cost returns an upper bound on the encoded size of an entry.
func cost(e *raftpb.Entry) int { return len(e.GetData()) + entryOverhead }

var (
	normalType     = raftpb.EntryNormal.Enum()
	confChangeType = raftpb.EntryConfChangeV2.Enum()
)

// toRaft converts log entries to the raft library's entry type, sharing their data.
func toRaft(es []raftlog.Entry) []*raftpb.Entry {
	out := make([]*raftpb.Entry, len(es))
	entries := make([]raftpb.Entry, len(es))
	numbers := make([]uint64, 2*len(es))
	for i := range es {
		term, index := &numbers[2*i], &numbers[2*i+1]
		*term, *index = es[i].Term, uint64(es[i].Op)
		e := &entries[i]
		e.Type, e.Term, e.Index, e.Data = normalType, term, index, es[i].Data
		if es[i].Type == raftlog.ConfChange {
			e.Type = confChangeType
		}
		out[i] = e
	}
	return out
}

// appendEntries converts the raft library's entries es to log entries that share their data, and
// appends them to out.
func appendEntries(out []raftlog.Entry, es []*raftpb.Entry) []raftlog.Entry {
	for _, e := range es {
		t := raftlog.Normal
		if e.GetType() != raftpb.EntryNormal {
			t = raftlog.ConfChange
		}
		out = append(out, raftlog.Entry{Op: op.Number(e.GetIndex()), Term: e.GetTerm(), Type: t, Data: e.GetData()})
	}
	return out
}
