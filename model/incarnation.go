package model

import (
	"slices"

	"purgelab/model/op"
)

// incarnationStart records how much of the previous incarnation's log an incarnation is known to
// have kept: the generation and end offset at the last op known to be committed in the previous one.
type incarnationStart struct {
	incarnation op.Incarnation
	generation  op.Generation
	end         op.Offset
}

// Begin returns the initial state of incarnation i, given the state s that survived from the
// previous incarnation. agreed is the position up to which their logs are known to match. If it is
// beyond the end of s, or in another incarnation, the end of s is used instead.
func (s *State) Begin(i op.Incarnation, agreed op.Position) *State {
	agreed = s.agreed(agreed)
	n := *s
	n.incarnation = max(i, s.incarnation+1)
	n.began = append(slices.Clip(s.began), incarnationStart{n.incarnation, agreed.Generation, agreed.Offset})
	return &n
}

func (s *State) agreed(p op.Position) op.Position {
	end := s.position(s.End())
	if p.Incarnation != end.Incarnation || p.Generation > end.Generation || p.Generation == end.Generation && p.Offset > end.Offset {
		return end
	}
	return p
}

// isValid reports whether p still refers to an offset of the current log. p's generation must be
// current, and every later incarnation must have begun in that generation and be known to have kept
// the log up to and including p's offset.
func (s *State) isValid(p op.Position) bool {
	if p.Generation != s.generation || p.Incarnation > s.incarnation || p.Incarnation < s.firstIncarnation {
		return false
	}
	for _, b := range s.began {
		if b.incarnation > p.Incarnation && (b.generation != p.Generation || b.end <= p.Offset) {
			return false
		}
	}
	return true
}

// newIncarnation starts the partition's next incarnation without losing any data of s.
func (s *State) newIncarnation(c Choice) (*State, op.Reply) {
	n := s.Begin(c.Incarnation, c.Agreed)
	reply := n.bounds(op.OK)
	reply.Agreed = s.agreed(c.Agreed)
	return n, reply
}

// wrongIncarnation reports whether r must be rejected because it targets another incarnation. A
// purge that restarts offsets is an exception, because it applies in any incarnation once the
// metadata plane has committed it. It is rejected only if c.Refused says that it was not committed.
func (sem Semantics) wrongIncarnation(s *State, r *op.Request, c Choice) bool {
	if r.Incarnation == 0 || r.Incarnation == s.incarnation {
		return false
	}
	return c.Refused || r.Kind != op.Purge || sem.Numbering == Continue
}

// mayLose reports whether an operation of kind k that took effect may be missing from the next
// incarnation. l lists the kinds of loss that this incarnation is allowed.
func mayLose(l op.Losses, k op.Kind) bool {
	if l&op.LosesSynced != 0 {
		return true
	}
	switch k {
	case op.Poll, op.StoreBookmark, op.DeleteBookmark:
		return l&op.LosesBookmarks != 0
	case op.Purge: // removes messages and bookmarks, so the stricter policy applies
		return l&op.LosesBookmarks != 0 && l&op.LosesMessages != 0
	}
	return l&op.LosesMessages != 0
}
