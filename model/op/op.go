// Package op defines the client operations and their replies. It contains no logic that decides a
// reply and imports nothing from the project, so the model and the implementation can share these
// types without sharing code.
//
// A partition is a replicated message log with its bookmarks (consumer offsets). A purge starts a
// new generation, in which offsets are consecutive from 0. A position (incarnation, generation
// and offset) identifies a message permanently.
package op

import (
	"fmt"
	"slices"
	"strconv"
)

// Offsets, generations, timestamps and the other values in requests have distinct types, so that the
// compiler rejects passing one as another.
type (
	// Incarnation counts the lives of a partition's log, from 1. Op numbers restart in each.
	Incarnation uint32
	// Generation is the number of the latest purge in a partition's history;
	// 0 before the first purge. Numbers may be skipped.
	Generation uint32
	// Offset is the public, dense number of a message within a generation,
	// starting at 0. -1 means "the end" where an operation says so.
	Offset int64
	// Number is an op number: the 1-based index of an operation in the
	// replicated log of one incarnation.
	Number uint64
	// Timestamp is the simulated or real time, in milliseconds, at which a
	// message was proposed, clamped so that it never falls within a partition.
	Timestamp int64
	// Session identifies a registered client session; 0 means none. Its value
	// names the op that registered it; see NewSession.
	Session uint64
	// Sequence numbers the mutations of a session from 1, increasing, with
	// gaps allowed; 0 means unnumbered.
	Sequence uint64
	// Partition numbers the partitions of a cluster from 0.
	Partition uint32
	// Payload is the content of one message. Workloads make each one unique.
	Payload string
)

// Position identifies a message by incarnation, generation and offset.
type Position struct {
	Incarnation Incarnation `json:"i" cbor:"1,keyasint"`
	Generation  Generation  `json:"g" cbor:"2,keyasint"`
	Offset      Offset      `json:"o" cbor:"3,keyasint"`
}

// String prints a position as i1:g3:42.
func (p Position) String() string {
	return fmt.Sprintf("i%d:g%d:%d", p.Incarnation, p.Generation, p.Offset)
}

// ParsePosition is the inverse of Position.String.
func ParsePosition(s string) (Position, error) {
	var p Position
	var rest string
	if n, err := fmt.Sscanf(s+" .", "i%d:g%d:%d %s", &p.Incarnation, &p.Generation, &p.Offset, &rest); n != 4 || err != nil || rest != "." {
		return Position{}, fmt.Errorf("position %q: expected i<incarnation>:g<generation>:<offset>", s)
	}
	return p, nil
}

// Kind is the operation that a request asks for.
type Kind uint8

const (
	// Register opens a session; its reply carries the session's number.
	Register Kind = iota + 1
	// Append stores a batch of payloads: all or nothing.
	Append
	// Poll reads records, and with AutoCommit raises the bookmark.
	Poll
	// StoreBookmark sets a bookmark; it may move back.
	StoreBookmark
	// DeleteBookmark removes a bookmark.
	DeleteBookmark
	// GetBookmark reads a bookmark.
	GetBookmark
	// ListOffsets answers the earliest offset, the latest (the end), or the
	// first one at or after a timestamp.
	ListOffsets
	// DeleteRecords moves the start up to a cutoff; -1 means the end at the
	// instant of effect.
	DeleteRecords
	// Purge drops every message and every bookmark and begins a generation.
	Purge
	// NewIncarnation is not a client request. It records that a majority of replicas lost data,
	// and that the partition continues from one replica's log with new op numbers.
	NewIncarnation
)

var kindNames = [...]string{"", "register", "append", "poll", "store-bookmark", "delete-bookmark", "get-bookmark", "list-offsets", "delete-records", "purge", "new-incarnation"}

func (k Kind) String() string {
	if int(k) < len(kindNames) && k > 0 {
		return kindNames[k]
	}
	return "kind(" + strconv.Itoa(int(k)) + ")"
}

// ParseKind is the inverse of Kind.String.
func ParseKind(s string) (Kind, error) {
	if k := KindNamed(s); k != 0 {
		return k, nil
	}
	return 0, fmt.Errorf("operation %q: expected one of %v", s, kindNames[1:])
}

// KindNamed returns the kind whose String is name, or 0 if there is none.
func KindNamed(name string) Kind { return Kind(max(slices.Index(kindNames[:], name), 0)) }

