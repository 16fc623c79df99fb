package lifecycle

import (
	"context"
	"slices"

	"purgelab/linearizability/foreign"
	"purgelab/model/operation"
)

// member is a request in a life. The checker does not get the reply of an open one.
type member struct {
	index       int
	open, reset bool
}

// members returns the requests that may have reached each life, by call, except its stragglers.
func (s *placement) members() [][]member {
	lives := make([][]member, len(s.windows))
	for i, r := range s.requests {
		sp := s.spans[i]
		for n := s.lastOwn(r); sp.has(n) || s.mayRepeat(r, n); n-- {
			switch {
			case !r.HasAnswer() && (!r.Writes() || r.Outcome == operation.NoEffect):
				lives[n] = append(lives[n], member{index: i})
			case r.HasAnswer() && sp.is(n) && (r.impossible != nil || s.saysNothing(r, n)):
				lives[n] = append(lives[n], member{index: i, open: true})
			case !s.exists(r, n):
			case !r.HasAnswer() || sp.is(n):
				lives[n] = append(lives[n], member{index: i, reset: s.resets(r, n)})
			case r.Writes():
				lives[n] = append(lives[n], member{index: i, open: true})
			}
		}
	}
	return lives
}

// operations returns the input of the checker for life n.
func (x *assignment) operations(n int, members []member) []operation.Op {
	ops := make([]operation.Op, 0, len(members)+1)
	if n > 0 {
		ops = append(ops, *x.windows[n].request)
	}
	for _, m := range members {
		o := *x.ops[m.index]
		if m.open {
			o = unanswered(o)
		} else if m.reset {
			o.Ask.At = o.Answer.Records[0].At
		}
		ops = append(ops, o)
	}
	return ops
}

// unanswered returns a request that takes effect before the reply to o, or never.
func unanswered(o operation.Op) operation.Op {
	conditions := o.Under()
	conditions.Settled = never
	if o.Outcome == operation.Answered {
		conditions.Fence = o.Return
	}
	o.Outcome, o.Answer, o.Return, o.Conditions = operation.Unknown, operation.Answer{}, never, &conditions
	return o
}

// report keeps the first problem of a life, unless a later one is more surely a violation.
func (l *Life) report(p *Problem) {
	if l.Problem == nil || p.Kind <= ServedWhileAbsent && p.Kind < l.Problem.Kind {
		l.Problem = p
	}
}

// lives returns the result of the search.
func (x *assignment) lives(ctx context.Context) ([]*Life, error) {
	s, lives, copies := x.result, make([]*Life, len(x.windows)), -len(x.requests)
	members, chosen := s.members(), x.livesWithChoice()
	for n := range lives {
		ops := x.withNeededStragglers(ctx, n, x.operations(n, members[n]))
		copies += len(ops) - min(n, 1)
		if copies > maxCopies {
			return nil, ErrTooManyCopies
		}
		w := x.windows[n]
		lives[n] = &Life{Partition: x.number, Ops: ops, Previous: w.request, MayBeDeleted: never, Basis: x.basis(n, chosen[n]), Problem: x.problems[n]}
		if n > 0 {
			lives[n-1].Next, lives[n].Exists = w.request, returnOf(w.creation)
		}
	}
	for _, r := range x.requests {
		n := s.home(r)
		l := lives[n]
		l.Requests = append(l.Requests, r.Op)
		if n > 0 && needsTopic(r.Op) && x.windows[n].creation == nil {
			l.Exists, l.AutoCreated = min(l.Exists, r.Return), true
		}
		if r.impossible != nil {
			l.report(&Problem{Kind: Impossible, Reply: r.Op, Break: r.impossible})
		} else if x.found && r.HasAnswer() {
			s.checkConsumer(r, n, l)
		}
	}
	for n := 0; n+1 < len(lives) && x.found && !x.slow; n++ {
		x.checkDelay(ctx, n, lives[n], members[n])
	}
	x.addAdminRequests(lives)
	return lives, nil
}

