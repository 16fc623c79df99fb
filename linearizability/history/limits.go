package history

import (
	"fmt"
	"strconv"
	"strings"
)

// Limits are the settings of a topic under which the broker removes, redelivers or withholds messages
// without a request. A field that is zero or empty sets no limit. A string is a number in the history's time unit, or a duration.
// docs/reference/contracts.md shows the comment of each field.
type Limits struct {
	// Messages is the number of messages that a partition keeps, as with `max_msgs` in NATS.
	Messages uint32 `json:"messages,omitempty"`
	// Bytes is the size that a partition keeps, as with `retention.bytes` in Kafka. The size is the sum of the payloads and the overheads.
	Bytes uint32 `json:"bytes,omitempty"`
	// PaddedTo is the least size of a payload, for a client that pads its payloads. It needs `bytes`.
	PaddedTo uint32 `json:"padded_to,omitempty"`
	// MessageOverhead is the number of bytes that each message adds beyond its payload. It needs `bytes`, and must be exact under `nats`.
	MessageOverhead uint32 `json:"message_overhead,omitempty"`
	// AppendOverhead is the number of bytes that each append adds, such as a batch's header. It needs `bytes`, and must be exact under `nats`.
	AppendOverhead uint32 `json:"append_overhead,omitempty"`
	// PerSubject is the number of messages that each subject or key keeps. The value 1 states key compaction, and 0 states that there is none.
	PerSubject uint32 `json:"per_subject,omitempty"`
	// TombstoneAge is the time for which key compaction must keep a tombstone after it has removed the older messages of its key, as
	// with `delete.retention.ms` in Kafka. It needs `per_subject`, and is 0 by default.
	TombstoneAge string `json:"tombstone_age,omitempty"`
	// Age is the time after which a message may expire, counted from the call of its append. If a producer's timestamps may lie in
	// the past, subtract how far.
	Age string `json:"age,omitempty"`
	// AckWait is the time after which an unacknowledged message must be delivered again. It must not come earlier, unless the consumer
	// has returned it. Only `nats`, `pulsar` and `redis` take this limit.
	AckWait string `json:"ack_wait,omitempty"`
	// Unacked is the number of unacknowledged messages at which a consumer gets no new one. Only `nats` takes this limit, where it is `MaxAckPending`.
	Unacked uint32 `json:"unacked,omitempty"`
}

// limitField points to one field of Limits, which is a count or a duration.
type limitField struct {
	name  string
	count *uint32
	time  *string
}

func (l *Limits) fields() []limitField {
	return []limitField{
		{name: "messages", count: &l.Messages},
		{name: "bytes", count: &l.Bytes},
		{name: "padded_to", count: &l.PaddedTo},
		{name: "message_overhead", count: &l.MessageOverhead},
		{name: "append_overhead", count: &l.AppendOverhead},
		{name: "per_subject", count: &l.PerSubject},
		{name: "tombstone_age", time: &l.TombstoneAge},
		{name: "age", time: &l.Age},
		{name: "ack_wait", time: &l.AckWait},
		{name: "unacked", count: &l.Unacked},
	}
}

// Set sets the limit that has the given JSON name. It does not validate durations, because their
// unit depends on the history.
func (l *Limits) Set(name, value string) error {
	var names []string
	for _, f := range l.fields() {
		switch {
		case f.name != name:
			names = append(names, f.name)
		case f.time != nil:
			*f.time = value
			return nil
		default:
			n, err := strconv.ParseUint(value, 10, 32)
			if err != nil {
				return fmt.Errorf("%s: expected a whole number from 0 to %d, got %q", name, ^uint32(0), value)
			}
			*f.count = uint32(n)
			return nil
		}
	}
	return fmt.Errorf("unknown limit %q: expected one of %s", name, strings.Join(names, ", "))
}

// String lists the fields that are set, as name=value.
func (l Limits) String() string {
	var set []string
	for _, f := range l.fields() {
		if f.time != nil && *f.time != "" {
			set = append(set, f.name+"="+*f.time)
		} else if f.count != nil && *f.count != 0 {
			set = append(set, fmt.Sprintf("%s=%d", f.name, *f.count))
		}
	}
	return strings.Join(set, ",")
}
