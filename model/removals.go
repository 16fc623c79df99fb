package model

import (
	"cmp"
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// notRemoved is the model's error message for a poll that says its records were removed (op.Gone),
// when no purge or deletion can have removed them.
const notRemoved = "the reply is gone, but no purge or delete-records can have removed the range"

// removals indexes a history's purges and deletions by time. The slice calls lists their start times in
// ascending order. until[i] is the latest time at which any of the operations 0 to i may take effect.
type removals struct{ calls, until []int64 }

func removalsOf(sem Semantics, ops []*operation.Op) removals {
	var r removals
	if !slices.ContainsFunc(ops, func(o *operation.Op) bool { return o.Answer.Code == op.Gone }) {
		return r // nobody asks
	}
	kinds := kindsThatRemove(sem, ops)
	removes := func(o *operation.Op) bool {
		return (o.Removes() || kinds[o.F] || o.F == operation.NewIncarnation) && (!answered(o) || o.Answer.Code == op.OK)
	}
	incarnations := byCall(ops, func(o *operation.Op) bool { return o.F == operation.NewIncarnation && answered(o) })
	// A purge that a new incarnation lost is executed again, possibly long after its reply.
	repeatable := func(o *operation.Op) bool {
		return slices.ContainsFunc(incarnations, func(i int32) bool {
			return o.Call < ops[i].Return && o.Ask.Intent > ops[i].Answer.Position.OfReplica().Generation
		})
	}
	for _, i := range byCall(ops, removes) {
		o := ops[i]
		until := o.Return
		if !answered(o) || repeatable(o) {
			until = operation.Never
		}
		if n := len(r.until); n > 0 {
			until = max(until, r.until[n-1])
		}
		r.calls, r.until = append(r.calls, o.Call), append(r.until, until)
	}
	return r
}

// kindsThatRemove returns the kinds of request that remove messages when the model executes the operations in the order of their
// calls. A new rule may let other requests than purges and deletions do so, such as an append to a log of bounded length.
func kindsThatRemove(sem Semantics, ops []*operation.Op) map[string]bool {
	kinds, s := map[string]bool{}, Init()
	s.inPlace = true
	for _, i := range byCall(ops, func(o *operation.Op) bool {
		return mutates(o) && o.F != operation.NewIncarnation && o.F != operation.Register
	}) {
		r, generation, start := ops[i].ReplicaRequest(), s.generation, s.start
		r.Session, r.Sequence, r.Incarnation, r.Bare = 0, 0, 0, true
		s, _ = sem.Step(s, &r, Choice{})
		if s.generation != generation || s.start != start {
			kinds[ops[i].F] = true
		}
	}
	return kinds
}

// within reports whether a purge or a deletion may have taken effect between the two given times.
func (r removals) within(call, ret int64) bool {
	n, _ := slices.BinarySearchFunc(r.calls, ret, cmp.Compare[int64])
	return n > 0 && r.until[n-1] > call
}
