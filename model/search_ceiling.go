package model

import (
	"math"
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// ceiling has the highest counters from which the replies that an order still lacks can be reached, if no counter ever falls.
// A new rule may let one fall, so only the first guided passes drop a state above the ceiling.
type ceiling struct {
	end, start  uint64 // see packed
	lastSession op.Session
}

var noCeiling = ceiling{math.MaxUint64, math.MaxUint64, math.MaxUint64}

// packed returns a number that orders the offsets of all incarnations and generations.
func packed(at op.Position, offset op.Offset) uint64 {
	return uint64(at.Incarnation)<<48 | uint64(at.Generation)<<32 | uint64(min(max(offset, 0), math.MaxUint32))
}

func (c ceiling) and(other ceiling) ceiling {
	return ceiling{min(c.end, other.end), min(c.start, other.start), min(c.lastSession, other.lastSession)}
}

func (c ceiling) admits(s *State) bool {
	at := s.position(0)
	return packed(at, s.End()) <= c.end && packed(at, s.start) <= c.start && s.lastSession <= c.lastSession
}

// ceilingOf returns the ceiling of the states in which x can take effect.
func ceilingOf(x *execution) ceiling {
	c, r, at := noCeiling, x.reply, x.reply.Position
	if x.F == operation.Register && r.Code == op.OK {
		c.lastSession = r.Session - 1
	}
	if at.Incarnation == 0 || x.F == operation.Purge || x.F == operation.NewIncarnation {
		return c
	}
	start, end := op.Offset(math.MaxUint32), op.Offset(math.MaxUint32)
	switch {
	case r.Code.HasBounds():
		start, end = r.Start, r.End
	case r.Code != op.OK:
	case x.F == operation.Append, x.F == operation.ListOffsets && x.request.Which == op.LatestOffset:
		end = at.Offset
	case x.F == operation.Poll && r.Count < x.request.Max:
		start, end = at.Offset, at.Offset+op.Offset(r.Count)
	case x.F != operation.GetBookmark:
		start = at.Offset
	}
	c.start, c.end = packed(at, start), packed(at, end)
	return c
}

// findCeilings sets the ceiling of each required operation, and the lowest one from that operation on.
func (h *searched) findCeilings() {
	type number struct {
		op.Session
		op.Sequence
	}
	sent := map[number]int{}
	for _, o := range h.ops {
		if o.Ask.Sequence != nil && h.usage.sequenced[o.Ask.Session] {
			sent[number{o.Ask.Session, *o.Ask.Sequence}]++
		}
	}
	h.lowestFrom = make([]ceiling, len(h.required)+1)
	h.lowestFrom[len(h.required)] = noCeiling
	for i, x := range slices.Backward(h.required) {
		x.ceiling = noCeiling
		if sent[number{x.request.Session, x.request.Sequence}] <= 1 { // the reply to a retry may show an earlier state
			x.ceiling = ceilingOf(x)
		}
		h.lowestFrom[i] = h.lowestFrom[i+1].and(x.ceiling)
	}
}

// ceilingAt returns the ceiling for the states of f.
func (h *searched) ceilingAt(f *frontier) ceiling {
	if len(f.ahead) == 0 {
		return h.lowestFrom[f.first]
	}
	last := slices.Max(f.ahead)
	c := h.lowestFrom[last+1]
	for i := f.first; i < last; i++ {
		if !slices.Contains(f.ahead, i) {
			c = c.and(h.required[i].ceiling)
		}
	}
	return c
}
