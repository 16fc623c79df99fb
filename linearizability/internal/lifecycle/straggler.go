package lifecycle

import (
	"context"
	"slices"

	"purgelab/linearizability/verdict"
	"purgelab/model/operation"
)

// A write of unknown outcome can reach every later life of its topic. It is a member of the life in which it was sent, and
// a straggler in the later ones. Few lives need a straggler, and a copy of each in each life would make the
// check quadratic. A life therefore gets its stragglers only if it is not linearizable without them.

// stragglers holds the writes that are stragglers in some life.
type stragglers struct {
	writes []*request
	// count and records hold, by life, the number of its stragglers and of the records that they append.
	count, records []int
}

// straggles returns the lives in which a request is a straggler. The span may be empty.
func (x *assignment) straggles(r *request) span {
	if hi := x.reach[r.index].hi; r.HasAnswer() {
		return span{hi + 1, hi}
	}
	return span{x.lifeAt(r.Call) + 1, x.reach[r.index].hi}
}

// lastOwn returns the last life of which a request may be a member.
func (s *placement) lastOwn(r *request) int {
	return min(s.spans[r.index].hi, s.straggles(r).lo-1)
}

func (x *assignment) findStragglers() (all stragglers) {
	all.count, all.records = make([]int, len(x.windows)+1), make([]int, len(x.windows)+1)
	add := func(changes []int, lives span, amount int) {
		changes[lives.lo] += amount
		changes[lives.hi+1] -= amount
	}
	for _, r := range x.requests {
		lives := x.straggles(r)
		if lives.lo > lives.hi {
			continue
		}
		all.writes = append(all.writes, r)
		add(all.count, lives, 1)
		if r.F == operation.Append {
			add(all.records, lives, len(r.Ask.Payloads))
		}
	}
	for n := range x.windows {
		all.count[n+1] += all.count[n]
		all.records[n+1] += all.records[n]
	}
	return all
}

// withStragglers returns the operations of life n together with its stragglers. It does not change ops.
func (x *assignment) withStragglers(n int, ops []operation.Op) []operation.Op {
	if x.stragglers.count[n] == 0 {
		return ops
	}
	var found []operation.Op
	for _, r := range x.stragglers.writes {
		if x.straggles(r).has(n) && x.exists(r, n) {
			found = append(found, *r.Op)
		}
	}
	return slices.Concat(ops[:1], found, ops[1:]) // the life's deletion stays first
}

// withNeededStragglers is withStragglers, except that it returns ops if they are linearizable.
func (x *assignment) withNeededStragglers(ctx context.Context, n int, ops []operation.Op) []operation.Op {
	if x.stragglers.count[n] == 0 || x.check(ctx, ops, thoroughSteps) == verdict.Pass {
		return ops
	}
	return x.withStragglers(n, ops)
}

// refutes reports whether the checker finds the operations of life n not to be linearizable, even with its stragglers. One
// that gives up does not.
func (x *assignment) refutes(ctx context.Context, n int, ops []operation.Op, steps int) bool {
	if x.check(ctx, ops, steps) != verdict.Fail {
		return false
	}
	return x.stragglers.count[n] == 0 || x.check(ctx, x.withStragglers(n, ops), steps) == verdict.Fail
}
