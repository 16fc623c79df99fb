// Package request classifies one operation by its request and its reply, whatever the broker.
package request

import (
	"math"

	"purgelab/model/broker/internal/offsets"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Answered reports whether the history has the reply to o.
func Answered(o *operation.Op) bool { return o.Outcome == operation.Answered }

// Granted reports whether o was answered without an error.
func Granted(o *operation.Op) bool { return Answered(o) && o.Answer.Code == op.OK }

// Refused reports whether o was answered with an error. A poll whose records are gone has still taken effect.
func Refused(o *operation.Op) bool {
	return Answered(o) && o.Answer.Code != op.OK && (o.Answer.Code != op.Gone || o.F != operation.Poll)
}

// IsRead reports whether an operation leaves a log and its bookmarks unchanged.
func IsRead(o *operation.Op) bool {
	return o.F == operation.GetBookmark || o.F == operation.ListOffsets || o.F == operation.Count || o.F == operation.Poll && !o.Ask.AutoCommit
}

// Consumes reports whether o is a poll that uses a consumer's stored offset: it resumes from that
// offset, or auto-commits a new one.
func Consumes(o *operation.Op) bool {
	return o.F == operation.Poll && (o.Ask.Strategy == op.Next || o.Ask.AutoCommit)
}

// IsBlind reports whether o is a poll whose results are unknown, for example because it timed out.
// The broker may still have delivered messages for it.
func IsBlind(o *operation.Op) bool {
	return o.F == operation.Poll && (o.Outcome == operation.Unknown || o.Unread() || Answered(o) && o.Answer.Code == op.Gone)
}

// IsShort reports whether a poll returned fewer messages than it asked for. Every poll asks for at least one.
// An empty reply that moves its reader on does not count, because it has only passed batches without a message.
func IsShort(o *operation.Op) bool {
	if a := &o.Answer; len(a.Records) == 0 && a.ResumeAt != nil && o.Ask.Strategy == op.AtOffset && *a.ResumeAt > offsets.Of(o.Ask.At) {
		return false
	}
	if o.Ask.Max == nil {
		return IsEmptyPoll(o)
	}
	return len(o.Answer.Records) < int(*o.Ask.Max)
}

// NotFound reports whether a reply says that what was asked for does not exist.
func NotFound(o *operation.Op) bool { return o.Answer.Found != nil && !*o.Answer.Found }

// Limit is the number of records that a poll may return.
func Limit(o *operation.Op) int {
	if o.Ask.Max == nil {
		return math.MaxInt32
	}
	return int(*o.Ask.Max)
}

// Keep is the number of messages that a purge keeps.
func Keep(o *operation.Op) int {
	if o.Ask.Keep == nil {
		return 0
	}
	return int(*o.Ask.Keep)
}

// IsEmptyPoll reports whether a poll succeeded and is recorded to have returned no message.
func IsEmptyPoll(o *operation.Op) bool {
	return o.F == operation.Poll && Granted(o) && o.Answer.Records != nil && len(o.Answer.Records) == 0
}

// DeletesAll reports whether a purge or a deletion has no cutoff.
func DeletesAll(o *operation.Op) bool { return o.Ask.At == nil || o.Ask.At.Offset == -1 }

// ShowsPosition reports whether o's reply has a position that the model must compare with the log's
// state.
func ShowsPosition(o *operation.Op) bool {
	if o.Answer.Position == nil || Refused(o) {
		return o.Answer.Position != nil && HasBounds(o)
	}
	return !NotFound(o) && o.F != operation.Register && o.F != operation.StoreBookmark && o.F != operation.DeleteBookmark
}

// HasBounds reports whether o's reply is an error that may carry the log's start and end offsets.
func HasBounds(o *operation.Op) bool { return Answered(o) && o.Answer.Code.HasBounds() }

// GenerationOf is the generation that a purge begins, or 0 if the history does not say.
func GenerationOf(o *operation.Op) int64 {
	if at := o.Answer.Position; offsets.IsTagged(at) && !Refused(o) {
		return int64(at.Generation)
	}
	return int64(o.Ask.Intent)
}

// ChecksCount reports whether a count has a number to check. Brokers update their counters lazily, so only a
// settled one has.
func ChecksCount(o *operation.Op) bool { return Granted(o) && o.Settled() && o.Answer.Count != nil }

// AcknowledgedRemoval reports whether o removes messages, and was granted or accepted.
func AcknowledgedRemoval(o *operation.Op) bool {
	return o.Removes() && (Granted(o) || o.Outcome == operation.Accepted)
}

// HasDedupID reports whether o is an append whose retries the broker recognizes by an ID.
func HasDedupID(o *operation.Op) bool { return o.Ask.DedupID != "" && o.F == operation.Append }

// Number identifies a request within the sessions of a partition.
type Number struct {
	Session  op.Session
	Sequence op.Sequence
}

// Sequence is the sequence number of o, or 0.
func Sequence(o *operation.Op) op.Sequence {
	if o.Ask.Sequence == nil {
		return 0
	}
	return *o.Ask.Sequence
}

// NumberOf returns the session and the sequence number of o.
func NumberOf(o *operation.Op) Number { return Number{o.Ask.Session, Sequence(o)} }
