package broker

import (
	"slices"

	"purgelab/linearizability/foreign"
	"purgelab/model/op"
	"purgelab/model/search"
)

// excuseWatch walks a linearization and finds the replies that are valid only because of an
// allowance (a waived guarantee).
//
// A read may need an allowance at the instant at which the search placed it, and need none a little
// later. A read therefore counts only if the strict contract rejects it in every state between its
// call and its return.
type excuseWatch struct {
	*Partition
	order      *search.Order
	allowances []Allowance
	strict     Rules
	excused    map[Allowance][]int32

	taken  int     // steps of the order so far
	now    int64   // the earliest instant of the current state
	latest []int64 // latest[n] is the latest instant of step n of the order
	// reads holds the floating reads that have not been called yet, sorted by call time. open holds
	// those that were called and that the strict contract has rejected in every state so far.
	reads, open []floatingRead
	// unapplied holds the purges that may apply after their acknowledgement and have not taken effect
	// yet, sorted by call time.
	unapplied []int32
	cutSeen   int64             // the cutoff of the latest deletion of unknown outcome that a reply showed
	counted   map[*message]bool // dropped messages of a queue
}

// floatingRead is a read, or the read-only part of a reply, that may take effect at any instant
// between its call and return. It counts as needing a waived guarantee only if the strict contract
// rejects it at all of those instants.
type floatingRead struct {
	execution
	excuse Allowance // explains the read in the first state in which it was tried
}

func newExcuseWatch(p *Partition, order *search.Order, allowances []Allowance) *excuseWatch {
	w := &excuseWatch{
		Partition: p, order: order, allowances: allowances, strict: p.With(false, allowances...),
		excused: map[Allowance][]int32{}, counted: map[*message]bool{},
	}
	for n := range int32(len(p.Steps)) {
		if x := p.execution(n); x.phase == primary && acknowledgedRemoval(x.Op) && p.late(x.Op) {
			w.unapplied = append(w.unapplied, x.index)
		}
	}
	slices.SortStableFunc(w.unapplied, p.byCall)
	if len(allowances) == 0 {
		return w
	}
	w.latest = make([]int64, len(order.Taken)+1)
	w.latest[len(order.Taken)] = search.Forever
	for n, t := range slices.Backward(order.Taken) {
		w.latest[n] = min(w.latest[n+1], p.Steps[t.Step].Return)
	}
	for i := range int32(len(p.Ops)) {
		if x, ok := w.floating(i); ok && (x.phase == primary || len(p.of[i]) == 0) {
			w.reads = append(w.reads, floatingRead{execution: x})
		}
	}
	slices.SortStableFunc(w.reads, func(a, b floatingRead) int { return p.byCall(a.index, b.index) })
	w.advance(unfenced(order.Initial))
	return w
}

// floating returns the read-only part of operation i, if it has one: the whole of a read, or the
// claim of a consumer's poll that no further message was available.
func (w *excuseWatch) floating(i int32) (execution, bool) {
	o := &w.Ops[i]
	x := execution{Op: o, index: i, part: part{key: w.keys[o.Ask.Key]}}
	switch {
	case !answered(o) || isBlind(o) || w.repeat[i] || refused(o) && o.F != foreign.Poll:
		return x, false
	case w.Kind == Log:
		return x, isRead(o) && (o.F == foreign.Poll || o.Answer.Position != nil || o.Answer.Found != nil)
	case o.F != foreign.Poll || refused(o):
		return x, false
	case w.Kind == Stream && o.Ask.Strategy != op.Next:
		return x, !consumes(o)
	}
	x.phase = secondary
	return x, isShort(o)
}

// fits reports whether the model would accept step x in state s under the given rules.
func (w *excuseWatch) fits(rules Rules, s search.State, x execution) bool {
	defer func(actual Rules) { w.Rules = actual }(w.Rules)
	w.Rules = rules
	if x.F == foreign.Poll && x.phase == secondary && w.Kind != Log && (!w.exhausts(x.Op) || w.lagging(x.Op) || w.Prefetch) {
		return true
	}
	return len(w.model.apply(s, x, nil)) > 0
}

// excuse returns the allowance (waived guarantee) that makes a step valid although the strict
// contract rejects it.
func (w *excuseWatch) excuse(s search.State, x execution) Allowance {
	for _, a := range w.allowances {
		if w.fits(w.strict.With(true, a), s, x) {
			return a
		}
	}
	for _, a := range w.allowances {
		if a == StaleReads && w.stale(x.Op) || !w.fits(w.With(false, a), s, x) && w.fits(w.Rules, s, x) {
			return a
		}
	}
	return ""
}

func (w *excuseWatch) add(a Allowance, i int32) {
	if a != "" {
		w.excused[a] = append(w.excused[a], i)
	}
}

// step checks whether the next step of the linearization is valid only under a waived guarantee.
func (w *excuseWatch) step(step int32, before, after search.State) {
	x := w.execution(step)
	if x.isInstant() {
		return
	}
	w.latePurges(x, before)
	if len(w.allowances) == 0 || !answered(x.Op) {
		return
	}
	read, floats := w.floating(x.index)
	if !(floats && read.phase == x.phase) && !w.fits(w.strict, before, x) {
		w.add(w.excuse(before, x), x.index)
	}
	if floats && read.phase == secondary && x.phase == primary && int(x.nth) == len(w.of[x.index])-1 {
		w.open = append(w.open, floatingRead{execution: read})
	}
	if a := w.stateExcuse(x, before, after); slices.Contains(w.allowances, a) {
		w.add(a, x.index)
	}
}

