package history

import (
	"encoding/json"

	"purgelab/linearizability/internal/jsonl"
)

// RecordingSignature is the first line of a file that purgelab record kafka has written.
const RecordingSignature = "# Recorded by purgelab record kafka.\n"

// PlaceSeparator may follow the name that a recorder has derived from a record's contents. The rest of the payload then
// tells equal records apart, as in 1c753ff725-2d142a@7.
const PlaceSeparator = "@"

// DefaultDeletionDelay is the default of request.timeout.ms, after which Kafka's clients give up on a broker.
const DefaultDeletionDelay = "30s"

// These events of the process nemesis say what a recorder knows of the topic that they name, or else of all. None is a fault.
//
//	{"process":"nemesis","type":"info","f":"topic-limits","time":7,"topic":"orders","value":{"age_ms":60000}}
//
// docs/reference/fields.md#what-a-recorder-adds describes their values, and the object on_wire of a request.
const (
	AllowEvent    = "topic-allow"
	LimitsEvent   = "topic-limits"
	OmissionEvent = "not-checked"
	ErrorEvent    = "recording-error"
)

// Omission is something that a recorder has left out of a history.
type Omission struct {
	// Topic is "" if the omission concerns no particular one.
	Topic string `json:"-"`
	What  string `json:"what,omitempty"`
	Why   string `json:"why"`
	// Undecided is set if a pass would depend on it.
	Undecided bool `json:"undecided,omitempty"`
}

// AppendTopicEvent appends the line of one of the events above. The topic may be "", and the value must have a JSON encoding.
func AppendTopicEvent(b []byte, f, topic string, value any, time int64) []byte {
	line, err := json.Marshal(struct {
		Process string `json:"process"`
		Type    string `json:"type"`
		F       string `json:"f"`
		Time    int64  `json:"time"`
		Topic   string `json:"topic,omitempty"`
		Value   any    `json:"value"`
	}{jsonl.Nemesis, Info.String(), f, time, topic, value})
	if err != nil {
		panic(err)
	}
	return append(append(b, line...), '\n')
}
