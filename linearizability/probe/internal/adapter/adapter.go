// Package adapter defines what a probe needs from a broker. Each adapter implements it on
// the broker's own client library, with that library's retries switched off.
package adapter

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"io"
	"strings"
	"time"

	"purgelab/internal/secrets"
	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Target describes one kind of broker, such as Kafka, and how the probe starts and connects to it.
type Target struct {
	Name string
	// Nodes lists the cluster sizes that Launch supports.
	Nodes []int
	// SlowStart is set if a node takes many seconds to start. Varied probes then run longer.
	SlowStart bool
	// ManyServers is set if other products speak the protocol too. Nodes and SlowStart then say nothing about
	// a server that a node command starts.
	ManyServers bool
	// Settings lists the broker's own settings. Check, if not nil, rejects settings that conflict with
	// each other or with the faults.
	Settings []Setting
	Check    func(*Config) error
	// CheckServer validates Config.Server. It is nil if the target takes none.
	CheckServer func(*Server) error
	// ServerKey, if not nil, returns equal strings for configurations whose nodes are equal. By
	// default, nodes differ with the presence of faults and with each setting of the server.
	ServerKey func(*Config) string
	// Search configures the exhaustive probe.
	Search Search
	// Launch defines the nodes of a local cluster without starting them. It sets
	// Config.Addrs, and the login if the server needs one.
	Launch func(context.Context, *cluster.Cluster, *Config) error
	// Open returns the adapter. It does not contact the broker.
	Open func(Config) (Broker, error)
	// Pool, if not nil, replaces Open for the topics of a broker whose profile has ManyTopics. Their
	// adapters may share resources, which release frees.
	Pool func() (open func(Config) (Broker, error), release func())
}

// Search says how an exhaustive probe uses a broker.
type Search struct {
	// Topics is the number of topics without consumers that one node serves at a time, and
	// ClusterTopics that number for a cluster.
	Topics, ClusterTopics int
	// ClustersPerCore, if not 0, bounds the clusters that run at a time. It suits a broker whose idle nodes keep a
	// processor busy, so that a replay which only waits still slows the others.
	ClustersPerCore int
	// SharedLog is set if a cluster commits the purges of all topics in one log. The scripts of a batch then
	// take turns with their first requests, as if each were alone.
	SharedLog bool
	// Shapes lists the settings besides the defaults under which a purge meets other storage code,
	// such as small segments or a retention limit. The more general come first.
	Shapes []Settings
	// OneNodeShapes holds further shapes, under which a cluster does not promise the contract.
	OneNodeShapes []Settings
	// RaceShapes holds the settings that give the races of one node a further side.
	RaceShapes []Settings
	// WildcardShapes holds the settings under which the topic has WildcardSubjects.
	WildcardShapes []Settings
	// Lifecycle holds the settings that enable the requests which create or delete something.
	Lifecycle Settings
	// Compaction holds the settings of a compacted topic whose tombstones expire at once, or is nil.
	Compaction Settings
	// Idle is the pause in which the broker's background work can run. 0 selects a second.
	Idle time.Duration
}

// TopicPrefix begins the name of each topic of a probe.
const TopicPrefix = "purgelab-"

// ClusterNames is a regular expression that matches each result of NewClusterName.
const ClusterNames = `purgelab[a-z2-7]{12}`

// OwnNames is a regular expression that matches those, and the name of each topic.
const OwnNames = ClusterNames + `|` + TopicPrefix + `[a-z2-7]{12}`

// NewClusterName returns a random word that is a valid name for a database and for a bucket.
func NewClusterName() string { return "purgelab" + strings.ToLower(rand.Text()[:12]) }

// Config says how to start or reach a broker.
type Config struct {
	// Addrs are the nodes' client addresses, as host:port.
	Addrs []string
	// Topic is unique to the probe. An adapter touches nothing with another name.
	Topic string
	// Replicas is the replication factor of the topic.
	Replicas int
	// Local is set if the probe has configured the broker and so knows its settings. With NodeCommand it has not.
	Local bool
	// Faults is set if faults are injected, Stops if they may end a process, and Power if they
	// include a failing disk. An adapter then configures the broker to fsync before it acknowledges.
	Faults, Stops, Power bool
	// Crashes is set if a fault may kill a node.
	Crashes bool
	// Sequential is set if no request races another or a fault, and no fault holds a request back.
	Sequential bool
	// Races is set for a script whose requests overlap, so that its clients must share no connection or process.
	// MayLowerLimit is as in script.Script.
	Races, MayLowerLimit bool
	// Timeout is how long a client waits for an answer.
	Timeout time.Duration
	// Allow names the user's allowances, and Without the features that the user has left out.
	Allow, Without []string
	// Waived holds the deviations that the topic and all cases but their own accept, although the user has not.
	Waived   []Deviation
	Settings Settings

	ServerBin   string   // another build of the server
	Command     []string // the adapter program of the exec target
	NodeCommand string   // the user's shell command that runs a node
	Server      Server
	// CleanupCommand is the user's shell command that removes what a cluster has left.
	CleanupCommand string

	TLS   *tls.Config // nil for plain connections
	Login Login

	Logs     string    // directory for log files
	Progress io.Writer // for steps that take long, such as a download
	// Warn tells the user at once about something that does not stop the probe. It is safe
	// for concurrent use, and drops repetitions.
	Warn func(format string, args ...any)
	// Redact must be applied to each quotation of a program's reply, before that is shortened.
	Redact *secrets.Quoter
	// Quote is the only way in which the text of a log may reach an error.
	Quote cluster.Quote
	// Doubt takes the reason why the history cannot show what it should. The probe can then fail, but not pass. It is safe
	// for concurrent use.
	Doubt func(error)
}

