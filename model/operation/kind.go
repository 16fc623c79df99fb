package operation

import (
	"fmt"
	"math/bits"
	"slices"

	"purgelab/model/op"
)

// Kind is one row of the table of requests.
//
// A row lists the arguments that say what a request does. It omits the fields with which any
// request may be addressed, made conditional or retried: reset, session, sequence, intent,
// expected, incarnation, and those that the Jepsen reader derives.
type Kind struct {
	F string
	// Strategy tells the rows of a poll apart, and ByTime those of list-offsets.
	Strategy op.Strategy
	ByTime   bool

	// Required and Optional are the arguments that every broker with this request supports.
	// Options are the further arguments, each of which needs a feature of its own.
	Required, Optional Fields
	Options            []Option
	// Writes is set if the request may change the log or the state of a consumer.
	Writes bool
	// Contracts are those that define the request.
	Contracts Contracts
	// Need is zero if every broker supports the request.
	Need

	// ReplicaOnly is set if only the histories of purgelab's replicas record the request.
	ReplicaOnly bool
	// NamesFault is set if a history may also use F as the name of a fault.
	NamesFault bool
}

// Option is an argument that only some brokers support.
type Option struct {
	Field Fields
	Need
	// Narrows is set if a broker may support the request with this argument and not without it.
	Narrows bool
	// Contracts, if not 0, are the only ones that define the argument. Under the others, a history
	// with the argument is refused, unless Ignorable is set.
	Contracts Contracts
	Ignorable bool
}

// Feature names a request, or an argument of one, that a broker may lack.
type Feature string

// Need describes the feature that a request or an argument needs from a probed broker.
type Need struct {
	Feature Feature
	// Declared is set if a user's adapter program can declare the feature.
	Declared bool
	// ImpliedBy, if not empty, is a feature whose brokers have this one without declaring it.
	ImpliedBy Feature
	// Omittable is set if a user can exclude the feature from a probe's workload.
	Omittable bool
}

// declared describes a feature that an adapter program can declare and a user can exclude.
func declared(f Feature) Need { return Need{Feature: f, Declared: true, Omittable: true} }

func (n Need) impliedBy(f Feature) Need {
	n.ImpliedBy = f
	return n
}

// Contracts is a set of broker contracts. Package contract says what each one promises.
type Contracts uint8

// The broker contracts.
const (
	Restart Contracts = 1 << iota
	Continue
	NATS
	Pulsar
	RabbitMQ
	Kafka
	Iggy
	Redis
)

var contractNames = [...]string{"restart", "continue", "nats", "pulsar", "rabbitmq", "kafka", "iggy", "redis"}

// Names returns the name of each contract in the set.
func (c Contracts) Names() (names []string) {
	for ; c != 0; c &= c - 1 {
		names = append(names, contractNames[bits.TrailingZeros8(uint8(c))])
	}
	return names
}

// Functions lists, each once, the names of the requests that keep accepts.
func Functions(keep func(*Kind) bool) (names []string) {
	for i := range Kinds {
		if k := &Kinds[i]; keep(k) && !slices.Contains(names, k.F) {
			names = append(names, k.F)
		}
	}
	return names
}

// BrokerFunctions lists the names of the requests that the history of any broker may have.
func BrokerFunctions() []string { return Functions(func(k *Kind) bool { return !k.ReplicaOnly }) }

// Features lists, each once and in the order of the table, the features that keep accepts.
func Features(keep func(Need) bool) (features []Feature) {
	add := func(n Need) {
		if n.Feature != "" && keep(n) && !slices.Contains(features, n.Feature) {
			features = append(features, n.Feature)
		}
	}
	for i := range Kinds {
		add(Kinds[i].Need)
		for _, o := range Kinds[i].Options {
			add(o.Need)
		}
	}
	return features
}

// Arguments returns all arguments that a request of this kind may have.
func (k *Kind) Arguments() Fields {
	all := k.Required | k.Optional
	for _, o := range k.Options {
		all |= o.Field
	}
	return all
}

// unknownKind is the row of a request that is not in the table. No contract defines it.
var unknownKind = Kind{Writes: true}

// Kind returns the row of Kinds that describes the operation's request. If there is none, the
// result has an empty F.
func (o *Op) Kind() *Kind {
	for i := range Kinds {
		switch k := &Kinds[i]; {
		case k.F != o.F:
		case k.F == Poll && k.Strategy != o.Ask.Strategy:
		case k.F == ListOffsets && k.ByTime != (o.Ask.Which == op.OffsetForTimestamp):
		default:
			return k
		}
	}
	return &unknownKind
}

// Writes reports whether the request may change the log or the state of a consumer.
func (o *Op) Writes() bool { return o.Kind().Writes || o.F == Poll && o.Ask.AutoCommit }

// Needs returns the features that a broker must have to serve the request.
func (o *Op) Needs() (features []Feature) {
	k, given := o.Kind(), o.Ask.Arguments()
	if o.Ask.Which != op.EarliestOffset {
		given |= FieldWhich
	}
	own := k.Feature
	for _, option := range k.Options {
		if !given.Has(option.Field) {
			continue
		}
		if features = append(features, option.Feature); option.Narrows {
			own = ""
		}
	}
	if own != "" {
		features = slices.Insert(features, 0, own)
	}
	return features
}

// Validate returns an error if the operation lacks a field that its kind requires. It accepts
// arguments that the kind does not use, because a table may fill a column in every row.
func (o *Op) Validate() error {
	k, given := o.Kind(), o.Ask.Arguments()
	missing := k.Required &^ given
	if o.F == Append && (o.Ask.Session != 0 || o.Answer.Code != op.OK) {
		missing = 0 // a replica's history may hold the refusal of an empty append
	}
	if o.F == NewIncarnation && o.HasAnswer() && !(o.Answer.Position.Tagged() && o.Answer.Agreed.Tagged()) {
		missing = FieldPosition | FieldAgreed
	}
	switch {
	case o.F != NewIncarnation && (given.Has(FieldMayLose) || o.Answer.Agreed != nil):
		return fmt.Errorf("%s: allowed only on %s", FieldMayLose|FieldAgreed, NewIncarnation)
	case o.F == Append && given.Has(FieldDedupID) && len(o.Ask.Payloads) > 1:
		return fmt.Errorf("%s: allowed only on an append of one message", FieldDedupID)
	case o.Ask.Tombstone && o.Ask.Subject == "":
		return fmt.Errorf("%s: needs the key that it deletes, as %s", FieldTombstone, FieldSubject)
	case o.Ask.NoReply && (o.HasAnswer() || !k.Writes):
		return fmt.Errorf("%s: allowed only on a write that has no reply", FieldNoReply)
	case missing != 0:
		return fmt.Errorf("%s: required on this %s", missing, o.F)
	}
	return nil
}
