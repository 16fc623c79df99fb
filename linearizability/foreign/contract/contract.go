package contract

import (
	"fmt"
	"slices"
	"strings"

	"purgelab/linearizability/history"
	"purgelab/linearizability/internal/lifecycle"
	"purgelab/model/broker"
	"purgelab/model/operation"
)

// Contract is what a kind of broker promises.
type Contract struct {
	Name    string
	Systems string // those that follow it
	Says    string // what a purge does under this contract; docs/reference/contracts.md shows it
	Options []Option

	// Assumed says that nobody has named the contract. A verdict must then hold under every contract that fits the history.
	Assumed bool
	// NextOffsetCommits says that the history records a bookmark as Kafka does, as the next offset to read, and
	// LastReadCommits that it records the last one read. If neither is set and the history declares none, a verdict
	// must hold under both conventions.
	NextOffsetCommits, LastReadCommits bool
	// Uncompacted says that a topic whose records have keys is not compacted.
	Uncompacted bool
	// MaxPurgeDelay bounds how long after its acknowledgement an accepted purge, or under kafka the deletion of a topic
	// or the end of a transaction, may apply: a number in the history's time unit, or a duration. Where none of those may be late, it bounds
	// how far a read may lag. Empty: DefaultDeletionDelay.
	MaxPurgeDelay string
	// MaxMarkerDelay, if not empty, replaces MaxPurgeDelay for the end of a transaction.
	MaxMarkerDelay string
	// DeliveryLimit is the queue's limit under the allowance delivery-limit; nil selects
	// DefaultDeliveryLimit.
	DeliveryLimit *int
	// Limits are those of the topic. Unlike the allowance retention, they excuse only the
	// removal of messages that exceed them.
	Limits history.Limits
	// TimeUnit is the unit of a history's numeric times, one of foreign.TimeUnits. With it, MaxPurgeDelay and the
	// limits may be durations. Empty: the unit that the history declares, if any.
	TimeUnit string

	id       operation.Contracts // selects its requests in operation.Kinds
	base     broker.Rules
	deletion lifecycle.Behaviour
	strict   bool            // it is the contract of docs/contract.md
	needs    []Option        // the allowances that its broker always needs
	allowed  map[string]bool // the other allowances in force, by name
	delay    assumedDelay
	// keepsSegments says that a limit removes only whole segments, whose bounds a history does not show.
	keepsSegments bool
}

// DefaultDeliveryLimit is how often RabbitMQ 4 lets a message be requeued, by default, before it
// may drop the message.
const DefaultDeliveryLimit = 20

// DefaultDeletionDelay is the longest delay that a pass assumes, of a purge, of the deletion of a Kafka topic or of a read that lags. It is
// the default of request.timeout.ms, after which Kafka's clients give up on a broker. No broker promises it, so a longer
// delay leaves the history undecided.
const DefaultDeletionDelay = history.DefaultDeletionDelay

// Option names one guarantee of a contract that a user can waive with --allow, to check a broker
// that does not give that guarantee.
type Option struct {
	Name string
	Says string
}

var (
	shortPolls    = Option{string(broker.ShortPolls), "a poll may return fewer messages than are available, or none"}
	holes         = Option{string(broker.Holes), "offsets increase but need not be consecutive, as with transaction markers"}
	accepted      = Option{string(broker.AcceptedPurges), "a purge is acknowledged when it is committed and takes effect once, after a bounded delay"}
	staleReads    = Option{string(broker.StaleReads), "a read that is not a consumer's may come from a replica that is behind"}
	undoneCuts    = Option{string(broker.UndoneCuts), "a deletion of unknown outcome may be seen and later undone"}
	lows          = Option{string(broker.LowWatermarks), "delete-records reports the lowest start of all replicas, which may be below that of the leader"}
	awaitsOffsets = Option{string(broker.AwaitsOffsets), "a poll beyond the end may be empty in place of refused"}
	retention     = Option{string(broker.Retention), "the oldest messages may be removed without a request"}
	redelivery    = Option{string(broker.Redelivery), "an acknowledged message that is still stored may be delivered again"}
	lagging       = Option{string(broker.LaggingConsumers), "a consumer's pull may miss the newest messages or return a purged one"}
	prefetch      = Option{string(broker.Prefetch), "a message may have been delivered long before the client took it"}
	returnOrder   = Option{string(broker.AnyReturnOrder), "returned messages come back in any order, between the others"}
	deliveryLimit = Option{string(broker.DeliveryLimit), "a message that was returned more often than the limit may be dropped"}
	backlog       = Option{string(broker.Backlog), "the queue may hold messages when the recording begins"}
)

