package probe

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"purgelab/linearizability/internal/excerpt"
	"purgelab/linearizability/report"
)

// shownOperations bounds the operations on the page's timeline.
const shownOperations = 300

// writeFiles writes the result and the page.
func (p *probe) writeFiles() error {
	text, err := json.MarshalIndent(p.result, "", "  ")
	if err != nil {
		return err
	}
	if err := os.WriteFile(p.path(ResultFile), append(text, '\n'), 0o644); err != nil {
		return err
	}
	page, err := p.page()
	if err != nil {
		return err
	}
	var html bytes.Buffer
	if err := report.Write(&html, page); err != nil {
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

func (p *probe) page() (report.Page, error) {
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
	line := report.Check{Layer: "history", Name: "contract " + r.Semantics, Verdict: page.Verdict, Detail: r.Reason, Replay: r.Check}
	lastLine := 0
	for _, v := range r.Violations {
		line.Detail = fmt.Sprintf("%s. Guarantee: %s.", v.Reason, v.Promise)
		for _, s := range v.Shown {
			line.Detail += fmt.Sprintf(" Line %d: %s → %s.", s.Line, s.Request, s.Answer)
		}
		page.Checks = append(page.Checks, line)
		if lastLine == 0 {
			lastLine = v.Shown[len(v.Shown)-1].Line
		}
	}
	if len(page.Checks) == 0 {
		page.Checks = append(page.Checks, line)
	}
	if r.Operations == 0 {
		return page, nil
	}
	run := report.Run{Name: "The last operations", Verdict: page.Verdict}
	if lastLine > 0 {
		run.Name = "The operations up to the violation"
	}
	var err error
	run.Timeline, err = p.timeline(lastLine)
	page.Runs = append(page.Runs, run)
	return page, err
}

// timeline shows the operations that were called up to a line of the history, or up to its
// end if the line is 0. Its times count from the first of them.
func (p *probe) timeline(lastLine int) (t report.Timeline, err error) {
	f, err := os.Open(p.path(HistoryFile))
	if err != nil {
		return t, err
	}
	defer f.Close()
	var window []*report.Operation
	running := map[int]*report.Operation{}
	for line, decoder := 1, json.NewDecoder(f); lastLine == 0 || line <= lastLine || len(running) > 0; line++ {
		var e struct {
			Process int
			Type, F string
			Value   json.RawMessage
			Time    int64
		}
		if err := decoder.Decode(&e); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return t, err
		}
		value, millis := excerpt.Message(string(e.Value)), e.Time/1000
		if o := running[e.Process]; o != nil {
			o.End, o.Outcome, o.Detail = millis, e.Type, o.Detail+"\n→ "+value
			delete(running, e.Process)
		} else if e.Type == "invoke" && (lastLine == 0 || line <= lastLine) {
			detail := fmt.Sprintf("line %d: %s", line, value)
			running[e.Process] = &report.Operation{Process: e.Process, Name: e.F, Start: millis, End: millis, Generation: -1, Detail: detail}
			window = append(window[max(len(window)-shownOperations+1, 0):], running[e.Process])
		}
	}
	origin := window[0].Start
	for _, o := range window {
		o.Start, o.End = o.Start-origin, o.End-origin
		t.Operations = append(t.Operations, *o)
	}
	for _, fault := range p.result.Faults {
		name := strings.Join(append([]string{fault.Fault}, fault.Nodes...), " ")
		t.Faults = append(t.Faults, report.Fault{Name: name, From: fault.From/1000 - origin, To: fault.To/1000 - origin})
	}
	return t, nil
}
