package logtest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"

	"purgelab/internal/output"
	"purgelab/internal/spelling"
	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/verdict"
	"purgelab/model/undecided"
	"purgelab/traces/vectors/known"
)

// accepted holds the failures that a test accepts, and those that it has met. It is safe for concurrent use.
type accepted struct {
	Config
	list known.List

	mu sync.Mutex
	// seen holds each description of the failures that no waiver covers.
	seen map[known.Failure]bool
	// unlisted holds those that the list lacks, each with its general description.
	unlisted map[known.Failure]known.Failure
	// waivedRuns counts the runs that have needed each waiver, and knownRuns those with a known failure.
	waivedRuns map[string]int
	knownRuns  int
}

func listKind() output.Kind {
	kind := known.Kind
	kind.Remedy, kind.Unforceable = "remove it first", true
	return kind
}

func newAccepted(c Config) (a *accepted, err error) {
	a = &accepted{Config: c, seen: map[known.Failure]bool{}, unlisted: map[known.Failure]known.Failure{}, waivedRuns: map[string]int{}}
	for _, name := range c.Waive {
		if !slices.Contains(waivable, name) {
			return nil, fmt.Errorf("Config.Waive has %q%s, but only these guarantees can be waived: %s; Config.Known accepts any other failure",
				name, spelling.Hint(name, waivable), strings.Join(waivable, ", "))
		}
	}
	switch {
	case c.WriteKnown && c.Known == "":
		return nil, errors.New("Config.WriteKnown needs the name of a file in Config.Known")
	case c.WriteKnown:
		err = output.Prepare(c.Known, listKind())
	case c.Known != "":
		a.list, err = known.Read(c.Known)
	}
	if err != nil {
		return nil, fmt.Errorf("Config.Known: %w", err)
	}
	return a, nil
}

// excuse removes the accepted failures from a run that nobody else has seen yet. It passes if it had no other.
func (a *accepted) excuse(ctx context.Context, r *play.Recording) {
	if len(a.Waive) == 0 && a.Known == "" {
		return
	}
	had, explained := len(r.Result.Violations), r.ViolationsExplainEnding()
	r.Result.Violations = slices.DeleteFunc(slices.Clone(r.Result.Violations), func(v check.Violation) bool { return a.accepts(ctx, r, v) })
	if len(r.Result.Violations) > 0 {
		r.Result.Reason = r.Result.Violations[0].Reason
		return
	}
	switch lost := r.NodeFailure(); {
	case lost != nil && a.accepts(ctx, r, *lost), lost == nil && had > 0 && (r.Incomplete == nil || explained):
		r.Result.Verdict, r.Result.Reason, r.Result.Evidence, r.Incomplete, r.Ending = verdict.Pass, "", nil, nil, ""
	case had > 0:
		r.Result.Conclude(verdict.Undecided, undecided.ProbeIncomplete.Because("%s", r.Ending))
	}
}

func (a *accepted) accepts(ctx context.Context, r *play.Recording, v check.Violation) bool {
	failure, general := describeFailure(ctx, r, v)
	a.mu.Lock()
	defer a.mu.Unlock()
	if slices.Contains(a.Waive, failure.Guarantee) {
		a.waivedRuns[failure.Guarantee]++
		return true
	}
	a.seen[failure], a.seen[general] = true, true
	listed := a.list.Covers(failure) || a.list.Covers(general)
	if !listed {
		a.unlisted[failure] = general
	}
	if listed || a.WriteKnown {
		a.knownRuns++
	}
	return listed || a.WriteKnown
}

// finish writes the list if the test is to, and returns the lines of its summary. complete is set if the test has met
// every failure that it can.
func (a *accepted) finish(complete bool) (lines []string, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, name := range waivable {
		if n := a.waivedRuns[name]; n > 0 {
			lines = append(lines, fmt.Sprintf("waived: %d violations of %s", n, name))
		}
	}
	if a.knownRuns > 0 {
		lines = append(lines, fmt.Sprintf("known: %d failures, as in %s", a.knownRuns, a.Known))
	}
	if !complete {
		return lines, nil
	}
	if a.WriteKnown {
		return append(lines, "wrote "+a.Known), output.Write(a.Known, listKind(), func(w io.Writer) error { return a.newList().Write(w) })
	}
	for _, line := range a.list.NotSeen(slices.Collect(maps.Keys(a.seen))) {
		lines = append(lines, "this known failure has not occurred: "+line.String())
	}
	return lines, nil
}

// newList leaves out a failure within a request if one between requests has done the same harm.
func (a *accepted) newList() (list known.List) {
	failures := slices.SortedFunc(maps.Keys(a.unlisted), func(f, other known.Failure) int { return strings.Compare(f.String(), other.String()) })
	for _, isGeneral := range []bool{true, false} {
		for _, f := range failures {
			if general := a.unlisted[f]; (f == general) == isGeneral && !list.Covers(general) {
				list.Add(known.Line{Failure: f})
			}
		}
	}
	return list
}
