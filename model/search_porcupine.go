package model

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/anishathalye/porcupine"

	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// Porcupine orders the operations that have a reply. Its state is a frontier: the states of the model that those
// operations lead to, with any executions without a reply between them (search_optional.go).
//
// The search learns the contract only by calling Semantics.Step, so a new rule needs no change here. It makes several passes.
// The first ones are guided: they try what the history suggests (search_guide.go), and prove nothing if they find no order.
// The last ones are exhaustive, and only they can refute a history. Verify checks the order that any pass finds.

// pass configures one run of porcupine.
type pass struct {
	// guesses bounds the consecutive optional executions of which the history shows no sign. They are taken from the
	// latest recent ones.
	guesses, recent int
	// patience is the number of steps after which a pass gives up, if it has come no further in them.
	patience int64
	// monotone drops the states above the ceiling.
	monotone bool
	// exhaustive ignores the fields above, and tries every optional execution in every state.
	exhaustive bool
	// relaxed lets an optional execution happen again where that merges two points. Such a pass is much shorter, and tries
	// more orders than exist. It therefore refutes a history just as well, but may find an invalid order.
	relaxed bool
}

var passes = []pass{
	{guesses: 1, recent: 3, patience: 1000, monotone: true},
	{guesses: 2, recent: 8, patience: 10_000, monotone: true},
	{guesses: 3, recent: 24, patience: 50_000},
	{exhaustive: true, relaxed: true},
	{exhaustive: true},
}

// Finding is the result of Porcupine.
type Finding struct {
	// Err names the limit that ended the search. If it is not nil, nothing is decided.
	Err          error
	Linearizable bool
	// Order is the linearization, which Verify has accepted.
	Order []Placed
	// Steps counts the executions of requests.
	Steps int64

	// The other fields describe a history that is not linearizable. Stuck is the operation that no order gets past. Reason, if
	// it is not empty, says how its reply differs from the model's after one of the longest orders.
	Stuck  *operation.Op
	Reason string
	// Reached is a time before which some valid order includes every operation that returned.
	Reached int64
}

// Porcupine decides whether the history of one partition is linearizable, with the porcupine library and the reference model
// alone. The history must begin with the partition's creation, and record its replies in full. deadline may be nil.
func Porcupine(ctx context.Context, sem Semantics, ops []operation.Op, deadline Deadline, limits search.Limits) Finding {
	h, budget := newSearched(sem, operation.Effective(ops), deadline), search.NewBudget(ctx, limits)
	var f Finding
	var valid *frontier // the farthest one whose orders are valid
	for _, p := range passes {
		s := newSearcher(h, p, budget)
		end := s.run()
		budget.Release()
		f.Steps, f.Err = budget.Spent(), budget.Err()
		if end != nil {
			order := end.path.entries()
			switch err := Verify(sem, ops, order); {
			case p.relaxed && (err != nil || h.hasDeadlines): // Verify knows no deadlines
				continue
			case err == nil:
				return Finding{Linearizable: true, Order: order, Steps: f.Steps}
			default:
				f.Err = fmt.Errorf("internal error: the order that was found is invalid: %w", err)
			}
		}
		if !p.relaxed && (valid == nil || s.farthest.first > valid.first) {
			valid = s.farthest
		}
		if f.Err != nil {
			break
		}
		if p.exhaustive && !s.endless {
			f.Reached, f.Stuck = h.horizon(valid.first), h.stuckAt(s.farthest)
			if valid.first == s.farthest.first {
				f.Reason = h.misfit(valid)
			}
			break
		}
	}
	return f
}

// searched is a history as all passes see it.
type searched struct {
	*executor
	// required holds the operations with a reply, in the order of their returns.
	required []*execution
	// optional holds the executions without one, in the order of their calls.
	optional     []*execution
	successors   []*operation.Op // see successorsOf
	shown        *shown
	lowestFrom   []ceiling // by index in required
	hasDeadlines bool
}

// execution is an operation with the arguments of Semantics.Step, which the search needs too often to convert them each time.
type execution struct {
	*operation.Op
	index   int32 // in operation.Effective
	request op.Request
	reply   *op.Reply // nil if any reply will do
	// slot is the operation's index in searched.optional, or -1.
	slot    int
	ceiling ceiling
	// due is set if this is no operation, but the deadline of that purge.
	due         *execution
	hasDeadline bool
}

func newSearched(sem Semantics, ops []*operation.Op, deadline Deadline) *searched {
	h := &searched{executor: newExecutor(sem, ops), successors: successorsOf(ops)}
	for _, i := range byCall(ops, func(*operation.Op) bool { return true }) {
		x := &execution{Op: ops[i], index: i, request: ops[i].ReplicaRequest(), slot: -1}
		if h.needsReply(x.Op) {
			x.reply = new(x.ReplicaReply(nil))
		}
		if answered(x.Op) {
			h.required = append(h.required, x)
		}
		if h.mayRunUnseen(x.Op) {
			x.slot, h.optional = len(h.optional), append(h.optional, x)
		}
	}
	h.addDeadlines(deadline)
	slices.SortStableFunc(h.required, func(a, b *execution) int { return cmp.Compare(a.Return, b.Return) })
	h.shown = shownBy(h)
	h.findCeilings()
	return h
}

// horizon returns the latest time at which the next entry of an order may take effect, if required[first] is the
// first operation that the order lacks.
func (h *searched) horizon(first int) int64 {
	if first == len(h.required) {
		return operation.Never
	}
	return h.required[first].Return
}

