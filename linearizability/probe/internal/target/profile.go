package target

import (
	"slices"
	"strconv"
	"time"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/history"
)

// Profile describes a running broker: its version, contract and operations.
type Profile struct {
	Version   string    `json:"version"`
	Semantics string    `json:"semantics"`
	Allow     []string  `json:"allow"`
	Features  []Feature `json:"features"`
	// Omitted names requests that the features imply and the broker lacks.
	Omitted []string `json:"without"`
	// These bound the messages of an append, of a read by position and of a consumer's
	// poll. 0 means no bound.
	MaxAppend int `json:"max_append"`
	MaxRead   int `json:"max_read"`
	MaxPull   int `json:"max_pull"`
	// DeliveryLimit, if not nil, overrides the default limit of the delivery-limit allowance.
	DeliveryLimit *int `json:"delivery_limit"`
	// Limits are the topic's limits, except for the durations, which are MaxAge and AckWait.
	Limits          history.Limits `json:"-"`
	MaxAge, AckWait time.Duration  `json:"-"`
	// RefusesPurges means that the topic's settings forbid every purge.
	RefusesPurges bool `json:"-"`
	// SilentAcks means that an ack or a nak has no reply. It counts as confirmed when the
	// broker answers the next other request of that connection.
	SilentAcks bool `json:"-"`
	// VolatileNaks means that a fault may make the broker forget a confirmed nak. The
	// clients then send naks only while they settle, when no fault is injected.
	VolatileNaks bool `json:"-"`
	// KeepsNewest means that the cutoff of a deletion must be the offset of a message.
	KeepsNewest bool `json:"-"`
}

// Has reports whether the broker supports a feature.
func (p *Profile) Has(f Feature) bool { return slices.Contains(p.Features, f) }

// Select narrows p.Features, the operations that the broker supports, to those that the workload
// will use. It first adds the variants of each operation, such as naks for acks. It then removes
// the names listed in its argument or in p.Omitted.
func (p *Profile) Select(without []string) {
	without = slices.Concat(without, p.Omitted)
	var selected []Feature
	for _, f := range p.Features {
		if !slices.Contains(without, string(f)) {
			selected = append(append(selected, f), implied[f]...)
		}
	}
	p.Features = slices.DeleteFunc(selected, func(f Feature) bool { return slices.Contains(without, string(f)) })
}

// DeclaredLimits returns the topic's limits as a history file declares them, with times in
// microseconds. paddedTo is the size to which the clients pad each payload.
func (p *Profile) DeclaredLimits(paddedTo int) history.Limits {
	micros := func(d time.Duration) string {
		if d == 0 {
			return ""
		}
		return strconv.FormatInt(d.Microseconds(), 10)
	}
	l := p.Limits
	if l.Age, l.AckWait = micros(p.MaxAge), micros(p.AckWait); l.Bytes > 0 {
		l.PaddedTo = uint32(paddedTo)
	}
	return l
}

// Expires reports whether the topic has a retention limit.
func (p *Profile) Expires() bool {
	return p.MaxAge > 0 || p.Limits.Messages > 0 || p.Limits.Bytes > 0 || p.Limits.PerSubject > 0
}

// Restarts reports whether a purge restarts the offsets at 0.
func (p *Profile) Restarts() bool { return p.Semantics == "restart" || p.Semantics == "iggy" }

// Opaque reports whether the broker's positions are opaque IDs instead of numeric offsets. A
// request may then use only a position that the broker has returned.
func (p *Profile) Opaque() bool { return p.Semantics == foreign.OpaqueContract }

// LatePurges reports whether a purge may apply after its acknowledgement.
func (p *Profile) LatePurges() bool {
	return p.Semantics == "iggy" || slices.Contains(p.Allow, "accepted-purges")
}

// LateReads reports whether a read may miss an acknowledged write for a while.
func (p *Profile) LateReads() bool {
	return slices.ContainsFunc(p.Allow, func(name string) bool {
		return name == "short-polls" || name == "stale-reads" || name == "lagging-consumers"
	})
}

// Feature is an operation, or a variant of one, that the workload may use. Every broker
// supports append.
type Feature string