// HasPosition reports whether the reply to a request of kind k carries a position, given the reply's
// Code and Found. Only a success or the reply Gone can.
func (k Kind) HasPosition(code Code, found bool) bool {
	if code != OK && code != Gone {
		return false
	}
	switch k {
	case Append, Poll, DeleteRecords, Purge:
		return true
	case GetBookmark, ListOffsets:
		return found
	}
	return false
}

// Mutates reports whether the request is written to the replicated log. Reads are not, except for a
// poll with auto-commit.
func (r *Request) Mutates() bool {
	switch r.Kind {
	case Poll:
		return r.AutoCommit
	case GetBookmark, ListOffsets:
		return false
	}
	return true
}

// Strategy says where a poll starts.
type Strategy uint8

const (
	// Next starts after the bookmark of Key, or at the start without one.
	Next Strategy = iota
	// AtOffset starts at At.
	AtOffset
	// First starts at the start of the log.
	First
	// Last reads the last Max records.
	Last
	// AtTimestamp starts at the first record at or after Timestamp.
	AtTimestamp
)

var strategyNames = [...]string{"next", "offset", "first", "last", "timestamp"}

func (s Strategy) String() string { return strategyNames[s] }

// ParseStrategy is the inverse of Strategy.String.
func ParseStrategy(s string) (Strategy, error) {
	for i, n := range strategyNames {
		if n == s {
			return Strategy(i), nil
		}
	}
	return 0, fmt.Errorf("strategy %q: expected one of %v", s, strategyNames)
}

// Reset decides what a poll that resumes at a consumer's offset (Next) does when that offset lies
// below the log's start because records were deleted.
type Reset uint8

const (
	// Earliest reads at the start.
	Earliest Reset = iota
	// Latest reads at the end, so finds nothing.
	Latest
	// Fail answers OffsetOutOfRange.
	Fail
)

var resetNames = [...]string{"earliest", "latest", "error"}

func (r Reset) String() string { return resetNames[r] }

// ParseReset parses an offset reset policy, the equivalent of Kafka's auto.offset.reset: "earliest",
// "latest" or "error".
func ParseReset(s string) (Reset, error) {
	for i, n := range resetNames {
		if n == s {
			return Reset(i), nil
		}
	}
	return 0, fmt.Errorf("reset %q: expected one of %v", s, resetNames)
}

// Which selects the offset that a ListOffsets request asks for.
type Which uint8

const (
	EarliestOffset Which = iota
	LatestOffset
	OffsetForTimestamp
)

var whichNames = [...]string{"earliest", "latest", "timestamp"}

func (w Which) String() string { return whichNames[w] }

// ParseWhich is the inverse of Which.String.
func ParseWhich(s string) (Which, error) {
	for i, n := range whichNames {
		if n == s {
			return Which(i), nil
		}
	}
	return 0, fmt.Errorf("offset kind %q: expected one of %v", s, whichNames)
}

// Losses is a bit set that says which data a partition may have lost when it restarted as a new
// incarnation: messages, bookmarks, or even fsynced writes.
type Losses uint8

const (
	// LosesMessages means that register, append and delete-records may be lost, because the
	// messages policy is replicated. A purge may be lost only together with LosesBookmarks.
	LosesMessages Losses = 1 << iota
	// LosesBookmarks means that bookmark stores, deletes and auto-commits may be lost, because
	// the bookmarks policy is replicated.
	LosesBookmarks
	// LosesSynced means that even fsynced ops may be lost: disks were lost or corrupt, or an
	// operator forced the new incarnation.
	LosesSynced
)

var lossNames = [...]string{"messages", "bookmarks", "synced"}

// Names lists the kinds of data loss in l by name: "messages", "bookmarks" or "synced".
func (l Losses) Names() []string {
	var out []string
	for i, n := range lossNames {
		if l&(1<<i) != 0 {
			out = append(out, n)
		}
	}
	return out
}

// ParseLosses is the inverse of Losses.Names.
func ParseLosses(names []string) (Losses, error) {
	var l Losses
next:
	for _, s := range names {
		for i, n := range lossNames {
			if n == s {
				l |= 1 << i
				continue next
			}
		}
		return 0, fmt.Errorf("loss %q: expected one of %v", s, lossNames)
	}
	return l, nil
}

