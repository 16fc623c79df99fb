package traces

import "fmt"

// holds reports whether n is in the set that the named field of the specification's state holds.
func (f specState) holds(set string, n int64) bool {
	v, _ := f.state.Field(set)
	for _, x := range v.Items {
		if x.Text == fmt.Sprint(n) {
			return true
		}
	}
	return false
}

// leaderReason describes a violation of the rules in TraceGroupRules.tla: which replica applies
// an op first, the op's term, and which replica may answer.
func leaderReason(s step, f specState) string {
	comes, commit := f.number("comes"), f.number("commit")
	switch {
	case s.ended:
	case s.Action == Commit && s.moved: // its state belongs to another point of the piece
	case comes > 0 && comes != int64(s.Replica):
		return fmt.Sprintf("replica %d reported the Commit of op %d and must apply it next, but this event is from replica %d", comes, commit, s.Replica)
	case s.Action == Commit && !s.moved && int64(s.Op) == commit+1:
		return termReason(s, f)
	case s.Action == MaterializeFails && (s.Op != s.Applied+1 || int64(s.Op) > commit):
		return fmt.Sprintf("only the next committed op can fail, but this is op %d: the replica has applied op %d, and ops up to %d are committed", s.Op, s.Applied, commit)
	case s.Action == Answer && s.elects && f.text("up") == "TRUE" && !f.holds("leaders", int64(s.Replica)):
		return fmt.Sprintf("replica %d answers a read without having become leader since its last boot", s.Replica)
	}
	return ""
}

func termReason(s step, f specState) string {
	term := f.number("term")
	switch {
	case int64(s.Term) < term:
		return fmt.Sprintf("term %d is lower than term %d of the previous op", s.Term, term)
	case !s.elects:
	case !f.holds("led", int64(s.Term)):
		return fmt.Sprintf("term %d has no BecomeLeader event", s.Term)
	case int64(s.Term) > term && s.Kind != "other":
		return fmt.Sprintf("op %d is the first of term %d, so it must be the new leader's empty op (kind other)", s.Op, s.Term)
	}
	return ""
}
