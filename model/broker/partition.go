package broker

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sort"

	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// Partition holds the recorded history of one partition, and the rules that the broker is expected
// to follow, prepared for a linearizability check.
type Partition struct {
	Rules
	search.Problem
	Ops []operation.Op
	// Violations lists the violations found without a search, at most one of each class.
	Violations []Violation
	// Unsupported says why no search can check the history. It is usually empty.
	Unsupported string
	// Unchecked counts the replies that hold nothing that the contract can check.
	Unchecked int

	model   machine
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
	expiry           highWater  // see expiries
	retainedMessages []*message // the cache of retained
	// creation is the deletion or the re-creation after which the partition begins empty, or noOp.
	creation int32

	// rollsBack says that the history has a new-incarnation operation. successions lists those that
	// have a reply.
	rollsBack   bool
	successions []succession
	copies      map[int32]*operation.Op // see unanswered
}

// machine is the sequential model of a log, a stream or a queue, against which a history is
// checked.
type machine interface {
	Initial() []search.State
	// add adds the steps of an operation.
	add(i int32)
	apply(s search.State, x execution, out []search.State) []search.State
	canWait(s search.State, optional, required int32) bool
}

// part identifies the piece of an operation that one step of the linearizability search executes. An
// operation can take several steps: one per phase, such as a read and its offset commit, one per
// message, or one per retry.
type part struct {
	phase phase
	role  role
	nth   int32 // index among the operation's messages
	key   search.Key
}

type phase uint8

const (
	primary   phase = iota
	secondary       // what follows the effect: a commit, a reply, or the end of a batch
	blind           // a poll whose records are not in the history
	rollup          // the purge of an append
	diverge         // see log_incarnation.go
	rewind
	fence  // the instant after which some operations of unknown outcome never take effect
	expiry // the instant from which a limit lets some messages be removed
)

// isInstant reports whether this step of the linearizability search is a timer event, such as a
// retention deadline, rather than part of a client's operation.
func (x part) isInstant() bool { return x.phase == fence || x.phase == expiry }

// role distinguishes the original of a request from its resent copies.
type role uint8

const (
	sole   role = iota
	resent      // the original of a request whose retries may take effect if it is lost
	retry       // a retry of a resent request
	intent      // a purge that the metadata plane proposes until it is settled
)

// New prepares the operations of one partition for a search under rules. It does not change ops.
func New(rules Rules, ops []operation.Op) *Partition {
	if rules.WholeBatches {
		ops = withoutBatchHeads(ops)
	}
	p := &Partition{Rules: rules, Ops: ops, keys: map[string]search.Key{}, names: []string{""}, classes: map[string]int32{}}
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
	switch rules.Kind {
	case Log:
		p.model = newLog(p)
	case Stream:
		p.model = newStream(p)
	case Queue:
		p.model = newQueue(p)
	}
	for i := range ops {
		// A Pulsar truncation that failed may have moved some of the cursors.
		if p.repeat[i] || ops[i].F == operation.NewIncarnation || ops[i].ManagesTopic() || ops[i].F == operation.Register && !rules.Protocol || p.Ops[i].Outcome == operation.NoEffect && !(rules.Cursors && ops[i].F == operation.Purge) {
			continue
		}
		before := len(p.Steps)
		p.model.add(int32(i))
		if len(p.Steps) == before && answered(&p.Ops[i]) {
			p.Unchecked++
		}
	}
	p.addExpiries()
	p.addFences()
	return p
}

