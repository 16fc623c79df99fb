package demo

import (
	"fmt"

	"purgelab/internal/text"
	"purgelab/linearizability/report"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/guarantee"
	"purgelab/linearizability/verdict"
)

// designs are the purge designs, which form the columns of the demo's comparison table.
var designs = []struct{ name, purge, offsets string }{
	{"ordered", "is an entry in the Raft log", "restart at 0"},
	{"advance", "moves the start offset", "continue"},
	{"reset-record", "is local to each replica", "restart at 0"},
}

// compared are the properties that get their own row in the demo's comparison of the designs.
var compared = []string{"BoundaryAgreement", "NoResurrectedMessage", "NoHiddenFresh", "OffsetUnique", "Linearizable"}

// anyProperty is the property name under which the demo counts the overall verdicts of runs, next to
// its verdict counts for each real property.
const anyProperty = ""

// tally counts the verdicts of the demo's simulated runs that have more than one replica. Its key is
// the purge design and the name of the checked property.
type tally map[[2]string]map[verdict.Verdict]int

func (t tally) add(r *run.Result) {
	if r.Settings.Replicas == 1 {
		return
	}
	for _, x := range append([]verdict.Result{{Property: anyProperty, Verdict: r.Verdict}}, r.Results...) {
		key := [2]string{r.Settings.Design, x.Property}
		if t[key] == nil {
			t[key] = map[verdict.Verdict]int{}
		}
		t[key][x.Verdict]++
	}
}

func (t tally) cell(design, property string) report.Cell {
	n := t[[2]string{design, property}]
	runs := text.Plural(n[verdict.Pass]+n[verdict.Fail]+n[verdict.Undecided], "run")
	subject := guarantee.SubjectOf(new(varied(design, 3, 0)))
	switch {
	case n[verdict.Fail] > 0:
		return report.Cell{Text: fmt.Sprintf("broken in %d of %s", n[verdict.Fail], runs), Verdict: report.Fail}
	case n[verdict.Undecided] > 0:
		return report.Cell{Text: fmt.Sprintf("undecided in %d of %s", n[verdict.Undecided], runs), Verdict: report.Undecided}
	case n[verdict.Pass] > 0 && guarantee.Listed(subject, property):
		return report.Cell{Text: "known to break; not in these " + runs, Verdict: report.Listed}
	case n[verdict.Pass] > 0:
		return report.Cell{Text: "held in " + runs, Verdict: report.Pass}
	case t[[2]string{design, anyProperty}] != nil:
		return report.Cell{Text: "does not apply"}
	}
	return report.Cell{Text: "not checked"}
}

// comparison sets the results of the three designs side by side.
func (t tally) comparison() *report.Comparison {
	c := &report.Comparison{
		Title: "Three ways to purge a replicated log",
		Note: "Counted in this demo's simulated runs of three or five replicas, under network, process, power and disk faults. " +
			"A promise that held was not broken in those runs, which is not a proof. " +
			"A design's known limits do not fail the demo.",
		Rows: []report.ComparisonRow{{Name: "The purge"}, {Name: "After it, offsets"}},
	}
	for _, d := range designs {
		c.Columns = append(c.Columns, d.name)
		c.Rows[0].Cells = append(c.Rows[0].Cells, report.Cell{Text: d.purge})
		c.Rows[1].Cells = append(c.Rows[1].Cells, report.Cell{Text: d.offsets})
	}
	addRow := func(name, property string) {
		row := report.ComparisonRow{Name: name, Note: property}
		for _, d := range designs {
			row.Cells = append(row.Cells, t.cell(d.name, property))
		}
		c.Rows = append(c.Rows, row)
	}
	for _, property := range compared {
		addRow(report.Promise(property), property)
	}
	addRow("Every promise that the runs check, together.", anyProperty)
	return c
}
