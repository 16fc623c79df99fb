package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/history"
	"purgelab/linearizability/internal/decide"
	"purgelab/linearizability/verdict"
	"purgelab/model"
	"purgelab/model/op"
	"purgelab/model/search"
)

// effective lists the operations that may have taken effect. A model.Placed indexes it.
func (p *Partition) effective() []int32 {
	var out []int32
	for i := range p.Ops {
		if p.Ops[i].Outcome != history.NoEffect {
			out = append(out, int32(i))
		}
	}
	return out
}

// Placed lists the operations of a log in the order in which they take effect.
func (p *Partition) Placed(order *search.Order) []model.Placed {
	effective := p.effective()
	out := make([]model.Placed, 0, len(order.Taken))
	for _, t := range order.Taken {
		if p.parts[t.Step].phase == secondary {
			continue
		}
		i := p.Steps[t.Step].Op
		n, _ := slices.BinarySearch(effective, i)
		x := model.Placed{Index: int32(n)}
		switch o := &p.Ops[i]; {
		case answered(o):
		case o.F == foreign.Append:
			for _, m := range p.of[i] {
				x.Open = max(x.Open, m.timestamp)
			}
		case o.F == foreign.Purge:
			x.Open = generationOf(o)
		}
		out = append(out, x)
	}
	return out
}

// Replay checks the history of a log with its operations in a given order. The fast search
// supplies only what an order does not state: the initial end, second phases, and the place
// of an operation whose reply has no position, which a certificate may omit.
func (p *Partition) Replay(ctx context.Context, order []model.Placed) error {
	switch {
	case len(p.Violations) > 0:
		return errors.New(p.Violations[0].Note)
	case p.Unsupported != "":
		return errors.New(p.Unsupported)
	}
	steps, err := p.chain(order)
	if err != nil {
		return err
	}
	problem := &search.Problem{Model: p, Steps: steps}
	found := decide.Run(ctx, problem, decide.Options{Checker: decide.Fast})
	switch found.Verdict {
	case verdict.Pass:
		return nil
	case verdict.Undecided:
		return errors.New(found.Reason)
	}
	d, err := decide.Locate(ctx, problem, found)
	if err != nil {
		return err
	}
	return fmt.Errorf("line %d: %s", p.Ops[steps[d.Step].Op].Line, p.Explain(d).Note)
}

// chain returns the steps with each operation of an order after the previous one.
func (p *Partition) chain(order []model.Placed) ([]search.Step, error) {
	steps, effective := slices.Clone(p.Steps), p.effective()
	first := map[int32]int32{} // operation → step
	for n, s := range slices.Backward(steps) {
		first[s.Op] = int32(n)
	}
	listed := map[int32]bool{}
	previous, called := int32(0), int64(0)
	for place, x := range order {
		if int(x.Index) >= len(effective) {
			continue // a register, which these models ignore
		}
		i := effective[x.Index]
		n, checked := first[i]
		switch {
		case listed[i] || x.As != model.Itself:
			return nil, &model.OrderError{At: place, Line: p.Ops[i].Line, Reason: "it is in the order twice"}
		case !checked:
			continue
		case steps[n].Return < called:
			return nil, &model.OrderError{At: place, Line: p.Ops[i].Line, Reason: "it returned before an operation that precedes it was called"}
		}
		called = max(called, steps[n].Call)
		steps[n].Call, steps[n].After, steps[n].Hi = called, previous, search.Unbounded
		steps[n].Flags &^= search.Optional
		listed[i], previous = true, n+1
	}
	native := p.Native()
	for n := range steps {
		switch s := &steps[n]; {
		case p.parts[n].phase == secondary:
			s.Call = steps[n-1].Call
		case listed[s.Op] || s.Is(search.Optional):
		case !native[s.Op].Partial && !p.mayOmit(&p.Ops[s.Op], s.Key):
			return nil, &model.OrderError{At: len(order), Line: p.Ops[s.Op].Line, Reason: "it is not in the order"}
		}
	}
	return steps, nil
}

// mayOmit reports whether a certificate may lack an operation whose reply has a position.
func (p *Partition) mayOmit(o *foreign.Op, key search.Key) bool {
	_, hasBlindPoll := p.model.(*logModel).tracksPeak[key]
	return hasBlindPoll || p.stale(o) || refused(o) && p.Holes || o.Ask.Which == op.OffsetForTimestamp ||
		o.F == foreign.Poll && granted(o) && len(o.Answer.Records) == 0 && !p.exhausts(o)
}
