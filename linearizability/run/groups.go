package run

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"purgelab/internal/output"
	"purgelab/internal/textfile"
	"purgelab/linearizability/check"
	"purgelab/linearizability/run/search"
	"purgelab/linearizability/verdict"
)

// Group is a set of runs that did not pass and probably have one cause. Property and Shape (the
// normalized failure reason) come from the run with the fewest steps.
type Group struct {
	Property string          `json:"property"`
	Shape    string          `json:"shape"`
	Verdict  verdict.Verdict `json:"verdict"`
	Seeds    []uint64        `json:"seeds"`
	// Branches are those of Seeds that are the numbers of a search's branches.
	Branches []uint64 `json:"branches,omitempty"`
	// Cheapest is the run with the fewest steps.
	Cheapest Failure `json:"cheapest"`
	// Others lists the properties, other than that of Cheapest, that a run of the group violates
	// first.
	Others []string `json:"others,omitempty"`
}

// Groups groups failed runs by probable cause, and orders the groups by the length of their shortest
// run. Runs with the same first failed check are in one group. One bug often fails several checks in
// varying order, so two groups are joined if a run of one also fails the first check of the other.
func Groups(list []Failure) []Group {
	first := make([]string, len(list))
	joined := map[string]string{} // union-find parent of each run's first symptom
	for i := range list {
		first[i] = symptom(list[i].Property, list[i].Check, list[i].Reason)
		joined[first[i]] = first[i]
	}
	root := func(s string) string {
		for joined[s] != s {
			s = joined[s]
		}
		return s
	}
	for i := range list {
		for _, s := range list[i].Symptoms {
			if _, ok := joined[s]; ok {
				joined[root(s)] = root(first[i])
			}
		}
	}

	var out []Group
	index := map[string]int{}
	for i, r := range list {
		k, ok := index[root(first[i])]
		if !ok {
			k, index[root(first[i])] = len(out), len(out)
			out = append(out, Group{Verdict: r.Verdict, Cheapest: r})
		}
		g := &out[k]
		g.Seeds, g.Others = append(g.Seeds, r.Seed), append(g.Others, r.Property)
		if r.Branch != nil {
			g.Branches = append(g.Branches, r.Seed)
		}
		if cheaper(&r, &g.Cheapest) {
			g.Cheapest = r
		}
	}
	for i := range out {
		g := &out[i]
		g.Property, g.Shape = g.Cheapest.Property, Shape(g.Cheapest.Reason)
		slices.Sort(g.Others)
		g.Others = slices.DeleteFunc(slices.Compact(g.Others), func(p string) bool { return p == g.Property })
	}
	slices.SortStableFunc(out, func(a, b Group) int {
		if cheaper(&a.Cheapest, &b.Cheapest) {
			return -1
		}
		return 1
	})
	return out
}

// symptom returns a key that is equal for failures of the same check. A failure that names no check, such
// as a rejected trace, is known by the Shape of its reason.
func symptom(property, check, reason string) string {
	if check == "" {
		check = Shape(reason)
	}
	return property + ": " + check
}

// Unexplained is the Failure.Check of a history whose violation has no class.
const Unexplained = "unexplained-reply"

// checkOf names the check that reports a property's violation, or returns "" if it has no name. For a
// history, that is the class of the violation.
func (r *Result) checkOf(property string) string {
	if v := r.verdicts().First(property); v != nil {
		return v.Check
	}
	if property == check.Property && check.ModelsDisagree(r.Checked) {
		return "checkers-disagree"
	}
	for _, x := range r.Checked {
		if property == check.Property && x.Verdict == verdict.Fail {
			return cmp.Or(string(x.Class), Unexplained)
		}
	}
	return ""
}

