package run

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/cespare/xxhash/v2"

	"purgelab/linearizability/verdict"
	"purgelab/traces"
	"purgelab/traces/tlc"
)

// TraceAccepted is the property that the specification accepts the run's trace.
const TraceAccepted = "TraceAccepted"

// TraceJudge validates traces with TLC against the specification in the directory Spec.
type TraceJudge struct {
	Tool tlc.Tool
	Spec string
	// SpecFlag is the --spec argument that selected Spec, if any. Replay commands repeat it.
	SpecFlag string
}

// Fingerprint returns a string that identifies the TLC version and the TLA+ modules with which v
// validates traces. Equal builds of purgelab can differ in both, because both are read from disk.
func (v *TraceJudge) Fingerprint() (string, error) {
	spec, h := os.DirFS(filepath.Clean(v.Spec)), xxhash.New()
	for _, pattern := range []string{"*.tla", traces.ModuleDir + "/*"} {
		names, _ := fs.Glob(spec, pattern) // the pattern is valid
		for _, name := range names {
			text, err := fs.ReadFile(spec, name)
			if err != nil {
				return "", err
			}
			h.Write(text)
		}
	}
	return fmt.Sprintf("%s, specification %016x", v.Tool.Build, h.Sum64()), nil
}

// Traces are validated in batches to amortize the start of TLC. The first batch has
// firstBatchEvents events, and each later one doubles, up to maxBatchEvents, which bounds
// memory. A batch also closes after maxBatchDelay. A sweep thus has results early, and
// loses little when it is interrupted.
const (
	firstBatchEvents = 4000
	maxBatchEvents   = 60000
	maxBatchDelay    = 10 * time.Second
)

// traceBatch collects runs whose traces are validated together.
type traceBatch struct {
	runs   []*Result
	events int
	since  time.Time // when the first run was added
	limit  int       // in events; 0 means firstBatchEvents
}

// put adds run r to the batch of runs whose traces TLC will validate together. If the batch is now
// full or older than maxBatchDelay, put empties it and returns its runs for validation.
func (w *traceBatch) put(r *Result, now time.Time) []*Result {
	if len(w.runs) == 0 {
		w.since, w.limit = now, max(w.limit, firstBatchEvents)
	}
	w.runs = append(w.runs, r)
	w.events += len(r.Trace)
	if w.events < w.limit && now.Sub(w.since) < maxBatchDelay {
		return nil
	}
	w.limit = min(2*w.limit, maxBatchEvents)
	return w.take()
}

func (w *traceBatch) take() []*Result {
	out := w.runs
	w.runs, w.events = nil, 0
	return out
}

// decide validates the traces of runs and adds TraceAccepted to their results. After an interrupt
// it returns only the runs whose validation finished and those that had already failed. An error
// means that no trace was validated.
func (t *TraceJudge) decide(ctx context.Context, jobs int, runs []*Result) (decided []*Result, err error) {
	reports := make([]traces.Report, len(runs))
	if ctx.Err() == nil {
		if reports, err = t.validate(ctx, jobs, runs); err != nil {
			return nil, err
		}
	}
	for i, r := range runs {
		if cut := ctx.Err() != nil && reports[i].Verdict == tlc.Undecided; !cut {
			r.traceJudge = t
			r.addTraceVerdict(&reports[i])
		} else if r.Verdict != verdict.Fail {
			continue // the run is repeated when the sweep resumes
		}
		decided = append(decided, r)
	}
	return decided, nil
}

func (t *TraceJudge) validate(ctx context.Context, jobs int, runs []*Result) ([]traces.Report, error) {
	list := make([]*traces.Trace, len(runs))
	for i, r := range runs {
		var b bytes.Buffer
		if err := r.WriteTrace(&b); err != nil {
			return nil, err
		}
		var err error
		if list[i], err = traces.Read(&b, r.Settings.Replay()); err != nil {
			return nil, fmt.Errorf("run: trace: %w", err)
		}
	}
	return traces.Validate(ctx, t.Tool, traces.Options{Spec: t.Spec, Jobs: jobs, Timeout: traces.Limit}, list)
}

// addTraceVerdict records the result of trace validation.
func (r *Result) addTraceVerdict(report *traces.Report) {
	x := verdict.Result{Property: TraceAccepted, Reason: report.Reason, ReasonName: report.ReasonName}
	switch report.Verdict {
	case tlc.Pass:
		x.Verdict = verdict.Pass
	case tlc.Fail:
		first := report.Rejections[0]
		first.Replay = r.replayOf(TraceAccepted)
		x.Verdict, x.Reason = verdict.Fail, fmt.Sprintf("line %d of %s: %s", first.Line, TraceFile, first.Reason)
		r.Rejection = first.Explain(TraceFile)
	}
	r.Results = append(r.Results, x)
	r.Verdict = verdict.Worst(r.Verdict, x.Verdict)
}

// separateTraceFailure keeps one failure of a run from hiding another: an expected violation of the
// purge design could mask a trace that TLC did not accept. If the run has such a trace and the given
// failure is about something else, it returns an additional failure for the trace. Otherwise it
// returns nil.
func (r *Result) separateTraceFailure(failure Failure) *Failure {
	for _, x := range r.Results {
		if x.Property == TraceAccepted && x.Verdict != verdict.Pass && failure.Property != TraceAccepted {
			failure.Verdict, failure.Property, failure.Reason, failure.Violated = x.Verdict, x.Property, x.Reason, nil
			failure.ReasonName, failure.Check, failure.Violation, failure.Causes = x.ReasonName, "", nil, nil
			failure.Symptoms, failure.Replay = nil, r.replayOf(TraceAccepted)
			return &failure
		}
	}
	return nil
}
