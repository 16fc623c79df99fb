package broker

import (
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// stale reports whether a lagging replica may have served the read o.
func (p *History) stale(o *operation.Op) bool {
	if o.F == operation.Poll && o.Ask.Key == operation.NewConsumer && p.LaggingConsumers && !consumes(o) {
		return !o.Settled()
	}
	if o.Ask.OfPoll { // a new leader serves polls before its high watermark has caught up
		return !o.Settled() && (p.StaleReads || p.ShortPolls && o.Ask.Which == op.LatestOffset)
	}
	return p.StaleReads && !o.Settled() && (o.F == operation.Poll && !consumes(o) || o.F == operation.ListOffsets && p.Kind == Log && !p.LeaderOffsets)
}

// lagging reports whether the contract lets poll o miss the latest writes, because the broker's
// consumers may lag behind the log.
func (p *History) lagging(o *operation.Op) bool {
	return p.LaggingConsumers && consumes(o) && !o.Settled()
}

// mayBeShort reports whether a poll may return fewer messages than are available. A settled broker
// must still make progress, so there only a poll that read something may be short.
func (p *History) mayBeShort(o *operation.Op) bool {
	return p.ShortPolls && (!o.Settled() || len(o.Answer.Records) > 0 || o.Answer.Code == op.Gone)
}

// exhausts reports whether a poll claims that no further message was available.
func (p *History) exhausts(o *operation.Op) bool {
	return isShort(o) && !p.mayBeShort(o) && !p.stale(o)
}

// late reports whether o is a purge or a deletion that may take effect after its reply.
func (p *History) late(o *operation.Op) bool {
	if refused(o) || o.Outcome == operation.NoEffect {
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
	return o.F == operation.Purge && slices.ContainsFunc(p.newIncarnations, func(s *operation.Op) bool {
		return o.Call < s.Return && o.Ask.Intent > s.Answer.Position.Generation
	})
}

// numbered reports whether the broker deduplicates request o by its client session and sequence number.
func (p *History) numbered(o *operation.Op) bool {
	return p.Protocol && p.takesNumber(o) && o.Ask.Session != 0 && sequence(o) != 0
}

// takesNumber reports whether o is a type of request that the partition deduplicates, provided that
// the client sends a session ID and a sequence number with it.
func (p *History) takesNumber(o *operation.Op) bool {
	return !isRead(o) && o.F != operation.Register && o.F != operation.NewIncarnation && (o.F != operation.Purge || !p.Restarts)
}

// stamp returns the timestamp from a reply as an int64. Third-party brokers send 0 or -1 for "no
// timestamp", so stamp maps those values and nil to the constant unknown. The exception is a history
// in which no reply omits a field (Rules.Complete): there, every value counts and nil means 0.
func (p *History) stamp(t *op.Timestamp) int64 {
	switch {
	case t != nil && (*t > 0 || p.Complete):
		return int64(*t)
	case p.Complete:
		return 0
	}
	return unknown
}

// askedTime returns the timestamp that a lookup by time asks for, or unknown.
func (p *History) askedTime(o *operation.Op) int64 {
	if o.Ask.Timestamp == nil {
		return p.stamp(nil)
	}
	return int64(*o.Ask.Timestamp)
}