// latePurges records the reply of x if it is valid only because a purge that was already
// acknowledged has not taken effect yet. The linearizability search places such a purge as late as
// it can, which would overstate this. latePurges therefore treats a purge as applied as soon as
// applying it would change nothing.
func (w *excuseWatch) latePurges(x execution, before search.State) {
	for n := 0; n < len(w.unapplied) && w.Ops[w.unapplied[n]].Call <= x.Return; n++ {
		purge := execution{Op: &w.Ops[w.unapplied[n]], index: w.unapplied[n]}
		switch applied := w.model.apply(before, purge, nil); {
		case purge.index == x.index || len(applied) == 0 || sameContents(applied[0].(*logState), before.(*logState)):
			w.unapplied = slices.Delete(w.unapplied, n, n+1)
			n--
		case answered(x.Op) && purge.Return < x.Call && len(w.model.apply(applied[0], x, nil)) == 0:
			w.add(AcceptedPurges, x.index)
			return
		}
	}
}

// sameContents reports whether two log states have the same start and end offsets and, if replies
// show generations, the same generation.
func sameContents(a, b *logState) bool {
	return a.end == b.end && a.start == b.start && (a.generation == b.generation || !a.model.tagged)
}

// stateExcuse returns the allowance (a waived guarantee) that explains a step's change of state,
// such as retention if messages vanish without a request. Checking only the step's reply under
// stricter rules would not detect such an allowance.
func (w *excuseWatch) stateExcuse(x execution, before, after search.State) Allowance {
	switch s := before.(type) {
	case *logState:
		if s.unsure > s.start.lo && w.undoes(x, s) {
			return UndoneCuts
		}
		if start := after.(*logState).start.lo; !x.Removes() && start > s.start.lo && start > unfenced(w.order.Initial).(*logState).end {
			return Retention
		}
	case *streamState:
		if after.(*streamState).purges != s.purges && !x.Removes() {
			return Retention
		}
	case *queueState:
		return w.queueExcuse(x, s)
	}
	return ""
}

// undoes reports whether the reply of x shows that a deletion of records was undone: an earlier
// reply showed the deletion's effect, and this one is valid only without it.
func (w *excuseWatch) undoes(x execution, s *logState) bool {
	other := *s
	if other.unsure = 0; len(w.model.apply(&other, x, nil)) == 0 {
		w.cutSeen = s.unsure
		return false
	}
	other.start.raise(exactly(s.unsure))
	return w.cutSeen == s.unsure && len(w.model.apply(&other, x, nil)) == 0
}

func (w *excuseWatch) queueExcuse(x execution, s *queueState) Allowance {
	if x.F != foreign.Poll {
		return ""
	}
	passes := x.Call // the poll skipped any remaining message enqueued before this time
	if x.phase == primary {
		switch got := w.of[x.index][x.nth]; {
		case got.append == noOp:
			return Backlog
		case w.latest[w.taken] < x.Call:
			return Prefetch
		default:
			passes = w.Ops[got.append].Call
		}
	}
	for _, it := range slices.Concat(s.returned.flying, s.ready.flying) {
		if it.done != search.Forever || it.op == noOp || w.Ops[it.op].Return >= passes || w.counted[it.message] || it.holder == anyBlindKey {
			continue
		}
		if w.counted[it.message] = true; w.LimitsDelivery && it.deliveries > w.DeliveryLimit {
			return DeliveryLimit
		}
		return Retention
	}
	return ""
}

// advance tests the reads that are in progress against s, the next state of the linearization. It
// drops those that are valid there with no guarantee waived. A read that has returned without ever
// being valid in that way is recorded as needing a waived guarantee.
func (w *excuseWatch) advance(s search.State) {
	if w.latest == nil {
		return
	}
	for len(w.reads) > 0 && w.reads[0].Call <= w.latest[w.taken] {
		w.open, w.reads = append(w.open, w.reads[0]), w.reads[1:]
	}
	open := w.open[:0]
	for _, r := range w.open {
		switch {
		case r.Return < w.now:
			w.add(r.excuse, r.index)
		case !w.fits(w.strict, s, r.execution):
			if r.excuse == "" {
				r.excuse = w.excuse(s, r.execution)
			}
			open = append(open, r)
		}
	}
	w.open = open
}

// next moves past one step of the linearization, and tests whether the reads in progress are valid
// in the resulting state without a waived guarantee.
func (w *excuseWatch) next(step int32, after search.State) {
	w.taken, w.now = w.taken+1, max(w.now, w.Steps[step].Call)
	w.advance(after)
}

func (w *excuseWatch) finish() map[Allowance][]int32 {
	for _, r := range w.open {
		w.add(r.excuse, r.index)
	}
	for _, a := range append([]Allowance{AcceptedPurges}, w.allowances...) {
		if ops := w.excused[a]; len(ops) > 0 {
			slices.Sort(ops)
			w.excused[a] = slices.Compact(ops)
		}
	}
	return w.excused
}