// Server configures the target purgelabd. In Storage and Args, the probe replaces {node}
// with the node's number, {data} with its data directory, {run} with a random word, and {store} with the proxy of --store.
type Server struct {
	Design  string // of the topic; empty selects the server's default
	Defect  string
	Storage string   // a URL, which is never written to a file or to the output
	Args    []string // further flags of the server
}

// Mechanisms lists the SASL mechanisms with which the probe can log in; the first is the default.
var Mechanisms = []string{"plain", "scram-sha-256", "scram-sha-512"}

// Login holds credentials. They are never written to a file or to the output.
type Login struct {
	User, Password, Token string
	CredentialsFile       string // NATS
	Mechanism             string // Kafka's SASL mechanism
}

// Broker is the probe's handle on the broker under test. It creates and deletes the test topic, and
// opens client connections.
type Broker interface {
	// Create creates the topic. The probe calls it again after an error.
	Create(context.Context) (Profile, error)
	// Connect opens a connection, to the node with this index modulo their number if the
	// protocol leaves a choice.
	Connect(ctx context.Context, node int) (Client, error)
	// Delete removes the topic and its consumers.
	Delete(context.Context) error
}

// Replicated is a Broker that can name the node that leads the topic.
type Replicated interface {
	Leader(context.Context) (node int, err error)
}

// ReplicaReading is a Broker that can read each node's own copy of the topic. The probe uses it if the
// profile has ReplicaReads.
type ReplicaReading interface {
	// ReadReplica returns all messages that the node holds, oldest first, and changes nothing. If the
	// protocol shows only their positions, the payloads are empty.
	ReadReplica(ctx context.Context, node int) ([]operation.Record, error)
}

// Electing is a Replicated broker that can move the topic's leader.
type Electing interface {
	// Elect makes one attempt to make the node the leader. The probe repeats it until the node leads.
	Elect(ctx context.Context, node int) error
}

// Declaring is a Broker that learns only from Create which of its methods work.
type Declaring interface {
	Offers(operation.Feature) bool
}

// AsReplicated returns b if it can name the topic's leader.
func AsReplicated(b Broker) (Replicated, bool) { return offered[Replicated](b, NamesLeader) }

// AsElecting returns b if it can move the topic's leader.
func AsElecting(b Broker) (Electing, bool) { return offered[Electing](b, Elects) }

func offered[T any](b Broker, f operation.Feature) (T, bool) {
	t, ok := b.(T)
	d, declares := b.(Declaring)
	return t, ok && (!declares || d.Offers(f))
}

// Wiping is an optional interface for a Broker that limits the wipe fault to the topic's files. That
// fault normally empties a node's whole data directory, which some brokers cannot recover from.
type Wiping interface {
	// ReplicaFiles is the pattern of the topic's files in a data directory.
	ReplicaFiles() string
}

// Explaining is a Broker that can put a bug report in its own terms. Both methods return Markdown.
type Explaining interface {
	// Setup lists how to start the broker, and what Create does for the topic and the given consumers.
	Setup(consumers []string) []string
	// Explain describes how a client sends a request, or returns "" to use the history's wording.
	Explain(*operation.Op) string
}

// Transferring is a Broker that counts its state transfers.
type Transferring interface {
	// Transfers asks the nodes and returns the total so far. It misses the transfers that a
	// killed node made since the previous call.
	Transfers(context.Context) int
}

// Fencing is an optional interface for a Broker that can tell when a timed-out request can no
// longer take effect. The probe records that time in the history as a fence. Without one, the
// checker must assume that such a request may take effect at any later time.
type Fencing interface {
	// Resolver is called when all nodes are down, so a request of unknown outcome can survive only on
	// their disks. The returned function receives each write that is sent after the restart and
	// acknowledged. It returns true once these writes show that the request has taken effect or never
	// will. Each adapter documents why its rule is sound.
	Resolver(unknown *operation.Op) func(acknowledged *operation.Op) bool
}

