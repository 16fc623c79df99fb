// Package sessions finds the client sessions that a new incarnation of a partition may have lost.
package sessions

import (
	"iter"
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// AcrossIncarnations returns the sessions that a client may have used in a later incarnation than the
// one in which it registered them. A model must track those, because a lost session has expired.
//
// The result omits a session if a register request may have taken effect in the same incarnation
// without a reply. The surviving log may hold that request, and give it the same session number.
func AcrossIncarnations(ops iter.Seq[*operation.Op]) map[op.Session]bool {
	var starts []*operation.Op
	registered := map[op.Session]*operation.Op{}
	unseen := map[op.Incarnation]bool{} // 0 stands for any incarnation
	for o := range ops {
		switch granted := o.Outcome == operation.Answered && o.Answer.Code == op.OK; {
		case o.F == operation.NewIncarnation && granted:
			starts = append(starts, o)
		case o.F == operation.Register && (o.Outcome == operation.Unknown || o.Again):
			unseen[o.Ask.Incarnation] = true
		case o.F == operation.Register && granted && o.Answer.Session != 0:
			registered[o.Answer.Session] = o
		}
	}
	found := map[op.Session]bool{}
	if len(starts) == 0 {
		return found
	}
	for o := range ops {
		register := registered[o.Ask.Session]
		if register == nil || unseen[0] || unseen[register.Ask.Incarnation] || register.Ask.Incarnation == 0 && len(unseen) > 0 {
			continue
		}
		if slices.ContainsFunc(starts, func(s *operation.Op) bool { return maySeparate(s, register, o) }) {
			found[o.Ask.Session] = true
		}
	}
	return found
}

// maySeparate reports whether the incarnation that start begins may have begun after register and
// before request.
func maySeparate(start, register, request *operation.Op) bool {
	begun := start.Answer.Position.OfReplica().Incarnation
	return register.Call <= start.Return && register.Ask.Incarnation < begun &&
		start.Call <= request.Return && (request.Ask.Incarnation == 0 || request.Ask.Incarnation >= begun)
}
