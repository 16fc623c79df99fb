// Package broker is the core of purgelabd: one node of a cluster, with its replica of the
// metadata plane and its replica of every partition.
package broker

import (
	"context"
	"errors"

	"purgelab/impl/replica"
	"purgelab/model/op"
)

// Limits of topics.
const (
	MaxNameBytes  = 249 // of a topic name
	MaxPartitions = 256 // of all topics together
)

var (
	// ErrInvalid wraps the reason why a topic's configuration is refused.
	ErrInvalid = errors.New("invalid topic")
	// ErrInvalidName is an ErrInvalid that concerns the name.
	ErrInvalidName = errors.Join(ErrInvalid, errors.New("name"))
	// ErrTopicExists means that a topic of that name exists.
	ErrTopicExists = errors.New("topic already exists")
	// ErrUnknownTopic means that no topic has that name.
	ErrUnknownTopic = errors.New("unknown topic")
	// ErrClosed means that the broker stopped before it had an answer.
	ErrClosed = errors.New("broker closed")
	// ErrNotSealed is the refusal of ForceIncarnation.
	ErrNotSealed = errors.New("partition is not sealed")
)

// Broker is a running node. Its methods are safe for concurrent use.
type Broker struct{}

// TopicConfig describes a topic to create.
type TopicConfig struct {
	// Name has 1 to MaxNameBytes characters of [A-Za-z0-9._-] and is not "." or "..".
	Name string
	// Partitions is the number of partitions; 0 means 1.
	Partitions int
	// Design and Policy are nil for the node's defaults.
	Design *replica.Design
	Policy *replica.Policy
	// CompactOnly makes DeleteRecords and Purge fail with op.PolicyViolation.
	CompactOnly bool
}

// Topic is a topic as this node knows it.
type Topic struct {
	Name string
	// ID is never reused: a topic that is deleted and created again has another one.
	ID          uint32
	Design      replica.Design
	Policy      replica.Policy
	CompactOnly bool
	Partitions  []Partition
}

// Partition is a partition as this node's replica knows it. The values may be stale.
type Partition struct {
	Index       int
	Leader      int   // node ID, 0 if unknown
	Epoch       int32 // grows with each leader; never falls, also across incarnations
	Replicas    []int
	Incarnation op.Incarnation
	// State is "serving", "starting", "joining", "copying", "sealed" or "failed".
	State string
	// Error is the reason of the state "failed".
	Error string
	// Generation, Start and End describe the applied state of the local replica.
	Generation         op.Generation
	Start, End         op.Offset
	Applied, Committed op.Number
}

// Node is a member of the cluster. The addresses of a node that was not reached since
// this one started are empty.
type Node struct {
	ID                  int
	HTTPAddr, KafkaAddr string
	Connected           bool
}

// Status summarises a node.
type Status struct {
	ID int
	// Cluster is the cluster ID, or 0 until all nodes have met for the first time.
	Cluster uint64
	// Ready is true while the metadata plane has a leader and this node has caught up with it.
	Ready bool
	// Controller is the node that leads the metadata plane, or 0.
	Controller int
	Nodes      []Node
	Topics     []Topic
	// SnapshotsInstalled and Restarts count the state transfers that this process has
	// installed and the replicas that it has restarted after a failure.
	SnapshotsInstalled, Restarts uint64
}

// Call is a submitted request.
type Call struct{}

// Wait returns the answer. An error means that the outcome is unknown. Every Call must
// be waited for exactly once.
func (c *Call) Wait(ctx context.Context) (replica.Answer, error) { return replica.Answer{}, ErrClosed }

// Open starts a node. It does not wait for the other nodes; see Ready.
func Open(c Config) (*Broker, error) { return nil, errors.ErrUnsupported }

// Ready waits until Status.Ready is true.
func (b *Broker) Ready(ctx context.Context) error { return ErrClosed }

// Sync waits until this node knows every topic that was created or deleted before the call.
func (b *Broker) Sync(ctx context.Context) error { return ErrClosed }

// CreateTopic creates a topic, from any node.
func (b *Broker) CreateTopic(ctx context.Context, c TopicConfig) (Topic, error) {
	return Topic{}, ErrClosed
}

// Validate returns the ErrInvalid that CreateTopic would return for the configuration alone.
func (c TopicConfig) Validate() error { return nil }

// DeleteTopic deletes a topic, from any node.
func (b *Broker) DeleteTopic(ctx context.Context, name string) error { return ErrClosed }

// Topics returns all topics, sorted by name.
func (b *Broker) Topics() []Topic { return nil }

// Topic returns one topic.
func (b *Broker) Topic(name string) (Topic, bool) { return Topic{}, false }

// Nodes returns all nodes, sorted by ID.
func (b *Broker) Nodes() []Node { return nil }

// Do runs a request on the local replica. An unknown topic or partition is answered with
// op.UnknownPartition, overload with op.Transient, a replica that is down after a disk
// failure with op.StorageError, and a follower answers op.NotLeader with a hint.
// req.Partition is ignored; req.Incarnation is honoured. An error means an unknown outcome.
//
// A Purge of a design with intents (Design.Intents) goes through the metadata plane and
// works on any node. Its Session and Sequence, if not 0, are those of RegisterPurger, and make
// a retry safe. A Purge of an advance topic is an ordinary request of the partition.
func (b *Broker) Do(ctx context.Context, topic string, partition int, req *op.Request) (replica.Answer, error) {
	return b.Submit(topic, partition, req).Wait(ctx)
}

// Submit is Do without the wait. Requests other than purges reach the replica in the
// order of their Submit calls. The request must not change afterwards.
func (b *Broker) Submit(topic string, partition int, req *op.Request) *Call { return &Call{} }

// Wait blocks until the end offset of the local replica differs from after, its generation or
// leader changes, or it stops. It returns ErrUnknownTopic, ErrClosed or the context's error.
func (b *Broker) Wait(ctx context.Context, topic string, partition int, after op.Offset) error {
	return ErrClosed
}

// RegisterPurger opens a session of the metadata plane, for retry-safe purges. Its
// number is unique in the cluster.
func (b *Broker) RegisterPurger(ctx context.Context) (op.Session, error) { return 0, ErrClosed }

// PurgeTopic purges every partition of a topic, from any node, and returns their replies by
// index. Session and sequence are as in Do, or 0.
func (b *Broker) PurgeTopic(ctx context.Context, topic string, session op.Session, sequence op.Sequence) ([]op.Reply, error) {
	return nil, ErrClosed
}

// ForceIncarnation starts the next incarnation of a sealed partition without waiting for
// the replicas that have not reported. Acknowledged writes may be lost. The argument
// names the incarnation to end; 0 means the current one. It returns the new incarnation.
func (b *Broker) ForceIncarnation(ctx context.Context, topic string, partition int, ending op.Incarnation) (op.Incarnation, error) {
	return 0, ErrClosed
}

// Status summarises the node.
func (b *Broker) Status() Status { return Status{} }

// Done is closed when the broker has stopped, because of Close or a failure that a restart of
// one replica cannot repair. Close returns that failure.
func (b *Broker) Done() <-chan struct{} { return nil }

// Close stops the node cleanly.
func (b *Broker) Close() error { return nil }
