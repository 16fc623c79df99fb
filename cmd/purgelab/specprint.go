package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"purgelab/linearizability/report"
	"purgelab/model/undecided"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
)

// specPrinter prints one row per model as soon as that model and those before it are
// done, with counterexamples below their rows.
type specPrinter struct {
	out, log io.Writer
	json     bool
	named    bool // print the counterexamples of expected violations too
	raw      bool // print counterexamples as TLA+ values
	workers  int  // number of TLC workers that the user asked for
	// typed maps the name of a model to the argument that selected it, such as an alias.
	typed map[string]string
	// Column widths.
	nameWidth, resultWidth int

	mu       sync.Mutex // progress reports arrive from several goroutines
	reported map[string]bool
	started  bool
	err      error
}

func newSpecPrinter(cmd *cobra.Command, tool tlc.Tool, list []models.Model, named bool) *specPrinter {
	p := &specPrinter{
		out: cmd.OutOrStdout(), log: cmd.ErrOrStderr(), json: jsonWanted(cmd), named: named,
		nameWidth: len("model"), resultWidth: len("expected"), reported: map[string]bool{},
	}
	for _, m := range list {
		p.nameWidth = max(p.nameWidth, len(m.Name))
		p.resultWidth = max(p.resultWidth, len(m.Expect))
	}
	if !p.json {
		fmt.Fprintf(p.out, "%s\n\n", tool)
	}
	return p
}

// Progress implements models.Observer. It logs how many states of model m TLC has explored.
func (p *specPrinter) Progress(m models.Model, at tlc.Progress) {
	p.mu.Lock()
	defer p.mu.Unlock()
	// When checking a whole tier, skip TLC's first progress report, which comes after three seconds.
	// That of a short simulation comes at its end.
	if (!p.named || m.Samples()) && !p.reported[m.Name] {
		p.reported[m.Name] = true
		return
	}
	if m.Samples() {
		fmt.Fprintf(p.log, "%s: %d states generated\n", m.Name, at.Generated)
		return
	}
	fmt.Fprintf(p.log, "%s: %d distinct states, depth %d, %d in the queue\n", m.Name, at.Distinct, at.Depth, at.Queue)
}

type specLine struct {
	Name       string         `json:"name"`
	Verdict    tlc.Verdict    `json:"verdict"`
	Expected   string         `json:"expected"`
	Got        string         `json:"got"`
	Distinct   int64          `json:"distinct"`
	Depth      int            `json:"depth"`
	Seconds    float64        `json:"seconds"`
	Workers    int            `json:"workers,omitempty"`
	Modified   bool           `json:"modified,omitempty"`
	Problem    string         `json:"problem,omitempty"`
	ReasonName undecided.Name `json:"reason_name,omitempty"`
	Trace      []string       `json:"trace,omitempty"`
	Sample     *models.Sample `json:"sample,omitempty"`
	NotRun     bool           `json:"not_run,omitempty"`
	Harm       *models.Harm   `json:"harm,omitempty"`
	Notes      []string       `json:"notes,omitempty"`
	Warnings   []string       `json:"warnings,omitempty"`
}