// symptoms returns the checks that failed in a run, sorted. If any violation is unexpected, it omits the
// expected ones, which would join the groups of unrelated bugs.
func (r *Result) symptoms() (list []string) {
	all := r.Expected()
	for _, v := range r.Violations {
		if all || v.Cause == "" {
			list = append(list, symptom(v.Property, v.Check, ""))
		}
	}
	for _, x := range r.Results {
		if x.Verdict == verdict.Fail && (all || r.Causes[x.Property] == "") {
			list = append(list, symptom(x.Property, r.checkOf(x.Property), x.Reason))
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

func cheaper(a, b *Failure) bool {
	return a.Steps < b.Steps || a.Steps == b.Steps && a.Seed < b.Seed
}

var (
	messages = regexp.MustCompile(`\bm[0-9]+\.*`)
	several  = regexp.MustCompile(`m#([ ,]+m#)+`)
	numbers  = regexp.MustCompile(`-?[0-9]+`)
	asked    = regexp.MustCompile(`(process #: \S+) [^→]*→ [^;]*`) // matches an operation of a history
)

// Shape normalizes a failure reason for grouping. It removes numbers, the arguments and
// replies of operations, and the model state.
func Shape(reason string) string {
	s, _, _ := strings.Cut(reason, " (in the state")
	s = messages.ReplaceAllString(s, "m#")
	s = several.ReplaceAllString(s, "m#")
	s = numbers.ReplaceAllString(s, "#")
	return asked.ReplaceAllString(s, "$1")
}

// RunsFile is the file that has one line for each run of a sweep, in the order in which the runs ended.
const RunsFile = "runs.jsonl"

// runLine is a line of RunsFile.
type runLine struct {
	Seed       uint64          `json:"seed"`
	Verdict    verdict.Verdict `json:"verdict"`
	Property   string          `json:"property,omitempty"` // the violated property
	Cause      string          `json:"cause,omitempty"`    // set if all violations are expected
	Unanswered bool            `json:"unanswered,omitempty"`
	Operations int             `json:"operations"`
	Steps      uint64          `json:"steps"`
	Millis     int64           `json:"simulatedMilliseconds"`
	Branch     *search.Recipe  `json:"branch,omitempty"` // see Failure
}

// bufferLine buffers a one-line summary of a finished run. The summary is written to runs.jsonl when
// the sweep next saves its progress.
func (w *Sweep) bufferLine(o *Outcome) {
	if w.Out == "" {
		return
	}
	l := runLine{Seed: o.Seed, Verdict: verdict.Pass, Operations: o.Operations, Steps: o.Steps, Millis: o.Millis, Branch: w.branchOf(o.Seed)}
	if o.Unanswered {
		l.Verdict, l.Unanswered = verdict.Undecided, true
	}
	if failure := cmp.Or(o.Red, o.Expected); failure != nil {
		if l.Verdict = failure.Verdict; l.Verdict == verdict.Fail {
			l.Property, l.Cause = failure.Property, failure.Causes[failure.Property]
		}
	}
	w.lines = append(w.lines, l)
}

// writeLines appends the buffered summaries of finished runs to runs.jsonl, one JSON line per run.
func (w *Sweep) writeLines() error {
	var text bytes.Buffer
	for i := range w.lines {
		if err := json.NewEncoder(&text).Encode(&w.lines[i]); err != nil {
			return err
		}
	}
	w.lines = nil
	if err := output.Append(filepath.Join(w.Out, RunsFile), linesKind, text.Bytes()); err != nil {
		return fmt.Errorf("sweep: %w", err)
	}
	return nil
}

// dropLines prepares runs.jsonl, which has one line per run, for resuming an interrupted sweep. It
// removes the lines of seeds that sum does not mark as done, because those seeds will be run again.
func (w *Sweep) dropLines(sum *Summary) error {
	if w.Out == "" {
		return nil
	}
	name := filepath.Join(w.Out, RunsFile)
	text, err := os.ReadFile(name)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("sweep: %w", err)
	}
	var kept []string
	for _, line := range strings.SplitAfter(strings.TrimPrefix(string(text), textfile.BOM), "\n") {
		var l runLine
		if json.Unmarshal([]byte(line), &l) == nil && l.Seed >= w.From && l.Seed <= sum.To && sum.Done[l.Seed-w.From] {
			kept = append(kept, line)
		}
	}
	return output.Write(name, linesKind, output.Bytes(strings.Join(kept, "")))
}
