package tlc

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
)

// Validation asks for the behaviours that match traces, instead of a check of the model.
type Validation struct {
	// Dir holds the traces in the files 0, 1 and so on, in the format of launcher/EventFile.java.
	Dir    string
	Traces int

	Silent    []string // the actions that need no event
	MaxSilent int      // the most steps of those in a row
	MaxStates int      // the most states that are kept for one event

	// Lazy names constant definitions that TLC must not evaluate unless they are used.
	Lazy []string

	// Progress, if set, receives the number of finished traces, and of the matched events of the next one.
	Progress func(traces, events int)
}

// arguments returns what launcher/TraceValidation.java expects before TLC's own arguments.
func (v *Validation) arguments() []string {
	if v == nil {
		return nil
	}
	return []string{
		"-validate", v.Dir, strconv.Itoa(v.Traces), strings.Join(v.Silent, ","),
		strconv.Itoa(v.MaxSilent), strconv.Itoa(v.MaxStates), strings.Join(v.Lazy, ","),
	}
}

// Outcome says how the search for the behaviours of a trace has ended.
type Outcome string

// The outcomes of a search. A check is an invariant, or a part of a PROPERTY that a state or a step can violate.
const (
	Matched   Outcome = "matched"   // a behaviour matches all events, and none that was found fails a check
	Ambiguous Outcome = "ambiguous" // such a behaviour passes the checks, but another one fails them, or may do so
	Stuck     Outcome = "stuck"     // no step matches an event
	Violated  Outcome = "violated"  // each behaviour that matches up to an event fails a check
)

// TraceResult is the result of a Validation for one trace. A line of 0 stands for an initial state without an event.
type TraceResult struct {
	// Unknown is set if the trace does not fit the specification. The other fields are then incomplete.
	Unknown *UnknownName

	Outcome Outcome
	Matched int    // the number of events before Line, or of all events
	Line    int    // of the event at which the search is Stuck or Violated
	Event   string // its action and arguments

	// Each of these says that the search may have missed a behaviour.
	StateLimitAt  *int // the first line at which the search has left states out
	SilentLimitAt *int // the first line before which more than MaxSilent steps are possible
	Error         *EvaluationError
	Random        string // an operator with which the specification draws random values

	Steps       int      // the events other than Init
	Compares    bool     // some event has the value of an argument or a variable
	Uncompared  []string // the variables of which no event has a value
	Actions     []string // the alternatives of the next-state relation
	Unused      []string // those that the matching behaviour does not take
	Temporal    []string // the properties that only an infinite behaviour can violate
	SilentSteps int      // in the matching behaviour
	MostStates  int      // for one event

	Property string      // the check that fails
	Failure  *Failure    // why it fails, or else why the closest step does not match
	History  []TraceStep // the last steps up to that state, or before that step
	Read     []string    // the variables that the conditions of Failure read
	States   int         // the number of states from which a matching step was sought
	Enabled  []Enabled   // in the last state of History
	// Bounds holds the constants on which a failed comparison or an empty choice depends, with their values.
	Bounds map[string]string
}

// UnknownName is a name in a trace that the specification lacks.
type UnknownName struct {
	// Kind is "action", "definition" for one that the next-state relation does not use, "init" for an event Init that is
	// not the first, "parameter", "position" for too many arguments, "variable" or "field".
	Kind  string
	Line  int // 0 for a silent action
	Name  string
	Owner string // the action of a parameter, or the path to the record of a field
	Known []string
}

// EvaluationError is the first expression that had no value.
type EvaluationError struct {
	Line    int
	Span    Span
	Message string
	Stack   string // TLC's list of the nested expressions that it was evaluating, if any
}

// Spans returns the place of the expression, and then those within it that lead to the error.
func (e EvaluationError) Spans() []Span {
	return append([]Span{e.Span}, (&Result{Errors: []string{e.Stack}}).ErrorSpans()...)
}

// TraceStep is a step of a behaviour that matches a trace.
type TraceStep struct {
	Step
	Line   int  // of its event, or of the next event
	Silent bool // it has no event
}

// UnmarshalJSON parses the state, which the launcher sends as TLC prints it.
func (s *TraceStep) UnmarshalJSON(text []byte) error {
	sent := struct {
		Action, State string
		Arguments     []Named
		Line          int
		Silent        bool
	}{Action: InitialStep}
	if err := json.Unmarshal(text, &sent); err != nil {
		return err
	}
	state, _ := parseState(sent.State) // a state that cannot be read is shown in part
	*s = TraceStep{Step{Action: sent.Action, Arguments: sent.Arguments, State: state}, sent.Line, sent.Silent}
	return nil
}

// Enabled lists the first calls of an action that have a step. More says that there may be others.
type Enabled struct {
	Action string
	Calls  [][]Named
	More   bool
}

func (r *reader) traceResult(text string) {
	var result TraceResult
	if err := json.Unmarshal([]byte(text), &result); err != nil {
		r.result.Errors = append(r.result.Errors, fmt.Sprintf("unreadable result of a trace: %v", err))
		r.stop(err)
		return
	}
	r.result.Traces = append(r.result.Traces, result)
	r.success = len(r.result.Traces) == r.validation.Traces
	r.finished = r.success
	r.traceProgress(0)
}

func (r *reader) traceProgress(events int) {
	if r.validation.Progress != nil {
		r.validation.Progress(len(r.result.Traces), events)
	}
}
