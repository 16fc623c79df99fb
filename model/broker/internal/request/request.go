package broker

import (
	"math"

	"purgelab/model/op"
	"purgelab/model/operation"
)

func answered(o *operation.Op) bool { return o.Outcome == operation.Answered }

func granted(o *operation.Op) bool { return answered(o) && o.Answer.Code == op.OK }

func refused(o *operation.Op) bool {
	return answered(o) && o.Answer.Code != op.OK && (o.Answer.Code != op.Gone || o.F != operation.Poll)
}

// isRead reports whether an operation leaves a log and its bookmarks unchanged.
func isRead(o *operation.Op) bool {
	return o.F == operation.GetBookmark || o.F == operation.ListOffsets || o.F == operation.Count || o.F == operation.Poll && !o.Ask.AutoCommit
}

// consumes reports whether o is a poll that uses a consumer's stored offset: it resumes from that
// offset, or auto-commits a new one.
func consumes(o *operation.Op) bool {
	return o.F == operation.Poll && (o.Ask.Strategy == op.Next || o.Ask.AutoCommit)
}

// isBlind reports whether o is a poll whose results are unknown, for example because it timed out.
// The broker may still have delivered messages for it.
func isBlind(o *operation.Op) bool {
	return o.F == operation.Poll && (o.Outcome == operation.Unknown || o.Unread() || answered(o) && o.Answer.Code == op.Gone)
}

// isShort reports whether a poll returned fewer messages than it asked for. Every poll asks for at least one.
func isShort(o *operation.Op) bool {
	if o.Ask.Max == nil {
		return isEmptyPoll(o)
	}
	return len(o.Answer.Records) < int(*o.Ask.Max)
}

func notFound(o *operation.Op) bool { return o.Answer.Found != nil && !*o.Answer.Found }

// limit is the number of records that a poll may return.
func limit(o *operation.Op) int {
	if o.Ask.Max == nil {
		return math.MaxInt32
	}
	return int(*o.Ask.Max)
}

func keep(o *operation.Op) int {
	if o.Ask.Keep == nil {
		return 0
	}
	return int(*o.Ask.Keep)
}

// isEmptyPoll reports whether a poll succeeded and is recorded to have returned no message.
func isEmptyPoll(o *operation.Op) bool {
	return o.F == operation.Poll && granted(o) && o.Answer.Records != nil && len(o.Answer.Records) == 0
}

func deletesAll(o *operation.Op) bool { return o.Ask.At == nil || o.Ask.At.Offset == -1 }

// showsPosition reports whether o's reply has a position that the model must compare with the log's
// state.
func showsPosition(o *operation.Op) bool {
	if o.Answer.Position == nil || refused(o) {
		return o.Answer.Position != nil && hasBounds(o)
	}
	return !notFound(o) && o.F != operation.Register && o.F != operation.StoreBookmark && o.F != operation.DeleteBookmark
}

// hasBounds reports whether o's reply is an error that may carry the log's start and end offsets.
func hasBounds(o *operation.Op) bool { return answered(o) && o.Answer.Code.HasBounds() }

// generationOf is the generation that a purge begins, or 0 if the history does not say.
func generationOf(o *operation.Op) int64 {
	if at := o.Answer.Position; isTagged(at) && !refused(o) {
		return int64(at.Generation)
	}
	return int64(o.Ask.Intent)
}

// checksCount reports whether a count has a number to check. Brokers update their counters lazily, so only a
// settled one has.
func checksCount(o *operation.Op) bool { return granted(o) && o.Settled() && o.Answer.Count != nil }

func acknowledgedRemoval(o *operation.Op) bool {
	return o.Removes() && (granted(o) || o.Outcome == operation.Accepted)
}

func hasDedupID(o *operation.Op) bool { return o.Ask.DedupID != "" && o.F == operation.Append }

type requestNumber struct {
	session  op.Session
	sequence op.Sequence
}

func sequence(o *operation.Op) op.Sequence {
	if o.Ask.Sequence == nil {
		return 0
	}
	return *o.Ask.Sequence
}

func numberOf(o *operation.Op) requestNumber { return requestNumber{o.Ask.Session, sequence(o)} }
