package bugreport

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/decide/baseline"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/report"
	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// tables returns what the run did, with the expected reply beside the wrong one.
func (f *failure) tables(cited []*operation.Op) (tables []report.Section) {
	if f.Script == nil || len(f.steps.Steps) == 0 && len(cited) > 0 {
		if len(cited) == 0 {
			return nil
		}
		table := f.stepTable(f.citedSteps(cited))
		table.Paragraphs = []string{"These are only the requests that show the violation, and the faults between them. " + code(result.HistoryFile) + " has the others."}
		return []report.Section{table}
	}
	name := f.Script.Case()
	if name == "" || len(cited) > 0 || len(f.Script.Steps) > 1 { // otherwise the history has only the probe's final reads
		tables = append(tables, f.stepTable(f.steps.Steps))
	}
	if name != "" {
		tables = append(tables, f.caseTable(name))
	}
	return tables
}

// citedSteps returns some requests of a workload, and the faults between them, in the order in which they began.
func (p probe) citedSteps(cited []*operation.Op) (steps []adapter.ReportStep) {
	cited = slices.SortedFunc(slices.Values(cited), func(a, b *operation.Op) int { return cmp.Compare(a.Call, b.Call) })
	for i, o := range cited {
		for _, e := range p.Result.Faults {
			if i > 0 && e.Effect && p.calledAt(cited[i-1]) < e.From && e.From <= p.calledAt(o) {
				steps = append(steps, adapter.ReportStep{Number: len(steps) + 1, Text: "The fault " + code(faultName(e)) + " begins."})
			}
		}
		step := adapter.ReportStep{Number: len(steps) + 1, Requests: []adapter.Request{{Op: o}}}
		if step.Races = i > 0 && o.Call < cited[i-1].Return && steps[len(steps)-1].Text == ""; step.Races {
			step.Delay = time.Duration(p.calledAt(o)-p.calledAt(cited[i-1])) * time.Microsecond
		}
		steps = append(steps, step)
	}
	return steps
}

func (f *failure) stepTable(steps []adapter.ReportStep) report.Section {
	table := report.Section{
		Title: "Steps", Columns: []string{"Step", "Request", "Reply", "Expected"},
		Notes: []string{"A read shows each message as position=payload."},
	}
	var counterparts map[int]*operation.Op
	if f.Old != nil && f.History != nil {
		table.Columns, counterparts = append(table.Columns, "Baseline"), baseline.Counterparts(f.Recording)
	}
	for _, s := range steps {
		number, when := fmt.Sprint(s.Number), describeRace(s, f.steps.Jitter)
		add := func(request, reply, expected, old string) {
			row := report.TextRow(number, f.anonymous(when+request), f.anonymous(reply), expected, old)
			table.Rows = append(table.Rows, report.Row{Cells: row.Cells[:len(table.Columns)], Wrong: expected != ""})
			when = ""
		}
		if s.Action == adapter.CompareKeys {
			_, held, _ := strings.Cut(f.violations[0].Reason, ": ")
			add(s.Text, code(held), "the same on every node", "")
		} else if len(s.Requests) == 0 {
			add(s.Text, "", "", "")
		}
		for _, row := range rowsOf(s.Requests, f.decisive, counterparts) {
			q, last := row[0], row[len(row)-1]
			expected, old := "", "not sent"
			if q.Op == f.decisive {
				expected = f.describeExpected()
			}
			if o := counterparts[q.Line]; o != nil {
				old = probe{Open(f.Old, f.Output)}.describeReplies(o, counterparts[last.Line])
			}
			add(f.explain(q.Op)+describeTime(q)+describeMessages(row, f.PayloadBytes()), f.describeReplies(q.Op, last.Op), expected, old)
		}
	}
	return table
}

func (f *failure) describeExpected() string {
	v := f.violations[0]
	switch v.Class {
	case broker.NodeFailed:
		return "a reply, and a node that keeps running"
	case broker.KeepsFailing:
		return "no error"
	}
	var replies []string
	for _, reply := range acceptedReplies(&f.Topic.Contract, f.History, f.evidence(v)) {
		replies = append(replies, code(reply))
	}
	return cmp.Or(strings.Join(replies, " or "), v.Promise)
}

// transcript returns the zero value unless the probe has run that protocol case.
func (p probe) transcript(name string) adapter.Transcript {
	if b, ok := p.Topic.Broker.(adapter.Conforming); ok {
		return b.ExplainCase(name)
	}
	return adapter.Transcript{}
}

func (p probe) caseTable(name string) report.Section {
	t := p.transcript(name)
	table := report.Section{Title: "Steps of the case " + name, Columns: []string{"Step", "Request", "Reply", "Expected, as from " + t.Reference}, Notes: []string{t.Legend}}
	var old []adapter.Exchange
	if p.Old != nil {
		table.Columns, old = append(table.Columns, "Baseline"), probe{Open(p.Old, p.Output)}.transcript(name).Exchanges
	}
	for i, e := range t.Exchanges {
		cells := []string{fmt.Sprint(i + 1), strings.TrimSpace(code(e.Request) + " " + e.Comment), code(e.Reply), "", "not sent"}
		if e.Expected != "" {
			cells[3] = code(e.Expected)
		}
		if e.Minor {
			cells[3] += " (minor)"
		}
		if i < len(old) {
			cells[4] = code(old[i].Reply)
		}
		row := report.TextRow(cells[:len(table.Columns)]...)
		row.Wrong = e.Expected != ""
		table.Rows = append(table.Rows, row)
	}
	return table
}

// describeRace says when a step begins if it overlaps the previous one, or returns "".
func describeRace(s adapter.ReportStep, jitter bool) string {
	switch {
	case !s.Races:
		return ""
	case jitter:
		return fmt.Sprintf("At a random time up to %s after the previous step began, without waiting for its reply: ", 2*s.Delay)
	}
	return fmt.Sprintf("%s after the previous step began, without waiting for its reply: ", s.Delay)
}

func (p probe) explain(o *operation.Op) string {
	if b, ok := p.Topic.Broker.(adapter.Explaining); ok {
		if text := b.Explain(o); text != "" {
			return text
		}
	}
	return code(o.DescribeRequest())
}

func describeTime(r adapter.Request) string {
	if r.TimeOf == nil {
		return ""
	}
	relation := map[op.Timestamp]string{-1: "1 less than ", 1: "1 more than "}[*r.Ask.Timestamp-*r.TimeOf.Timestamp]
	return " (the time is " + relation + "that of " + code(string(r.TimeOf.Payload)) + ")"
}
