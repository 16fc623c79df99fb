package adapter

import (
	"slices"

	"purgelab/model/operation"
)

// These features change how the clients work, and no request in operation.Kinds needs them.
const (
	// Channels means that a consumer is a connection, whose unsettled messages return to
	// the queue when it closes.
	Channels operation.Feature = "channels"
	// MessageKeys means that each message has a key from PlainSubjects or CompactionKeys, but that
	// requests cannot filter by key.
	MessageKeys operation.Feature = "message-keys"
	// CumulativeAcks means that an ack also covers the consumer's messages at lower positions.
	CumulativeAcks operation.Feature = "cumulative-acks"
	// BackgroundWork means that the settings make the broker's periodic tasks run within the pause of a script.
	BackgroundWork operation.Feature = "background-work"
	// TopicPurge means that the adapter sends some purges to the whole topic.
	TopicPurge operation.Feature = "topic-purge"
	// Recreate means that the Broker implements Recreating.
	Recreate operation.Feature = "recreate"
	// ReplicaReads means that the Broker implements ReplicaReading.
	ReplicaReads operation.Feature = "replica-reads"
	// NamesLeader and Elects mean that a Declaring broker serves the methods of Replicated and Electing.
	NamesLeader operation.Feature = "leader"
	Elects      operation.Feature = "elect"
)

// Declarable lists the features that a user's adapter program can declare.
var Declarable = append(operation.Features(func(n operation.Need) bool { return n.Declared }), Channels, operation.FeatureNegativeCutoff, ReplicaReads, NamesLeader, Elects, Snapshot)

// OutsideContracts lists the declarable features that suit any contract.
var OutsideContracts = []operation.Feature{Channels, ReplicaReads, NamesLeader, Elects, Snapshot}

// Omittable lists the features that a user can exclude from the workload, in the order in which a
// varied probe draws them.
var Omittable = func() []operation.Feature {
	// These come last, so that they do not shift the draws of the others.
	last := []operation.Feature{
		operation.FeatureRollup, operation.FeatureNewConsumers, operation.FeaturePollTimestamp, operation.FeatureNegativeCutoff, ReplicaReads,
		operation.FeatureDedupID, Snapshot,
	}
	requests := operation.Features(func(n operation.Need) bool { return n.Omittable && !slices.Contains(last, n.Feature) })
	return append(slices.Insert(requests, slices.Index(requests, operation.FeatureSessions)+1, TopicPurge, Recreate), last...)
}()

// impliedBy lists the features that a broker with feature f has without declaring them.
func impliedBy(f operation.Feature) []operation.Feature {
	return operation.Features(func(n operation.Need) bool { return n.ImpliedBy == f })
}
