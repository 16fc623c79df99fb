package model

import (
	"fmt"
	"slices"
	"sort"
	"strings"

	"purgelab/model/op"
)

// Numbering selects the effect of a purge on offsets.
type Numbering uint8

const (
	// Restart makes a purge begin a new generation, whose offsets start at 0.
	Restart Numbering = iota
	// Continue makes a purge advance the start to the end; offsets keep increasing.
	Continue
)

func (n Numbering) String() string {
	if n == Continue {
		return "continue"
	}
	return "restart"
}

// ParseNumbering is the inverse of Numbering.String.
func ParseNumbering(s string) (Numbering, error) {
	switch s {
	case "restart":
		return Restart, nil
	case "continue":
		return Continue, nil
	}
	return 0, fmt.Errorf("semantics %q: expected restart or continue", s)
}

// Semantics configures the behaviour that clients can expect of a partition: whether offsets restart
// after a purge, and how many client sessions are kept. The zero value is the default.
type Semantics struct {
	Numbering Numbering
	// Sessions bounds the session table; 0 leaves it unbounded.
	Sessions int
}

// State is the state of a partition between two operations. It is immutable, with one exception: the
// type Proof, which replays a history, updates its own private State in place to avoid copies.
type State struct {
	incarnation      op.Incarnation
	firstIncarnation op.Incarnation     // positions of earlier incarnations are invalid
	began            []incarnationStart // one per later incarnation; never modified in place
	generation       op.Generation
	settled          op.Generation // highest intent applied or mismatched; >= generation in Restart
	start            op.Offset     // 0 <= start <= log.len(), which is the end
	log              log
	latest           op.Timestamp // timestamp of the latest append in any generation
	bookmarks        []bookmark   // sorted by key; 0 <= offset < end
	sessions         []session    // sorted by id; if bounded, by latest execution
	lastSession      op.Session   // the highest session ever opened
	// inPlace makes Step modify the state instead of copying it. newProof sets it if the
	// history has no new incarnation, because the replay then never needs an earlier state.
	inPlace bool
}

type bookmark struct {
	key    op.Key
	offset op.Offset
}

// session is a client session. It caches the reply to its last executed request, to answer retries.
// For a poll, the cache omits the returned messages; a retry reads them from the log again.
type session struct {
	id    op.Session
	last  op.Sequence // 0 before the first request
	reply op.Reply
	poll  bool // the reply is that of an auto-commit poll

	request *op.Request // the last one; nil if it is unknown
	digest  uint64      // a hash of last, reply and request
}

// Init returns the state of a newly created partition.
func Init() *State { return Create(1) }

// Create returns the state of a partition newly created as incarnation i.
func Create(i op.Incarnation) *State { return &State{incarnation: i, firstIncarnation: i} }

// Bookmark is the stored offset of a consumer or a group.
type Bookmark struct {
	Key    op.Key
	Offset op.Offset
}

// Restore returns a state with the given end, start and bookmarks. It has no sessions, and its messages are blank.
func Restore(end op.Position, start op.Offset, bookmarks []Bookmark) *State {
	s := Create(end.Incarnation)
	s.generation, s.settled, s.start = end.Generation, end.Generation, start
	s.log = s.log.append(make([]op.Payload, end.Offset), 0)
	for _, b := range bookmarks {
		s = s.withBookmark(b.Key, b.Offset)
	}
	return s
}

// Incarnation returns the partition's incarnation. The accessors below return its generation, the
// highest generation of a purge that was applied or refused (Settled), the log's start and end
// offsets, the latest append's timestamp, and the highest session ID ever issued.
func (s *State) Incarnation() op.Incarnation { return s.incarnation }
func (s *State) Generation() op.Generation   { return s.generation }
func (s *State) Settled() op.Generation      { return s.settled }
func (s *State) Start() op.Offset            { return s.start }
func (s *State) End() op.Offset              { return s.log.len() }
func (s *State) LastTimestamp() op.Timestamp { return s.latest }
func (s *State) LastSession() op.Session     { return s.lastSession }

// Message returns the message at a readable offset.
func (s *State) Message(o op.Offset) (op.Record, bool) {
	if o < s.start || o >= s.End() {
		return op.Record{}, false
	}
	return s.log.at(o), true
}

// Bookmark returns the stored offset of consumer or group k, and whether it has one.
func (s *State) Bookmark(k op.Key) (op.Position, bool) {
	i, ok := s.findBookmark(k)
	if !ok {
		return op.Position{}, false
	}
	return s.position(s.bookmarks[i].offset), true
}