// home returns the life under which a request is listed.
func (s *placement) home(r *request) int {
	if !r.HasAnswer() {
		return s.lifeAt(r.Call)
	}
	return s.byLikelihood(r, s.spans[r.index])[0]
}

// livesWithChoice reports, by life, whether its window has a reply that overlaps another one too.
func (x *assignment) livesWithChoice() []bool {
	lowest := slices.Repeat([]int{len(x.windows)}, len(x.windows)+1) // of such replies, by their highest life
	for _, r := range x.replies {
		if sp := x.reach[r.index]; sp.lo < sp.hi {
			lowest[sp.hi] = min(lowest[sp.hi], sp.lo)
		}
	}
	choice := make([]bool, len(x.windows))
	for n := range slices.Backward(choice) {
		lowest[n] = min(lowest[n], lowest[n+1])
		choice[n] = lowest[n] <= n
	}
	return choice
}

// basis says what it means if life n of the result fails.
func (x *assignment) basis(n int, choice bool) Basis {
	switch {
	case !choice && (n == x.blamed || x.exact):
		return Certain
	case n == x.blamed && x.problems[n] == nil:
		return Exhausted
	}
	return Tentative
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
		case x.ErrorReplies[o.Line].TopicExists() && o.Call > began && x.number == x.lead: // an automatic creation may omit the others
			last.Exists, last.MayBeDeleted = min(last.Exists, x.end(o)), never
		}
		if o.Partition != x.number {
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
func (x *assignment) checkDelay(ctx context.Context, n int, l *Life, members []member) {
	next := &x.windows[n+1]
	late := filter(l.Requests, func(o *operation.Op) bool { return o.HasAnswer() && o.Call > next.to })
	l.Late = len(filter(late, func(o *operation.Op) bool { return !o.Ask.OfPoll }))
	l.Delay = &foreign.Period{From: next.to, To: next.to}
	isRetriedFirst := func(r operation.Record) bool {
		return r.At != nil && r.At.Offset == 0 && slices.ContainsFunc(x.appends[r.Payload], func(a *request) bool { return x.result.spans[a.index].lo > n })
	}
	checked := map[string]bool{}
	for _, o := range slices.Backward(late) {
		l.Delay.To = max(l.Delay.To, o.Call)
		continuesOld := o.Answer.Position != nil && o.Answer.Position.Offset > 0
		precedesCreation := next.creation != nil && o.Call <= next.creation.Return
		if o.F == operation.Append && !continuesOld && !precedesCreation {
			l.report(&Problem{Kind: DoubtfulLoss, Reply: o, Deletion: next.request, Creation: next.creation})
		}
		if slices.ContainsFunc(o.Answer.Records, isRetriedFirst) { // nothing ties the poll to the old topic
			l.report(&Problem{Kind: LongDelay, Reply: o, Deletion: next.request})
		}
		restarted := x.result.opened[n+1] != never && x.result.opened[n+1] > o.Call
		if !restarted && !checked[server(o)] && !x.showsDeletionAfter(ctx, o, n, x.operations(n, members)) {
			l.report(&Problem{Kind: EndlessDelay, Reply: o, Deletion: next.request})
		}
		checked[server(o)] = true
	}
}

// showsDeletionAfter reports whether the server of a late reply of life n later gives one that this life cannot have given.
func (x *assignment) showsDeletionAfter(ctx context.Context, late *operation.Op, n int, own []operation.Op) bool {
	ops := slices.Clone(own)
	for _, r := range x.requests {
		switch home := x.result.home(r); {
		case r.until < late.Call || server(r.Op) != server(late):
		case x.ErrorReplies[r.Line].TopicMissing():
			return true
		case r.HasAnswer() && home > n && !x.result.isOutdated(r, home):
			ops = append(ops, *r.Op)
		}
	}
	return x.refutes(ctx, n, ops, thoroughSteps)
}