const (
	PollOffset     Feature = "poll-offset"
	PollFirst      Feature = "poll-first"
	PollLast       Feature = "poll-last"
	PollNext       Feature = "poll-next"
	AutoCommit     Feature = "auto-commit"
	Bookmarks      Feature = "bookmarks" // store-bookmark and get-bookmark
	DeleteBookmark Feature = "delete-bookmark"
	ListOffsets    Feature = "list-offsets"
	Timestamps     Feature = "timestamps" // list-offsets by time
	DeleteRecords  Feature = "delete-records"
	Purge          Feature = "purge"
	// Subjects means that messages have one of AllSubjects, and that a purge can select by
	// subject, sequence and keep.
	Subjects Feature = "subjects"
	// PurgeKey means that a purge can clear the backlog of one consumer.
	PurgeKey Feature = "purge-key"
	// Acks means that a consumer settles or returns each message.
	Acks Feature = "acks"
	// Channels means that a consumer is a connection, whose unsettled messages return to
	// the queue when it closes.
	Channels Feature = "channels"
)

// These are variants of other operations, which an adapter need not declare: a broker that supports
// acks, for example, is assumed to support naks. They have their own names so that a user can
// exclude them from the workload.
const (
	Naks         Feature = "naks"
	PurgeSubject Feature = "purge-subject"
	PurgeBelow   Feature = "purge-below"
	PurgeKeep    Feature = "purge-keep"
)

// These are the operations and options that the workload uses only if a broker setting enables
// them. The value of an operation's constant is its name in a history.
const (
	DeleteConsumer Feature = "delete-consumer"
	CreateConsumer Feature = "create-consumer"
	// CreateAtEnd means that a new consumer can begin after the newest message.
	CreateAtEnd  Feature = "create-at-end"
	SeekConsumer Feature = "seek-consumer"
	// RecreateTopic means that a Client deletes and creates the topic while the others work.
	RecreateTopic Feature = "recreate-topic"
	// MessageKeys means that each message has a key from AllSubjects or CompactionKeys, but that
	// requests cannot filter by key.
	MessageKeys Feature = "message-keys"
	// ProducerTime means that an append sets the timestamp of its message.
	ProducerTime Feature = "producer-time"
)

// Features that the adapter for purgelabd offers.
const (
	// Sessions means that clients number their mutations and retry them.
	Sessions   Feature = "sessions"
	TopicPurge Feature = "topic-purge"
	// Recreate means that the Broker implements Recreating.
	Recreate Feature = "recreate"
)

var implied = map[Feature][]Feature{Acks: {Naks}, DeleteConsumer: {CreateConsumer}, Subjects: {PurgeSubject, PurgeBelow, PurgeKeep}}

// Features lists the broker features, such as kinds of poll and purge, that a user's adapter
// program can declare as supported.
var Features = []Feature{
	PollOffset, PollFirst, PollLast, PollNext, AutoCommit, Bookmarks, DeleteBookmark,
	ListOffsets, Timestamps, DeleteRecords, Purge, Subjects, PurgeKey, PurgeBelow, PurgeKeep, Acks, Channels,
}

// Requests lists the broker features that are kinds of request which the workload can send, as
// opposed to attributes of messages, such as subjects.
var Requests = []Feature{
	PollOffset, PollFirst, PollLast, PollNext, AutoCommit, Acks, Naks, Bookmarks, DeleteBookmark,
	ListOffsets, Timestamps, DeleteRecords, Purge, PurgeSubject, PurgeBelow, PurgeKeep, PurgeKey,
	Sessions, TopicPurge, Recreate, DeleteConsumer, SeekConsumer,
}

// Keys lists the names of the consumers that the workload uses.
var Keys = []string{"consumer-1", "consumer-2", "consumer-3"}

// AllSubjects lists the subjects to which the workload publishes. Consumers may filter by subject,
// but all of them receive the messages of subject "a".
var AllSubjects = []string{"a", "b"}

// CompactionKeys are additional message keys for compacted topics. They are used so rarely that
// their messages survive compaction longer than the others.
var CompactionKeys = []string{"c", "d", "e", "f", "g", "h"}

// Filters maps a consumer that reads only one subject to that subject.
var Filters = map[string]string{"consumer-3": "a"}
