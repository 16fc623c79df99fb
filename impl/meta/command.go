package meta

import (
	"errors"
	"fmt"

	"github.com/cespare/xxhash/v2"

	"purgelab/impl/internal/codec"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/framed"
	"purgelab/model/op"
)

// Kind is what a command asks the metadata plane to do.
type Kind uint8

const (
	// Register opens a session and returns its number. It needs no session itself, and is not
	// idempotent: a retry opens another.
	Register Kind = iota + 1
	// CreatePartition creates a partition that does not exist. If a deleted partition had the same
	// number, the new one gets the next incarnation.
	CreatePartition
	// DeletePartition removes a partition with everything in it.
	DeletePartition
	// RecreatePartition deletes a partition and creates it again, in one step.
	RecreatePartition
	// PurgePartition commits an intent to purge a partition.
	PurgePartition
	// PurgeTopic commits an intent for each partition of a topic. In a design without intents it
	// records Request.Sessions instead, so that partitions can recognize a retried purge.
	PurgeTopic
	// ReportStanding reports the condition of a machine's replica of a partition. SealPartition
	// ends an incarnation in which a majority may have lost data. Machines send both, and they
	// need no session because they are idempotent.
	ReportStanding
	SealPartition
	// ForceIncarnation starts a partition's next incarnation without waiting for missing reports.
	// Writes that only the missing machines hold are lost.
	ForceIncarnation
	// CreateTopic creates a named topic with all its partitions, and DeleteTopic removes
	// it; see topic.go.
	CreateTopic
	DeleteTopic
	// Barrier is a linearizable read. It needs no session and is not logged. A replica that
	// has applied Answer.Op has seen every command that was answered before the call.
	Barrier
	// Restore says that the cluster was restored from a backup; see restore.go.
	Restore
)

// repeatable reports whether commands of this kind are idempotent, and so need no client session to
// deduplicate retries.
func (k Kind) repeatable() bool { return k == ReportStanding || k == SealPartition }

var kindNames = [...]string{"", "register", "create-partition", "delete-partition", "recreate-partition", "purge-partition", "purge-topic", "report-standing", "seal-partition", "force-incarnation", "create-topic", "delete-topic", "barrier", "restore"}

func (k Kind) String() string {
	if int(k) < len(kindNames) && k > 0 {
		return kindNames[k]
	}
	return fmt.Sprintf("kind(%d)", uint8(k))
}

// Topic is the number of a topic. Topics are numbered from 0.
type Topic uint32

// Placement says which topic a partition belongs to. Partition numbers are unique across the
// cluster, and a number never moves to another topic.
type Placement struct {
	Topic     Topic
	Partition op.Partition
}

// Request is one command to the metadata plane. Fields that a command does not use are zero.
type Request struct {
	Kind      Kind         `cbor:"1,keyasint"`
	Topic     Topic        `cbor:"2,keyasint,omitempty"`
	Partition op.Partition `cbor:"3,keyasint,omitempty"`
	// Session and Sequence identify the command, so that a repeat is answered and
	// not executed again. A session has one command at a time.
	Session  op.Session  `cbor:"4,keyasint,omitempty"`
	Sequence op.Sequence `cbor:"5,keyasint,omitempty"`
	// Incarnation is the incarnation that the command is addressed to; 0 means any.
	Incarnation op.Incarnation `cbor:"6,keyasint,omitempty"`
	// Expected makes a PurgePartition conditional. The partition checks it when the purge takes
	// effect.
	Expected *op.Position `cbor:"7,keyasint,omitempty"`
	// Believed lists the incarnations that a PurgeTopic is addressed to. An unlisted partition
	// may be in any.
	Believed []Belief `cbor:"8,keyasint,omitempty"`
	// Standing is the report of a ReportStanding.
	Standing *Standing `cbor:"9,keyasint,omitempty"`
	// Name is the topic of CreateTopic and DeleteTopic.
	Name string `cbor:"10,keyasint,omitempty"`
	// Spec describes the topic of CreateTopic.
	Spec *TopicSpec `cbor:"11,keyasint,omitempty"`
	// Sessions replace the intents of PurgeTopic in a design that has none. They are unused
	// sessions, one for each of the topic's partitions, in order. A retry of the command is
	// answered with the sessions of the first attempt, so each partition recognizes the retry of
	// its purge.
	Sessions []op.Session `cbor:"12,keyasint,omitempty"`
	// Restoration is that of Restore.
	Restoration *Restoration `cbor:"13,keyasint,omitempty"`

	// version2 is set by the leader and stored as the version of the log entry; see needsVersion2.
	version2 bool
}

