package adapter

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/history"
	"purgelab/model/operation"
)

// Profile describes a running broker: its version, contract and operations.
type Profile struct {
	Version   string              `json:"version"`
	Semantics string              `json:"semantics"`
	Allow     []string            `json:"allow"`
	Features  []operation.Feature `json:"features"`
	// Omitted names requests that the features imply and the broker lacks.
	Omitted []string `json:"without"`
	// These bound the messages of an append, of a read by position and of a consumer's
	// poll. 0 means no bound.
	MaxAppend int `json:"max_append"`
	MaxRead   int `json:"max_read"`
	MaxPull   int `json:"max_pull"`
	// ManyTopics is set if Target.Pool applies. A user's adapter program then serves any topic that a request names.
	ManyTopics bool `json:"many_topics"`
	// DeliveryLimit, if not nil, overrides the default limit of the delivery-limit allowance.
	DeliveryLimit *int `json:"delivery_limit"`
	// Limits are the topic's limits. MaxAge and AckWait are separate, because the probe also waits for them to pass.
	Limits          history.Limits `json:"-"`
	MaxAge, AckWait time.Duration  `json:"-"`
	// SegmentAge is 0 unless the topic is compacted. An append that comes so long after the previous one closes their
	// segment, which makes the cleaner run. TombstoneAge is as in history.Limits, or 0 if it is not known.
	SegmentAge, TombstoneAge time.Duration `json:"-"`
	// MaxMessageBytes, if not 0, is the largest payload that the topic's settings allow.
	MaxMessageBytes int `json:"-"`
	// RefusesPurges means that the topic's settings forbid every purge.
	RefusesPurges bool `json:"-"`
	// SilentAcks means that an ack or a nak has no reply. It counts as confirmed when the
	// broker answers the next other request of that connection.
	SilentAcks bool `json:"-"`
	// SilentRefusals means that the broker's way to refuse an append after an I/O error is to send no reply. Any other
	// request must still get one.
	SilentRefusals bool `json:"-"`
	// VolatileNaks means that a fault may make the broker forget a confirmed nak. The
	// clients then send naks only while they settle, when no fault is injected.
	VolatileNaks bool `json:"-"`
	// ReplicaLag is how far a healthy replica may be behind. No wait for the replicas is shorter.
	ReplicaLag time.Duration `json:"-"`
	// Checkpoint, if not 0, is the time after which an acknowledged purge survives a crash. The broker is
	// known to lose it before that, so a search waits this long before most faults that crash all nodes.
	Checkpoint time.Duration `json:"-"`
	// ReportsLag means that the clients implement Lagging.
	ReportsLag bool `json:"-"`
	// LowersLimit means that a purge with keep and no subject is sent as a limit that is lowered for a moment.
	LowersLimit bool `json:"-"`
	// GradualKeep is set if that applies to this topic, whose script may rule it out. The history marks those purges as gradual.
	GradualKeep bool `json:"-"`
	// Naming, if not nil, replaces PlainSubjects.
	Naming *Subjects `json:"-"`
	// KeepsNewest means that the cutoff of a deletion must be the offset of a message.
	KeepsNewest bool `json:"-"`
}

// Has reports whether the broker supports a feature.
func (p *Profile) Has(f operation.Feature) bool { return slices.Contains(p.Features, f) }

// Select narrows p.Features, the operations that the broker supports, to those that the workload
// will use. It first adds the variants of each operation, such as naks for acks. It then removes
// the names listed in its argument or in p.Omitted.
func (p *Profile) Select(without []string) {
	without = slices.Concat(without, p.Omitted)
	var selected []operation.Feature
	for _, f := range p.Features {
		if !slices.Contains(without, string(f)) {
			selected = append(append(selected, f), impliedBy(f)...)
		}
	}
	p.Features = slices.DeleteFunc(selected, func(f operation.Feature) bool { return slices.Contains(without, string(f)) })
}

// declaredLimits returns the topic's limits as a history file declares them, with times in
// microseconds. paddedTo is the size to which the clients pad each payload.
func (p *Profile) declaredLimits(paddedTo int) history.Limits {
	micros := func(d time.Duration) string {
		if d == 0 {
			return ""
		}
		return strconv.FormatInt(d.Microseconds(), 10)
	}
	l := p.Limits
	l.TombstoneAge = micros(p.TombstoneAge)
	if l.Age, l.AckWait = micros(p.MaxAge), cmp.Or(micros(p.AckWait), l.AckWait); l.Bytes > 0 {
		l.PaddedTo = uint32(paddedTo)
	}
	return l
}

// Expires reports whether the topic has a retention limit.
func (p *Profile) Expires() bool {
	return p.MaxAge > 0 || p.Limits.Messages > 0 || p.Limits.Bytes > 0 || p.Limits.PerSubject > 0
}

// Contract returns the contract that the profile declares, with its allowances but without the
// topic's limits. Call it only after FindContract has succeeded.
func (p *Profile) Contract() contract.Contract {
	c, _ := p.FindContract()
	return c
}

// FindContract is like Contract, but returns an error if the contract or an allowance is unknown.
func (p *Profile) FindContract() (contract.Contract, error) {
	c, err := contract.Find(p.Semantics)
	if err != nil {
		return c, err
	}
	return c.Weaken(p.Allow)
}

// TopicContract returns the contract with the topic's limits. The clients pad each payload to
// paddedTo bytes.
func (p *Profile) TopicContract(paddedTo int) (contract.Contract, error) {
	c, err := p.FindContract()
	if err != nil {
		return c, err
	}
	c.DeliveryLimit, c.Limits = p.DeliveryLimit, p.declaredLimits(paddedTo)
	return c, c.Validate(&contract.History{})
}

// Keys lists the names of the consumers that the workload uses.
var Keys = []string{"consumer-1", "consumer-2", "consumer-3"}

// CompactionKeys are additional message keys for compacted topics. They are used so rarely that
// their messages survive compaction longer than the others.
var CompactionKeys = []string{"c", "d", "e", "f", "g", "h"}