// searcher is the state of one pass.
type searcher struct {
	*searched
	pass
	budget *search.Budget
	// visited has the sets of optional executions with which the pass has reached a state, by the key of the point.
	visited map[uint64][]indexSet
	// farthest is the first frontier with the latest horizon.
	farthest *frontier
	end      *point // of a complete order
	// endless says that a relaxed pass has given up, because its optional executions lead to ever new states.
	endless bool
}

func newSearcher(h *searched, p pass, budget *search.Budget) *searcher {
	return &searcher{searched: h, pass: p, budget: budget, visited: map[uint64][]indexSet{}}
}

// frontier is porcupine's state.
type frontier struct {
	points []*point
	// The order includes required[:first], and the indexes in ahead. placed is a hash of them all.
	first  int
	ahead  []int
	placed uint64
	// created is the count of steps when the frontier was made, which identifies it.
	created int64
}

// run returns the end of a complete order, or nil.
func (s *searcher) run() *point {
	start := &frontier{}
	s.farthest = start
	if !s.settle(start, []*point{s.origin()}) || s.end != nil {
		return s.end
	}
	operations := make([]porcupine.Operation, len(s.required))
	for i, x := range s.required {
		operations[i] = porcupine.Operation{Input: i, Call: x.Call, Return: x.Return}
	}
	// A frontier omits the points that an earlier one had, so no two are equal. Porcupine continues from each frontier
	// that it is given, and so misses none of them.
	porcupine.CheckOperations(porcupine.Model{
		Init: func() any { return start },
		Step: func(from, i, _ any) (bool, any) {
			next := s.step(from.(*frontier), i.(int))
			return next != nil, next
		},
		Hash: func(f any) uint64 { return mix(1, uint64(f.(*frontier).created)) },
	}, operations)
	return s.end
}

func (s *searcher) stopped() bool {
	return s.budget.Err() != nil || s.endless || !s.exhaustive && s.budget.Spent()-s.farthest.created > s.patience
}

// step returns the frontier after required[i], or nil if that operation leads to no new point.
func (s *searcher) step(from *frontier, i int) *frontier {
	if s.stopped() {
		return nil
	}
	x, points := s.required[i], from.points
	if x.F == operation.NewIncarnation {
		points = s.recoveries(from, x)
	}
	var reached []*point
	for _, p := range points {
		if p.read || s.stopped() {
			continue
		}
		if next := s.takeRequired(p, x); next != nil {
			reached = append(reached, next)
			p.read = x.due == nil && !x.request.Mutates() && next.state == p.state
		}
	}
	if len(reached) == 0 {
		return nil
	}
	next := from.with(i)
	if !s.settle(next, reached) {
		return nil
	}
	s.budget.Keep(len(s.required) / 8) // porcupine keeps each state with one bit for every operation
	return next
}

// with returns a frontier without points, whose order also includes required[i].
func (f *frontier) with(i int) *frontier {
	next := &frontier{first: f.first, ahead: f.ahead, placed: f.placed ^ mix(1, uint64(i))}
	if i != f.first {
		next.ahead = append(slices.Clip(f.ahead), i)
		return next
	}
	next.first++
	for slices.Contains(f.ahead, next.first) {
		next.first++
	}
	if next.first > i+1 {
		next.ahead = slices.DeleteFunc(slices.Clone(f.ahead), func(k int) bool { return k < next.first })
	}
	return next
}

// settle fills f with the given points and those that optional executions lead to. It reports whether porcupine should accept f.
func (s *searcher) settle(f *frontier, roots []*point) bool {
	f.created = s.budget.Spent()
	complete := f.first == len(s.required)
	if complete && s.finish(roots) {
		return true
	}
	f.points = s.closure(f, roots)
	if complete {
		return s.finish(f.points)
	}
	if len(f.points) > 0 && f.first > s.farthest.first {
		s.farthest = f
	}
	return len(f.points) > 0
}

// finish sets s.end if the order of one of the points can be completed with the purges that were acknowledged and have not
// taken effect yet.
func (s *searcher) finish(points []*point) bool {
	owed := slices.DeleteFunc(slices.Clone(s.optional), func(x *execution) bool { return !s.owes(x) })
	slices.SortStableFunc(owed, func(a, b *execution) int { return cmp.Compare(a.request.Intent, b.request.Intent) })
	for _, p := range points {
		end := p
		for _, x := range owed {
			if end != nil && !p.spent.has(x.slot) {
				end = s.take(end, x, Placed{Index: x.index})
			}
		}
		if end == nil && s.relaxed { // the next pass decides whether the promises can be kept
			end = p
		}
		if end != nil {
			s.end = end
			return true
		}
	}
	return false
}

// stuckAt returns the operation that no order gets past, if f is the farthest frontier of an exhaustive pass.
func (h *searched) stuckAt(f *frontier) *operation.Op {
	if len(h.required) == 0 { // an acknowledged purge cannot take effect
		return h.optional[slices.IndexFunc(h.optional, h.owes)].Op
	}
	x := h.required[f.first]
	return cmp.Or(x.due, x).Op
}

// misfit describes how the reply that returns first among those that f lacks differs from the model's at the first point of f.
func (h *searched) misfit(f *frontier) string {
	if len(h.required) == 0 || len(f.points) == 0 {
		return ""
	}
	x := h.required[f.first]
	if x.due != nil {
		return "it has not taken effect by its deadline"
	}
	_, want := h.execute(f.points[0].state, x.Op, x.request, ChoiceOf(&x.request, x.reply))
	return h.differs(x.Op, &x.request, &want, x.reply)
}
