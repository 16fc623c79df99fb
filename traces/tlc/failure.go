package tlc

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
)

// Failure says why a counterexample violates a formula. TLC has evaluated all of its values in the states
// of that counterexample.
type Failure struct {
	Formula string
	// Action is set if no step matches an event of a trace. It is the name in that event, without its instances.
	Action string
	// Conditions holds the expression at fault. If the formula allows alternatives, all of them fail, and
	// Conditions has an expression for each of those that come closest. Others counts the rest.
	Conditions []Condition
	Others     int
	// OnlyGuards says that the step has the effect of the closest actions, so that Conditions holds their false guards.
	OnlyGuards bool
	// Together says that Conditions are no alternatives, but the differences between one step and its event.
	Together bool
	// Problem says why there is no explanation. The other fields are then empty.
	Problem string
}

// Condition is an expression that lacks the truth value that a formula needs.
type Condition struct {
	Span Span
	Want bool // the truth value that it should have
	// Relation is the operator of a comparison (=, /=, <, >, \leq, \geq, \in, \notin, \subseteq, \equiv),
	// UNCHANGED, ENABLED, "empty" for a quantifier that finds no matching element, or "" for any other expression.
	Relation string
	// Operands are the two sides of a comparison, the new and the old value for UNCHANGED, or the sets of
	// a quantifier. For a comparison of two tuples, they are the first items that differ.
	Operands []Term
	Terms    []Term // the subexpressions

	Step   int  // the number of the state in which it is evaluated; a prime refers to the next one
	Primed bool // the whole expression stands under a prime
	Guard  bool // it is a guard of an action that must be enabled

	Path       []Definition // the definitions that lead to it, outermost first
	Bound      []Named      // the quantified variables on that path
	Parameters []Named      // those of the last definition

	// Awaited is the enclosing formula that should eventually hold, but holds in no state from Since on.
	Awaited *Awaited
	// Outside is set for \in: the innermost component of the left side that is not in its set.
	Outside *Outside
	// Extra is set for \subseteq: the elements that the right side lacks.
	Extra []string
	// Mismatch is set if the expression disagrees with a value in a trace.
	Mismatch *Mismatch
}

// Mismatch is a component of a logged value, such as call[1].pc, that differs from the specification's. Logged is JSON, and
// Allowed is TLA+. Their meaning depends on the kind:
//
//	value    Logged does not match Allowed
//	member   Logged matches no element of the set Allowed
//	key      the record or function Allowed lacks the key Logged
//	element  the array has the element or pair Logged where the set or function has Allowed
//	extra    the set or function Allowed lacks the element or pair Logged
//	missing  the array Logged lacks the element or pair Allowed
type Mismatch struct {
	Kind, Path, Logged, Allowed string

	Quantified bool // Path is the variable of a quantifier, and the condition is that quantifier's set
	Quoted     bool // Logged is a string of digits, and Allowed has numbers
}

// Term is an expression with its value, as TLC prints it.
type Term struct {
	Span     Span
	Value    string
	Constant bool // it depends on no variable, parameter or bound name
}

// Named is a name with its value, as TLC prints it.
type Named struct{ Name, Value string }

// Parsed returns the value with sorted records. One that TLC prints as a formula, such as Seq(Nat), is an atom.
func (n Named) Parsed() Value {
	v, err := ParseValue(n.Value)
	if err != nil {
		return Value{Text: strings.Join(strings.Fields(n.Value), " ")}
	}
	return v.Sorted()
}

// Definition locates the definition of an operator.
type Definition struct {
	Name string
	Span Span
}

// Awaited is a formula that a liveness property requires to hold in some state from step Since on.
type Awaited struct {
	Span  Span
	Since int
}

// Outside is a component of a value, such as .marks.start, that is not in the set that its type requires.
type Outside struct{ Path, Value, Set string }

// explanation returns the request that launcher/Counterexample.java expects.
func (o Options) explanation() string {
	var words []string
	for _, name := range o.Explain.Invariants {
		words = append(words, "[]"+name)
	}
	if o.NameSteps {
		words = append(words, "-steps")
	}
	if o.Shorten && o.NameSteps {
		words = append(words, "-shorten")
	}
	return strings.Join(append(words, o.Explain.Properties...), " ")
}

func parseFailure(text string) *Failure {
	var f Failure
	if err := json.Unmarshal([]byte(text), &f); err != nil {
		return &Failure{Problem: "unreadable explanation: " + err.Error()}
	}
	return &f
}

// nameSteps copies the launcher's names into the steps of a trace. A step without one keeps TLC's.
// The launcher names a step with a record in the variable "last" only if that record is left from an earlier step,
// so such a step loses the variable.
func nameSteps(trace []Step, text string) {
	var names []Step
	if json.Unmarshal([]byte(text), &names) != nil || len(names) >= len(trace) {
		return
	}
	for i, named := range names {
		if s := &trace[i+1]; named.Action != "" {
			s.Action, s.Module, s.Arguments = named.Action, named.Module, named.Arguments
			s.State = slices.DeleteFunc(s.State, func(b Binding) bool { return b.Name == "last" && b.Value.Shape == Record })
		}
	}
}

// A revisedTrace replaces the states of a counterexample after the first Kept ones. Back is as in Step.
type revisedTrace struct {
	Kept   int
	States []string
	Back   int
}

// reviseTrace applies the launcher's revision of the counterexample. The names of the new steps follow in a later message.
func (r *reader) reviseTrace(text string) error {
	var revised revisedTrace
	if err := json.Unmarshal([]byte(text), &revised); err != nil {
		return err
	}
	old := r.result.Trace
	trace := slices.Clone(old[:min(revised.Kept, len(old))])
	for _, text := range revised.States {
		state, err := parseState(text)
		if err != nil {
			return err
		}
		trace = append(trace, Step{Number: len(trace) + 1, Action: cmp.Or(r.closing, "Next"), State: state})
	}
	if n := len(old); n > 0 && len(old[n-1].State) == 0 { // the behaviour stutters or loops
		trace = append(trace, Step{Number: len(trace) + 1, Action: old[n-1].Action, Back: revised.Back})
	}
	if len(trace) < len(old) {
		r.result.ShortenedFrom = len(old)
	}
	r.result.Trace = trace
	return nil
}
