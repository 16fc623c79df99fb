package machine

import (
	"slices"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Stale reports whether a lagging replica may have served the read o.
func (p *History) Stale(o *operation.Op) bool {
	if o.F == operation.Poll && o.Ask.Key == operation.NewConsumer && p.LaggingConsumers && !request.Consumes(o) {
		return !o.Settled()
	}
	if o.Ask.OfPoll { // a new leader serves polls before its high watermark has caught up
		return !o.Settled() && (p.StaleReads || p.ShortPolls && o.Ask.Which == op.LatestOffset)
	}
	return p.StaleReads && !o.Settled() && (o.F == operation.Poll && !request.Consumes(o) || o.F == operation.ListOffsets && p.Kind == broker.Log && !p.LeaderOffsets)
}

// Lagging reports whether the contract lets poll o miss the latest writes, because the broker's
// consumers may lag behind the log.
func (p *History) Lagging(o *operation.Op) bool {
	return p.LaggingConsumers && request.Consumes(o) && !o.Settled()
}

// MayBeShort reports whether a poll may return fewer messages than are available. A settled broker
// must still make progress, so there only a poll that read something may be short.
func (p *History) MayBeShort(o *operation.Op) bool {
	return p.ShortPolls && (!o.Settled() || len(o.Answer.Records) > 0 || o.Answer.Code == op.Gone)
}

// Exhausts reports whether a poll claims that no further message was available.
func (p *History) Exhausts(o *operation.Op) bool {
	return request.IsShort(o) && !p.MayBeShort(o) && !p.Stale(o)
}

// Late reports whether o is a purge or a deletion that may take effect after its reply.
func (p *History) Late(o *operation.Op) bool {
	if request.Refused(o) || o.Outcome == operation.NoEffect {
		return false
	}
	if o.F == operation.DeleteRecords {
		return p.LateDeletions && p.AcceptedPurges && o.Answer.Position == nil
	}
	return o.F == operation.Purge && p.Restarts && (p.AcceptedPurges || o.Outcome == operation.Accepted)
}

// mayBeRepeated reports whether purge o may be executed twice. That can happen if the partition lost
// the first execution when it restarted as a new incarnation.
func (p *History) mayBeRepeated(o *operation.Op) bool {
	return o.F == operation.Purge && slices.ContainsFunc(p.NewIncarnations, func(s *operation.Op) bool {
		return o.Call < s.Return && o.Ask.Intent > s.Answer.Position.Generation
	})
}

// Numbered reports whether the broker deduplicates request o by its client session and sequence number.
func (p *History) Numbered(o *operation.Op) bool {
	return p.Protocol && p.TakesNumber(o) && o.Ask.Session != 0 && request.Sequence(o) != 0
}

// TakesNumber reports whether o is a type of request that the partition deduplicates, provided that
// the client sends a session ID and a sequence number with it.
func (p *History) TakesNumber(o *operation.Op) bool {
	return !request.IsRead(o) && o.F != operation.Register && o.F != operation.NewIncarnation && (o.F != operation.Purge || !p.Restarts)
}

// Stamp returns the timestamp from a reply as an int64. Third-party brokers send 0 or -1 for "no
// timestamp", so stamp maps those values and nil to the constant unknown. The exception is a history
// in which no reply omits a field (Rules.Complete): there, every value counts and nil means 0.
func (p *History) Stamp(t *op.Timestamp) int64 {
	switch {
	case t != nil && (*t > 0 || p.Complete):
		return int64(*t)
	case p.Complete:
		return 0
	}
	return offsets.Unknown
}

// AskedTime returns the timestamp that a lookup by time asks for, or unknown.
func (p *History) AskedTime(o *operation.Op) int64 {
	if o.Ask.Timestamp == nil {
		return p.Stamp(nil)
	}
	return int64(*o.Ask.Timestamp)
}
