package traces

import "fmt"

// holds reads the set of numbers in one field of a state that TLC printed, and reports whether it
// contains n. The first parameter is the field's name, such as "leaders".
func (f specState) holds(set string, n int64) bool {
	v, _ := f.state.Field(set)
	for _, x := range v.Items {
		if x.Text == fmt.Sprint(n) {
			return true
		}
	}
	return false
}

// leaderReason explains why TLC rejected trace step s, if s breaks a leadership rule of
// TraceGroupRules.tla, and otherwise returns "". The rules say which replica applies an op first,
// which term the op has, and which replica may answer a read.
func leaderReason(s step, f specState) string {
	comes, commit := f.number("comes"), f.number("commit")
	switch {
	case s.ended:
	case s.Action == Commit && s.moved: // its reported state is from another point; see step.moved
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
