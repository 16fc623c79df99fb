package problem

import (
	"slices"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/request"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// Support extends an excerpt of a history, so that the excerpt can be checked alone. It takes the
// indexes of the excerpt's operations, adds those that they depend on, and sorts the result. It adds:
//
//   - any start of a new incarnation during the excerpt
//   - if e is Sparse, the appends of the first and the last message of each poll
//   - if e is Sparse, the deliveries that a queue's consumer acks or nacks
func (p *Partition) Support(ops []int32, e broker.Excerpt) []int32 {
	out := slices.Clone(ops)
	first, last := p.window(ops)
	for n, s := range p.Steps {
		if p.Parts[n].Phase == machine.Diverge && s.Return > first && s.Call < last {
			out = append(out, s.Op)
		}
	}
	for _, i := range ops {
		o, named := &p.Ops[i], p.MessagesOf[i]
		if e != broker.Sparse || len(named) == 0 || o.F == operation.Append {
			continue
		}
		for _, m := range []*machine.Message{named[0], named[len(named)-1]} {
			out = append(out, m.AppendedBy)
			if p.Kind == broker.Queue && o.F != operation.Poll {
				out = append(out, (&machine.Execution{Op: o, Index: i}).Delivery(p.History, m))
			}
		}
	}
	slices.Sort(out)
	return slices.DeleteFunc(slices.Compact(out), func(i int32) bool { return i == machine.NoOp })
}

// window returns the time that ops cover, from the first call to the last call or return.
func (p *Partition) window(ops []int32) (first, last int64) {
	first = search.Forever
	for _, i := range ops {
		o := &p.Ops[i]
		if first, last = min(first, o.Call), max(last, o.Call); o.Return != operation.Never {
			last = max(last, o.Return)
		}
	}
	return first, last
}

// concerns returns a predicate that reports whether operation i of the history could affect any of
// the given operations. It is false if i had no effect, or only involves a consumer that none of the
// given operations uses.
func (p *Partition) concerns(ops []int32) func(i int32) bool {
	keys := map[string]bool{"": true}
	for _, i := range ops {
		keys[p.Ops[i].Ask.Key] = true
	}
	return func(i int32) bool {
		o := &p.Ops[i]
		return o.Outcome != operation.NoEffect && (keys[o.Ask.Key] || p.Kind == broker.Queue || o.F == operation.Poll && !request.Consumes(o))
	}
}

// Between takes the indexes of an excerpt's operations. It returns the history's other operations,
// such as purges, that may have changed the state during the excerpt's time span. If e is Sparse, the
// excerpt tolerates missing appends, so appends are returned only if they decide what size-based
// retention or a purge with keep removes.
func (p *Partition) Between(ops []int32, e broker.Excerpt) (out []int32) {
	first, last := p.window(ops)
	concerns := p.concerns(ops)
	appendsMatter := e != broker.Sparse || p.Limits.BySize() || slices.ContainsFunc(ops, func(i int32) bool { return request.Keep(&p.Ops[i]) > 0 })
	for i := range int32(len(p.Ops)) {
		o := &p.Ops[i]
		if o.Call > last || p.Latest(i) < first && !p.Late(o) || !concerns(i) || request.Refused(o) || slices.Contains(ops, i) {
			continue
		}
		changes := !request.IsRead(o) || p.Kind != broker.Log && request.Consumes(o)
		if changes && o.F != operation.Register && (o.F != operation.Append || appendsMatter || o.Removes()) && o.Under().NextSettled >= first {
			out = append(out, i)
		}
	}
	return out
}

// MayOverlap reports whether p.Ops[removal], a purge or a deletion of records, may take effect
// between the call and the return of p.Ops[i], and so may influence its reply.
func (p *Partition) MayOverlap(removal, i int32) bool {
	r, o := &p.Ops[removal], &p.Ops[i]
	effective := r.Removes() && !request.Refused(r) && r.Outcome != operation.NoEffect
	return effective && removal != i && r.Call < o.Return && (p.Latest(removal) > o.Call || p.Late(r))
}

// LatestOverlap returns the last removal for which MayOverlap holds with operation i, or -1.
func (p *Partition) LatestOverlap(i int32) int32 {
	removal := int32(len(p.Ops)) - 1
	for removal >= 0 && !p.MayOverlap(removal, i) {
		removal--
	}
	return removal
}
