package probe

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"purgelab/linearizability/report"
)

// writeFiles writes the probe's result as JSON, and its HTML report.
func (p *probe) writeFiles() error {
	reportErr := unlessInternal(p.guard(p.writeReport)) // first, so that the result has its warning
	text, err := json.MarshalIndent(p.result, "", "  ")
	if err == nil {
		err = os.WriteFile(p.path(ResultFile), append(text, '\n'), 0o644)
	}
	return errors.Join(err, reportErr)
}

func (p *probe) writeReport() error {
	var html bytes.Buffer
	if err := report.Write(&html, p.page()); err != nil {
		return err
	}
	return os.WriteFile(p.path(ReportFile), html.Bytes(), 0o644)
}

// Effective counts the faults that took effect, by name.
func (r *Result) Effective() map[string]int {
	counts := map[string]int{}
	for _, f := range r.Faults {
		if f.Effect {
			counts[f.Fault]++
		}
	}
	return counts
}

func (p *probe) page() report.Page {
	r := p.result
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
	if len(r.Violations) == 0 {
		page.Checks = append(page.Checks, line)
	}
	for _, v := range r.Violations {
		line.Detail = fmt.Sprintf("%s. Guarantee: %s.", v.Reason, v.Promise)
		page.Checks = append(page.Checks, line)
	}
	if r.DiskReplay != nil {
		page.Lead += fmt.Sprintf(" The violation occurred on the FUSE disk, and was %s.", r.DiskReplay)
	}
	if page.Script = p.pageScript(); p.history == nil {
		return page
	}
	run := report.Checked(p.history, p.partitions, report.Microseconds)
	run.Name, run.Verdict, run.Reason, run.Replay = r.Target, page.Verdict, r.Reason, r.Check
	run.Settings = report.Basis(r.Evidence, r.NotJudged)
	for _, f := range r.Faults {
		if f.Effect {
			name := strings.Join(append([]string{f.Fault}, f.Nodes...), " ")
			run.Timeline.Faults = append(run.Timeline.Faults, report.Fault{Name: name, From: f.From, To: f.To})
		}
	}
	page.Runs = append(page.Runs, run)
	return page
}

// pageScript returns the script that reproduces the violation, or else the replayed one, or nil.
func (p *probe) pageScript() *report.Script {
	switch r := p.result.Reproduction; {
	case r != nil && r.Replays == 0:
		return &report.Script{Text: r.script.String(), Command: r.Command, Note: "No replay has confirmed this script."}
	case r != nil:
		note := fmt.Sprintf("This script showed a violation in %d of %d replays.", r.Reproduced, r.Replays)
		return &report.Script{Text: r.script.String(), Command: r.Command, Note: note}
	case p.script != nil:
		return &report.Script{Text: p.script.String(), Command: p.replayCommand(p.script, cmp.Or(p.Replay, p.path(ScriptFile))), Note: "The probe ran this script."}
	}
	return nil
}
