package check

import (
	"slices"
	"testing"

	"purgelab/model"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// worlds is the nondeterministic model that the brute-force checker (naive) searches. To cover
// restarts after data loss, it keeps every earlier state that the partition may restart from, and
// tries every continuation.
type worlds struct {
	sem    model.Semantics
	ops    []modelStep
	stamps []op.Timestamp
}

// modelStep is an operation with the arguments and the result of model.Semantics.Step. The search
// needs them too often to convert them each time.
type modelStep struct {
	*operation.Op
	request *op.Request
	reply   *op.Reply // nil if the outcome is unknown
}

func modelSteps(ops []operation.Op) (steps []modelStep) {
	for _, o := range operation.Effective(ops) {
		s := modelStep{Op: o, request: new(o.ReplicaRequest())}
		if o.Outcome == operation.Answered {
			s.reply = new(o.ReplicaReply(nil))
		}
		steps = append(steps, s)
	}
	return steps
}

// world is one possible state of the partition. past holds the states from which the partition may
// restart after data loss, ending with the current one. older holds those of earlier incarnations,
// from which only a forced restart may continue.
type world struct {
	state *model.State
	past  []moment
	older []moment
}

type moment struct {
	state *model.State
	done  uint64 // bit set of the executed operations
}

func (w *worlds) first() world {
	s := model.Init()
	return world{s, []moment{{s, 0}}, nil}
}

func (a world) equal(b world) bool {
	same := func(x, y moment) bool { return x.done == y.done && x.state.Equal(y.state) }
	return a.state.Equal(b.state) && slices.EqualFunc(a.past, b.past, same) && slices.EqualFunc(a.older, b.older, same)
}

func (a world) done() uint64 { return a.past[len(a.past)-1].done }

// outcomes returns every changed state that operation i can produce from s, ignoring its
// reply.
func (w *worlds) outcomes(s *model.State, i int) []*model.State {
	o := &w.ops[i]
	choices := []model.Choice{{}}
	if o.request.Kind == op.Append {
		for _, ts := range w.stamps {
			choices = append(choices, model.Choice{Timestamp: ts})
		}
	}
	var out []*model.State
	for _, c := range choices {
		if next, _ := w.sem.Step(s, o.request, c); next != s {
			out = append(out, next)
		}
	}
	return out
}

// after returns the world that results when operation i changes the state of world a to s. If i
// cannot be lost, the partition can no longer restart from an earlier state. A bookmark update of
// unknown outcome can always be lost.
func (w *worlds) after(a world, i int, s *model.State) world {
	past, done := a.past, a.done()|1<<i
	if may := w.mayLose(s.Incarnation()); s != a.state && !loses(may, w.ops[i].request.Kind) && !(w.ops[i].reply == nil && keyed(w.ops[i].request)) {
		past = nil
	}
	if s == a.state {
		past = slices.Clone(past)
		past[len(past)-1].done = done
		return world{s, past, a.older}
	}
	return world{s, append(slices.Clip(past), moment{s, done}), a.older}
}

func keyed(r *op.Request) bool {
	return r.Kind == op.StoreBookmark || r.Kind == op.DeleteBookmark || r.Kind == op.Poll
}

// mayLose returns what the successor of incarnation i may lose.
func (w *worlds) mayLose(i op.Incarnation) op.Losses {
	for _, o := range w.ops {
		if o.request.Kind == op.NewIncarnation && o.reply.Position.Incarnation > i {
			return o.request.MayLose
		}
	}
	return 0
}

// intended returns world a, and every world that results from executing again the purges that a
// restart after data loss has lost.
func (w *worlds) intended(a world) []world {
	out := []world{a}
	if a.state.Incarnation() == 1 {
		return out
	}
	for k := 0; k < len(out); k++ {
		for i := range w.ops {
			if w.ops[i].request.Kind != op.Purge || w.sem.Numbering == model.Continue || a.done()&(1<<i) != 0 || !w.before(i, a.state.Incarnation()) {
				continue
			}
			for _, s := range w.outcomes(out[k].state, i) {
				out = append(out, w.after(out[k], i, s))
			}
		}
	}
	return out
}

// before reports whether operation i was called before the partition started the given incarnation
// (its lifetime between two data losses).
func (w *worlds) before(i int, in op.Incarnation) bool {
	for _, o := range w.ops {
		if o.request.Kind == op.NewIncarnation && o.reply.Position.Incarnation == in {
			return w.ops[i].Call < o.Return
		}
	}
	return false
}

func (w *worlds) step(a world, i int) []world {
	o := &w.ops[i]
	if o.request.Kind == op.NewIncarnation {
		return w.begin(a, o)
	}
	if o.reply == nil {
		out := []world{a}
		for _, s := range w.outcomes(a.state, i) {
			out = append(out, w.after(a, i, s))
		}
		return out
	}
	next, want := w.sem.Step(a.state, o.request, model.ChoiceOf(o.request, o.reply))
	if model.Differs(o.request, &want, o.reply) != "" {
		return nil
	}
	return []world{w.after(a, i, next)}
}

// maxTail is the most uncommitted operations that a restart after data loss inherits.
const maxTail = 4

// begin returns the worlds that o, a restart after data loss, can lead to. It tries every state in
// a.past, followed by every sequence of up to maxTail operations that another replica's log may hold.
func (w *worlds) begin(a world, o *modelStep) []world {
	var out []world
	in := o.reply.Agreed.Incarnation
	revisited := slices.ContainsFunc(w.ops, func(x modelStep) bool {
		return x.request.Kind == op.NewIncarnation && x.Call > o.Call && x.reply.Agreed.Incarnation < o.reply.Position.Incarnation
	})
	var fill func(m moment, tail []moment, depth int)
	fill = func(m moment, tail []moment, depth int) {
		next, want := w.sem.Step(m.state, o.request, model.ChoiceOf(o.request, o.reply))
		if model.Differs(o.request, &want, o.reply) == "" && w.agrees(m.state, o) {
			b := world{state: next, past: []moment{{next, m.done}}}
			if revisited {
				b.older = slices.Concat(a.older, a.past, tail)
			}
			out = append(out, b)
		}
		if depth == maxTail {
			return
		}
		for i := range w.ops {
			x := &w.ops[i]
			if m.done&(1<<i) != 0 || x.Call > o.Return || x.request.Incarnation > in || x.reply != nil && x.request.Kind != op.Purge || x.request.Kind == op.NewIncarnation {
				continue
			}
			for _, s := range w.outcomes(m.state, i) {
				next := moment{s, m.done | 1<<i}
				fill(next, append(slices.Clip(tail), next), depth+1)
			}
		}
	}
	from := a.past
	if o.request.MayLose&op.LosesSynced != 0 {
		if from = slices.Concat(a.older, from); in >= a.state.Incarnation() {
			fill(moment{model.Create(in), 0}, nil, maxTail)
		}
	}
	for _, m := range from {
		if m.state.Incarnation() == in {
			fill(m, nil, 0)
		}
	}
	return out
}

// agrees reports whether state s contains the messages that clients saw in the part of the log that
// survived o, a restart after data loss. That part ends at o.reply.Agreed.
func (w *worlds) agrees(s *model.State, o *modelStep) bool {
	a := o.reply.Agreed
	if a.Generation != s.Generation() {
		return true
	}
	for i := range w.ops {
		x := &w.ops[i]
		if x.reply == nil || x.reply.Code != op.OK || x.reply.Position.Incarnation != a.Incarnation || x.reply.Position.Generation != a.Generation {
			continue
		}
		var held []op.Payload
		switch x.request.Kind {
		case op.Append:
			held = x.request.Payloads
		case op.Poll:
			for _, r := range x.reply.Records {
				held = append(held, r.Payload)
			}
		}
		for k, p := range held {
			at := x.reply.Position.Offset + op.Offset(k)
			if m, ok := s.Message(at); ok && at < a.Offset && m.Payload != p {
				return false
			}
		}
	}
	return true
}

// TestNewIncarnationsAgreeWithNaive compares the checker with a brute-force search, on histories in
// which the partition restarts after data loss.
func TestNewIncarnationsAgreeWithNaive(t *testing.T) { agreeWithNaive(t, true) }
