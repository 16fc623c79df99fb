package userspec

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"purgelab/internal/excerpt"
	"purgelab/internal/text"
	"purgelab/model/undecided"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
)

// Report is the result of validating one trace. docs/own-traces.md shows the comments of its fields, and those of Coverage and Rejection.
type Report struct {
	// Trace is the name of the trace file.
	Trace string `json:"trace"`
	// Verdict is `pass`, `fail` or `undecided`.
	Verdict tlc.Verdict `json:"verdict"`
	// Reason says why the trace is undecided.
	Reason string `json:"reason,omitempty"`
	// ReasonName is the heading of that reason's entry, which `purgelab help` prints.
	ReasonName undecided.Name `json:"reason_name,omitempty"`
	// Events is the number of events in the file.
	Events int `json:"events"`
	// Judged is the number of events that were accepted or rejected.
	Judged int `json:"judged"`
	// Coverage says what the trace has left unchecked. It is present if a behaviour matches all events and satisfies the invariants.
	Coverage *Coverage `json:"coverage,omitempty"`
	// Rejections describes the first line that is wrong. For an undecided trace, it describes the line that may be wrong, if there is one.
	Rejections []Rejection `json:"rejections,omitempty"`
}

// Coverage says what a trace has left unchecked.
type Coverage struct {
	// Actions is the number of alternatives of the next-state relation.
	Actions int `json:"actions"`
	// Unused lists the alternatives that never occurred.
	Unused []string `json:"unused"`
	// Uncompared lists the variables of which no event has a value.
	Uncompared []string `json:"uncompared"`
	// Checked lists the invariants, and the temporal properties without liveness.
	Checked []string `json:"checked,omitempty"`
	// Liveness lists the other properties, whose liveness a finite trace cannot violate.
	Liveness []string `json:"liveness,omitempty"`
	// Ignored lists the constraints of the configuration.
	Ignored []string `json:"ignored,omitempty"`
	// SilentSteps is the number of steps without an event in the behaviour that matches.
	SilentSteps int `json:"silentSteps"`
	// MostStates is the largest number of states that were possible at one event.
	MostStates int `json:"mostStates"`
	// Partial says why the search has followed only some of the behaviours that match. It is empty if the properties hold in all of them.
	Partial string `json:"partial,omitempty"`
}

// Rejection describes an event that the specification does not allow, or after which a property is violated.
type Rejection struct {
	// Spec is the name of the module.
	Spec string `json:"spec"`
	// Line is the line of the event.
	Line int `json:"line"`
	// Event is the event's action with its arguments.
	Event string `json:"event,omitempty"`
	// Matched is the number of events before it.
	Matched int `json:"matched"`
	// Property is the property that is violated, if the specification allows the event.
	Property string `json:"property,omitempty"`
	// Summary says what is wrong with the line.
	Summary string `json:"summary"`
	// Reason says in one line which condition fails, with its values.
	Reason string `json:"reason"`
	// Harm explains that condition, as the field `harm` of a counterexample does.
	Harm *models.Harm `json:"harm,omitempty"`
	// State is the state before the event, or the one that violates the property. If several are possible, it is
	// the one from which a step comes closest to the event.
	State map[string]string `json:"state,omitempty"`
	// States is the number of possible states.
	States int `json:"states,omitempty"`
	// Enabled lists the actions that are allowed in `state`.
	Enabled []string `json:"enabled,omitempty"`
	// Read lists the variables of `state` on which the failed conditions depend.
	Read []string `json:"read,omitempty"`

	// Steps are the last ones that lead to State, and Lines the lines of their events: 0 for a step without one.
	Steps []tlc.Step `json:"-"`
	Lines []int      `json:"-"`
}

func (o Options) report(t *Trace, r tlc.TraceResult) Report {
	out := Report{Trace: t.Name, Events: t.Events, Judged: r.Matched}
	x := models.ExplainTrace(o.Spec, o.Model, r)
	var reason *undecided.Reason
	switch r.Outcome {
	case tlc.Matched:
		out.Coverage = o.coverage(r, x)
		if r.Steps == 0 {
			reason = undecided.NothingToValidate.Because("nothing to validate: the trace has no event after Init")
		} else if !r.Compares {
			reason = undecided.NothingCompared.Because("the trace compares nothing: its actions can occur in this order, but no event gives the value of an argument or a variable")
		} else {
			out.Verdict = tlc.Pass
		}
	case tlc.Ambiguous:
		if r.Property == "" {
			reason = undecided.TraceSearchGap.Because("a behaviour matches the trace, but the specification can violate a property on the way, and %s", o.gap(r, x))
			break
		}
		r.Line = r.History[len(r.History)-1].Line
		reason = undecided.AmbiguousTrace.Because("the trace matches a behaviour that violates %s, and one that does not; log more arguments, variables or actions to tell them apart", r.Property)
		out.Rejections = []Rejection{o.rejection(r, x)}
	case tlc.Stuck, tlc.Violated:
		if r.Error != nil && r.Error.Line == r.Line {
			reason = undecided.TraceSearchGap.Because("%s", o.gap(r, x))
			break
		}
		out.Rejections = []Rejection{o.rejection(r, x)}
		if gap := o.gap(r, x); gap != "" {
			reason = undecided.TraceSearchGap.Because("no behaviour that was found matches up to %s, but %s", lineText(r.Line), gap)
		} else if r.Line == 0 && r.Outcome == tlc.Stuck {
			reason = undecided.NoInitialState.Because("the specification has no initial state")
		} else if bound := o.unconfirmedBound(r); bound != "" {
			reason = undecided.BoundExceeded.Because("%[1]s is wrong unless %[2]s only bounds the model; raise that constant, or confirm it as a limit of the system with --set %[2]s=%[3]s",
				lineText(r.Line), bound, excerpt.Line(r.Bounds[bound], 60))
		} else {
			out.Verdict = tlc.Fail
			out.Judged++
		}
	}
	out.Reason, out.ReasonName = reason.String(), reason.Name()
	return out
}

