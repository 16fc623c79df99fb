package machine

import (
	"cmp"
	"fmt"
	"slices"
	"sort"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/operation"
	"purgelab/model/search"
	"purgelab/model/undecided"
)

// History holds the recorded history of one partition, and the rules that the broker is expected
// to follow, prepared for a linearizability check.
type History struct {
	broker.Rules
	search.Problem
	Ops []operation.Op
	// Violations lists the violations found without a search, at most one of each class.
	Violations []broker.Violation
	// Unsupported says why no search can check the history. It is usually nil.
	Unsupported *undecided.Reason
	// Unchecked counts the replies that hold nothing that the contract can check.
	Unchecked int

	Machine Model
	Parts   []Part // by step
	Keys    map[string]search.Key
	Names   []string // by key
	classes map[string]int32
	Repeat  []bool                // by operation: is a retry merged into an earlier operation
	Ledgers bool                  // positions name ledgers
	ids     []*operation.Position // all positions in order; only with Opaque
	fenced  bool                  // some step is a fence, and all states are fencedStates
	// OrdersIntents says that the clock has intentClock in place of TimeClock.
	OrdersIntents bool
	messages
	Expiry offsets.HighWater // see expiries
	// Transactions are sorted by their first offset if the history has a read_committed read.
	Transactions []*Transaction
	subjects     map[string]*Subject // nil unless the topic is compacted, and its offsets never fall
	// Cleanings counts the polls of such a log that are the first to lack some message.
	Cleanings int
	// Unenforced counts the replies that show a message beyond the limits, and that may be right because removal is late.
	Unenforced int
	// Creation is the deletion or the re-creation after which the partition begins empty, or NoOp.
	Creation int32

	// RollsBack says that the history has a new-incarnation operation. NewIncarnations lists those that
	// succeeded, under Rules.Protocol.
	RollsBack       bool
	NewIncarnations []*operation.Op
	// Copies holds the operations that may be executed twice, without their replies.
	Copies map[int32]*operation.Op
}

// NewHistory indexes the operations of one partition, and applies the rules that need no model. It does not change ops.
func NewHistory(rules broker.Rules, ops []operation.Op) *History {
	rules = rules.ImpliedBy(ops)
	if rules.WholeBatches {
		ops = broker.WithoutBatchHeads(ops)
	}
	p := &History{Rules: rules, Ops: ops, Keys: map[string]search.Key{}, Names: []string{""}, classes: map[string]int32{}}
	if p.Model = p; rules.Opaque {
		p.Ops, p.ids = ranked(ops)
	}
	p.Steps = make([]search.Step, 0, len(ops)+len(ops)/16)
	p.Parts = make([]Part, 0, cap(p.Steps))
	for i := range ops {
		if name := ops[i].Ask.Key; name != "" && p.Keys[name] == 0 {
			p.Keys[name], p.Names = search.Key(len(p.Names)), append(p.Names, name)
		}
	}
	p.Repeat, p.Copies = make([]bool, len(ops)), map[int32]*operation.Op{}
	if p.RollsBack = p.Has(operation.NewIncarnation); !rules.Protocol {
		p.mergeRetries()
	}
	p.Creation = int32(slices.IndexFunc(p.Ops, func(o operation.Op) bool {
		return o.F == operation.RecreateTopic && request.Granted(&o) || rules.Placed && o.DeletesTopic() && o.Outcome != operation.NoEffect
	}))
	p.indexMessages()
	p.Limits.Stated = p.Limits.Stated || p.hasStatedLimits()
	p.checkPipelining()
	p.checkStoredOnce()
	p.checkConsumers()
	p.checkSupported()
	p.Expiry = p.expiries()
	p.indexTransactions()
	p.checkFences()
	p.checkIsolation()
	p.indexSubjects()
	p.checkCompaction()
	p.checkEnforcement()
	return p
}

