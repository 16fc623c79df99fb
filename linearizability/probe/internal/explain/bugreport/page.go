package bugreport

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"purgelab/internal/output"
	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/report"
)

// WritePage writes a page to the report file of a directory.
func WritePage(dir string, page report.Page) error {
	var html bytes.Buffer
	if err := report.Write(&html, page); err != nil {
		return err
	}
	return output.Stream(filepath.Join(dir, result.ReportFile), output.Page, output.Bytes(html.Bytes()))
}

func (f *failure) failurePage() report.Page {
	page := f.page(f.violations)
	page.Title, page.Lead, page.Footer, page.Checks = f.title, "", page.Lead+" Contract: "+f.Result.Contract+".", nil
	page.Sections = append([]report.Section{{Paragraphs: []string{f.harm()}}}, f.sections...)
	if r := f.reproduction; r != nil {
		page.Script = &report.Script{Text: result.ScriptOf(r).String(), Command: r.Command}
	}
	return page
}

// page returns the page of a probe, which opens at the first of the given violations.
func (p probe) page(violations []check.Violation) report.Page {
	r := p.Result
	summary := fmt.Sprintf("%d operations, %d acknowledged purges, %d of unknown outcome", r.Operations, r.Purges, r.Unknown)
	page := report.Page{
		Title: "purgelab probe " + r.Target, Verdict: r.Verdict.String(),
		Lead: fmt.Sprintf("%s. Nodes: %d, clients: %d. %s.", r.Version, r.Nodes, r.Clients, summary),
	}
	effective := r.Effective()
	for _, name := range slices.Sorted(maps.Keys(effective)) {
		page.Faults = append(page.Faults, report.Counter{Name: name, N: effective[name]})
	}
	line := report.Check{Layer: "history", Name: "contract " + r.Contract, Verdict: page.Verdict, Detail: r.Reason, Replay: r.Check}
	if r.Evidence != nil {
		line.Detail = r.DescribeEvidence()
	}
	page.Checks, page.Calls, page.CallsTitle = []report.Check{line}, p.describeCalls(), p.callsTitle()
	if p.Script != nil {
		page.Script = &report.Script{Text: p.Script.String(), Command: p.ReplayCommand(p.Script, cmp.Or(p.Replay, p.Path(result.ScriptFile)))}
	}
	// The requests of a protocol case are not in the history.
	if p.History != nil && (p.Script == nil || p.Script.Case() == "" || p.checkCommand() != "") {
		page.Runs = []report.Run{p.timeline(violations)}
	}
	return page
}

func (p probe) timeline(violations []check.Violation) report.Run {
	r, shown := p.Result, report.Checked(p.History, nil, report.Microseconds)
	shown.Name, shown.Verdict, shown.Reason, shown.Replay = "History of this run", r.Verdict.String(), r.Reason, p.checkCommand()
	shown.Settings = report.Basis(r.Evidence, r.NotJudged)
	if r.Baseline != nil && len(violations) == 0 {
		violations = r.Baseline.Shared
	}
	for _, v := range violations {
		if cited := p.evidence(v); len(cited) > 0 && len(v.Shown) > 0 {
			found := check.Result{Violations: []check.Violation{v}}
			shown.Violations = append(shown.Violations, report.Checked(p.History, []check.Result{found}, report.Microseconds).Violations...)
		}
	}
	for _, e := range r.Faults {
		if e.Effect || e.Fault == fault.Exit {
			shown.Timeline.Faults = append(shown.Timeline.Faults, report.Fault{Name: faultName(e), From: e.From, To: e.To})
		}
	}
	return shown
}

func faultName(e fault.Event) string { return strings.Join(append([]string{e.Fault}, e.Nodes...), " ") }
