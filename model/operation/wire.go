package operation

import "slices"

// Wire is what a recorder between a client and its broker knows of a request, besides its arguments.
type Wire struct {
	// Connection identifies the connection, on which no request overtakes a write. It is 0 if that is not promised.
	Connection uint32
	// Unreplicated marks an append that the broker may finish after it has served the connection's next request.
	Unreplicated bool
	// Held is the time at which the client sent a removal that the recorder delayed until its call, or 0.
	Held int64
	// Acknowledged is the time at which a leader acknowledged an append of unknown outcome, or 0.
	Acknowledged int64
	// Bytes is what an append adds to the size of the log.
	Bytes int64
	// AgesMillis holds how old each message of an append was at its call. A single age stands for all.
	AgesMillis []int64
	// Keys holds the subject of each message of an append, or "", and Tombstones the indexes of its tombstones in order.
	Keys       []string
	Tombstones []uint32
	// Replica identifies the replica that has served a poll, or is 0. A replica that has lost its log needs a new number.
	Replica uint32
	// Stable marks a get-bookmark that succeeds only while no open transaction has stored the bookmark.
	Stable bool
	// Fences marks an abort by a newer producer. No later commit of the transaction's name may succeed.
	Fences bool
	// Unmarked marks an end in a partition of which the transaction has only stored bookmarks. That log gets no marker.
	Unmarked bool
	// Undated marks an append whose payloads lack a timestamp, so that another client may well send the same.
	Undated bool
	// Renewed marks a poll whose messages were all stored after the last deletion of the topic.
	Renewed bool
	// Producers says who has written the messages of a poll, by offset. Those before the first run have NoProducer.
	Producers []ProducerRun
	// ReadKeys holds, like Keys, the subject of each message of a poll. It is nil unless the topic is compacted.
	ReadKeys []string
	// Outside and Invented hold, in order, the offsets of the messages of a poll that have those marks of Record.
	// UnreadOutside says that a limit may have removed the messages of another writer before any read. The reader of a
	// whole recording derives all three, and an excerpt states them.
	Outside, Invented []int64
	UnreadOutside     bool

	// The reader of a history derives the remaining fields from the limits of the topic.

	// Limited says that the topic had some limit.
	Limited bool
	// Expires holds, like AgesMillis, the first time at which a limit may remove each message, or Never. It is nil if
	// no limit may remove any before the history ends.
	Expires []int64
	// Compaction is nil unless the topic is compacted at some time from the call on.
	Compaction *Compaction
}

// NoProducer stands for the session of a message that was sent without one.
const NoProducer = -1

// ProducerRun holds the session that the broker has stored with the messages from an offset on.
type ProducerRun struct{ From, Session int64 }

// Compaction says when a topic's cleaner may act, relative to the call of a request.
type Compaction struct {
	// From is the first time at which the topic is compacted.
	From int64
	// TombstonesExpire is the first time at which the retention of tombstones may have passed.
	TombstonesExpire int64
}

// Wire returns what is known of the request on the wire, which may be nothing.
func (o *Op) Wire() Wire { return orZero(o.Ask.Wire) }

// Expires returns the first time at which a limit of the topic may remove message k of an append, or Never.
func (o *Op) Expires(k int) int64 {
	if w := o.Ask.Wire; w != nil && w.Expires != nil {
		return w.Expires[min(k, len(w.Expires)-1)]
	}
	return Never
}

// SubjectOf returns the subject of message k of an append.
func (o *Op) SubjectOf(k int) string {
	if w := o.Ask.Wire; w != nil && w.Keys != nil {
		return w.Keys[k]
	}
	return o.Ask.Subject
}

// IsTombstone reports whether message k of an append is a tombstone.
func (o *Op) IsTombstone(k int) bool {
	if w := o.Ask.Wire; w != nil && w.Tombstones != nil {
		_, found := slices.BinarySearch(w.Tombstones, uint32(k))
		return found
	}
	return o.Ask.Tombstone
}
