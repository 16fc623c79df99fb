package broker

import (
	"cmp"
	"fmt"
	"slices"
	"sort"

	"purgelab/model/operation"
	"purgelab/model/search"
)

// History holds the recorded history of one partition, and the rules that the broker is expected
// to follow, prepared for a linearizability check.
type History struct {
	Rules
	search.Problem
	Ops []operation.Op
	// Violations lists the violations found without a search, at most one of each class.
	Violations []Violation
	// Unsupported says why no search can check the history. It is usually empty.
	Unsupported string
	// Unchecked counts the replies that hold nothing that the contract can check.
	Unchecked int

	machine Model
	parts   []part // by step
	keys    map[string]search.Key
	names   []string // by key
	classes map[string]int32
	repeat  []bool                // by operation: is a retry merged into an earlier operation
	ledgers bool                  // positions name ledgers
	ids     []*operation.Position // all positions in order; only with Opaque
	fenced  bool                  // some step is a fence, and all states are fencedStates
	// ordersIntents says that the clock has intentClock in place of timeClock.
	ordersIntents bool
	messages
	expiry highWater // see expiries
	// creation is the deletion or the re-creation after which the partition begins empty, or noOp.
	creation int32

	// rollsBack says that the history has a new-incarnation operation. newIncarnations lists those that
	// succeeded, under Rules.Protocol.
	rollsBack       bool
	newIncarnations []*operation.Op
	// copies holds the operations that may be executed twice, without their replies.
	copies map[int32]*operation.Op
}

// NewHistory indexes the operations of one partition, and applies the rules that need no model. It does not change ops.
func NewHistory(rules Rules, ops []operation.Op) *History {
	if rules.WholeBatches {
		ops = withoutBatchHeads(ops)
	}
	p := &History{Rules: rules, Ops: ops, keys: map[string]search.Key{}, names: []string{""}, classes: map[string]int32{}}
	if p.Model = p; rules.Opaque {
		p.Ops, p.ids = ranked(ops)
	}
	p.Steps = make([]search.Step, 0, len(ops)+len(ops)/16)
	p.parts = make([]part, 0, cap(p.Steps))
	for i := range ops {
		if name := ops[i].Ask.Key; name != "" && p.keys[name] == 0 {
			p.keys[name], p.names = search.Key(len(p.names)), append(p.names, name)
		}
	}
	p.repeat, p.copies = make([]bool, len(ops)), map[int32]*operation.Op{}
	if p.rollsBack = p.has(operation.NewIncarnation); !rules.Protocol {
		p.mergeRetries()
	}
	p.creation = int32(slices.IndexFunc(p.Ops, func(o operation.Op) bool {
		return o.F == operation.RecreateTopic && granted(&o) || rules.Placed && o.DeletesTopic() && o.Outcome != operation.NoEffect
	}))
	p.indexMessages()
	p.checkStoredOnce()
	p.checkConsumers()
	p.checkSupported()
	p.expiry = p.expiries()
	return p
}

// AddSteps turns the operations into the steps of a search on model m.
func (p *History) AddSteps(m Model) {
	p.machine = m
	for i := range p.Ops {
		o := &p.Ops[i]
		// A Pulsar truncation that failed may have moved some of the cursors.
		failed := o.Outcome == operation.NoEffect && !(p.Cursors && o.F == operation.Purge)
		if failed || p.repeat[i] || o.F == operation.NewIncarnation || o.ManagesTopic() || o.F == operation.Register && !p.Protocol {
			continue
		}
		before := len(p.Steps)
		p.machine.add(int32(i))
		if len(p.Steps) == before && answered(o) {
			p.Unchecked++
		}
	}
	p.addExpiries()
	p.addFences()
}

// checkSupported sets p.Unsupported to an explanation if the checker cannot handle the history. It
// cannot if retention limits are set and an acknowledged append has no recorded position. It also
// cannot if the topic is re-created other than once, successfully, at the very start of the history. A negative
// process marks an operation that overlaps the re-creation, and that the recorder has assigned to the new topic.
func (p *History) checkSupported() {
	switch {
	case p.Limits.isSet() && p.any(func(o *operation.Op) bool { return o.F == operation.Append && granted(o) && o.Answer.Position == nil }):
		p.Unsupported = "limits need the position of every acknowledged append"
	case p.Placed:
	case p.creation != noOp && p.any(func(o *operation.Op) bool {
		return o != &p.Ops[p.creation] && o.Outcome != operation.NoEffect && (o.F == operation.RecreateTopic || answered(o) && o.Process >= 0 && o.Call < p.Ops[p.creation].Return)
	}), p.creation == noOp && p.has(operation.RecreateTopic) && p.any(answered):
		p.Unsupported = "a request was served while the topic may not have existed; record a recreate-topic that succeeded before it, " +
			"or record the request as info"
	}
}

// Initial lists the states in which the partition's history may begin. It implements search.Model.
func (p *History) Initial() []search.State {
	if !p.fenced {
		return p.machine.Initial()
	}
	var out []search.State
	for _, s := range p.machine.Initial() {
		out = append(out, &fencedState{State: s})
	}
	return out
}

// Apply executes one operation, or one phase of it, on model state s. The argument step is its index
// in p.Steps. Apply appends every possible next state to out, or none if s contradicts the recorded
// reply. It implements search.Model.
func (p *History) Apply(s search.State, step int32, out []search.State) []search.State {
	if p.fenced {
		return p.applyFenced(s.(*fencedState), step, out)
	}
	return p.machine.apply(s, p.execution(step), out)
}

