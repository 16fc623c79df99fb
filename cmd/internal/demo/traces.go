package demo

import (
	"context"
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"purgelab/cmd/internal/rundir"
	"purgelab/internal/cmdline"
	"purgelab/internal/text"
	"purgelab/linearizability/report"
	"purgelab/linearizability/run"
	"purgelab/linearizability/verdict"
	"purgelab/traces"
	"purgelab/traces/tlc"
)

// validateTraces validates the traces of the demo's sample runs against the specification.
func (d *demo) validateTraces(ctx context.Context) {
	name := text.Plural(len(d.samples), "trace")
	undecided := func(reason string) {
		d.add(report.Check{Layer: layerTraces, Name: name, Detail: reason}, verdict.Undecided)
	}
	switch {
	case d.Missing != "":
		undecided(notChecked)
		return
	case len(d.samples) == 0:
		undecided("no run completed")
		return
	}
	var list []*traces.Trace
	for _, s := range d.samples {
		list = append(list, s.trace)
	}
	_, done := d.Stage("validating "+name+" against the specification", 1)
	defer done()
	begun := time.Now()
	reports, err := traces.Validate(ctx, d.Tool, traces.Options{Spec: d.Spec, Jobs: runtime.NumCPU(), Timeout: toolTimeout}, list)
	if err != nil {
		undecided(err.Error())
		return
	}
	// TLC validates the traces in batches, so only the average time is known.
	seconds := time.Since(begun).Seconds() / float64(len(reports))
	for i, r := range reports {
		d.addTrace(i, r, seconds)
	}
}

// addTrace records the result of validating the trace of sample run i. Only an accepted trace adds
// to the demo's coverage.
func (d *demo) addTrace(i int, r traces.Report, seconds float64) {
	s := d.samples[i]
	c := report.Check{Layer: layerTraces, Name: s.name, Topics: s.topics.String(), Detail: r.Reason, Seconds: seconds}
	if r.Verdict == tlc.Pass {
		c.Detail = "accepted: " + text.Plural(r.Events, "event")
		d.inTraces.add(s.topics)
	}
	if len(r.Rejections) > 0 {
		first := r.Rejections[0]
		c.Detail = fmt.Sprintf("rejected at line %d: %s", first.Line, first.Reason)
		c.Replay = d.withSpec(cmdline.New("trace", "validate").Args(filepath.Join(s.dir, run.TraceFile)))
		section := &d.page.Runs[i]
		rejected := report.Violation{Property: run.TraceAccepted, Reason: c.Detail, Replay: c.Replay}
		section.Violations = slices.Insert(section.Violations, 0, rundir.Rejected(rejected, first.Line, first.Event))
		section.Verdict, section.Rejection = report.Fail, first.Explain(run.TraceFile)
	}
	d.add(c, verdictOf(r.Verdict))
}
