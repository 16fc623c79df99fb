package main

import (
	"fmt"
	"io"
	"slices"

	"purgelab/linearizability/check"
	"purgelab/linearizability/probe"
	"purgelab/linearizability/run"
	"purgelab/linearizability/verdict"
	"purgelab/model/undecided"
)

// An output that does not pass names the entries of the manual that explain it.

// unclassified is the heading of the manual's entry for a violation without a class.
const unclassified = "violation without a class"

// violatedProperty is the heading of the entry that says what to do after any violation in a simulated run.
const violatedProperty = "violated property"

// helpCommand returns the command that prints the manual's entry for some words.
func helpCommand[Words ~string](words Words) string { return "purgelab help " + string(words) }

// helpPointer returns the line that sends a reader to that entry.
func helpPointer[Words ~string](words Words) string { return "see: " + helpCommand(words) }

// entries lists headings of the manual, each once.
type entries []string

func (e *entries) add(headings ...string) {
	for _, words := range headings {
		if words != "" && !slices.Contains(*e, words) {
			*e = append(*e, words)
		}
	}
}

func (e *entries) addReason(name undecided.Name) { e.add(string(name)) }

func (e *entries) addViolations(violations []check.Violation) {
	for _, v := range violations {
		e.addClass(string(v.Class))
	}
}

func (e *entries) addClass(class string) {
	if class == "" || class == run.Unexplained {
		class = unclassified
	}
	e.add(class)
}

// addProbe adds the violations or the reason of a probe.
func (e *entries) addProbe(r *probe.Result) {
	if r.Verdict == verdict.Undecided {
		e.addReason(r.ReasonName)
		return
	}
	if r.Reproduction != nil {
		e.addViolations(r.Reproduction.Violations)
	}
	e.addViolations(r.Violations)
}

// addProperty adds the result of a property in a simulated run.
func (e *entries) addProperty(x verdict.Result) {
	if x.Verdict == verdict.Fail {
		e.add(violatedProperty, x.Property)
	}
	e.addReason(x.ReasonName)
}

// addRun adds the first failure of a simulated run, or the reason for which it is undecided.
func (e *entries) addRun(f *run.Failure) {
	e.addProperty(verdict.Result{Verdict: f.Verdict, Property: f.Property, ReasonName: f.ReasonName})
	if f.Verdict == verdict.Fail && f.Property == check.Property {
		e.addClass(f.Check)
	}
}

// printLines prints a line for each entry.
func (e entries) printLines(w io.Writer, indent string) {
	for _, words := range e {
		fmt.Fprintf(w, "%s%s\n", indent, helpPointer(words))
	}
}

// printRows is printLines for an output with a column of labels.
func (e entries) printRows(row func(label, format string, args ...any)) {
	for _, words := range e {
		row("see", "%s", helpCommand(words))
	}
}