// CanWait reports whether the linearizability search, in state s, can postpone an operation of
// unknown outcome until after one that must take effect, without missing a valid order. The
// arguments optional and required are their indexes in p.Steps. It implements search.Postponer.
func (p *History) CanWait(s search.State, optional, required int32) bool {
	return !p.parts[required].isInstant() && p.machine.canWait(unfenced(s), optional, required)
}

func (p *History) execution(step int32) execution {
	i := p.Steps[step].Op
	x := execution{Op: &p.Ops[i], index: i, part: p.parts[step]}
	if x.isCopy() {
		x.Op = p.copies[i]
	}
	return x
}

// Explain describes why a linearizability check failed. d holds the operation at which the search
// got stuck, and the model state that contradicts its reply.
func (p *History) Explain(d search.DeadEnd) Violation {
	x := p.execution(d.Step)
	x.violation = &explanation{order: d.Order}
	p.machine.apply(unfenced(d.State), x, nil)
	x.reject("", by(), "no order of the concurrent operations explains this reply")
	return x.violation.Violation
}

// ExplainOmitted describes why operation i does not fit into an order that was found without it. The
// argument o is that operation with its reply. It is tried at the first place that its call allows.
func (p *History) ExplainOmitted(order *search.Order, i int32, o *operation.Op) Violation {
	state := order.Initial
	p.Walk(order, func(step int32, _, after search.State) {
		if p.Steps[step].Return < o.Call {
			state = after
		}
	})
	x := execution{Op: o, index: i, part: part{key: p.keys[o.Ask.Key]}, violation: &explanation{}}
	p.machine.apply(unfenced(state), x, nil)
	return x.violation.Violation
}

// step converts operation i into a step for the linearizability search: the time interval in which
// the operation may take effect. The step is optional if nothing proves that it took effect.
func (p *History) step(i int32) search.Step {
	s := search.Step{Op: i, Call: p.Ops[i].Call, Return: p.latest(i), Hi: search.Unbounded}
	if p.deadline(i) == search.Forever {
		s.Flags = search.Optional
	}
	return s
}

// push appends s to the steps that the linearizability search must order. It returns the 1-based
// index of s. To force another step to come later, store that value in the other step's After field.
func (p *History) push(s search.Step, x part) int32 {
	if !p.ordersIntents {
		s.Hi[timeClock] = s.Return
	}
	if s.Is(search.Optional) && s.Class != 0 && s.Return != search.Forever {
		s.Class = p.class(s.Class, s.Return)
	}
	if x.key == 0 {
		x.key = p.keys[p.Ops[s.Op].Ask.Key]
	}
	p.Steps, p.parts = append(p.Steps, s), append(p.parts, x)
	return int32(len(p.Steps))
}

// class interns its arguments: it returns the same positive ID whenever they are equal. Operations
// of unknown outcome that share an ID are interchangeable, so the linearizability search need not
// try their permutations.
func (p *History) class(description ...any) int32 {
	name := fmt.Sprintln(description...)
	if p.classes[name] == 0 {
		p.classes[name] = int32(len(p.classes) + 1)
	}
	return p.classes[name]
}

// report records a violation that was found without a search. decisive is the index of the operation
// whose reply is wrong. The violation is dropped if an earlier one has the same class or already
// cites that operation.
func (p *History) report(class Class, decisive int32, others cite, format string, args ...any) {
	if !slices.ContainsFunc(p.Violations, func(v Violation) bool { return v.Class == class || slices.Contains(v.Ops, decisive) }) {
		p.Violations = append(p.Violations, newViolation(class, decisive, others, format, args...))
	}
}

// effectiveByCall returns the indexes of the operations that satisfy the given predicate and may
// have taken effect, sorted by call time.
func (p *History) effectiveByCall(selects func(*operation.Op) bool) (ops []int32) {
	for i := range int32(len(p.Ops)) {
		if o := &p.Ops[i]; o.Outcome != operation.NoEffect && selects(o) {
			ops = append(ops, i)
		}
	}
	if !slices.IsSortedFunc(ops, p.byCall) {
		slices.SortStableFunc(ops, p.byCall)
	}
	return ops
}

// operations yields the operations of the history.
func (p *History) operations(yield func(*operation.Op) bool) {
	for i := range p.Ops {
		if !yield(&p.Ops[i]) {
			return
		}
	}
}

// reusesOffsets reports whether two messages may have had the same offset.
func (p *History) reusesOffsets() bool { return p.rollsBack || p.Restarts && p.has(operation.Purge) }

func (p *History) byCall(a, b int32) int { return cmp.Compare(p.Ops[a].Call, p.Ops[b].Call) }

// grantedPurges lists the purges that succeeded, sorted by call time.
func (p *History) grantedPurges() []int32 {
	return p.effectiveByCall(func(o *operation.Op) bool { return o.F == operation.Purge && granted(o) })
}

// calledAfter returns the operations of ops that were called after time. ops must be sorted by call.
func (p *History) calledAfter(ops []int32, time int64) []int32 {
	return ops[sort.Search(len(ops), func(n int) bool { return p.Ops[ops[n]].Call > time }):]
}

// any reports whether selects returns true for any operation of the partition.
func (p *History) any(selects func(*operation.Op) bool) bool {
	for i := range p.Ops {
		if selects(&p.Ops[i]) {
			return true
		}
	}
	return false
}
