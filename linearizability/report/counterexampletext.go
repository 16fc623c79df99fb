package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"purgelab/internal/excerpt"
	"purgelab/traces/tlc"
)

// CounterexampleText prints the steps of a counterexample in the words of the page, each with what it changes
// in the page's table of replicas. A model without such a table shows its variables instead. If the page has
// words for none of the actions, the result is tlc.Table.
func CounterexampleText(trace []tlc.Step) string {
	described := func(s tlc.Step) bool {
		_, a := actionOf(s)
		return s.Number > 1 && len(s.State) > 0 && (a.text != "" || s.Caption != "" || s.Effects != nil)
	}
	if !slices.ContainsFunc(trace, described) {
		return tlc.Table(trace)
	}
	var c collector
	c.layOut(trace)
	d, width := &c.data, 0
	for _, s := range trace[1:] {
		name, _ := actionOf(s)
		width = max(width, len(name))
	}
	var b strings.Builder
	known := lastValues{}
	for i, s := range trace {
		st, _ := c.modelStep(i+1, s)
		changes := c.changesIn(st, known)
		if i == 0 {
			st.Action, changes = "", nil
		} else if s.Effects != nil && len(d.Columns) == 0 {
			changes = s.Effects
		} else if !slices.Contains(d.Rows, messagesRow) {
			changes = append(changes, c.sharedChanges(trace[i-1], s)...)
		} else {
			changes = append(changes, addedChanges(trace[i-1], s)...)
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

// changesIn returns a line for each replica that step st changes, and one for what it acknowledges.
func (c *collector) changesIn(st step, known lastValues) (lines []string) {
	d := &c.data
	for i, column := range d.Columns {
		if slices.Contains(st.States[i], "down") {
			continue
		}
		var changes []string
		for j, value := range st.States[i] {
			row := d.Rows[j]
			change := known.update(column, row, value)
			// Unless a purge was refused, the settled one is the generation.
			repeats := row == settledRow && value == known[[2]string{column, "generation"}] && len(changes) > 0
			// The name of an action implies every other status.
			if slices.Contains(modelRows, row) && (row != "status" || value == "fenced") && !repeats {
				changes = append(changes, change...)
			}
		}
		if len(changes) > 0 && st.Replica == i+1 {
			lines = append(lines, strings.Join(changes, "; "))
		} else if len(changes) > 0 {
			lines = append(lines, replicaLabel(column)+": "+strings.Join(changes, "; "))
		}
	}
	if j := slices.Index(d.Shared, acknowledgedRow); j >= 0 && j < len(st.Shared) {
		lines = append(lines, known.update("", acknowledgedRow, st.Shared[j])...)
	}
	return lines
}

// sharedChanges returns a line for each component of a shared variable that a step changes. It leaves out the
// variables that only record history.
func (c *collector) sharedChanges(before, after tlc.Step) []string {
	after.State = slices.DeleteFunc(slices.Clone(after.State), func(b tlc.Binding) bool {
		return !slices.Contains(c.data.Shared, b.Name) && b.Name != "disk" || b.Name == "view" || strings.HasPrefix(b.Name, "ghost_")
	})
	return changeLines(before, after)
}

// summarized lists the variables of the detailed modules. The table of replicas and the words for their actions
// stand for them.
var summarized = strings.Fields(`
	log commit intent leader progress rep up mem cleanup disk work held last
	journal stage root peers dropped known pin pull common first
	primary proposed upgraded mapped shown written removed phase
	ghost_hist ghost_last ghost_top ghost_found ghost_crashes ghost_shown ghost_reset ghost_owed ghost_seqs
	ghost_made ghost_told ghost_seen ghost_down ghost_terms ghost_installs ghost_exports ghost_elections ghost_inherited`)

// addedChanges returns a line for each change of any other variable, such as one that a user has added.
func addedChanges(before, after tlc.Step) []string {
	after.State = slices.DeleteFunc(slices.Clone(after.State), func(b tlc.Binding) bool { return slices.Contains(summarized, b.Name) })
	return changeLines(before, after)
}

func changeLines(before, after tlc.Step) (lines []string) {
	for _, change := range tlc.Diff(before, after) {
		lines = append(lines, excerpt.Message(change.String()))
	}
	return lines
}