// Request is one client operation on one partition. Fields that an operation
// does not use are zero.
type Request struct {
	Kind      Kind      `cbor:"1,keyasint,omitempty"`
	Partition Partition `cbor:"2,keyasint,omitempty"`

	// Session and Sequence identify a mutation so that a repeat of it is
	// answered and not executed again. Both zero: unnumbered.
	Session  Session  `cbor:"3,keyasint,omitempty"`
	Sequence Sequence `cbor:"4,keyasint,omitempty"`

	// Payloads is the batch of an Append; never empty.
	Payloads []Payload `cbor:"5,keyasint,omitempty"`

	// Key is the bookmark owner of Poll by Next, and of bookmark operations.
	Key Key `cbor:"6,keyasint,omitempty"`
	// At is the position of Poll by AtOffset and of StoreBookmark, and the
	// cutoff of DeleteRecords (Offset -1: the end).
	At Position `cbor:"7,keyasint,omitempty"`
	// Bare says that At carries an offset only, as most brokers' clients send
	// it: incarnation and generation are not checked.
	Bare bool `cbor:"8,keyasint,omitempty"`

	Strategy   Strategy `cbor:"9,keyasint,omitempty"`
	Reset      Reset    `cbor:"10,keyasint,omitempty"`
	Max        uint32   `cbor:"11,keyasint,omitempty"` // of Poll: at most this many records, at least 1
	AutoCommit bool     `cbor:"12,keyasint,omitempty"` // of Poll: also raise the bookmark of Key to the last record read

	Which     Which     `cbor:"13,keyasint,omitempty"`
	Timestamp Timestamp `cbor:"14,keyasint,omitempty"` // of ListOffsets and Poll by AtTimestamp

	// Intent is the generation that the metadata plane gave to this purge.
	// 0 in a history of a system that does not reveal it.
	Intent Generation `cbor:"15,keyasint,omitempty"`
	// Expected, if not nil, makes a Purge or a DeleteRecords conditional: it
	// takes effect only while the position (incarnation, generation, end) of
	// the partition equals it; else the answer is Mismatch.
	Expected *Position `cbor:"16,keyasint,omitempty"`

	// Incarnation is the incarnation that the request is addressed to; 0 means any. In another
	// incarnation the request has no effect.
	Incarnation Incarnation `cbor:"17,keyasint,omitempty"`
	// MayLose lists what a NewIncarnation may have lost.
	MayLose Losses `cbor:"18,keyasint,omitempty"`

	// The remaining fields serve the server's protocols. Histories do not record them, and
	// the sequential model does not know them.

	// Batch is set on an Append from a Kafka producer.
	Batch *Batch `cbor:"19,keyasint,omitempty" json:",omitempty"`
	// MaxBytes, if not 0, lets a Poll without AutoCommit return fewer than Max records: it
	// ends with the record that brings the size of the payloads to MaxBytes or more.
	MaxBytes uint32 `cbor:"20,keyasint,omitempty" json:",omitempty"`
	// Original, if not 0, is the fingerprint of the request as its client sent it. A server sets it before
	// it changes a request, because it may change a retry in another way.
	Original uint64 `cbor:"21,keyasint,omitempty" json:",omitempty"`
}

// Batch holds the header fields of a Kafka record batch that accompany an Append: its timestamp, and
// the producer ID, epoch and sequence number used for deduplication.
//
// The batches of an idempotent producer are appended in sequence, without gaps. A retry of one of
// its last five batches gets the original position, with the log start offset (Start) reported as
// -1. Any other batch is refused with:
//   - StaleSequence if its epoch is old;
//   - SessionExpired if the producer is unknown, the sequence is not 0 and the Resume field is false;
//   - Mismatch otherwise.
type Batch struct {
	// Timestamp is the highest timestamp of the records. It replaces the leader's clock
	// and is clamped in the same way.
	Timestamp Timestamp `cbor:"1,keyasint,omitempty"`
	// Producer is the ID of an idempotent producer, or -1.
	Producer int64 `cbor:"2,keyasint,omitempty"`
	// Epoch is raised by a producer that restarts its sequence at 0.
	Epoch int16 `cbor:"3,keyasint,omitempty"`
	// Sequence numbers the first payload. The number after math.MaxInt32 is 0.
	Sequence int32 `cbor:"4,keyasint,omitempty"`
	// Resume lets an unknown producer begin at any sequence.
	Resume bool `cbor:"5,keyasint,omitempty"`
}

// Code classifies a reply.
type Code uint8

