package problem

import (
	"slices"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/request"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// Evidence shows how much a passing history tested: it counts the messages read, the purges whose
// effect a reply showed, and the replies that were valid only because a guarantee was waived.
type Evidence struct {
	// Messages counts the distinct messages that polls returned.
	Messages int
	// Purges counts the acknowledged purges and deletions.
	Purges int
	// Seen lists the acknowledged purges and deletions whose effect a later reply shows.
	Seen []int32
	// Expiries counts the steps at which the limits of the topic removed messages.
	Expiries int
	// Excused lists, for each allowance, the operations whose replies need it.
	Excused map[broker.Allowance][]int32
}

// Evidence collects coverage statistics for a history that passed the linearizability check. The
// order argument is the linearization that was found. If it is nil, only messages and purges are
// counted.
//
// Otherwise Evidence also finds the replies that depend on weakened guarantees: on one of the given
// allowances, such as stale reads, or on a purge that took effect after its acknowledgement.
func (p *Partition) Evidence(order *search.Order, allowances []broker.Allowance) Evidence {
	return p.EvidenceAndEntries(order, allowances, nil)
}

// EvidenceAndEntries does the work of Evidence and, if visit is not nil, of Entries. It executes the
// linearization only once.
func (p *Partition) EvidenceAndEntries(order *search.Order, allowances []broker.Allowance, visit func(broker.Entry)) Evidence {
	e := Evidence{Expiries: p.Cleanings}
	for _, m := range p.Messages {
		if len(m.Readers) > 0 {
			e.Messages++
		}
	}
	for i := range p.Ops {
		if request.AcknowledgedRemoval(&p.Ops[i]) && !p.Repeat[i] {
			e.Purges++
		}
	}
	if order == nil {
		return e
	}
	effects, excuses := effectWatch{Partition: p}, newExcuseWatch(p, order, allowances)
	list := func(int32, search.State) {}
	if visit != nil {
		list = p.log().EntryLister(visit)
	}
	p.Walk(order, func(step int32, before, after search.State) {
		list(step, after)
		if x := p.ExecutionOf(step); x.Phase != machine.Fence {
			before, after = machine.Unfenced(before), machine.Unfenced(after)
			effects.step(x, before, after)
			if p.Limits.IsSet() && !x.Removes() && p.Machine.Expired(before, after) {
				e.Expiries++
			}
			excuses.step(step, before, after)
		}
		excuses.next(step, machine.Unfenced(after))
	})
	slices.Sort(effects.seen)
	e.Seen, e.Excused = slices.Compact(effects.seen), excuses.finish()
	return e
}

// effectWatch finds the purges whose effect some later reply shows. For each purge in a
// linearization, it replays the following operations on a copy of the state from before the purge. If
// a reply is impossible on that copy, and no other purge has taken effect since, the reply shows the
// purge's effect.
type effectWatch struct {
	*Partition
	purge   int32
	without search.State // nil if no purge is being followed
	seen    []int32
	scratch []search.State
}

func (w *effectWatch) step(x machine.Execution, before, after search.State) {
	if w.without != nil && x.Index == w.purge {
		return // the purge's own reply is not evidence of its effect
	}
	// A stale read of a stream fits whatever has been removed.
	if w.without != nil && !(w.Kind == broker.Stream && w.Stale(x.Op)) {
		switch w.scratch = w.Machine.Apply(w.without, x, w.scratch[:0]); {
		case len(w.scratch) > 0:
			w.without = w.scratch[0]
		case request.Answered(x.Op):
			w.without, w.seen = nil, append(w.seen, w.purge)
		}
	}
	if !x.Removes() || x.F == operation.Append && x.Phase != machine.Rollup || before == after || before.Hash(search.All) == after.Hash(search.All) {
		return
	}
	if w.without = nil; request.AcknowledgedRemoval(x.Op) {
		w.purge, w.without = x.Index, before
	}
}

// LateErasures counts the acknowledged appends that a delayed purge erases in the given linearization. A
// delayed purge is one that the broker acknowledges first and applies later. If an append was sent before
// the acknowledgement of any purge that could have erased it, it is not counted.
func (p *Partition) LateErasures(order *search.Order) (count int) {
	// latest[n] is the latest time at which step n of the order can take effect.
	latest := make([]int64, len(order.Taken)+1)
	latest[len(order.Taken)] = search.Forever
	for n, t := range slices.Backward(order.Taken) {
		latest[n] = min(latest[n+1], p.Steps[t.Step].Return)
	}
	var purges, appends []*operation.Op
	for i := range p.Ops {
		if o := &p.Ops[i]; o.F == operation.Purge && o.Outcome != operation.NoEffect && !request.Refused(o) {
			purges = append(purges, o)
		}
	}
	for n, t := range order.Taken {
		o := &p.Ops[p.Steps[t.Step].Op]
		if o.F == operation.Append && request.Granted(o) {
			appends = append(appends, o)
		}
		if o.F != operation.Purge || request.Refused(o) || latest[n+1] == search.Forever {
			continue
		}
		var returned int64
		for _, purge := range purges {
			if purge.Call <= latest[n] {
				returned = max(returned, purge.Return)
			}
		}
		for _, a := range appends {
			if a.Call > returned {
				count++
			}
		}
		appends = nil
	}
	return count
}

// Counts returns how many operations take part in the search, how many of those may not have taken
// effect, and how many have a reply.
func (p *Partition) Counts() (checked, unknown, replies int) {
	for n := range p.Steps {
		i := p.Steps[n].Op
		if n > 0 && i == p.Steps[n-1].Op || p.Parts[n].IsInstant() || p.Ops[i].Ask.OfPoll {
			continue
		}
		checked++
		switch o := &p.Ops[i]; {
		case request.Answered(o) && !o.Unread():
			replies++
		case o.Outcome != operation.Accepted && p.Deadline(i) == search.Forever:
			unknown++
		}
	}
	return checked, unknown, replies
}
