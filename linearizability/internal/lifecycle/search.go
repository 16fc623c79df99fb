package lifecycle

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sort"

	"purgelab/linearizability/internal/linearize"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
	"purgelab/model/broker/problem"
	"purgelab/model/operation"
)

// A check of a life may take stepsPerOp steps for each operation, and in addition thoroughSteps if its result decides the
// verdict, or else briefSteps.
const stepsPerOp, thoroughSteps, briefSteps = 20, 1_000_000, 2_000

// assignment is the search for the lives of one partition under one schedule.
type assignment struct {
	*topic
	*partition
	windows []window
	// slow is set if only a settled event or a promised deadline ends a delay, and exact if a slow broker has the same windows.
	slow, exact bool
	// reach holds, by request, the lives whose windows it overlaps.
	reach      []span
	stragglers stragglers
	// base is an offset from which the history has every append of the first life.
	base     int64
	checked  map[string]bool // whether the checker has refuted a life, by its members
	problems map[int]*Problem

	// result is what the search shows. It explains every reply if found is set. If no placement does, wrong is a reply
	// of the life blamed, and refutation may be the proof. Otherwise the search has given up.
	result     *placement
	found      bool
	refutation *proof
	wrong      *operation.Op
	blamed     int
}

// proof shows that no placement below some point explains the replies. It has a case for each life of a reply, or else
// none, because the point itself fails. failed holds the placements at its ends, the likeliest first.
type proof struct {
	reply  *request
	cases  map[int]*proof
	failed []*placement
}

// assign searches one partition. With always, it checks the lives even if there is no choice.
func (t *topic) assign(ctx context.Context, s schedule, p *partition, slow, always bool) *assignment {
	x := &assignment{
		topic: t, partition: p, windows: t.windows(s, slow), slow: slow, base: math.MaxInt64,
		checked: map[string]bool{}, problems: map[int]*Problem{}, blamed: -1,
	}
	x.exact = slices.Equal(x.windows, t.windows(s, true))
	x.result = x.begin()
	choice := slices.ContainsFunc(p.replies, func(r *request) bool { return x.reach[r.index].lo < x.reach[r.index].hi })
	switch {
	case x.wrong != nil:
	case !always && !choice && x.result.misfit == nil && x.exact:
		x.found = true
	default:
		x.refutation = x.search(ctx, x.result, thoroughSteps)
	}
	return x
}

// begin returns the placement that needs no choice. It reports the replies that no window admits.
func (x *assignment) begin() *placement {
	s := &placement{assignment: x, opened: slices.Repeat([]int64{never}, len(x.windows))}
	for _, r := range x.requests {
		home := x.lifeAt(r.Call)
		sp := span{sort.Search(len(x.windows), func(n int) bool { return r.Call <= x.windows[n].closed }), x.lifeAt(r.until)}
		for r.HasAnswer() && sp.lo <= sp.hi && !x.exists(r, sp.hi) && !s.findsNoTopic(r, sp.hi) {
			sp.hi--
		}
		if w := x.windows[home]; sp.lo > sp.hi && x.problems[home] == nil {
			x.problems[home] = &Problem{Kind: ServedWhileAbsent, Reply: r.Op, Deletion: w.request, Creation: w.creation}
			if r.Return < returnOf(x.wrong) {
				x.wrong, x.blamed = r.Op, home
			}
		}
		if sp.lo > sp.hi || r.Outcome == operation.NoEffect || !r.HasAnswer() && !r.Writes() || r.impossible != nil {
			sp = span{home, home}
		}
		if sp.hi == 0 && r.F == operation.Append && r.first != unknown {
			x.base = min(x.base, r.first)
		}
		x.reach = append(x.reach, sp)
	}
	used := func(r *request) bool { return x.reach[r.index].hi == 0 && r.next > 0 }
	if x.windows[0].creation != nil && x.Excerpt == broker.Whole && !slices.ContainsFunc(x.replies, used) {
		x.base = 0
	}
	x.stragglers, s.spans = x.findStragglers(), slices.Clone(x.reach)
	s.sweep()
	return s.with(nil, nil)
}

// lifeAt returns the last life that may have begun by a time.
func (x *assignment) lifeAt(time int64) int {
	return sort.Search(len(x.windows), func(n int) bool { return x.windows[n].from > time }) - 1
}

// exists reports whether life n may have been created in time to serve a request.
func (x *assignment) exists(r *request, n int) bool {
	return x.windows[n].born != never && x.windows[n].born <= r.until || findsNoBookmark(r.Op)
}

