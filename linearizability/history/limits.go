package history

import (
	"fmt"
	"strconv"
	"strings"
)

// Limits are the settings of a topic under which the broker removes, redelivers or withholds messages
// without a request. A field that is zero or empty sets no limit.
type Limits struct {
	Messages uint32 `json:"messages,omitempty"`
	Bytes    uint32 `json:"bytes,omitempty"`
	// Bytes counts the payloads, plus MessageOverhead for each message and AppendOverhead for
	// each append. A payload counts as at least PaddedTo bytes, for clients that pad it.
	PaddedTo        uint32 `json:"padded_to,omitempty"`
	MessageOverhead uint32 `json:"message_overhead,omitempty"`
	AppendOverhead  uint32 `json:"append_overhead,omitempty"`
	// PerSubject is the number of messages that each subject keeps. Compaction keeps 1.
	PerSubject uint32 `json:"per_subject,omitempty"`
	// TombstoneAge is the time for which compaction must keep a tombstone after it has removed the older messages of its subject.
	TombstoneAge string `json:"tombstone_age,omitempty"`
	// Age, AckWait and TombstoneAge are numbers in the history's time unit, or durations for ISO-8601 times.
	Age     string `json:"age,omitempty"`
	AckWait string `json:"ack_wait,omitempty"`
	// Unacked is the number of unacknowledged messages at which a consumer gets no new one.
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
