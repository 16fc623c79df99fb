package proof

import (
	"fmt"
	"strings"

	"purgelab/traces/tlc"
	"purgelab/traces/tlc/internal/smt"
)

// Counterexample refutes one proof obligation. Its state satisfies the inductive invariant Inv, or
// Init, but may be unreachable. It therefore shows either that the module has a bug, or that Inv is
// too weak to exclude that state.
type Counterexample struct {
	Constants []Binding `json:"constants"`
	State     []Binding `json:"state"`
	// Action, Arguments and Next are empty if the state itself is the violation. Next is also empty
	// if the action is not well defined.
	Action    string    `json:"action,omitempty"`
	Arguments []Binding `json:"arguments,omitempty"` // the variables of the \E around the action
	Next      []Binding `json:"next,omitempty"`
	// Line and Formula give the conjunct that is false.
	Line    int    `json:"line"`
	Formula string `json:"formula"`
}

// Binding is a TLA+ name with its value in a counterexample. In JSON, the value is a string in TLA+
// notation.
type Binding struct {
	Name  string    `json:"name"`
	Value tlc.Value `json:"value"`
}

func newCounterexample(step string, e *smt.Example) *Counterexample {
	if e == nil {
		return nil
	}
	c := &Counterexample{
		Constants: bindings(e.Constants), State: bindings(e.State), Arguments: bindings(e.Arguments), Next: bindings(e.Next),
		Line: e.Violated.Line, Formula: e.Violated.Text,
	}
	if len(e.Next)+len(e.Arguments) > 0 {
		c.Action = step
	}
	return c
}

func bindings(from []tlc.Binding) []Binding {
	to := make([]Binding, len(from))
	for i, b := range from {
		to[i] = Binding(b)
	}
	return to
}

func stepOf(state []Binding) tlc.Step {
	var s tlc.Step
	for _, b := range state {
		s.State = append(s.State, tlc.Binding(b))
	}
	return s
}

// String shows the state, the action, what changes in the next state, and the false conjunct.
func (c *Counterexample) String() string {
	var b strings.Builder
	section := func(title string, lines ...string) {
		for _, line := range lines {
			fmt.Fprintf(&b, "%-10s  %s\n", title, line)
			title = ""
		}
	}
	section("constants", equations(c.Constants)...)
	section("state", equations(c.State)...)
	if c.Action != "" {
		action := c.Action
		if len(c.Arguments) > 0 {
			action += " with " + strings.Join(equations(c.Arguments), ", ")
		}
		section("action", action)
	}
	if len(c.Next) > 0 {
		var changes []string
		for _, change := range tlc.Diff(stepOf(c.State), stepOf(c.Next)) {
			changes = append(changes, change.String())
		}
		if changes == nil {
			changes = []string{"the same"}
		}
		section("next state", changes...)
	}
	section("false", fmt.Sprintf("line %d: %s", c.Line, c.Formula))
	return b.String()
}

// equations formats each binding as a line "name = value". A TLA+ function whose results are
// compound values, such as records, gets one line "name[key] = value" for each key.
func equations(all []Binding) []string {
	var lines []string
	for _, b := range all {
		if v := b.Value; v.Shape == tlc.Function && len(v.Items) > 0 && v.Items[0].Shape != tlc.Atom {
			for i, key := range v.Keys {
				lines = append(lines, fmt.Sprintf("%s[%s] = %s", b.Name, key, v.Items[i]))
			}
			continue
		}
		lines = append(lines, b.Name+" = "+b.Value.String())
	}
	return lines
}
