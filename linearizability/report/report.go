// Package report writes the self-contained HTML page that explains a result: of a
// simulated run, a probe, a checked history, a TLC counterexample or the demo.
//
// The page opens at the first violation. The template renders the promise, the
// operations involved and all tables. The scripts in assets draw the timeline and the
// stepper from embedded JSON. The page makes no network request.
//
// A page is never larger than MaxBytes. Write reads a timeline once, keeps the
// operations and events nearest to the violations, and summarizes the rest in an
// overview, so its memory does not grow with the run. The same Page gives the same bytes.
//
// A run's timeline shows all planned faults, even those that had no effect. If several
// steps share a violation's millisecond, the marked one is a guess.
//
// The package checks nothing: it shows the verdicts that it is given, and an empty
// verdict as undecided.
package report

import (
	"iter"

	"purgelab/impl/observe"
	"purgelab/linearizability/verdict"
	"purgelab/model/op"
	"purgelab/traces/tlc"
)

// Verdicts, as a page prints them.
const (
	Pass      = "pass"
	Fail      = "fail"
	Undecided = "undecided"
	// Listed is a violation that the guarantee matrix expects of the design.
	Listed = "violated, as listed"
)

// Page is the content of one HTML report. Empty parts are left out.
type Page struct {
	Title   string
	Lead    string // a sentence or two under the title
	Verdict string // Pass, Fail or Undecided
	Checks  []Check
	Models  []Model
	Faults  []Counter
	// Runs appear with the failed ones first. The first one is expanded, above the tables.
	Runs   []Run
	Footer string
	// Comparison, if not nil, follows the first run.
	Comparison *Comparison
	// Sections precede the first run.
	Sections []Section
	// Script, if not nil, follows the first run.
	Script *Script
	// Calls lists the calls that the faults of a probe have seen, as plain text.
	Calls string
	// CallsTitle, if not empty, replaces their heading "File system calls".
	CallsTitle string
}

// Script is a script of a probe, with the command that replays it and a sentence about it.
type Script struct{ Text, Command, Note string }

// Check is one row of the verdict table.
type Check struct {
	Layer    string // specification, run, history, trace
	Name     string
	Verdict  string // Pass, Fail, Undecided or Listed
	Property string // the one violated
	Detail   string
	Replay   string // the command that reproduces it
	Seconds  float64
	// Topics lists, separated by spaces, the themes that the check exercised, such as purge or retry.
	Topics string `json:",omitempty"`
}

// Model is TLC's result for one model.
type Model struct {
	Name, Module, Expected, Got, Why string
	// Verdict says whether TLC found what was expected: Pass, Fail, Undecided.
	Verdict         string
	Distinct, Depth int
	Seconds         float64
}

// Counter counts faults or other events of one kind.
type Counter struct {
	Group string // counters of one group are drawn to one scale
	Name  string
	N     int
}

// Comparison is a table in the report that compares purge designs, with one column for each.
type Comparison struct {
	Title, Note string
	Columns     []string
	Rows        []ComparisonRow
}

// ComparisonRow is one row of a Comparison, with a cell for each design.
type ComparisonRow struct {
	Name, Note string
	Cells      []Cell
}

// Cell is one cell of a Comparison: a text, coloured by its verdict if it has one.
type Cell struct{ Text, Verdict string }

// Run is one simulated run, recorded history or counterexample.
type Run struct {
	Name    string
	Verdict string
	// Property and Reason explain the verdict if Violations is empty.
	Property string
	Reason   string
	Replay   string
	Settings []Setting
	Faults   []Counter
	Timeline Timeline
	// Rejection says why the specification does not accept the trace, or is empty.
	Rejection string
	// Porcupine is an HTML page to show in a frame, if it fits.
	Porcupine string
	// Violations are listed in this order, and the page opens at the first.
	Violations []Violation
	// Counterexample takes the place of the timeline's events in the stepper.
	Counterexample []tlc.Step
}

// Setting is a name and a value that the page lists for a run.
type Setting struct{ Name, Value string }

// Violation is one violated property, and its place on the run's timeline.
type Violation struct {
	Property string
	Class    string // the kind of a linearizability violation, if known
	Promise  string // one sentence; if empty, Promise(Property)
	Reason   string
	Expected bool   // a known limit of the design
	Replay   string // the replay command, if it differs from the run's

	At        int64 // time at which it was detected
	Partition int   // AnyPartition if it is not known
	Replica   int   // from 1; 0 if no single replica showed it
	Event     int   // number of the offending event, from 1; 0 if unknown
	// Shown are the operations that contradict each other, the decisive one last. Their
	// Call and Return are times of the timeline.
	Shown []verdict.Shown
	// Answered marks a violation without Shown that a client saw in a reply at time At.
	Answered bool

	// Cause says what explains an Expected violation of a simulated run.
	Cause string
	// Check names the invariant's check that failed.
	Check string
	// Action is the replica's step that shows the violation, and Ops are the ops that it concerns.
	Action observe.Action
	Ops    []op.Number
	// Generation selects the purge that the page shows; 0 selects the last one before the violation.
	Generation op.Generation
	// Request is the request that was answered or is stuck. It begins with the operation's name.
	Request string
	// Want and Got are the values that disagree, and Error is the replica's error behind the violation.
	Want, Got, Error string

	// Finding is a clause that says what was lost or returned. The headline joins it to the promise, and Reason follows.
	Finding string
	// Lost, if not nil, names the dropped writes that the violation needs.
	Lost *LostWrites

	// Harm holds, for a counterexample of TLC, the part of the property that fails and its values.
	Harm []Detail
}

// AnyPartition is the partition of a violation that concerns the whole cluster.
const AnyPartition = -1

// Unit is the unit of a timeline's times.
type Unit string

// The units in which a timeline's times can be given.
const (
	Milliseconds Unit = ""
	Microseconds Unit = "µs"
	// Order numbers the calls and returns of a history whose clock has no known unit.
	Order Unit = "order"
)

// Timeline is what happened in one run. Times are not negative.
type Timeline struct {
	Replicas   int
	Partitions int
	Operations []Operation
	Events     []observe.Event // in the order of their times
	Faults     []Fault
	Unit       Unit
	// ReadOperations and ReadEvents, if not nil, replace Operations and Events, so that
	// a long run need not be in memory. Write returns their first error.
	ReadOperations iter.Seq2[Operation, error]     `json:"-"`
	ReadEvents     iter.Seq2[observe.Event, error] `json:"-"`
}

// Operation is one client operation as the client saw it.
type Operation struct {
	Process    int
	Partition  int
	Name       string // append, poll, …
	Start, End int64
	// Outcome is ok, error (a reply with an error code), fail (no effect), info (unknown)
	// or open (no reply was recorded).
	Outcome    string
	Generation int    // of the reply's position; -1 if it carried none
	Detail     string // request and reply in words, used if Request is empty

	Request, Reply string
	// Purges marks an operation of another name that serves as the purge.
	Purges bool
	// File and Line locate the call, as in verdict.Shown.
	File string
	Line int
	// These hold the history file's own text, where it differs from the numbers above.
	ProcessName, PartitionName, CallTime, ReturnTime string

	removal removal
}

// Fault is an injected fault and its duration.
type Fault struct {
	Name     string
	From, To int64
}
