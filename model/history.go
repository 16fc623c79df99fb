package model

import (
	"purgelab/model/op"
	"purgelab/model/operation"
)

// answered reports whether the client received the reply that o got when it took effect.
func answered(o *operation.Op) bool { return o.Outcome == operation.Answered }

// promised reports whether o is a purge that was acknowledged when its intent was committed, and
// that must therefore give o.Answer when it takes effect. A conditional purge may have no effect.
func promised(o *operation.Op) bool { return o.Outcome == operation.Accepted && o.Ask.Expected == nil }

// mutates reports whether o's request is written to the replicated log.
func mutates(o *operation.Op) bool {
	return (&op.Request{Kind: op.KindNamed(o.F), AutoCommit: o.Ask.AutoCommit}).Mutates()
}

// firstIncarnation returns the partition's incarnation at the start of a history, and whether the
// history has a request to start a new incarnation.
//
// If such a request was answered, its reply names the previous incarnation; see firstSource.
// Otherwise the result is the highest incarnation in any reply, or in any request not rejected as
// stale. If such a request went unanswered, purges that were acknowledged before being applied are
// ignored: they may name an incarnation that never began.
func firstIncarnation(ops []*operation.Op) (i op.Incarnation, reincarnated bool) {
	i = 1
	var ofPromises op.Incarnation
	for _, o := range ops {
		if o.F == operation.NewIncarnation {
			if reincarnated = true; answered(o) {
				return firstSource(o, ops), true
			}
		}
		shown := o.Answer.Position.OfReplica().Incarnation
		switch {
		case promised(o):
			ofPromises = max(ofPromises, shown)
		case !answered(o):
		case o.Answer.Code == op.StaleIncarnation:
			i = max(i, shown)
		default:
			i = max(i, shown, o.Ask.Incarnation)
		}
	}
	if !reincarnated {
		i = max(i, ofPromises)
	}
	return i, reincarnated
}

// firstSource returns the incarnation in which a history begins, given o, its first new-incarnation
// operation. That is the one that o continues, with one exception. An incarnation that was forced to
// begin without a log names its predecessor even if that one never began.
func firstSource(o *operation.Op, ops []*operation.Op) op.Incarnation {
	first := sourceOf(o)
	if a := o.Answer.Agreed.OfReplica(); !forced(o) || a.Generation != 0 || a.Offset != 0 {
		return first
	}
	for _, x := range ops {
		if shown := shownIncarnation(x); shown != 0 {
			first = min(first, shown)
		}
	}
	return first
}

// shownIncarnation returns the incarnation on whose log o took effect, or 0 if the history does not
// say.
func shownIncarnation(o *operation.Op) op.Incarnation {
	a := &o.Answer
	positioned := a.Code == op.OK && (a.Found == nil || *a.Found) &&
		o.F != operation.Register && o.F != operation.StoreBookmark && o.F != operation.DeleteBookmark
	switch at := a.Position.OfReplica(); {
	case !answered(o):
		return 0
	case o.F == operation.NewIncarnation:
		return sourceOf(o)
	case at.Incarnation != 0 && (positioned || a.Code.HasBounds()):
		return at.Incarnation
	case o.F == operation.Purge || a.Code == op.StaleIncarnation:
		return 0
	}
	return o.Ask.Incarnation
}
