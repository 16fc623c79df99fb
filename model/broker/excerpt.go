package broker

import (
	"cmp"
	"slices"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/history"
	"purgelab/model/op"
	"purgelab/model/search"
)

// Excerpt says which operations may have been left out of a history. Such a partial history may
// begin in whatever state its operations need.
type Excerpt string

const (
	// Whole is not an excerpt.
	Whole Excerpt = ""
	// Contiguous may omit operations, but none that moved the log's end between those it keeps.
	Contiguous Excerpt = "contiguous"
	// Sparse may omit any append. Replies are checked only for messages that the excerpt appends.
	Sparse Excerpt = "sparse"
)

// Weaken relaxes the rules and the recorded replies, so that a partial history of kind e is not
// rejected merely because operations were left out.
func (e Excerpt) Weaken(rules Rules, ops []foreign.Op) (Rules, []foreign.Op) {
	if e == Whole {
		return rules, ops
	}
	rules.BeginsEmpty, rules.Complete, rules.excerpt = false, false, e
	if e == Contiguous {
		rules.Backlog = rules.Kind == Queue
		return rules, ops
	}
	rules.Holes, rules.ReadsEverything = rules.Kind != Queue, false
	appended := map[op.Payload]bool{}
	for i := range ops {
		for _, payload := range ops[i].Ask.Payloads {
			appended[payload] = appended[payload] || ops[i].F == foreign.Append
		}
	}
	ops = slices.Clone(ops)
	for i := range ops {
		switch o := &ops[i]; o.F {
		case foreign.Purge:
			o.Answer.Count = nil
		case foreign.Poll:
			dropRecords(o, rules.Kind, appended)
		case foreign.Settle, foreign.Return:
			o.Ask.Payloads = slices.DeleteFunc(slices.Clone(o.Ask.Payloads), func(p op.Payload) bool { return !appended[p] })
		}
	}
	return rules, ops
}

// dropRecords removes from a poll's reply the messages whose appends were left out of the history.
func dropRecords(o *foreign.Op, kind Kind, appended map[op.Payload]bool) {
	a := &o.Answer
	if len(a.Records) == 0 {
		return
	}
	first, kept := cmp.Or(a.Records[0].At, a.Position), []foreign.Record{}
	for k, r := range a.Records {
		if r.At == nil && first != nil && (k == 0 || kind == Log) {
			r.At = new(*first)
			r.At.Offset += int64(k)
		}
		if appended[r.Payload] {
			kept = append(kept, r)
		}
	}
	switch dropped := len(a.Records) - len(kept); {
	case len(kept) == 0:
		a.Records, a.Position = nil, nil
	case o.Ask.Max != nil && dropped > 0:
		o.Ask.Max = new(*o.Ask.Max - uint32(min(dropped, limit(o))))
		fallthrough
	default:
		a.Records = kept
	}
}

// Support completes an excerpt of a history, so that the excerpt can be checked alone. It returns
// ops, sorted, with the operations that they depend on: the appends of the first and the last
// message of each poll, the deliveries that a queue's consumer acks or nacks, and any start of a new
// incarnation during ops.
func (p *Partition) Support(ops []int32, e Excerpt) []int32 {
	out := slices.Clone(ops)
	first, last := p.window(ops)
	for _, s := range p.successions {
		if s.Return > first && s.diverge.Call < last {
			out = append(out, s.index)
		}
	}
	for _, i := range ops {
		o, named := &p.Ops[i], p.of[i]
		if e != Sparse || len(named) == 0 || o.F == foreign.Append {
			continue
		}
		for _, m := range []*message{named[0], named[len(named)-1]} {
			out = append(out, m.append)
			if p.Kind == Queue && o.F != foreign.Poll {
				out = append(out, (&execution{Op: o, index: i}).delivery(p, m))
			}
		}
	}
	slices.Sort(out)
	return slices.DeleteFunc(slices.Compact(out), func(i int32) bool { return i == noOp })
}

// window returns the time that ops cover, from the first call to the last call or return.
func (p *Partition) window(ops []int32) (first, last int64) {
	first = search.Forever
	for _, i := range ops {
		o := &p.Ops[i]
		if first, last = min(first, o.Call), max(last, o.Call); o.Return != history.Never {
			last = max(last, o.Return)
		}
	}
	return first, last
}

// concerns returns a filter for the operations that can affect the given ones. It excludes those
// of other consumers and those that had no effect.
func (p *Partition) concerns(ops []int32) func(i int32) bool {
	keys := map[string]bool{"": true}
	for _, i := range ops {
		keys[p.Ops[i].Ask.Key] = true
	}
	return func(i int32) bool {
		o := &p.Ops[i]
		return o.Outcome != history.NoEffect && (keys[o.Ask.Key] || p.Kind == Queue || o.F == foreign.Poll && !consumes(o))
	}
}

// Between lists the operations outside ops, such as purges, that may have changed the state while
// ops ran. If e is Sparse, the kind of excerpt that may omit any append, it lists appends only if
// they can trigger a retention limit on size.
func (p *Partition) Between(ops []int32, e Excerpt) (out []int32) {
	first, last := p.window(ops)
	concerns := p.concerns(ops)
	for i := range int32(len(p.Ops)) {
		o := &p.Ops[i]
		if o.Call > last || p.latest(i) < first && !p.late(o) || !concerns(i) || refused(o) || slices.Contains(ops, i) {
			continue
		}
		changes := !isRead(o) || p.Kind != Log && consumes(o)
		if changes && o.F != foreign.Register && (o.F != foreign.Append || e != Sparse || p.Limits.bySize()) && o.Under().NextSettled >= first {
			out = append(out, i)
		}
	}
	return out
}

// MayOverlap reports whether a purge or a deletion may take effect during an operation.
func (p *Partition) MayOverlap(removal, i int32) bool {
	r, o := &p.Ops[removal], &p.Ops[i]
	effective := r.Removes() && !refused(r) && r.Outcome != history.NoEffect
	return effective && removal != i && r.Call < o.Return && (p.latest(removal) > o.Call || p.late(r))
}
