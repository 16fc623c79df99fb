package lifecycle

import (
	"context"
	"slices"

	"purgelab/model/operation"
)

// report keeps the first problem of a life, unless a later one is its first violation.
func (l *Life) report(p *Problem) {
	if l.Problem == nil || p.Kind == ServedWhileAbsent && l.Problem.Kind != ServedWhileAbsent {
		l.Problem = p
	}
}

// lives returns the result of the search.
func (x *assignment) lives(ctx context.Context) []*Life {
	lives := make([]*Life, len(x.windows))
	for n, w := range x.windows {
		lives[n] = &Life{
			Partition: x.partition, Ops: x.operations(n, x.roles[n]), Previous: w.request, MayBeDeleted: never,
			Basis: x.basis, Problem: x.problems[n],
		}
		if n > 0 {
			lives[n-1].Next, lives[n].Exists = w.request, returnOf(w.creation)
		}
	}
	for v := 0; v < len(x.ambiguous) && x.complete; v++ {
		x.homes[x.ambiguous[v]] = x.guess[v]
	}
	for _, o := range x.parts[x.partition] {
		n := x.homes[o]
		l := lives[n]
		l.Requests = append(l.Requests, o)
		if n > 0 && needsTopic(o) && x.windows[n].creation == nil {
			l.Exists, l.AutoCreated = min(l.Exists, o.Return), true
		}
	}
	for n := 0; n+1 < len(lives) && x.complete && !x.longDelay; n++ {
		x.checkDelay(ctx, n, lives[n])
	}
	x.addAdminRequests(lives)
	return lives
}

// addAdminRequests adds the deletions and creations, and what they show of the topic's existence at the end.
func (x *assignment) addAdminRequests(lives []*Life) {
	last, began := lives[len(lives)-1], x.windows[len(lives)-1].to
	for _, o := range x.admin {
		switch {
		case o.DeletesTopic() && o.Outcome == operation.Unknown && !x.repeatsDeletion(o):
			last.MayBeDeleted = min(last.MayBeDeleted, o.Call)
		case succeeded(o):
			last.MayBeDeleted = never
		case x.ErrorReplies[o.Line].TopicExists() && o.Call > began && x.partition == x.lead: // an automatic creation may omit the others
			last.Exists, last.MayBeDeleted = min(last.Exists, x.end(o)), never
		}
		if o.Partition != x.partition {
			continue
		}
		last.Requests = append(last.Requests, o)
		if l := lives[x.lifeAt(o.Call)]; o.F == operation.CreateTopic || o.Outcome == operation.NoEffect {
			l.Ops = append(l.Ops, *o)
		}
	}
}

// checkDelay examines the replies that life n gave after the acknowledgement of its deletion. A delay could excuse a broker
// that never deletes the topic, or one that loses writes, so the history must rule those out.
func (x *assignment) checkDelay(ctx context.Context, n int, l *Life) {
	next := &x.windows[n+1]
	late := filter(l.Requests, func(o *operation.Op) bool { return o.HasAnswer() && o.Call > next.to })
	l.Late = len(filter(late, func(o *operation.Op) bool { return !o.Ask.OfPoll }))
	checked := map[string]bool{}
	for _, o := range slices.Backward(late) {
		continuesOld := o.Answer.Position != nil && o.Answer.Position.Offset > 0
		precedesCreation := next.creation != nil && o.Call <= next.creation.Return
		if o.F == operation.Append && !continuesOld && !precedesCreation {
			l.report(&Problem{DoubtfulLoss, o, next.request, next.creation})
		}
		restarted := next.restart != nil && next.restart.Return > o.Call
		if !restarted && !checked[server(o)] && !x.showsDeletionAfter(ctx, o, n, l) {
			l.report(&Problem{Kind: EndlessDelay, Reply: o, Deletion: next.request})
		}
		checked[server(o)] = true
	}
}

// showsDeletionAfter reports whether the server of a late reply of life n later gives one that this life cannot have given.
func (x *assignment) showsDeletionAfter(ctx context.Context, late *operation.Op, n int, l *Life) bool {
	ops := slices.Clone(l.Ops)
	for _, o := range x.parts[x.partition] {
		switch {
		case x.end(o) < late.Call || server(o) != server(late):
		case x.ErrorReplies[o.Line].TopicMissing():
			return true
		case o.HasAnswer() && x.homes[o] > n:
			ops = append(ops, *o)
		}
	}
	return x.refutes(ctx, ops, thoroughSteps)
}
