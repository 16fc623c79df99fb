package model

import (
	"cmp"
	"fmt"

	"github.com/anishathalye/porcupine"

	"purgelab/model/op"
	"purgelab/model/search"
)

// Limits bound a search by porcupine. Zero means no limit.
type Limits struct {
	Steps int64 // of the model
	Bytes int64 // estimated size of the visited states
}

// Problem is the history of one partition, ready for a checker.
type Problem struct {
	// Operations are the input for porcupine. Only Prepare sets them.
	Operations []porcupine.Operation

	history *historyModel
	limits  search.Limits
	adapter *search.Adapter
}

// NewProblem describes a history for package search.
func NewProblem(sem Semantics, ops []Operation) *Problem {
	return &Problem{history: newHistoryModel(sem, ops)}
}

// Search returns the input for search.Fast and search.Porcupine.
func (p *Problem) Search() *search.Problem {
	return &search.Problem{Model: p.history, Steps: p.history.steps}
}

// Checked counts the operations that have a step.
func (p *Problem) Checked() int { return p.count(func(int) bool { return true }) }

// Unknowns counts the unknown outcomes that the history itself did not settle.
func (p *Problem) Unknowns() int {
	return p.Checked() - p.count(func(step int) bool { return p.history.actions[step].reply != nil })
}

// count counts the operations with a selected step. The steps of an operation are adjacent.
func (p *Problem) count(selected func(step int) bool) int {
	n, last := 0, int32(-1)
	for step := range p.history.steps {
		if i := p.history.steps[step].Op; i != last && selected(step) {
			n, last = n+1, i
		}
	}
	return n
}

// Placed converts an order of steps into the form that Replay proves.
func (p *Problem) Placed(order *search.Order) []Placed {
	m := p.history
	out := make([]Placed, 0, len(order.Taken))
	placed := make([]bool, len(m.ops))
	kept := 0
	p.Search().Walk(order, func(step int32, _, after search.State) {
		x, a := Placed{Index: m.steps[step].Op}, m.actions[step]
		o, s := &m.ops[x.Index], after.(*historyState)
		switch {
		case a.role == diverge:
			kept = len(out)
			return
		case a.role == rewind:
			if kept < len(out) {
				out = append(out, Placed{Index: x.Index, As: Cut, Open: int64(kept)})
			}
			return
		case o.Reply != nil && a.role == itself:
		case o.Request.Kind == op.Append:
			x.Open = int64(s.latest)
		case o.Request.Kind == op.Purge:
			x.Open = int64(s.settled)
		}
		if a.role != itself && (o.Reply != nil || placed[x.Index]) {
			x.As = Again
		}
		placed[x.Index] = true
		out = append(out, x)
	})
	return out
}

// Mismatch says why a step does not fit a state.
func (p *Problem) Mismatch(d search.DeadEnd) string {
	m, s := p.history, d.State.(*historyState)
	o, got := &m.ops[m.steps[d.Step].Op], m.actions[d.Step].reply
	why := "no state that the durability policy permits leads to these bounds"
	if d.Err != nil {
		why = "no order explains the replies from this one on; the search for the cause met its limit"
	} else if o.Request.Kind != op.NewIncarnation {
		_, want := m.execute(s.State, o.Request, ChoiceOf(o.Request, got))
		why = cmp.Or(m.differs(o, &want, got), "the next incarnation lacks this change, which its durability policy must keep")
	}
	return fmt.Sprintf("line %d, process %d: %s; %s (in the state %s)", o.Line, o.Client, Describe(o.Request, o.Reply), why, s)
}