func (p *specPrinter) print(o models.Outcome) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := specLine{Name: o.Model.Name, Verdict: o.Verdict, Expected: o.Model.Expect, Got: o.Got(), Modified: o.Modified, Problem: o.Problem}
	l.Sample, l.NotRun, l.ReasonName = o.Sample, o.NotRun, o.ReasonName
	if o.Notes != "" {
		l.Notes = strings.Split(o.Notes, "\n")
	}
	if o.Result != nil {
		l.Distinct, l.Depth, l.Seconds = o.Result.Distinct, o.Result.Depth, o.Result.Seconds
		for _, w := range o.Result.Warnings {
			l.Warnings = append(l.Warnings, w.Text)
		}
		if l.Workers = o.Result.Workers; l.Workers == 1 && p.workers > 1 && o.Sample == nil {
			fmt.Fprintf(p.log, "%s: checked with one worker, because TLC can miss a liveness violation with several\n", l.Name)
		}
		if len(o.Result.Trace) > 0 && (p.named || o.Verdict != tlc.Pass) {
			l.Trace, l.Harm = p.steps(o.Result.Trace), o.Harm
		}
	}
	if p.json {
		p.err = cmp.Or(p.err, writeJSON(p.out, l))
		return
	}
	if o.NotRun {
		return // the summary counts it
	}
	if !p.started {
		p.started = true
		p.row("model", "verdict", "expected", "got", "states", "depth", "seconds")
	}
	p.row(l.Name, l.Verdict.String(), l.Expected, l.Got, orDash(l.Distinct), orDash(int64(l.Depth)), fmt.Sprintf("%.1f", l.Seconds))
	if o.Verdict == tlc.Pass && l.Trace != nil {
		fmt.Fprintf(p.out, "  %s: found the expected violation of %s\n", cmp.Or(p.typed[l.Name], l.Name), l.Got)
	}
	if o.Model.Why != "" && (p.named || l.Trace != nil) {
		fmt.Fprintf(p.out, "  %s\n", o.Model.Why)
	}
	switch s := o.Sample; {
	case s == nil:
	case o.Got() == models.ExpectPass:
		fmt.Fprintf(p.out, "  %s\n", s)
		var reached []string
		for _, name := range slices.Sorted(maps.Keys(s.Situations)) {
			reached = append(reached, fmt.Sprint(name, " ", s.Situations[name]))
		}
		if reached != nil {
			fmt.Fprintf(p.out, "  situations: %s\n", strings.Join(reached, ", "))
		}
	case s.ShortenedFrom > 0:
		fmt.Fprintf(p.out, "  found with seed %d, and shortened from %d steps\n", s.Seed, s.ShortenedFrom)
	case l.Trace != nil:
		fmt.Fprintf(p.out, "  found with seed %d, and not shortened\n", s.Seed)
	}
	if l.Modified {
		fmt.Fprintln(p.out, "  modified model: the state count is not compared with the manifest")
	}
	for _, warning := range l.Warnings {
		fmt.Fprintf(p.out, "  TLC warns: %s\n", warning)
	}
	for _, note := range l.Notes {
		fmt.Fprintf(p.out, "  %s\n", note)
	}
	for line := range strings.Lines(cmp.Or(o.Gaps, l.Problem)) {
		fmt.Fprintf(p.out, "  %s\n", strings.TrimSuffix(line, "\n"))
	}
	if l.Trace != nil {
		fmt.Fprintf(p.out, "\n  %s\n", strings.Join(l.Trace, "\n  "))
	}
	// A false assumption, for example, has a reason but no trace.
	if o.Result != nil && o.Result.Verdict == tlc.Fail && (l.Trace != nil || o.Verdict == tlc.Fail) {
		fmt.Fprintf(p.out, "  %s\n", o.Result.Reason)
		for line := range strings.Lines(report.HarmText(l.Harm)) {
			fmt.Fprint(p.out, "  ", line)
		}
		fmt.Fprintln(p.out)
	}
}

// steps returns the lines of a counterexample.
func (p *specPrinter) steps(trace []tlc.Step) []string {
	format := report.CounterexampleText
	if p.raw || p.json {
		format = tlc.Table
	}
	return strings.Split(strings.TrimRight(format(trace), "\n"), "\n")
}

func (p *specPrinter) row(name, verdict, expected, got, states, depth, seconds string) {
	fmt.Fprintf(p.out, "%-*s  %-9s  %-*s  %-*s  %10s  %5s  %7s\n", p.nameWidth, name, verdict, p.resultWidth, expected, p.resultWidth, got, states, depth, seconds)
}

// finish prints the summary of all model checks and returns the exit status. A failure outranks an
// undecided model.
func (p *specPrinter) finish(outcomes []models.Outcome) error {
	count := map[tlc.Verdict]int{}
	var seconds float64
	var notRun int
	var see entries
	for _, o := range outcomes {
		see.addReason(o.ReasonName)
		count[o.Verdict]++
		if o.NotRun {
			notRun++
		}
		if o.Result != nil {
			seconds += o.Result.Seconds
		}
	}
	total := plural(len(outcomes), "model")
	if !p.json {
		fmt.Fprintf(p.out, "\n%s: %d as expected, %d not, %d undecided", total, count[tlc.Pass], count[tlc.Fail], count[tlc.Undecided]-notRun)
		if notRun > 0 {
			fmt.Fprintf(p.out, ", %d not run", notRun)
		}
		fmt.Fprintf(p.out, "; %.0f s of TLC\n", seconds)
		see.printLines(p.out, "")
	}
	switch {
	case p.err != nil:
		return p.err
	case count[tlc.Fail] > 0:
		return &exitError{exitViolated, fmt.Errorf("%d of %s failed", count[tlc.Fail], total)}
	case count[tlc.Undecided] > 0:
		return explainedAbove("no verdict for %d of %s", count[tlc.Undecided], total)
	}
	return nil
}

func orDash(n int64) string {
	if n == 0 {
		return "-"
	}
	return fmt.Sprint(n)
}
