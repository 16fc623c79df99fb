package model

import (
	"cmp"
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// FindOrder looks for an order that Verify accepts, with the reference model alone and at most the given number of its
// steps. It serves to tell whether this model shares the checkers' rejection of a history.
//
// A result of nil proves nothing: the search is plain backtracking, executes no request twice, and does not
// follow a new incarnation.
func FindOrder(sem Semantics, ops []operation.Op, steps int) []Placed {
	f := orderFinder{Proof: newProof(sem, operation.Effective(ops)), steps: steps, dead: map[[2]uint64]bool{}, stamps: map[op.Payload]op.Timestamp{}}
	if f.reincarnated {
		return nil
	}
	f.state.inPlace = false
	var left []int32
	for i, o := range f.ops {
		left = append(left, int32(i))
		if answered(o) {
			for _, r := range o.ReplicaReply(nil).Records {
				f.stamps[r.Payload] = r.Timestamp
			}
		}
	}
	slices.SortStableFunc(left, func(a, b int32) int { return cmp.Compare(f.ops[a].Call, f.ops[b].Call) })
	if !f.extend(left, 0) || Verify(sem, ops, f.order) != nil {
		return nil
	}
	return f.order
}

// orderFinder is the state of FindOrder.
type orderFinder struct {
	*Proof
	order []Placed
	steps int
	// dead holds the hashes of the placed operations and of the state from which no order continues.
	dead map[[2]uint64]bool
	// stamps holds the timestamps that polls have shown, for appends without a reply.
	stamps map[op.Payload]op.Timestamp
}

// extend completes the order with the operations that are left, which are sorted by their calls. placed is a hash of the
// others. If it fails, the order and left are as before.
func (f *orderFinder) extend(left []int32, placed uint64) bool {
	if !slices.ContainsFunc(left, func(i int32) bool { return f.needsReply(f.ops[i]) }) {
		return true
	}
	state := f.state
	key := [2]uint64{placed, state.Hash()}
	if f.dead[key] {
		return false
	}
	for _, k := range f.candidates(left) {
		f.steps--
		if f.steps < 0 {
			return false
		}
		i := left[k]
		x := Placed{Index: i}
		o := f.ops[i]
		if r := o.ReplicaRequest(); len(r.Payloads) > 0 {
			x.Open = int64(f.stamps[r.Payloads[0]])
		}
		if f.state = state; f.step(o, x) != "" || !f.needsReply(o) && f.state.Equal(state) {
			continue
		}
		f.order = append(f.order, x)
		copy(left[1:k+1], left[:k])
		if f.extend(left[1:], placed^scatter(i)) {
			return true
		}
		copy(left[:k], left[1:k+1])
		left[k], f.order = i, f.order[:len(f.order)-1]
		if answered(o) && !mutates(o) { // a read that fits here gains nothing from a later place
			break
		}
	}
	f.dead[key] = true
	return false
}

// candidates returns the places in left of the operations that real time allows next: reads, then other answered
// operations, then those without a reply, the latest first.
func (f *orderFinder) candidates(left []int32) []int {
	var reads, writes, unanswered []int
	firstReturn := int64(operation.Never)
	for k, i := range left {
		o := f.ops[i]
		if o.Call > firstReturn {
			break
		}
		switch {
		case answered(o) && !mutates(o):
			reads = append(reads, k)
		case answered(o):
			writes = append(writes, k)
		case mutates(o):
			unanswered = append(unanswered, k)
		}
		if answered(o) {
			firstReturn = min(firstReturn, o.Return)
		}
	}
	slices.Reverse(unanswered)
	return slices.Concat(reads, writes, unanswered)
}

// scatter hashes the index of an operation.
func scatter(i int32) uint64 {
	x := uint64(i+1) * 0x9e3779b97f4a7c15
	x = (x ^ x>>31) * 0xbf58476d1ce4e5b9
	return x ^ x>>29
}