// search returns a proof that s cannot be completed. It returns nil if it has completed s, or has given up.
//
// It tries the likeliest life of every open reply at once. If that fails, it finds the first reply at which the guesses
// suffice to fail, and tries each of its lives. A proof for one that also holds without the choice spares it the others.
func (x *assignment) search(ctx context.Context, s *placement, steps int) *proof {
	if s.misfit != nil {
		return &proof{failed: []*placement{s}}
	}
	guess := s.guess()
	if !guess.fails(ctx, thoroughSteps) {
		x.result, x.found = guess, true
		return nil
	}
	open := slices.DeleteFunc(slices.Clone(x.replies), func(r *request) bool { return s.spans[r.index].lo == s.spans[r.index].hi })
	if len(open) == 0 || s.fails(ctx, steps) {
		return &proof{failed: []*placement{s}}
	}
	guessed := func(r *request) int { return guess.spans[r.index].lo }
	r := open[sort.Search(len(open)-1, func(n int) bool { return x.maySearch(ctx) && s.with(open[:n+1], guessed).fails(ctx, briefSteps) })]
	p := &proof{reply: r, cases: map[int]*proof{}}
	lives, sp := s.byLikelihood(r, s.spans[r.index]), s.spans[r.index]
	later := span{lives[0] + 1, sp.hi}.lives() // they come first, because they add no delay
	for _, n := range slices.Concat(later, lives[:1], lives[1+len(later):]) {
		if !x.maySearch(ctx) {
			x.result = guess
			x.giveUp(r)
			return nil
		}
		c := x.search(ctx, s.with([]*request{r}, func(*request) int { return n }), briefSteps)
		if c == nil || c.cases != nil && c.holds(ctx, s) {
			return c
		}
		p.cases[n] = c
	}
	for _, n := range lives {
		p.failed = append(p.failed, p.cases[n].failed...)
	}
	return p
}

// holds reports whether a proof also refutes s. A nil proof has no cases.
func (p *proof) holds(ctx context.Context, s *placement) bool {
	if p == nil || p.cases == nil || s.misfit != nil {
		return s.fails(ctx, briefSteps)
	}
	return s.maySearch(ctx) && !slices.ContainsFunc(s.byLikelihood(p.reply, s.spans[p.reply.index]), func(n int) bool {
		return !p.cases[n].holds(ctx, s.with([]*request{p.reply}, func(*request) int { return n }))
	})
}

// fails reports whether a placement is wrong, whatever becomes of its open replies.
func (s *placement) fails(ctx context.Context, steps int) bool {
	if s.misfit != nil {
		return true
	}
	for n, members := range s.members() {
		key := fmt.Sprint(n, steps, members)
		if _, ok := s.checked[key]; !ok {
			s.checked[key] = s.refutes(ctx, n, s.operations(n, members), steps)
		}
		s.work -= len(members)
		if s.checked[key] {
			return true
		}
	}
	return false
}

// check runs the checker on the operations of a life.
func (t *topic) check(ctx context.Context, ops []operation.Op, steps int) verdict.Verdict {
	const setupWork = 20
	found, taken := linearize.Within(ctx, t.problem(ops), int64(steps+stepsPerOp*len(ops)))
	t.work -= setupWork + len(ops) + int(taken)
	return found
}

func (t *topic) problem(ops []operation.Op) *problem.Partition {
	rules := t.Rules
	rules.Placed = true
	return problem.New(t.Excerpt.Weaken(rules, ops))
}

// present selects the likeliest end of the refutation in which one life fails by itself, so that the checker can explain it.
func (x *assignment) present(ctx context.Context) {
	for _, end := range x.refutation.failed {
		lives := span{0, len(x.windows) - 1}.lives()
		if end.misfit != nil {
			lives = end.byLikelihood(end.misfit, x.reach[end.misfit.index])
		}
		for _, n := range lives {
			s := *end
			if s.misfit != nil {
				s.spans = slices.Clone(s.spans)
				s.spans[s.misfit.index] = span{n, n}
			}
			ops := s.withStragglers(n, s.operations(n, s.members()[n]))
			if wrong := linearize.FirstWrong(ctx, x.problem(ops), int64(thoroughSteps+stepsPerOp*len(ops))); wrong != nil {
				x.result, x.wrong, x.blamed = &s, wrong, n
				return
			}
		}
	}
	x.giveUp(x.replies[len(x.replies)-1])
}

func (x *assignment) giveUp(r *request) {
	n := x.reach[r.index].hi
	x.problems[n] = &Problem{Kind: SearchLimit, Reply: r.Op, Deletion: x.windows[max(n, min(1, len(x.windows)-1))].request}
}

// orSlow returns what to show of a refuted search, and of the same search for a slow broker. If both are refuted, the
// first has the plainer explanation, unless the second has got past a real delay to an unrelated violation.
func (x *assignment) orSlow(ctx context.Context, slow *assignment) *assignment {
	isRelated := func(o *operation.Op) bool {
		reads := func(record operation.Record) bool { return slices.Contains(x.wrong.Ask.Payloads, record.Payload) }
		return len(x.problems) == 0 && (o.Call <= x.wrong.Return || slices.ContainsFunc(o.Answer.Records, reads))
	}
	if life := max(x.blamed, 1); slow.found {
		slow.problems[life] = &Problem{Kind: LongDelay, Reply: x.wrong, Deletion: x.windows[life].request}
	}
	if slow.refutation == nil {
		return slow
	}
	if r := slow.refutation.failed[0].misfit; r != nil && isRelated(r.Op) {
		return x
	}
	slow.present(ctx)
	if slow.wrong != nil && isRelated(slow.wrong) {
		return x
	}
	return slow
}
