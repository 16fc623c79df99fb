package model

import (
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Deadline maps the return of a purge that was acknowledged before it was applied to the time by which it has taken effect, or to
// operation.Never. The contract has no such bound, but a user can state one.
type Deadline func(returned int64) int64

// addDeadlines adds to the required operations one instant for each purge that has a deadline. A new incarnation may lose a purge
// and execute it again, so a history with one has no deadlines.
func (h *searched) addDeadlines(deadline Deadline) {
	for _, x := range h.optional {
		if deadline == nil || x.Outcome != operation.Accepted || h.sem.Numbering != Restart || len(h.successors) > 0 {
			continue
		}
		if at := deadline(x.Return); at != operation.Never {
			instant := &operation.Op{F: operation.Purge, Call: at, Return: at}
			h.required = append(h.required, &execution{Op: instant, reply: &op.Reply{}, slot: -1, due: x})
			x.hasDeadline, h.hasDeadlines = true, true
		}
	}
}

// expire returns the point after the deadline of purge x, or nil if x cannot take effect by then. A conditional purge may never do so.
func (s *searcher) expire(p *point, x *execution) *point {
	next := *p
	if x.request.Expected == nil && !p.spent.has(x.slot) {
		if after := s.take(p, x, Placed{Index: x.index}); after != nil || x.reply != nil {
			return after
		}
	}
	next.spent = p.spent.with(x.slot)
	return &next
}