const (
	OK Code = iota
	// OffsetOutOfRange: below the start or above the end; the reply carries both.
	OffsetOutOfRange
	// InvalidOffset: a bookmark at or above the end.
	InvalidOffset
	// NotFound: deleting a bookmark that does not exist.
	NotFound
	// StaleGeneration: a position of another generation of this incarnation.
	StaleGeneration
	// StaleIncarnation: the request or its position belongs to another incarnation.
	StaleIncarnation
	// Mismatch: the expected position is not the partition's.
	Mismatch
	// Gone: the range of an auto-commit poll can no longer be read. The reply
	// carries the range; the bookmark was raised when the poll was applied.
	Gone
	// StaleSequence: a sequence below the session's last, or the last one in another request.
	StaleSequence
	// SessionExpired: the session is not, or no longer, in the table.
	SessionExpired
	// UnknownPartition: no such partition.
	UnknownPartition
	// PolicyViolation: the partition does not allow the operation.
	PolicyViolation
	// Transient, NotLeader and NotReady promise that the request had no effect.
	Transient
	NotLeader
	NotReady
	// StorageError: the replica's disk failed before the request had effect.
	StorageError
	// BadRequest: the request is malformed and has no effect, such as an append without payloads,
	// a poll for 0 records, or a session without a sequence.
	BadRequest
)

var codeNames = [...]string{"ok", "offset-out-of-range", "invalid-offset", "not-found", "stale-generation", "stale-incarnation", "mismatch", "gone", "stale-sequence", "session-expired", "unknown-partition", "policy-violation", "transient", "not-leader", "not-ready", "storage-error", "bad-request"}

func (c Code) String() string {
	if int(c) < len(codeNames) {
		return codeNames[c]
	}
	return "code(" + strconv.Itoa(int(c)) + ")"
}

// ParseCode is the inverse of Code.String.
func ParseCode(s string) (Code, error) {
	for i, n := range codeNames {
		if n == s {
			return Code(i), nil
		}
	}
	return 0, fmt.Errorf("code %q: expected one of %v", s, codeNames)
}

// HasBounds reports whether an error reply with this code carries the incarnation, generation,
// start and end of the log.
func (c Code) HasBounds() bool {
	switch c {
	case OffsetOutOfRange, InvalidOffset, StaleGeneration, StaleIncarnation, Mismatch:
		return true
	}
	return false
}

// Retriable tells whether the code promises that the request had no effect and
// that asking again, perhaps another replica, may succeed.
func (c Code) Retriable() bool { return c == Transient || c == NotLeader || c == NotReady }

// Record is one message as a reader sees it. Its offset follows from the
// reply's position.
type Record struct {
	Payload   Payload   `json:"p"`
	Timestamp Timestamp `json:"t"`
}

// Reply is the answer to one Request. Fields that an answer does not use are
// zero.
type Reply struct {
	Code Code `cbor:"1,keyasint,omitempty"`

	// Position depends on the request:
	//   - Append, Poll: the first record, or where it would be if the poll is empty
	//   - GetBookmark, ListOffsets: the result, if Found
	//   - DeleteRecords: the new start (the low watermark), or Offset -1 on an error
	//   - Purge: the incarnation, the new generation and offset 0
	//
	// A reply with Start and End has the current incarnation and generation, and Offset -1.
	Position Position `cbor:"2,keyasint,omitempty"`
	// Found is false when GetBookmark or ListOffsets by timestamp found none.
	Found bool `cbor:"3,keyasint,omitempty"`
	// Timestamp is that of the appended batch, or of the record that
	// ListOffsets by timestamp found.
	Timestamp Timestamp `cbor:"4,keyasint,omitempty"`
	// Records are what a Poll read; Count is their number, also when they are
	// Gone.
	Records []Record `cbor:"5,keyasint,omitempty"`
	Count   uint32   `cbor:"6,keyasint,omitempty"`
	// Start and End are the current bounds of the log. They are set for OffsetOutOfRange,
	// InvalidOffset, StaleGeneration, StaleIncarnation, Mismatch and NewIncarnation. Start is
	// also set for an Append that has a Batch.
	Start Offset `cbor:"7,keyasint,omitempty"`
	End   Offset `cbor:"8,keyasint,omitempty"`
	// Session is what Register opened.
	Session Session `cbor:"9,keyasint,omitempty"`
	// Agreed is set for NewIncarnation. It is the end of the log as of the last op known to be
	// committed in the old incarnation. Old positions at or above it are stale.
	Agreed Position `cbor:"10,keyasint,omitempty"`
}
