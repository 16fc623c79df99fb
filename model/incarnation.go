package model

import (
	"slices"

	"purgelab/model/op"
)

// incarnationStart records the log prefix that an incarnation is sure to share with its predecessor. The
// prefix ends at the predecessor's last known commit point, given as a generation and an end offset.
type incarnationStart struct {
	incarnation op.Incarnation
	predecessor op.Incarnation // any incarnation between the two was skipped, and none of its log survives
	generation  op.Generation
	end         op.Offset
}

// Begin returns the initial state of incarnation i. The receiver s is the state that survived from the
// previous incarnation. The position argument marks the end of the log prefix that both incarnations
// share. It defaults to the end of s if it lies beyond that end or in another incarnation.
func (s *State) Begin(i op.Incarnation, agreed op.Position) *State {
	agreed = s.agreed(agreed)
	n := *s
	n.incarnation = max(i, s.incarnation+1)
	n.began = append(slices.Clip(s.began), incarnationStart{n.incarnation, s.incarnation, agreed.Generation, agreed.Offset})
	return &n
}

func (s *State) agreed(p op.Position) op.Position {
	end := s.position(s.End())
	if p.Incarnation != end.Incarnation || p.Generation > end.Generation || p.Generation == end.Generation && p.Offset > end.Offset {
		return end
	}
	return p
}

// isValid reports whether a client's position p still refers to the same place in the log. A purge
// invalidates p. So does a new incarnation, unless it is known to have kept the log up to and
// including p.
func (s *State) isValid(p op.Position) bool {
	if p.Generation != s.generation || p.Incarnation > s.incarnation || p.Incarnation < s.firstIncarnation {
		return false
	}
	for _, b := range s.began {
		if b.incarnation > p.Incarnation && (b.predecessor < p.Incarnation || b.generation != p.Generation || b.end <= p.Offset) {
			return false
		}
	}
	return true
}

// newIncarnation returns the state and the reply after the partition restarts as a new incarnation,
// with all its data intact. c supplies the incarnation's number and the last known commit point.
func (s *State) newIncarnation(c Choice) (*State, op.Reply) {
	n := s.Begin(c.Incarnation, c.Agreed)
	reply := n.bounds(op.OK)
	reply.Agreed = s.agreed(c.Agreed)
	return n, reply
}

// wrongIncarnation reports whether request r must be rejected because it targets another incarnation
// of the partition.
//
// A purge that restarts offsets is valid in any incarnation once the metadata plane has committed
// it. The model cannot see that commit, so the caller sets c.Refused if the purge was not committed.
func (sem Semantics) wrongIncarnation(s *State, r *op.Request, c Choice) bool {
	if r.Incarnation == 0 || r.Incarnation == s.incarnation {
		return false
	}
	return c.Refused || r.Kind != op.Purge || sem.Numbering == Continue
}

// mayLose reports whether an applied operation of kind k may be lost when the partition restarts as a new
// incarnation. l lists the data that the restart may lose: messages, bookmarks, or even fsynced writes.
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
