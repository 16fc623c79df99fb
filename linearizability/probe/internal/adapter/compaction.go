package adapter

import (
	"context"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// CompactionFeatures lists the features that only scripts use. A user can leave them out, like those of Omittable.
var CompactionFeatures = []operation.Feature{operation.FeatureTombstones, operation.FeatureTransactions}

// Cleaner names what a server lacks if it accepts a compacted topic, but does not compact it in time.
const Cleaner = "a cleaner that runs within --settle-timeout"

// SpareKey is the key of the messages that make the cleaner run.
const SpareKey = "spare"

// KeyReading is a Client that can read each node's own copy of a compacted topic. The probe uses it if the profile has
// ReplicaReads.
type KeyReading interface {
	// ReadKeys returns what the node would serve to a reader of committed messages, and changes nothing.
	ReadKeys(ctx context.Context, node int) (KeyedLog, error)
}

// KeyedLog is one replica of a compacted topic.
type KeyedLog struct {
	// Records holds the committed messages below Stable, oldest first.
	Records []KeyedRecord
	// Stable is the last stable offset, and End the high watermark.
	Stable, End int64
}

// KeyedRecord is a value or a tombstone. Its Name is the payload without padding.
type KeyedRecord struct {
	Key       string
	Name      op.Payload
	Tombstone bool
}

// Placed is a Client that sends all its polls to one replica.
type Placed interface {
	// Replica is as in operation.Wire.
	Replica() uint32
}

// The program of a bug report performs these on a compacted topic.
const (
	Clean       Action = "clean"        // one pass for each element of ReportStep.Spares
	CompareKeys Action = "compare-keys" // of all replicas, which must differ
)