// Recreating is an optional interface for a Broker that can delete the test topic and create it again
// during a probe. The probe uses it to test that nothing of the old topic survives in the new one.
type Recreating interface {
	// Recreate tries until ctx is done. No client is connected during the call, and no
	// earlier request may apply to the new topic.
	Recreate(context.Context) error
}

// Rewinding is a Broker that remembers what the broker has told it, such as the numbers of its sessions.
type Rewinding interface {
	// Rewind is called when the node has been given an earlier state of its disk. No client is connected.
	Rewind()
}

// Applying is a Broker with late purges that can tell when it has applied them, even to an empty log.
type Applying interface {
	// AwaitPurges returns when all nodes have applied the purges that were acknowledged by that time.
	// It returns errors.ErrUnsupported if the probe should wait for a fixed time instead.
	AwaitPurges(ctx context.Context, acknowledged time.Time) error
}

// Flushing is a Broker that promises to keep a write over a stop of all its nodes only once each has stored it. A script
// waits for that before such a fault.
type Flushing interface {
	// Flushed reports whether that holds for every acknowledged write. No write is in flight during the call.
	Flushed(context.Context) (bool, error)
}

// Lagging is a Client that can tell whether the consumers have caught up, without consuming a
// message.
type Lagging interface {
	// CaughtUp reports whether every consumer has seen every acknowledged append and purge.
	// No write is in flight during the call.
	CaughtUp(context.Context) (bool, error)
}

// Streaming is a Client whose polls end when no message has arrived for a while, because the broker
// does not mark the end of the log. On a busy machine a poll can therefore end too early.
type Streaming interface {
	// Expect names the newest message. Until the next append or purge, a poll waits much
	// longer before it ends without that message.
	Expect(newest op.Payload)
}

// ProcessKeeping is a Broker whose clients are processes.
type ProcessKeeping interface {
	// KeepProcess lets the process that creates the topic serve its first client. It must precede Create, and
	// release must follow the last request.
	KeepProcess() (release func())
}

// Starting is a Client that runs a program of its own.
type Starting interface {
	// Startup is how long such a program has taken to start, or 0 if this one has started.
	Startup() time.Duration
}

// Client runs one operation at a time. It is closed after its first error.
type Client interface {
	// Do sends the request once. A refusal that depends on the state of the log is an
	// answer with a code. After an error the outcome is unknown, unless it is NoEffect.
	Do(context.Context, *operation.Op) (operation.Answer, error)
	Close()
}

var (
	// ErrNoEffect marks an error after which the request has no effect, now or later.
	ErrNoEffect = errors.New("no effect")
	// ErrUnmodelled marks a request that the adapter did not send, because the contract does not describe
	// its effect in the current state. A script goes on without it.
	ErrUnmodelled = errors.New("not sent")
	// ErrSetup marks an error that waiting cannot cure, such as a refused login.
	ErrSetup = errors.New("invalid setup")
	// ErrProtocol marks an invalid response of the user's adapter program.
	ErrProtocol = errors.New("invalid response from the adapter")
	// ErrExited marks a request during which the adapter program exited.
	ErrExited = errors.New("the adapter exited without a response")
	// ErrCrashed also marks such a request if the program has served that kind of request before.
	ErrCrashed = errors.New("the adapter crashed")
)

// Violation is an error for a broken guarantee that a history cannot express. It ends the
// probe, which fails.
type Violation struct {
	Class           broker.Class // may be empty
	Promise, Reason string
	// Waiver, if not empty, accepts the violation.
	Waiver Waiver
	// OfKeys is set if the replicas of a compacted topic disagree. The broker's other topics are not affected.
	OfKeys bool
}

// Checked returns the violation in the form of the checker's own.
func (v *Violation) Checked() check.Violation {
	return check.Violation{Class: v.Class, Promise: v.Promise, Reason: v.Reason, Shown: []verdict.Shown{}}
}

func (v *Violation) Error() string { return v.Reason }

// NoEffect marks err with ErrNoEffect, which means that the failed request has no effect, now or
// later. The error's text is unchanged.
func NoEffect(err error) error { return marked{err, ErrNoEffect} }

// Setup marks err with ErrSetup, which means that waiting cannot cure it, as with a refused login.
// The error's text is unchanged.
func Setup(err error) error { return marked{err, ErrSetup} }

// Crashed marks err with ErrCrashed. The error's text is unchanged.
func Crashed(err error) error { return marked{err, ErrCrashed} }

type marked struct {
	error
	mark error
}

func (m marked) Unwrap() []error { return []error{m.error, m.mark} }