// AddSteps turns the operations into the steps of a search on model m.
func (p *History) AddSteps(m Model) {
	p.Machine = m
	for i := range p.Ops {
		o := &p.Ops[i]
		// A Pulsar truncation that failed may have moved some of the cursors.
		failed := o.Outcome == operation.NoEffect && !(p.Cursors && o.F == operation.Purge && o.Ask.Key == "")
		if failed || p.Repeat[i] || o.F == operation.NewIncarnation || o.F == operation.EndTransaction || o.ManagesTopic() || o.F == operation.Register && !p.Protocol {
			continue
		}
		before := len(p.Steps)
		p.Machine.Add(int32(i))
		if len(p.Steps) == before && request.Answered(o) {
			p.Unchecked++
		}
		p.addHorizon(int32(i))
	}
	p.orderConnections()
	p.addExpiries()
	p.addFences()
}

// checkSupported sets p.Unsupported to an explanation if the checker cannot handle the history. It
// cannot if retention limits are set and an acknowledged append has no recorded position. It also
// cannot if the topic is re-created other than once, successfully, at the very start of the history. A negative
// process marks an operation that overlaps the re-creation, and that the recorder has assigned to the new topic.
func (p *History) checkSupported() {
	switch {
	case p.Limits.IsSet() && p.Any(func(o *operation.Op) bool {
		return o.F == operation.Append && request.Granted(o) && o.Answer.Position == nil
	}):
		p.Unsupported = undecided.PositionNotRecorded.Because("limits need the position of every acknowledged append")
	case p.LateLimits && p.Compacts() && p.Any(func(o *operation.Op) bool { return o.Answer.Count != nil }):
		p.Unsupported = undecided.CountUnderCompaction.Because("a count cannot be checked while compaction may be late")
	case p.RollsBack && p.showsUnansweredIncarnation():
		p.Unsupported = undecided.IncarnationNotRecorded.Because("a new-incarnation without a reply may have taken effect, and only its reply says what the partition kept")
	case p.Placed:
	case p.Creation != NoOp && p.Any(func(o *operation.Op) bool {
		return o != &p.Ops[p.Creation] && o.Outcome != operation.NoEffect && (o.F == operation.RecreateTopic || request.Answered(o) && o.Process >= 0 && o.Call < p.Ops[p.Creation].Return)
	}), p.Creation == NoOp && p.Has(operation.RecreateTopic) && p.Any(request.Answered):
		p.Unsupported = undecided.CreationNotRecorded.Because("a request was served while the topic may not have existed; record a recreate-topic that succeeded before it, " +
			"or record the request as info")
	}
}

