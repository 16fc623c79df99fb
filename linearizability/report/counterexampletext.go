package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"purgelab/traces/tlc"
)

// CounterexampleText prints the steps of a counterexample in the words of the page, each with what it changes
// in the page's table of replicas. A model without such a table shows its variables instead. If the page has
// words for none of the actions, the result is tlc.Table.
func CounterexampleText(trace []tlc.Step) string {
	described := func(s tlc.Step) bool { return s.Number > 1 && len(s.State) > 0 && actions[actionName(s)].text != "" }
	if !slices.ContainsFunc(trace, described) {
		return tlc.Table(trace)
	}
	var c collector
	c.layOut(trace)
	d, width := &c.data, 0
	for _, s := range trace[1:] {
		width = max(width, len(actionName(s)))
	}
	var b strings.Builder
	known := lastValues{}
	for i, s := range trace {
		st, _ := c.modelStep(i+1, s)
		changes := c.changesIn(st, known)
		if i == 0 {
			st.Action, changes = "", nil
		}
		if st.Replica > 0 && len(d.Columns) > 1 {
			st.Text = replicaLabel(d.Columns[st.Replica-1]) + " " + st.Text
		}
		fmt.Fprintln(&b, strings.TrimRight(fmt.Sprintf("%3d  %-*s  %s", st.Number, width, st.Action, st.Text), " "))
		for _, change := range changes {
			fmt.Fprintf(&b, "%*s%s\n", width+11, "", change)
		}
	}
	return b.String()
}

// lastValues holds the latest value of each cell, by column and row. A stopped replica is left out, so
// its boot is compared with its state before the crash.
type lastValues map[[2]string]string

// update records a cell's value, and describes the change if there is one.
func (l lastValues) update(column, row, value string) []string {
	cell := [2]string{column, row}
	before := l[cell]
	if l[cell] = cmp.Or(value, before); before == "" || l[cell] == before {
		return nil
	}
	return []string{fmt.Sprintf("%s %s → %s", row, before, value)}
}

// changesIn returns a line for each replica that step st changes, or else for each variable.
func (c *collector) changesIn(st step, known lastValues) (lines []string) {
	d := &c.data
	for i, column := range d.Columns {
		if slices.Contains(st.States[i], "down") {
			continue
		}
		var changes []string
		for j, value := range st.States[i] {
			if row := d.Rows[j]; slices.Contains(modelRows, row) && row != "status" {
				changes = append(changes, known.update(column, row, value)...)
			}
		}
		if len(changes) > 0 && st.Replica == i+1 {
			lines = append(lines, strings.Join(changes, "; "))
		} else if len(changes) > 0 {
			lines = append(lines, replicaLabel(column)+": "+strings.Join(changes, "; "))
		}
	}
	for j, value := range st.Shared {
		if !slices.Contains(d.Rows, messagesRow) && !strings.HasPrefix(d.Shared[j], "ghost_") {
			lines = append(lines, known.update("", d.Shared[j], value)...)
		}
	}
	return lines
}
