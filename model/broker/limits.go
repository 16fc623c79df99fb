package broker

import "purgelab/model/operation"

// Limits are the retention limits, under which a broker may remove messages without a request. Zero
// sets no limit.
//
// A JetStream-style stream enforces its size limits before it acknowledges an append
// (limits.go in package stream). Expiry by age, and all retention of other brokers, runs in the background
// and may be late. For those, the checker computes from the history the earliest time at
// which each message may be removed. After that time, a reply may show that the message is gone.
type Limits struct {
	Messages, Bytes int64
	// The size of a message is that of its payload, but at least PaddedTo, plus
	// MessageOverhead. The first message of an append also has AppendOverhead.
	PaddedTo, MessageOverhead, AppendOverhead int64
	// PerSubject is the number of messages that each subject keeps.
	PerSubject int
	// Aged maps an append's call time to the last instant at which its messages are within the age
	// limit.
	Aged func(called int64) int64
	// Enforced maps the time at which a message exceeds a limit to that after which a settled broker must not have it. It is
	// nil for a broker that removes only whole segments.
	Enforced func(exceeded int64) int64
	// Stated says that the history states limits of its own, which may have removed a message; see operation.Op.Expires.
	Stated bool
	// TombstonesAged is the same for the retention of tombstones. If it is nil, that retention is 0.
	TombstonesAged func(time int64) int64
	// StatedCompaction says that the history states when its topic is compacted; see operation.Wire.Compaction.
	StatedCompaction bool
	// AckDeadline maps a delivery of a stream to the last instant of its ack wait. It removes
	// nothing; see ackwait.go in package stream.
	AckDeadline func(delivered int64) int64
	// AckWaitPassed maps it to the first instant at which that wait has passed. It is set together with AckDeadline.
	AckWaitPassed func(delivered int64) int64
	// Unacked is a consumer's window: with that many unacknowledged messages, it gets no new one. It removes
	// nothing either; see unacked.go in package stream.
	Unacked int64
}

// BySize reports whether an append can cause the removal of other messages.
func (l *Limits) BySize() bool { return l.Messages > 0 || l.Bytes > 0 || l.PerSubject > 0 }

// IsSet reports whether any limit can remove messages.
func (l *Limits) IsSet() bool { return l.BySize() || l.Aged != nil || l.Stated }

// RemovesByItself reports whether the broker may remove messages without a request.
func (r *Rules) RemovesByItself() bool { return r.Retention || r.Limits.IsSet() }

// Compacts reports whether a subject keeps only its newest messages.
func (r *Rules) Compacts() bool { return r.Limits.PerSubject > 0 }

// HasGaps reports whether adjacent messages may have offsets that are not consecutive.
func (r *Rules) HasGaps() bool { return r.Holes || r.Compacts() }

// ImpliedBy adds the rules that some operations imply: the markers of transactions leave holes, as do the appends of other
// writers, and a history may state that its topic is compacted.
func (r Rules) ImpliedBy(ops []operation.Op) Rules {
	for i := 0; i < len(ops) && r.Kind == Log; i++ {
		o := &ops[i]
		r.OtherWriters = r.OtherWriters || o.ReadsOutside() || o.Ask.Wire != nil && o.Ask.Wire.UnreadOutside
		r.Holes = r.Holes || r.OtherWriters || o.Ask.Transaction != "" && o.F != operation.StoreBookmark && !o.Wire().Unmarked
		if w := o.Ask.Wire; w != nil && w.Compaction != nil && !r.Compacts() {
			r.Limits.PerSubject, r.Limits.StatedCompaction = 1, true
		}
	}
	return r
}