// Keys returns the keys of all bookmarks, sorted.
func (s *State) Keys() []op.Key {
	out := make([]op.Key, len(s.bookmarks))
	for i, b := range s.bookmarks {
		out[i] = b.key
	}
	return out
}

func (s *State) position(o op.Offset) op.Position {
	return op.Position{Incarnation: s.incarnation, Generation: s.generation, Offset: o}
}

func (s *State) findBookmark(k op.Key) (int, bool) {
	i := sort.Search(len(s.bookmarks), func(i int) bool { return !s.bookmarks[i].key.Less(k) })
	return i, i < len(s.bookmarks) && s.bookmarks[i].key == k
}

// next returns the partition state that a request may modify. This is a shallow copy of s, or s
// itself if s.inPlace allows updates in place.
func (s *State) next() *State {
	if s.inPlace {
		return s
	}
	n := *s
	return &n
}

// withBookmark returns a state in which the bookmark of k is o.
func (s *State) withBookmark(k op.Key, o op.Offset) *State {
	n := s.next()
	i, ok := s.findBookmark(k)
	switch {
	case !ok:
		n.bookmarks = slices.Insert(slices.Clip(s.bookmarks), i, bookmark{k, o})
	case s.inPlace:
		n.bookmarks[i].offset = o
	default:
		n.bookmarks = slices.Clone(s.bookmarks)
		n.bookmarks[i].offset = o
	}
	return n
}

// Equal reports whether two partition states are identical. It is stricter than what clients can
// observe, because it also compares the deleted messages below the start offset.
func (s *State) Equal(o *State) bool {
	if s == o {
		return true
	}
	if s.incarnation != o.incarnation || s.firstIncarnation != o.firstIncarnation || !slices.Equal(s.began, o.began) || s.generation != o.generation || s.settled != o.settled ||
		s.start != o.start || s.latest != o.latest || s.lastSession != o.lastSession ||
		!slices.Equal(s.bookmarks, o.bookmarks) || len(s.sessions) != len(o.sessions) {
		return false
	}
	for i := range s.sessions {
		a, b := &s.sessions[i], &o.sessions[i]
		if a.id != b.id || a.last != b.last || a.poll != b.poll || !sameReply(&a.reply, &b.reply) || differ(a.request, b.request) {
			return false
		}
	}
	return s.log.equal(o.log)
}

// Hash returns a hash that is the same for equal states. Porcupine takes states with the same hash for
// equal, so the hash must cover every field on which a reply can depend.
func (s *State) Hash() uint64 { return mix(s.hashWithoutMessages(), s.log.hash) }

func (s *State) hashWithoutMessages() uint64 {
	h := mix(mix(1, uint64(s.log.n)), uint64(s.generation)<<32|uint64(s.settled))
	h = mix(mix(h, uint64(s.incarnation)<<32|uint64(s.firstIncarnation)), uint64(s.start))
	h = mix(mix(h, uint64(s.latest)), uint64(s.lastSession))
	for _, b := range s.began {
		h = mix(mix(mix(h, uint64(b.incarnation)<<32|uint64(b.predecessor)), uint64(b.generation)), uint64(b.end))
	}
	for _, b := range s.bookmarks {
		h = mix(mix(h, uint64(b.key.Kind)<<32|uint64(b.key.ID)), uint64(b.offset))
	}
	for i := range s.sessions {
		x := &s.sessions[i]
		h = mix(mix(h, uint64(x.id)), x.digest)
	}
	return h
}

// String formats the state on one line, for reports.
func (s *State) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "i%d:g%d [%d, %d)", s.incarnation, s.generation, s.start, s.End())
	const show = 6
	for o := max(s.start, s.End()-show); o < s.End(); o++ {
		if o == s.start || o == s.End()-show {
			b.WriteString(" messages")
			if o > s.start {
				b.WriteString(" …")
			}
		}
		fmt.Fprintf(&b, " %d=%s", o, s.log.at(o).Payload)
	}
	if len(s.bookmarks) > 0 {
		b.WriteString(" bookmarks")
		for _, m := range s.bookmarks {
			fmt.Fprintf(&b, " %s=%d", m.key, m.offset)
		}
	}
	if s.settled > s.generation {
		fmt.Fprintf(&b, " settled %d", s.settled)
	}
	return b.String()
}