// Initial lists the states in which the partition's history may begin. It implements search.Model.
func (p *History) Initial() []search.State {
	if !p.fenced {
		return p.Machine.Initial()
	}
	var out []search.State
	for _, s := range p.Machine.Initial() {
		out = append(out, &fencedState{State: s, untimed: p.OrdersIntents})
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
	return p.Machine.Apply(s, p.ExecutionOf(step), out)
}

// CanWait reports whether the linearizability search, in state s, can postpone an operation of
// unknown outcome until after one that must take effect, without missing a valid order. The
// arguments optional and required are their indexes in p.Steps. It implements search.Postponer.
func (p *History) CanWait(s search.State, optional, required int32) bool {
	return !p.Parts[required].IsInstant() && p.Machine.CanWait(Unfenced(s), optional, required)
}

// ExecutionOf returns what a step executes.
func (p *History) ExecutionOf(step int32) Execution {
	i := p.Steps[step].Op
	x := Execution{Op: &p.Ops[i], Index: i, Part: p.Parts[step]}
	if x.IsCopy() {
		x.Op = p.Copies[i]
	}
	return x
}

// Explain describes why a linearizability check failed. d holds the operation at which the search
// got stuck, and the model state that contradicts its reply.
func (p *History) Explain(d search.DeadEnd) broker.Violation {
	x := p.ExecutionOf(d.Step)
	x.Violation = &explanation{order: d.Order}
	p.Machine.Apply(Unfenced(d.State), x, nil)
	x.Reject("", By(), "no order of the concurrent operations explains this reply")
	return x.Violation.Violation
}

// ExplainOmitted describes why operation i does not fit into an order that was found without it. The
// argument o is that operation with its reply. It is tried at the first place that its call allows.
func (p *History) ExplainOmitted(order *search.Order, i int32, o *operation.Op) broker.Violation {
	state := order.Initial
	p.Walk(order, func(step int32, _, after search.State) {
		if p.Steps[step].Return < o.Call {
			state = after
		}
	})
	x := Execution{Op: o, Index: i, Part: Part{Key: p.Keys[o.Ask.Key]}, Violation: &explanation{}}
	p.Machine.Apply(Unfenced(state), x, nil)
	return x.Violation.Violation
}

// NewStep converts operation i into a step for the linearizability search: the time interval in which
// the operation may take effect. The step is optional if nothing proves that it took effect.
func (p *History) NewStep(i int32) search.Step {
	s := search.Step{Op: i, Call: p.Ops[i].Call, Return: p.Latest(i), Hi: search.Unbounded}
	if p.Deadline(i) == search.Forever {
		s.Flags = search.Optional
	}
	return s
}

// Push appends s to the steps that the linearizability search must order. It returns the 1-based
// index of s. To force another step to come later, store that value in the other step's After field.
func (p *History) Push(s search.Step, x Part) int32 {
	if !p.OrdersIntents {
		s.Hi[TimeClock] = s.Return
	}
	if s.Is(search.Optional) && s.Class != 0 && s.Return != search.Forever {
		s.Class = p.ClassOf(s.Class, s.Return)
	}
	if x.Key == 0 {
		x.Key = p.Keys[p.Ops[s.Op].Ask.Key]
	}
	p.Steps, p.Parts = append(p.Steps, s), append(p.Parts, x)
	return int32(len(p.Steps))
}

// ClassOf interns its arguments: it returns the same positive ID whenever they are equal. Operations
// of unknown outcome that share an ID are interchangeable, so the linearizability search need not
// try their permutations.
func (p *History) ClassOf(description ...any) int32 {
	name := fmt.Sprintln(description...)
	if p.classes[name] == 0 {
		p.classes[name] = int32(len(p.classes) + 1)
	}
	return p.classes[name]
}

// Report records a violation that was found without a search. decisive is the index of the operation
// whose reply is wrong. The violation is dropped if an earlier one has the same class or already
// cites that operation.
func (p *History) Report(class broker.Class, decisive int32, others Citation, format string, args ...any) {
	if !slices.ContainsFunc(p.Violations, func(v broker.Violation) bool { return v.Class == class || slices.Contains(v.Ops, decisive) }) {
		p.Violations = append(p.Violations, newViolation(class, decisive, others, format, args...))
	}
}

// EffectiveByCall returns the indexes of the operations that satisfy the given predicate and may
// have taken effect, sorted by call time.
func (p *History) EffectiveByCall(selects func(*operation.Op) bool) (ops []int32) {
	for i := range int32(len(p.Ops)) {
		if o := &p.Ops[i]; o.Outcome != operation.NoEffect && selects(o) {
			ops = append(ops, i)
		}
	}
	if !slices.IsSortedFunc(ops, p.ByCall) {
		slices.SortStableFunc(ops, p.ByCall)
	}
	return ops
}

// Operations yields the operations of the history.
func (p *History) Operations(yield func(*operation.Op) bool) {
	for i := range p.Ops {
		if !yield(&p.Ops[i]) {
			return
		}
	}
}

// ReusesOffsets reports whether two messages may have had the same offset.
func (p *History) ReusesOffsets() bool { return p.RollsBack || p.Restarts && p.Has(operation.Purge) }

// ByCall compares two operations by their call times.
func (p *History) ByCall(a, b int32) int { return cmp.Compare(p.Ops[a].Call, p.Ops[b].Call) }

// GrantedPurges lists the purges that succeeded, sorted by call time.
func (p *History) GrantedPurges() []int32 {
	return p.EffectiveByCall(func(o *operation.Op) bool { return o.F == operation.Purge && request.Granted(o) })
}

// CalledAfter returns the operations of ops that were called after time. ops must be sorted by call.
func (p *History) CalledAfter(ops []int32, time int64) []int32 {
	return ops[sort.Search(len(ops), func(n int) bool { return p.Ops[ops[n]].Call > time }):]
}

// Any reports whether selects returns true for any operation of the partition.
func (p *History) Any(selects func(*operation.Op) bool) bool {
	for i := range p.Ops {
		if selects(&p.Ops[i]) {
			return true
		}
	}
	return false
}
