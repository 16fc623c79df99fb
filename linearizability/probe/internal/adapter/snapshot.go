package adapter

import (
	"context"
	"time"

	"purgelab/model/operation"
)

// Snapshot means that the Broker implements Snapshotting.
const Snapshot operation.Feature = "snapshot"

// Snapshotting is a Broker whose running nodes can be made to discard the log that a stopped follower
// would need. That follower must then catch up by snapshot.
type Snapshotting interface {
	Snapshots() Snapshots
}

// AsSnapshotting returns b if it can force a catch-up by snapshot.
func AsSnapshotting(b Broker) (Snapshotting, bool) { return offered[Snapshotting](b, Snapshot) }

// Snapshots says how a broker discards its log, and how it shows a catch-up. One of the first three fields is set.
type Snapshots struct {
	// ByRestart means that a clean restart of the running nodes does it, for all topics at once.
	ByRestart bool
	// ByDeletion means that the topic is its own replication log. The probe then moves the start beyond the
	// follower's end, with requests that the history records.
	ByDeletion bool
	// Request does it for one topic, and changes nothing that the clients read. The probe repeats it after an error.
	Request func(ctx context.Context, stopped []int) error

	// CommitDelay is the time within which the followers of an idle topic learn of its last commit.
	CommitDelay time.Duration
	// A follower that catches up by snapshot prints a line with both LogText and LogTopic. LogText is the same for
	// all topics, and empty if the broker prints no such line.
	LogText, LogTopic string
}

// ConsumerLeading is a Replicated broker whose consumers have leaders of their own. If it is Electing, Elect
// moves those too.
type ConsumerLeading interface {
	// Leaders returns the leaders of the topic and of each consumer that exists. It fails if one has none.
	Leaders(context.Context) (nodes []int, err error)
}

// ConsumerLocating is a Broker that can name the leader of one consumer.
type ConsumerLocating interface {
	ConsumerLeader(ctx context.Context, key string) (node int, err error)
}

// PlaceConsumers is the action that gives the consumers their leaders, as ReportStep.Leads says.
const PlaceConsumers Action = "place-consumers"

// MetadataLeading is a Broker that needs a further leader to create or delete a topic or a consumer.
type MetadataLeading interface {
	// CheckMetadata fails while there is none.
	CheckMetadata(context.Context) error
}

// The program of a bug report performs these for a broker that takes its snapshots ByRestart, and the second also
// on a compacted topic.
const (
	RestartOthers Action = "restart-others" // the nodes that are running
	MakeLeader    Action = "make-leader"    // the node that was stopped last
)