// checkSupported sets p.Unsupported to an explanation if the checker cannot handle the history. It
// cannot if retention limits are set and an acknowledged append has no recorded position. It also
// cannot if the topic is re-created other than once, successfully, at the very start of the history. A negative
// process marks an operation that overlaps the re-creation, and that the recorder has assigned to the new topic.
func (p *Partition) checkSupported() {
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
func (p *Partition) Initial() []search.State {
	if !p.fenced {
		return p.model.Initial()
	}
	var out []search.State
	for _, s := range p.model.Initial() {
		out = append(out, &fencedState{State: s})
	}
	return out
}

// Apply executes one operation, or one phase of it, on model state s. The argument step is its index
// in p.Steps. Apply appends every possible next state to out, or none if s contradicts the recorded
// reply. It implements search.Model.
func (p *Partition) Apply(s search.State, step int32, out []search.State) []search.State {
	if p.fenced {
		return p.applyFenced(s.(*fencedState), step, out)
	}
	return p.model.apply(s, p.execution(step), out)
}

// CanWait reports whether the linearizability search, in state s, can postpone an operation of
// unknown outcome until after one that must take effect, without missing a valid order. The
// arguments optional and required are their indexes in p.Steps. It implements search.Postponer.
func (p *Partition) CanWait(s search.State, optional, required int32) bool {
	return !p.parts[required].isInstant() && p.model.canWait(unfenced(s), optional, required)
}

func (p *Partition) execution(step int32) execution {
	i := p.Steps[step].Op
	x := execution{Op: &p.Ops[i], index: i, part: p.parts[step]}
	if x.isCopy() {
		x.Op = p.copies[i]
	}
	return x
}

// Explain describes why a linearizability check failed. d holds the operation at which the search
// got stuck, and the model state that contradicts its reply.
func (p *Partition) Explain(d search.DeadEnd) Violation {
	x := p.execution(d.Step)
	x.violation = &Violation{order: d.Order}
	p.model.apply(unfenced(d.State), x, nil)
	x.reject("", by(), "no order of the concurrent operations explains this reply")
	return *x.violation
}

// ExplainOmitted describes why operation i does not fit into an order that was found without it. The
// argument o is that operation with its reply. It is tried at the first place that its call allows.
func (p *Partition) ExplainOmitted(order *search.Order, i int32, o *operation.Op) Violation {
	state := order.Initial
	p.Walk(order, func(step int32, _, after search.State) {
		if p.Steps[step].Return < o.Call {
			state = after
		}
	})
	x := execution{Op: o, index: i, part: part{key: p.keys[o.Ask.Key]}, violation: &Violation{}}
	p.model.apply(unfenced(state), x, nil)
	return *x.violation
}

// Counts returns how many operations take part in the search, how many of those may not have taken
// effect, and how many have a reply.
func (p *Partition) Counts() (checked, unknown, replies int) {
	for n := range p.Steps {
		i := p.Steps[n].Op
		if n > 0 && i == p.Steps[n-1].Op || p.parts[n].isInstant() || p.Ops[i].Ask.OfPoll {
			continue
		}
		checked++
		switch o := &p.Ops[i]; {
		case answered(o) && !o.Unread():
			replies++
		case o.Outcome != operation.Accepted && p.deadline(i) == search.Forever:
			unknown++
		}
	}
	return checked, unknown, replies
}

// timeClock is the index of real time in search.Clock, the vector of a model state's monotonic
// counters. That element is a lower bound on the current time.
//
// For example, a message must still exist when its last read is called, so removing it advances the
// time to that call. This keeps the linearizability search from trying a purge too early.
const timeClock = 2

// step converts operation i into a step for the linearizability search: the time interval in which
// the operation may take effect. The step is optional if nothing proves that it took effect.
func (p *Partition) step(i int32) search.Step {
	s := search.Step{Op: i, Call: p.Ops[i].Call, Return: p.latest(i), Hi: search.Unbounded}
	if p.deadline(i) == search.Forever {
		s.Flags = search.Optional
	}
	return s
}

// push appends s to the steps that the linearizability search must order. It returns the 1-based
// index of s. To force another step to come later, store that value in the other step's After field.
func (p *Partition) push(s search.Step, x part) int32 {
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
func (p *Partition) class(description ...any) int32 {
	name := fmt.Sprintln(description...)
	if p.classes[name] == 0 {
		p.classes[name] = int32(len(p.classes) + 1)
	}
	return p.classes[name]
}

// report records a violation that was found without a search. decisive is the index of the operation
// whose reply is wrong. The violation is dropped if an earlier one has the same class or already
// cites that operation.
func (p *Partition) report(class Class, decisive int32, others cite, format string, args ...any) {
	if !slices.ContainsFunc(p.Violations, func(v Violation) bool { return v.Class == class || slices.Contains(v.Ops, decisive) }) {
		p.Violations = append(p.Violations, newViolation(class, decisive, others, format, args...))
	}
}

// IsComplete reports whether a history's replies are recorded in full. Every reply must include its log
// position. The positions must also have one format: all with a purge generation, or all without.
func IsComplete(ops []operation.Op) bool {
	var tagged, bare bool
	for i := range ops {
		o := &ops[i]
		if o.Partial() || o.Outcome == operation.Accepted && o.Ask.Expected == nil && o.Answer.Position == nil {
			return false
		}
		if at := o.Answer.Position; answered(o) && showsPosition(o) {
			tagged, bare = tagged || isTagged(at), bare || !isTagged(at)
		}
	}
	return !(tagged && bare)
}

func answered(o *operation.Op) bool { return o.Outcome == operation.Answered }
func granted(o *operation.Op) bool  { return answered(o) && o.Answer.Code == op.OK }
func refused(o *operation.Op) bool {
	return answered(o) && o.Answer.Code != op.OK && (o.Answer.Code != op.Gone || o.F != operation.Poll)
}

// isRead reports whether an operation leaves a log and its bookmarks unchanged.
func isRead(o *operation.Op) bool {
	return o.F == operation.GetBookmark || o.F == operation.ListOffsets || o.F == operation.Count || o.F == operation.Poll && !o.Ask.AutoCommit
}

// consumes reports whether o is a poll that uses a consumer's stored offset: it resumes from that
// offset, or auto-commits a new one.
func consumes(o *operation.Op) bool {
	return o.F == operation.Poll && (o.Ask.Strategy == op.Next || o.Ask.AutoCommit)
}

// isBlind reports whether o is a poll whose results are unknown, for example because it timed out.
// The broker may still have delivered messages for it.
func isBlind(o *operation.Op) bool {
	return o.F == operation.Poll && (o.Outcome == operation.Unknown || o.Unread() || answered(o) && o.Answer.Code == op.Gone)
}

// stale reports whether a lagging replica may have served the read o.
func (p *Partition) stale(o *operation.Op) bool {
	if o.F == operation.Poll && o.Ask.Key == operation.NewConsumer && p.LaggingConsumers && !consumes(o) {
		return !o.Settled()
	}
	if o.Ask.OfPoll { // a new leader serves polls before its high watermark has caught up
		return !o.Settled() && (p.StaleReads || p.ShortPolls && o.Ask.Which == op.LatestOffset)
	}
	return p.StaleReads && !o.Settled() && (o.F == operation.Poll && !consumes(o) || o.F == operation.ListOffsets && p.Kind == Log && !p.LeaderOffsets)
}

// lagging reports whether the contract lets poll o miss the latest writes, because the broker's
// consumers may lag behind the log.
func (p *Partition) lagging(o *operation.Op) bool {
	return p.LaggingConsumers && consumes(o) && !o.Settled()
}

// mayBeShort reports whether a poll may return fewer messages than are available. A settled broker
// must still make progress, so there only a poll that read something may be short.
func (p *Partition) mayBeShort(o *operation.Op) bool {
	return p.ShortPolls && (!o.Settled() || len(o.Answer.Records) > 0 || o.Answer.Code == op.Gone)
}

// exhausts reports whether a poll claims that no further message was available.
func (p *Partition) exhausts(o *operation.Op) bool {
	return isShort(o) && !p.mayBeShort(o) && !p.stale(o)
}

// isShort reports whether a poll returned fewer messages than it asked for. Every poll asks for at least one.
func isShort(o *operation.Op) bool {
	if o.Ask.Max == nil {
		return isEmptyPoll(o)
	}
	return len(o.Answer.Records) < int(*o.Ask.Max)
}

func notFound(o *operation.Op) bool { return o.Answer.Found != nil && !*o.Answer.Found }

// limit is the number of records that a poll may return.
func limit(o *operation.Op) int {
	if o.Ask.Max == nil {
		return math.MaxInt32
	}
	return int(*o.Ask.Max)
}

// effectiveByCall returns the indexes of the operations that satisfy the given predicate and may
// have taken effect, sorted by call time.
func (p *Partition) effectiveByCall(selects func(*operation.Op) bool) (ops []int32) {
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
func (p *Partition) operations(yield func(*operation.Op) bool) {
	for i := range p.Ops {
		if !yield(&p.Ops[i]) {
			return
		}
	}
}

// reusesOffsets reports whether two messages may have had the same offset.
func (p *Partition) reusesOffsets() bool { return p.rollsBack || p.Restarts && p.has(operation.Purge) }

func (p *Partition) byCall(a, b int32) int { return cmp.Compare(p.Ops[a].Call, p.Ops[b].Call) }

// grantedPurges lists the purges that succeeded, sorted by call time.
func (p *Partition) grantedPurges() []int32 {
	return p.effectiveByCall(func(o *operation.Op) bool { return o.F == operation.Purge && granted(o) })
}

// calledAfter returns the operations of ops that were called after time. ops must be sorted by call.
func (p *Partition) calledAfter(ops []int32, time int64) []int32 {
	return ops[sort.Search(len(ops), func(n int) bool { return p.Ops[ops[n]].Call > time }):]
}
