package lifecycle

import (
	"purgelab/model/op"
	"purgelab/model/operation"
)

// clientsLag reports whether a poll may be that of a consumer which hides errors, and keeps its own position.
func (h *History) clientsLag() bool { return h.Lags && h.Rules.ShortPolls }

// follow links a poll to the earlier ones of its process.
func (p *partition) follow(r *request) {
	last := p.lastPolls[r.Process]
	r.previous, r.origin, p.lastPolls[r.Process] = last, last, r
	if last != nil && isEmptyPoll(last.Op) && askedOffset(last.Op) == askedOffset(r.Op) {
		r.origin = last.origin
	}
	r.continues = r.origin != last || last != nil && last.next == askedOffset(r.Op) && last.next != unknown
}

// saysNothing reports whether a client may get a reply whatever life n holds.
func (s *placement) saysNothing(r *request, n int) bool {
	return s.findsNoTopic(r, n) || isEmptyPoll(r.Op) && s.isOutdated(r, n)
}

// findsNoTopic reports whether a reply may be that of the absent topic with which life n begins.
func (s *placement) findsNoTopic(r *request, n int) bool {
	switch w := &s.windows[n]; {
	case r.Call > min(w.absentUntil, s.opened[n]), n == 0 && (w.creation == nil || !s.Rules.ShortPolls):
		return false
	case !isEmptyPoll(r.Op) || !s.Lags:
		return r.Answer.Code == op.NotFound
	case r.Call > returnOf(w.creation) && askedOffset(r.Op) == 0: // the new topic has the same reply
		return false
	default:
		return s.Rules.ShortPolls || r.Call <= s.applied(w.epoch, s.slow) || r.Return > w.born && w.creation != nil
	}
}

// isOutdated reports whether a poll may ask for its consumer's position in a life before n. Every life has the offset 0.
func (s *placement) isOutdated(r *request, n int) bool {
	at := askedOffset(r.Op)
	switch {
	case !s.clientsLag() || !s.numbered || n == 0 || at <= 0:
		return false
	case r.origin != nil && !isEmptyPoll(r.origin.Op):
		return s.spans[r.origin.index].lo < n && (at == r.origin.next || at <= s.ends[n-1])
	case r.origin != nil && r.origin.Call > min(s.opened[n], s.windows[n-1].closed): // the client has moved since
		return false
	}
	return at <= s.ends[n-1]
}

// mayBePrefetched reports whether a poll may return records of life n that its consumer had asked for during the previous poll.
func (s *placement) mayBePrefetched(r *request, n int) bool {
	return r.continues && r.first != unknown && r.previous.Call <= s.opened[n+1] && s.isOutdated(r, n+1)
}

// resets reports whether the consumer may have left its position in a deleted topic during a poll, and read life n. A
// move forward looks like a skip, so its position must be from before that life's first append.
func (s *placement) resets(r *request, n int) bool {
	return r.misaligned && s.isOutdated(r, n) && (r.first < askedOffset(r.Op) || r.origin == nil || r.origin.Call <= s.opened[n])
}

// checkConsumer examines a reply that the search has put into life n, which is l.
func (s *placement) checkConsumer(r *request, n int, l *Life) {
	switch {
	case s.resets(r, n):
		l.Outdated++
		if !r.continues || r.first > askedOffset(r.Op) { // it looks like a skip
			l.report(&Problem{Kind: DoubtfulReset, Reply: r.Op, Deletion: l.Previous})
		}
	case isEmptyPoll(r.Op) && s.isOutdated(r, n) && !s.findsNoTopic(r, n) && !s.mayEndAt(r, n):
		l.Outdated++
		readsLater := func(o *operation.Op) bool { return o.Call > r.Return && len(o.Answer.Records) > 0 }
		// A recorder may give each poll a process of its own.
		if s.lastPolls[r.Process] == r && (r.previous != nil || first(s.ops, readsLater) == nil) {
			l.report(&Problem{Kind: StuckConsumer, Reply: r.Op, Deletion: l.Previous})
		}
	}
}

// mayEndAt reports whether the acknowledged appends let life n end at the offset of a poll.
func (s *placement) mayEndAt(r *request, n int) bool {
	at := askedOffset(r.Op)
	return s.hasPlaced(n, at-1, func(c *request) bool { return c.Call <= r.Return }) &&
		!s.hasPlaced(n, at, func(c *request) bool { return c.Return < r.Call })
}
