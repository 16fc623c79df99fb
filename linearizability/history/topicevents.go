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
// The value of each has these fields:
//
//	topic-allow      allow: allowances that hold for the topic throughout the history
//	topic-limits     age_ms and bytes: the limits until the topic's next such event, with Kafka's meaning of
//	                 retention.ms and retention.bytes; one that is absent is lifted. With tombstone_ms, which is
//	                 delete.retention.ms, the topic is compacted.
//	not-checked      what and why: something that the history lacks; with undecided, it prevents a pass
//	recording-error  why: a failure of the recorder. It prevents a pass, and a failure of a topic that it names.
//
// The invocation of a request may have the object on_wire, with these fields:
//
//	connection    a number from 1. The request takes effect after the connection's earlier writes to the same log or commit.
//	unreplicated  true on an append that only the connection's later appends must follow, as with acks=1
//	acknowledged  the time at which a leader acknowledged an append of unknown outcome. A pass needs a read of it.
//	held          the time at which the client sent a removal that the recorder delayed in order to read. The removal
//	              explains an unread write only if that was acknowledged later.
//	bytes         what an append adds to the size of the log
//	age_ms        how old the messages of an append are at its call: a number, or one for each
//	keys          the key of each message of an append, or ""
//	tombstones    the indexes, from 0, of its messages that have a key and no value
//	replica       a number from 1 for the replica that has served a poll
//	stable        true on a get-bookmark that is refused while an open transaction has stored the bookmark, as with RequireStable
//	fences        true on an abort by a newer producer, after which no commit of that transactional_id may succeed
//	unmarked      true on the end of a transaction that has only stored bookmarks of the partition, and leaves no hole in it
//	undated       true on an append whose payloads lack a timestamp, so that another client may well send the same
//	renewed       true on a poll whose messages were all stored after the last deletion of the topic
//	producers     on a poll, pairs of an offset and the session that the broker has stored with the messages from there
//	              on, such as [[4,65536],[9,-1]]. The session -1 is none, as before the first pair.
//	read_keys     the key of each message of a poll, or "", if the topic is compacted
//
// An excerpt of a recording lacks the evidence of other writers, so it states what the whole recording has shown:
//
//	outside         the offsets of the messages of a poll that another writer has appended
//	invented        the offsets of those that neither an append nor another writer explains
//	unread_outside  true if a limit may have removed the messages of another writer before any read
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
