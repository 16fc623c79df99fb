// Package demo exercises every layer of purgelab once: it proves the theorems of the
// specification, model-checks its demo tier, checks fault-injected runs, validates traces
// of some of those runs, and checks two recordings of real brokers.
//
// It also counts how often each topic (purge, retry, recovery, state transfer)
// occurred in each layer. A topic that did not occur in some layer is undecided, and
// so is a layer that could not be checked; neither is ever reported as a pass.
package demo

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"purgelab/cmd/internal/rundir"
	"purgelab/internal/cmdline"
	"purgelab/linearizability/report"
	"purgelab/linearizability/verdict"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
	"purgelab/traces/tlc/proof"
)

// DefaultRuns is the number of simulated runs that fits the demo's budget of one
// minute on two cores.
const DefaultRuns = 144

// The groups into which the demo's report sorts its checks. They are values of report.Check.Layer.
const (
	layerProofs  = "proofs"
	layerModels  = "specification"
	layerRuns    = "runs"
	layerTraces  = "traces"
	layerBrokers = "brokers"
	// LayerCoverage marks the checks that restate Result.Coverage.
	LayerCoverage = "coverage"
)

// toolTimeout bounds each TLC process and each step of a proof. It is generous so that a
// slow machine still reaches its verdicts.
const toolTimeout = 10 * time.Minute

const notChecked = "not checked: TLC is missing"

// Options configure the demo.
type Options struct {
	Out  string // existing directory for the report, the runs and the recordings
	Runs int    // simulated runs over all configurations

	Spec   string         // directory of the specification
	Models []models.Model // the models to check
	// SpecFlag is the user's --spec argument, if any. Replay commands repeat it.
	SpecFlag string
	Tool     tlc.Tool
	// Missing says why Tool is unavailable; it is empty if TLC was found.
	Missing string
	Z3      proof.Z3
	// MissingZ3 says why Z3 is unavailable. Without TLC, both fields are ignored.
	MissingZ3 string

	// Stage announces a stage with the given number of steps. The demo calls step
	// after each of them, one call at a time, and done at the end.
	Stage func(message string, steps int) (step, done func())
}

// Result is the outcome of the demo.
type Result struct {
	Verdict  verdict.Verdict // the worst of Checks
	Checks   []report.Check
	Coverage []Coverage // one entry per topic
	Report   string     // path of the HTML report
	Seconds  float64
}

// demo collects the results of the demo's proofs, model checks, simulated runs and trace
// validations, for the final report.
type demo struct {
	Options
	begun   time.Time
	page    report.Page
	verdict verdict.Verdict
	samples []sample
	// realBugs are the sections of the recordings with a violation, and counterexamples those of the models that
	// TLC found violated. The report shows them in this order, after any failure.
	realBugs, counterexamples []report.Run
	tally                     tally
	// How often each topic occurred in models that passed, in runs that were decided,
	// and in traces that were accepted.
	inModels, inRuns, inTraces counts
}

func newDemo(o Options) *demo {
	return &demo{Options: o, begun: time.Now(), verdict: verdict.Pass, tally: tally{}}
}

// Run runs the demo and writes its report. When ctx ends, the remaining checks are
// undecided.
func Run(ctx context.Context, o Options) (*Result, error) {
	d := newDemo(o)
	d.prove(ctx)
	d.checkModels(ctx)
	if err := d.checkRuns(ctx); err != nil {
		return nil, err
	}
	d.validateTraces(ctx)
	if err := d.checkRecordings(ctx); err != nil {
		return nil, err
	}
	return d.finish()
}

// add appends the row c to the report's table of checks, and merges the verdict v into the demo's
// overall verdict. The row displays v too, unless c.Verdict already holds another label.
func (d *demo) add(c report.Check, v verdict.Verdict) {
	if c.Verdict == "" {
		c.Verdict = v.String()
	}
	d.page.Checks = append(d.page.Checks, c)
	d.verdict = verdict.Worst(d.verdict, v)
}

// finish completes the demo and writes its report. It first adds one check each for purge, retry,
// recovery and state transfer, which says whether the demo exercised that behaviour.
func (d *demo) finish() (*Result, error) {
	coverage := d.coverage()
	for _, c := range coverage {
		detail := fmt.Sprintf("specification: %s; runs: %s; traces: %s", c.Models, c.Runs, c.Traces)
		d.add(report.Check{Layer: LayerCoverage, Name: c.Topic, Detail: detail}, c.Verdict)
	}
	r := &Result{
		Verdict: d.verdict, Checks: d.page.Checks, Coverage: coverage,
		Report: filepath.Join(d.Out, rundir.ReportFile), Seconds: time.Since(d.begun).Seconds(),
	}
	d.page.Title, d.page.Verdict = "purgelab demo", d.verdict.String()
	d.page.Lead = fmt.Sprintf("Purge, retry, recovery and state transfer, checked in three layers: models of the "+
		"specification, simulated runs under faults, and traces of those runs validated against the specification. "+
		"The demo also runs the proofs and checks two recordings of real brokers. Finished in %.0f s.", r.Seconds)
	if d.Missing != "" {
		d.page.Lead += " TLC is missing: " + d.Missing
	} else if d.MissingZ3 != "" {
		d.page.Lead += " Z3 is missing: " + d.MissingZ3
	}
	d.page.Comparison = d.tally.comparison()
	d.page.Runs = slices.Concat(d.realBugs, d.counterexamples, d.page.Runs)
	return r, rundir.WritePage(r.Report, d.page)
}

// withSpec completes a command that the report suggests with the user's --spec flag, if any.
func (d *demo) withSpec(line *cmdline.Line) string { return line.Optional("spec", d.SpecFlag).String() }

func verdictOf(v tlc.Verdict) verdict.Verdict {
	switch v {
	case tlc.Pass:
		return verdict.Pass
	case tlc.Fail:
		return verdict.Fail
	}
	return verdict.Undecided
}