// Contracts lists the built-in contracts. The first is the default.
var Contracts = named([]Contract{
	{
		id:      operation.Restart,
		Systems: "purgelab's designs ordered and reset-record",
		Says:    "removes the messages and the bookmarks, and offsets restart at 0",
		Options: []Option{shortPolls, accepted, staleReads, retention},
		base:    broker.Rules{Restarts: true},
		strict:  true,
	},
	{
		id:      operation.Continue,
		Systems: "purgelab's design advance",
		Says:    "moves the start to the end; offsets continue, and bookmarks stay",
		Options: []Option{shortPolls, holes, staleReads, undoneCuts, lows, retention},
		strict:  true,
	},
	{
		id:      operation.NATS,
		Systems: "NATS JetStream",
		Says:    "removes all messages, or those that a subject, a sequence or a number to keep selects",
		Options: []Option{shortPolls, staleReads, redelivery, lagging, retention},
		base:    broker.Rules{Kind: broker.Stream},
		needs:   []Option{lagging},
	},
	{
		id:      operation.Pulsar,
		Systems: "Pulsar",
		Says:    "moves each subscription to the end, and may remove closed ledgers; with a key, it moves only that subscription",
		Options: []Option{shortPolls, redelivery, retention},
		base:    broker.Rules{Kind: broker.Stream, Cursors: true, Holes: true, LateLimits: true},

		keepsSegments: true,
	},
	{
		id:      operation.RabbitMQ,
		Systems: "RabbitMQ quorum queues",
		Says:    "removes the ready and the returned messages, and leaves unsettled deliveries",
		Options: []Option{shortPolls, prefetch, returnOrder, deliveryLimit, backlog, retention},
		base:    broker.Rules{Kind: broker.Queue},
	},
	{
		id:      operation.Kafka,
		Systems: "Kafka, Redpanda, nisshi",
		Says:    "is DeleteRecords at -1: it moves the start to the high watermark, and returns the low watermark",
		Options: []Option{shortPolls, holes, staleReads, undoneCuts, awaitsOffsets, retention},
		base: broker.Rules{
			LowWatermarks: true, SampledCuts: true, UncheckedCommits: true, ProducerTime: true, AwaitsReplication: true, LeaderOffsets: true,
			WholeBatches: true, OrderedAppends: true,
		},
		deletion: lifecycle.Behaviour{Lags: true, AutoCreates: true},

		keepsSegments: true,
	},
	{
		id:      operation.Iggy,
		Systems: "Iggy",
		Says:    "removes the messages and the bookmarks some time after its acknowledgement, and offsets restart at 0",
		Options: []Option{shortPolls, holes, staleReads, retention},
		base:    broker.Rules{Restarts: true, AcceptedPurges: true, LateDeletions: true, UnboundedPolls: true, SplitAutoCommit: true},

		keepsSegments: true,
	},
	{
		id:       operation.Redis,
		Systems:  "Redis and Valkey Streams",
		Says:     "is an XTRIM: it removes all messages, those below an ID, or all but the newest; consumers keep their place",
		Options:  []Option{shortPolls, staleReads, redelivery, retention},
		base:     broker.Rules{Kind: broker.Stream, Holes: true, Opaque: true, AlwaysAdvances: true, LateLimits: true},
		deletion: lifecycle.Behaviour{AutoCreates: true},

		keepsSegments: true,
	},
})

// named gives each contract the name that the table of requests has for it.
func named(contracts []Contract) []Contract {
	for i := range contracts {
		contracts[i].Name = contracts[i].id.Names()[0]
	}
	return contracts
}

// Names returns the names of the built-in contracts.
func Names() []string {
	var out []string
	for _, c := range Contracts {
		out = append(out, c.Name)
	}
	return out
}

// OptionNames lists the allowances (guarantees that a user can waive) of all contracts, each once.
func OptionNames() []string {
	var out []string
	for _, c := range Contracts {
		for _, o := range c.Options {
			if !slices.Contains(out, o.Name) {
				out = append(out, o.Name)
			}
		}
	}
	return out
}

// Find returns the contract with the given name.
func Find(name string) (Contract, error) {
	for _, c := range Contracts {
		if c.Name == name {
			return c, nil
		}
	}
	return Contract{}, fmt.Errorf("semantics %q: expected one of %s", name, strings.Join(Names(), ", "))
}

// Weaken returns a copy of the contract that also waives the named guarantees (allowances).
func (c Contract) Weaken(names []string) (Contract, error) {
	c.allowed = map[string]bool{}
	for _, name := range names {
		if !slices.ContainsFunc(c.Options, func(o Option) bool { return o.Name == name }) {
			var want []string
			for _, o := range c.Options {
				want = append(want, o.Name)
			}
			return c, fmt.Errorf("%s has no allowance %q: expected one of %s", c.Name, name, strings.Join(want, ", "))
		}
		c.allowed[name] = true
	}
	return c, nil
}

func (c *Contract) allows(o Option) bool { return c.allowed[o.Name] || slices.Contains(c.needs, o) }

// allowances lists the guarantees that this contract currently waives.
func (c *Contract) allowances() []broker.Allowance {
	var out []broker.Allowance
	for _, o := range c.Options {
		if c.allows(o) {
			out = append(out, broker.Allowance(o.Name))
		}
	}
	return out
}
