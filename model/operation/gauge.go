package operation

import (
	"fmt"
	"slices"
)

// Gauge names a further number in the reply to a count. Other replies have none. docs/reference/fields.md shows the comment of each.
type Gauge string

// The gauges of a whole stream.
const (
	// StoredBytes is the sum of the sizes of the stored messages. The broker decides what a size includes,
	// but messages whose payloads and subjects are equally long have equal sizes.
	StoredBytes Gauge = "stored_bytes"
	// HoleCount is the number of positions from the start to the end that hold no message.
	HoleCount Gauge = "hole_count"
	// SubjectCount is the number of subjects that have a message.
	SubjectCount Gauge = "subject_count"
	// OldestTime is the timestamp of the oldest stored message, or 0 if there is none.
	OldestTime Gauge = "oldest_time"
	// NewestTime is the timestamp of the newest stored message, or of the last one that was appended.
	NewestTime Gauge = "newest_time"
)

// The gauges of a consumer.
const (
	// AckFloor is the position up to which the consumer has acknowledged every stored message that it has received.
	AckFloor Gauge = "ack_floor"
	// UnackedCount is the number of stored messages that the consumer has received and not acknowledged.
	UnackedCount Gauge = "unacked_count"
	// RedeliveredCount is the number of unacknowledged messages that the consumer has received more than once.
	RedeliveredCount Gauge = "redelivered_count"
	// DeliveryCount is the number of the consumer's latest delivery. Redeliveries have numbers of their own.
	DeliveryCount Gauge = "delivery_count"
	// DeliveryFloor is the delivery number up to which no delivery to the consumer awaits an acknowledgement.
	DeliveryFloor Gauge = "delivery_floor"
)

// AllGauges lists the gauges in the order in which a history records them.
var AllGauges = []Gauge{StoredBytes, HoleCount, SubjectCount, OldestTime, NewestTime, AckFloor, UnackedCount, RedeliveredCount, DeliveryCount, DeliveryFloor}

// IsGauge reports whether a field of a reply has the name of a gauge.
func IsGauge(name string) bool { return slices.Contains(AllGauges, Gauge(name)) }

// brokerNames are the fields of NATS's stream and consumer info, which is the only source of gauges.
var brokerNames = map[Gauge]string{
	StoredBytes: "bytes", HoleCount: "num_deleted", SubjectCount: "num_subjects", OldestTime: "first_ts", NewestTime: "last_ts",
	AckFloor: "ack_floor.stream_seq", UnackedCount: "num_ack_pending", RedeliveredCount: "num_redelivered",
	DeliveryCount: "delivered.consumer_seq", DeliveryFloor: "ack_floor.consumer_seq",
}

// Name returns the broker's own name of the gauge, which explanations use. A history's field is string(g).
func (g Gauge) Name() string { return brokerNames[g] }

// GaugeNamed returns the gauge with the given Name, or "".
func GaugeNamed(name string) Gauge {
	for _, g := range AllGauges {
		if g.Name() == name {
			return g
		}
	}
	return ""
}

// IsTime reports whether the gauge is a timestamp, which differs between two runs of the same requests.
func (g Gauge) IsTime() bool { return g == OldestTime || g == NewestTime }

// describeGauges lists the gauges of a reply, each after a comma.
func (a *Answer) describeGauges() (text string) {
	for _, g := range AllGauges {
		if n, ok := a.Gauges[g]; ok {
			text += fmt.Sprintf(", %s %d", g.Name(), n)
		}
	}
	return text
}
