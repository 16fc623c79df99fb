// Package target defines what a probe needs from a broker. Each adapter implements it on
// the broker's own client library, with that library's retries switched off.
package target

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"slices"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/probe/internal/cluster"
)

// Target is one kind of broker.
type Target struct {
	Name string
	// Nodes lists the cluster sizes that Launch supports.
	Nodes []int
	// Launch defines the nodes of a local cluster without starting them. It sets
	// Config.Addrs, and the login if the server needs one. It is nil if the probe cannot
	// start the broker.
	Launch func(context.Context, *cluster.Cluster, *Config) error
	// Open returns the adapter. It does not contact the broker.
	Open func(Config) (Broker, error)
}

// Config says how to start or reach a broker.
type Config struct {
	// Addrs are the nodes' client addresses, as host:port.
	Addrs []string
	// Topic is unique to the probe. An adapter touches nothing with another name.
	Topic string
	// Replicas is the replication factor of the topic.
	Replicas int
	// Local is set if the probe started the broker and so knows its settings.
	Local bool
	// Faults is set if faults are injected, and Power if they include power loss. Under
	// power loss an adapter configures the broker to fsync before it acknowledges.
	Faults, Power bool

	ServerBin string   // another build of the server
	Command   []string // the adapter program of the exec target
	Server    Server

	TLS   *tls.Config // nil for plain connections
	Login Login

	Logs     string    // directory for log files
	Progress io.Writer // for steps that take long, such as a download
}

// Server configures the target purgelabd. In Storage and Args, the probe replaces {node}
// with the node's number, {data} with its data directory, and {run} with a random word.
type Server struct {
	Design  string // of the topic; empty selects the server's default
	Defect  string
	Storage string   // a URL, which is never written to a file or to the output
	Args    []string // further flags of the server
}

// Login holds credentials. They are never written to a file or to the output.
type Login struct {
	User, Password, Token string
	CredentialsFile       string // NATS
	Mechanism             string // Kafka's SASL mechanism
}

// Broker manages the probe's topic.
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

// Transferring is a Broker that counts its state transfers.
type Transferring interface {
	// Transfers asks the nodes and returns the total so far. It misses the transfers that a
	// killed node made since the previous call.
	Transfers(context.Context) int
}

// Client runs one operation at a time. It is closed after its first error.
type Client interface {
	// Do sends the request once. A refusal that depends on the state of the log is an
	// answer with a code. After an error the outcome is unknown, unless it is NoEffect.
	Do(context.Context, *foreign.Op) (foreign.Answer, error)
	Close()
}

// Profile describes a running broker: its version, contract and operations.
type Profile struct {
	Version   string    `json:"version"`
	Semantics string    `json:"semantics"`
	Allow     []string  `json:"allow"`
	Features  []Feature `json:"features"`
	// These bound the messages of an append, of a read by position and of a consumer's
	// poll. 0 means no bound.
	MaxAppend int `json:"max_append"`
	MaxRead   int `json:"max_read"`
	MaxPull   int `json:"max_pull"`
}

// Has reports whether the broker supports a feature.
func (p *Profile) Has(f Feature) bool { return slices.Contains(p.Features, f) }

// Restarts reports whether a purge restarts the offsets at 0.
func (p *Profile) Restarts() bool { return p.Semantics == "restart" || p.Semantics == "iggy" }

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
	// Subjects means that messages have one of Subjects, and that a purge can select by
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

// Features lists all features.
var Features = []Feature{
	PollOffset, PollFirst, PollLast, PollNext, AutoCommit, Bookmarks, DeleteBookmark,
	ListOffsets, Timestamps, DeleteRecords, Purge, Subjects, PurgeKey, Acks, Channels,
}

// Keys are the consumers of the workload.
var Keys = []string{"consumer-1", "consumer-2", "consumer-3"}

// AllSubjects are the subjects of the workload's messages.
var AllSubjects = []string{"a", "b"}

// Filters maps a consumer that reads only one subject to that subject.
var Filters = map[string]string{"consumer-3": "a"}

var (
	// ErrNoEffect marks an error after which the request has no effect, now or later.
	ErrNoEffect = errors.New("no effect")
	// ErrSetup marks an error that waiting cannot cure, such as a refused login.
	ErrSetup = errors.New("invalid setup")
	// ErrProtocol marks an invalid response of the user's adapter program.
	ErrProtocol = errors.New("invalid response from the adapter")
)

// NoEffect marks err with ErrNoEffect and keeps its text.
func NoEffect(err error) error { return marked{err, ErrNoEffect} }

// Setup marks err with ErrSetup and keeps its text.
func Setup(err error) error { return marked{err, ErrSetup} }

type marked struct {
	error
	mark error
}

func (m marked) Unwrap() []error { return []error{m.error, m.mark} }