// unconfirmedBound returns a constant on which the refusal of an event depends and that the user has not set, or "". A bound
// for model checking, as in end < MaxEnd, cannot be told from a real limit, such as the capacity of a queue.
func (o Options) unconfirmedBound(r tlc.TraceResult) string {
	for _, name := range slices.Sorted(maps.Keys(r.Bounds)) {
		sets := func(setting string) bool {
			given, _, _ := strings.Cut(setting, "=")
			return strings.TrimSpace(given) == name
		}
		if r.Outcome == tlc.Stuck && !slices.ContainsFunc(o.Settings, sets) {
			return name
		}
	}
	return ""
}

func (o Options) coverage(r tlc.TraceResult, x models.TraceExplanation) *Coverage {
	return &Coverage{
		Actions: len(r.Actions), Unused: r.Unused, Uncompared: r.Uncompared, Checked: x.Checked, Liveness: x.Liveness, Ignored: x.Ignored,
		SilentSteps: r.SilentSteps, MostStates: r.MostStates, Partial: o.gap(r, x),
	}
}

// gap says why the search may have missed a behaviour, or returns "".
func (o Options) gap(r tlc.TraceResult, x models.TraceExplanation) string {
	switch {
	case r.Error != nil:
		return fmt.Sprintf("at %s, %s", lineText(r.Error.Line), x.Error)
	case r.SilentLimitAt != nil:
		return fmt.Sprintf("before %s, more than %s can occur in a row; give such an action an event, or raise --max-silent",
			lineText(*r.SilentLimitAt), text.Plural(o.MaxSilent, "silent step"))
	case r.StateLimitAt != nil:
		return fmt.Sprintf("from %s on, the specification can be in too many states to follow them all; log more arguments, variables or actions, or raise --max-states from %d",
			lineText(*r.StateLimitAt), o.MaxStates)
	case r.Random != "":
		return fmt.Sprintf(`the specification draws values with %s, so the search has seen only some of its steps; use \E instead`, r.Random)
	}
	return ""
}

func lineText(line int) string {
	if line == 0 {
		return "the initial state"
	}
	return fmt.Sprintf("line %d", line)
}

func (o Options) rejection(r tlc.TraceResult, x models.TraceExplanation) Rejection {
	out := Rejection{
		Spec: o.module(), Line: r.Line, Matched: r.Matched, Property: r.Property, Reason: x.Harm.Summary(), Harm: x.Harm,
		States: r.States, Enabled: enabledText(r.Enabled), Steps: x.Steps,
		Event: excerpt.Message(r.Event), Read: slices.Compact(slices.Sorted(slices.Values(r.Read))),
	}
	for _, s := range r.History {
		if s.Silent {
			s.Line = 0
		}
		out.Lines = append(out.Lines, s.Line)
	}
	var last tlc.TraceStep
	if len(r.History) > 0 {
		last, out.State = r.History[len(r.History)-1], map[string]string{}
	}
	for _, b := range last.State {
		out.State[b.Name] = b.Value.Sorted().String()
	}
	switch {
	case r.Property == "" && len(r.History) == 0:
		out.Summary = fmt.Sprintf("the specification (%s) does not allow this initial state", out.Spec)
	case r.Property == "":
		out.Summary = fmt.Sprintf("the specification (%s) does not allow this event", out.Spec)
	case r.Outcome == tlc.Violated && last.Action == tlc.InitialStep && last.Line == r.Line:
		out.Summary = "the initial state violates " + r.Property
	case r.Outcome == tlc.Ambiguous:
		out.Summary = fmt.Sprintf("%s may be violated here", r.Property)
	case last.Silent:
		out.Summary = fmt.Sprintf("this event is possible only if a silent step before line %d has violated %s", last.Line, r.Property)
	case last.Line != r.Line:
		out.Summary = fmt.Sprintf("this event is possible only if %s was violated at %s", r.Property, lineText(last.Line))
	default:
		out.Summary = fmt.Sprintf("the specification (%s) allows this event, but it violates %s", out.Spec, r.Property)
	}
	return out
}

// enabledText returns the calls as "Read(g=1)". It ends the calls of an action with "Read(…)" if there may be more.
func enabledText(list []tlc.Enabled) (calls []string) {
	for _, e := range list {
		for _, arguments := range e.Calls {
			var parts []string
			for _, a := range arguments {
				parts = append(parts, a.Name+"="+excerpt.Line(a.Parsed().String(), 80))
			}
			if parts == nil {
				calls = append(calls, e.Action)
			} else {
				calls = append(calls, e.Action+"("+strings.Join(parts, " ")+")")
			}
		}
		if e.More && len(e.Calls) == 0 {
			calls = append(calls, "perhaps "+e.Action)
		} else if e.More {
			calls = append(calls, e.Action+"(…)")
		}
	}
	return calls
}