// Belief is a client's view of a partition: its ID, and the incarnation that the client assumes is
// current.
type Belief struct {
	Partition   op.Partition   `cbor:"1,keyasint"`
	Incarnation op.Incarnation `cbor:"2,keyasint"`
}

// valid reports whether the request is well-formed, regardless of the state.
func (r *Request) valid() bool {
	switch r.Kind {
	case Register, Barrier:
		return true
	case CreateTopic, DeleteTopic:
		return r.Session != 0 && r.Sequence != 0 && r.Name != "" && (r.Kind == DeleteTopic || r.Spec != nil && r.Spec.Partitions > 0)
	case Restore:
		return r.Session != 0 && r.Sequence != 0 && r.Restoration != nil
	case ReportStanding, SealPartition:
		return r.Incarnation != 0 && (r.Standing != nil) == (r.Kind == ReportStanding)
	case CreatePartition, DeletePartition, RecreatePartition, PurgePartition, PurgeTopic, ForceIncarnation:
		return r.Session != 0 && r.Sequence != 0 && r.Partition != OwnPartition
	}
	return false
}

// fingerprint returns a hash of what a command asks for, which is never 0. A retry must have the fingerprint
// of its original. It leaves out what may differ between the attempts of one command: the incarnations that a
// purge is addressed to, Sessions, and the nonce of a topic, which an older leader drops.
//
// A retry and a refusal both leave the state unchanged, so replicas agree on it even if some have no
// fingerprints, as during an upgrade. Snapshots store them, so they must not change between releases.
func (r *Request) fingerprint() uint64 {
	asked := Request{Kind: r.Kind, Topic: r.Topic, Partition: r.Partition, Expected: r.Expected, Name: r.Name, Restoration: r.Restoration}
	if r.Kind != PurgePartition && r.Kind != PurgeTopic {
		asked.Incarnation = r.Incarnation
	}
	if r.Spec != nil {
		asked.Spec = new(*r.Spec)
		asked.Spec.Nonce = 0
	}
	return max(xxhash.Sum64(codec.Encode(&asked)), 1)
}

// Reply is the metadata plane's answer to a command. Its code is OK, SessionExpired, StaleSequence,
// BadRequest, NotLeader, Transient, or one of the codes in topic.go that refuse a command on a
// topic. Results has the outcome for each partition.
type Reply struct {
	Code    op.Code    `cbor:"1,keyasint,omitempty"`
	Session op.Session `cbor:"2,keyasint,omitempty"` // the session that Register opened
	Results []Result   `cbor:"3,keyasint,omitempty"`
}

// Result is what a command did to one partition.
type Result struct {
	Partition op.Partition `cbor:"1,keyasint"`
	// Code is OK, UnknownPartition, StaleIncarnation, or PolicyViolation, as for creating a
	// partition that exists or belongs to another topic.
	Code        op.Code        `cbor:"2,keyasint,omitempty"`
	Incarnation op.Incarnation `cbor:"3,keyasint,omitempty"`
	// Serial identifies the incarnation, and Generation is that of the purge intent.
	Serial     Serial        `cbor:"4,keyasint,omitempty"`
	Generation op.Generation `cbor:"5,keyasint,omitempty"`
	// Session is the partition's element of Request.Sessions.
	Session op.Session `cbor:"6,keyasint,omitempty"`
}

// Serial identifies one incarnation of one partition across the cluster. Serials are assigned
// from 0 in log order.
type Serial uint32

// command is the data of an entry in the metadata plane's log: a Request and the ID of its proposal.
type command struct {
	_ struct{} `cbor:",toarray"`
	// Origin and Number identify the proposal.
	Origin, Number uint64
	Request        Request
}

func encode(c *command) []byte {
	if c.Request.Kind == Restore { // a release that would ignore the command must stop at it
		return append([]byte(codec.Version3), codec.Encode(c)...)
	}
	if c.Request.version2 {
		return append([]byte(codec.Version2), codec.Encode(c)...)
	}
	return codec.Encode(c)
}

func decode(n op.Number, data []byte) (*command, error) {
	c := new(command)
	data, _ = codec.CutVersion3(data)
	data, version2 := codec.CutVersion2(data)
	if err := decodeStored(data, c); err != nil {
		return nil, fmt.Errorf("decode the command of op %d: %w", n, err)
	}
	c.Request.version2 = version2
	return c, nil
}

// decodeStored decodes into v a value that was read from disk. It reports a decoding error as
// corruption, unless the value is in a newer format version than this build can read.
func decodeStored(b []byte, v any) error {
	err := codec.Decode(b, v)
	if err != nil && !errors.Is(err, framed.ErrVersion) {
		return fmt.Errorf("%w: %w", corrupt.ErrCorrupt, err)
	}
	return err
}
