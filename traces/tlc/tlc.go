// Package tlc runs the TLC model checker and parses its output.
//
// TLC is a Java program, whose jar is used unchanged. Find looks for it, and for the
// Java to run it with; Run starts it on one module and one configuration and
// turns what it prints into a Result; Table prints a counterexample so that a
// person can read it.
//
// The Java classes in the directory launcher start TLC. They keep it from listening on a
// port, have it evaluate the parts of a violated formula (Failure), search for the
// behaviours that match a trace (Validation), and let several runs share a JVM (Tool.Shared).
//
// Verdicts come from the messages that TLC frames when it is started with
// -tool, never from the exit code alone:
//
//	@!@!@STARTMSG 2110:1 @!@!@          number : class (0 ok, 1 error, 4 state)
//	Invariant NeverTwice is violated.
//	@!@!@ENDMSG 2110 @!@!@
//
// because the exit code is 0 for some runs that found a violation and has
// values that no table lists. A verdict needs both to agree; all else (a
// time-out, an unknown code, an error message) is Undecided, which no caller
// may show as a pass.
package tlc

import (
	"fmt"

	"purgelab/model/undecided"
)

// Verdict is the outcome of one TLC run: pass, fail or undecided.
type Verdict int

const (
	// Undecided means that TLC did not reach an answer. It is the zero value, so that an empty
	// result is not a pass.
	Undecided Verdict = iota
	// Pass: the whole bounded state space (or every behaviour of a simulation)
	// satisfies the properties.
	Pass
	// Fail: a property is violated; Result.Property names it.
	Fail
)

func (v Verdict) String() string {
	switch v {
	case Pass:
		return "pass"
	case Fail:
		return "fail"
	}
	return "undecided"
}

// MarshalText returns the name of the verdict.
func (v Verdict) MarshalText() ([]byte, error) { return []byte(v.String()), nil }

// UnmarshalText parses the name of a verdict.
func (v *Verdict) UnmarshalText(b []byte) error {
	for _, w := range []Verdict{Undecided, Pass, Fail} {
		if w.String() == string(b) {
			*v = w
			return nil
		}
	}
	return fmt.Errorf("verdict %q: must be pass, fail or undecided", b)
}

// Names of the violations that TLC reports besides those of a configuration's invariants and
// properties.
const (
	Deadlock   = "Deadlock"   // a state without a successor
	Assumption = "Assumption" // an ASSUME of a module is false
	Assertion  = "Assertion"  // the condition of an Assert is false
)

// Progress is an interim report from a TLC run that has not finished.
type Progress struct {
	Generated int64 // states generated
	Distinct  int64 // distinct states; 0 in a simulation
	Queue     int64 // distinct states whose successors are still to be explored
	Depth     int   // breadth-first level reached; 0 in a simulation
}

// Result is what one run of TLC found.
type Result struct {
	Verdict  Verdict
	Property string // what is violated, if Verdict is Fail
	Reason   string // one line: why the run is undecided, or TLC's violation message
	// ReasonName says which kind of reason leaves the run undecided.
	ReasonName undecided.Name

	Generated int64 // states generated
	Distinct  int64 // distinct states; 0 in a simulation
	Depth     int   // the depth of the state graph; 0 if TLC did not report it
	Seconds   float64
	Workers   int    // the number of worker threads
	Code      int    // exit code of the process
	Version   string // TLC's version line

	Trace    []Step        // the counterexample, if there is one
	Coverage []ActionCount // per action, if asked for
	Output   []string      // lines printed by the specification (PrintT)
	Errors   []string      // the complete error messages
	Warnings []Warning

	Expressions []ExpressionCount // the coverage of expressions, if coverage was asked for
	Failure     *Failure          // why the counterexample violates a formula of Options.Explain

	ShortenedFrom int // the length of Trace before Options.Shorten reduced it, or 0

	Traces []TraceResult // of Options.Validation, for as many traces as it has finished
}

// InitialStep is the action of a step that only gives an initial state.
const InitialStep = "Initial predicate"

// Step is one state of a counterexample with the action that led to it.
type Step struct {
	Number int
	Action string // name; "Initial predicate", "Stuttering" or "Back to state"
	Module string // the module that defines the action
	State  []Binding
	Back   int // for the last step of a loop: the number of the step it goes back to

	Arguments []Named // of the action; see Options.NameSteps

	// Caption says what the action does, and Effects what it changes, in the words of the specification. Package models
	// sets them. Effects is nil if the specification has no words for its state.
	Caption string
	Effects []string
}

// Binding is one variable of a TLA+ state, with its value.
type Binding struct {
	Name  string
	Value Value
}

// Lookup returns the value of the named variable in the step's state, and whether the variable
// exists.
func (s Step) Lookup(name string) (Value, bool) {
	for _, b := range s.State {
		if b.Name == name {
			return b.Value, true
		}
	}
	return Value{}, false
}

// ActionCount counts how often TLC took one action of the specification.
type ActionCount struct {
	Action   string
	Module   string
	Distinct int64 // the new states that it generated
	Total    int64 // all states that it generated
}
