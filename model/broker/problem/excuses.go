package problem

import (
	"slices"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/log"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/request"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// excuseWatch walks a linearization and finds the replies that are valid only because of an
// allowance: an exception to the broker's guarantees, such as permitting stale reads.
//
// A read may look stale at its place in this linearization, yet be correct at another instant. A read
// is therefore reported only if it needs an allowance at every instant between its call and its
// return.
type excuseWatch struct {
	*Partition
	order      *search.Order
	allowances []broker.Allowance
	strict     broker.Rules
	excused    map[broker.Allowance][]int32

	taken  int     // steps of the order so far
	now    int64   // the earliest instant of the current state
	latest []int64 // latest[n] is the latest instant of step n of the order
	// reads holds the floating reads that have not been called yet, sorted by call time. open holds
	// those that were called and that the strict contract has rejected in every state so far.
	reads, open []floatingRead
	// unapplied holds the purges that may apply after their acknowledgement and have not taken effect
	// yet, sorted by call time.
	unapplied   []int32
	stateExcuse machine.Excuser
}

// floatingRead is a read whose linearization point may be any instant between its call and return. It
// may also be the read-only part of another operation. It is reported as relying on a weakened
// guarantee, such as stale reads, only if it violates the full guarantees at all of those instants.
type floatingRead struct {
	machine.Execution
	excuse broker.Allowance // explains the read in the first state in which it was tried
}

func newExcuseWatch(p *Partition, order *search.Order, allowances []broker.Allowance) *excuseWatch {
	w := &excuseWatch{
		Partition: p, order: order, allowances: allowances, strict: p.With(false, allowances...),
		excused: map[broker.Allowance][]int32{}, stateExcuse: p.Machine.NewExcuser(machine.Unfenced(order.Initial)),
	}
	for n := range int32(len(p.Steps)) {
		if x := p.ExecutionOf(n); x.Phase == machine.Primary && request.AcknowledgedRemoval(x.Op) && p.Late(x.Op) {
			w.unapplied = append(w.unapplied, x.Index)
		}
	}
	slices.SortStableFunc(w.unapplied, p.ByCall)
	if len(allowances) == 0 {
		return w
	}
	w.latest = make([]int64, len(order.Taken)+1)
	w.latest[len(order.Taken)] = search.Forever
	for n, t := range slices.Backward(order.Taken) {
		w.latest[n] = min(w.latest[n+1], p.Steps[t.Step].Return)
	}
	for i := range int32(len(p.Ops)) {
		if x, ok := w.floating(i); ok && (x.Phase == machine.Primary || len(p.MessagesOf[i]) == 0) {
			w.reads = append(w.reads, floatingRead{Execution: x})
		}
	}
	slices.SortStableFunc(w.reads, func(a, b floatingRead) int { return p.ByCall(a.Index, b.Index) })
	w.advance(machine.Unfenced(order.Initial))
	return w
}

// floating returns the part of operation i that changes no state, and so can be linearized at any
// instant between call and return. For a plain read, that is the whole operation. For a consuming
// poll that returned fewer messages than it asked for, it is the observation that no more were
// available. The bool is false if there is no such part.
func (w *excuseWatch) floating(i int32) (machine.Execution, bool) {
	o := &w.Ops[i]
	x := machine.Execution{Op: o, Index: i, Part: machine.Part{Key: w.Keys[o.Ask.Key]}}
	if !request.Answered(o) || request.IsBlind(o) || w.Repeat[i] || request.Refused(o) && o.F != operation.Poll {
		return x, false
	}
	var floats bool
	x.Phase, floats = w.Machine.Floating(o)
	return x, floats
}

// fits reports whether the sequential model of the broker allows operation x, with its recorded
// reply, in state s. The given rules temporarily replace w.Rules as the guarantees that the model
// enforces.
func (w *excuseWatch) fits(rules broker.Rules, s search.State, x machine.Execution) bool {
	defer func(actual broker.Rules) { w.Rules = actual }(w.Rules)
	w.Rules = rules
	if x.F == operation.Poll && x.Phase == machine.Secondary && w.Kind != broker.Log && (!w.Exhausts(x.Op) || w.Lagging(x.Op) || w.Prefetch) {
		return true
	}
	return len(w.Machine.Apply(s, x, nil)) > 0
}

// excuse takes an operation x whose reply violates the broker's full guarantees in state s. It
// returns the allowed exception, such as stale reads, that makes the reply valid, or "" if it finds
// none.
func (w *excuseWatch) excuse(s search.State, x machine.Execution) broker.Allowance {
	for _, a := range w.allowances {
		if w.fits(w.strict.With(true, a), s, x) {
			return a
		}
	}
	for _, a := range w.allowances {
		if a == broker.StaleReads && w.Stale(x.Op) || !w.fits(w.With(false, a), s, x) && w.fits(w.Rules, s, x) {
			return a
		}
	}
	return ""
}

func (w *excuseWatch) add(a broker.Allowance, i int32) {
	if a != "" {
		w.excused[a] = append(w.excused[a], i)
	}
}

// step examines the next operation of the linearization, given the model states before and after it.
// If the operation is valid only because of an allowed exception to the guarantees, such as stale
// reads, step records that in w.excused.
func (w *excuseWatch) step(step int32, before, after search.State) {
	x := w.ExecutionOf(step)
	if x.IsInstant() {
		return
	}
	w.latePurges(x, before)
	if len(w.allowances) == 0 || !request.Answered(x.Op) {
		return
	}
	read, floats := w.floating(x.Index)
	if !(floats && read.Phase == x.Phase) && !w.fits(w.strict, before, x) {
		w.add(w.excuse(before, x), x.Index)
	}
	if floats && read.Phase == machine.Secondary && x.Phase == machine.Primary && int(x.Nth) == len(w.MessagesOf[x.Index])-1 {
		w.open = append(w.open, floatingRead{Execution: read})
	}
	if a := w.stateExcuse(x, before, after, w.latest[w.taken]); slices.Contains(w.allowances, a) {
		w.add(a, x.Index)
	}
}

// latePurges adds operation x to w.excused if its reply is valid only because an acknowledged purge
// has not taken effect yet.
//
// The linearizability search orders such a purge as late as possible, which would make too many
// replies appear to depend on the delay. latePurges therefore regards a purge as done as soon as
// applying it would change nothing.
func (w *excuseWatch) latePurges(x machine.Execution, before search.State) {
	until := x.Return
	if until == operation.Never {
		until = x.Call // a later purge may find the messages that x adds
	}
	for n := 0; n < len(w.unapplied) && w.Ops[w.unapplied[n]].Call <= until; n++ {
		purge := machine.Execution{Op: &w.Ops[w.unapplied[n]], Index: w.unapplied[n]}
		switch applied := w.Machine.Apply(before, purge, nil); {
		case purge.Index == x.Index || len(applied) == 0 || log.SameContents(applied[0], before):
			w.unapplied = slices.Delete(w.unapplied, n, n+1)
			n--
		case request.Answered(x.Op) && purge.Return < x.Call && len(w.Machine.Apply(applied[0], x, nil)) == 0:
			w.add(broker.AcceptedPurges, x.Index)
			return
		}
	}
}

// advance checks the pending reads against s, the next model state in the linearization. A read that
// satisfies the full guarantees in s is correct, and is no longer tracked. A read that returns
// without satisfying them in any state is added to w.excused, as relying on an exception such as
// stale reads.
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
			w.add(r.excuse, r.Index)
		case !w.fits(w.strict, s, r.Execution):
			if r.excuse == "" {
				r.excuse = w.excuse(s, r.Execution)
			}
			open = append(open, r)
		}
	}
	w.open = open
}

// next moves to the model state after one step of the linearization, and rechecks the pending reads
// there. The purpose is to find out whether each read is correct at some instant between its call and
// return, or relies on an exception such as stale reads.
func (w *excuseWatch) next(step int32, after search.State) {
	w.taken, w.now = w.taken+1, max(w.now, w.Steps[step].Call)
	w.advance(after)
}

func (w *excuseWatch) finish() map[broker.Allowance][]int32 {
	for _, r := range w.open {
		w.add(r.excuse, r.Index)
	}
	for _, a := range append([]broker.Allowance{broker.AcceptedPurges}, w.allowances...) {
		if ops := w.excused[a]; len(ops) > 0 {
			slices.Sort(ops)
			w.excused[a] = slices.Compact(ops)
		}
	}
	return w.excused
}
