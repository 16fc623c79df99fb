package minimize

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"purgelab/impl/defect"
	"purgelab/internal/tabular"
	"purgelab/linearizability/run"
	"purgelab/linearizability/verdict"
)

// Row is the result of minimizing a run that shows one defect.
type Row struct {
	Defect   string `json:"defect"`
	Design   string `json:"design"`
	Property string `json:"property,omitempty"`
	// The sizes of the first run that shows the defect, and of the minimized run.
	FromOps    int `json:"fromOps,omitempty"`
	FromFaults int `json:"fromFaults,omitempty"`
	Ops        int `json:"ops,omitempty"`
	Faults     int `json:"faults,omitempty"`
	Runs       int `json:"runs,omitempty"` // candidates tested
	// Scenario reports whether the minimized run can be converted to a scenario.
	Scenario bool `json:"scenario,omitempty"`
	// Replay is the command that repeats the minimized run from its saved inputs.
	Replay  string `json:"replay,omitempty"`
	Trouble string `json:"trouble,omitempty"`
	// Interrupted means that the row is incomplete.
	Interrupted bool `json:"-"`
}

// Small reports whether the minimized run has at most GoalOps operations and GoalFaults faults.
func (r *Row) Small() bool {
	return r.Trouble == "" && r.Ops <= GoalOps && r.Faults <= GoalFaults
}

// KnownBug is a defect of the replica, and the way to a run that shows it.
type KnownBug struct {
	Name, Design string
	// FirstRun returns the first simulated run that shows the defect, and the property that it violates.
	FirstRun func(context.Context) (r *run.Result, property string, err error)
}

// Defect finds the first simulated run that exposes the known bug t, minimizes that run, and returns the
// result as a table row. It saves the minimized inputs in a subdirectory of dir that is named after the
// bug. It saves its progress in the given Rows, so that an interrupted call can resume.
func Defect(ctx context.Context, t KnownBug, jobs int, dir string, made *Rows) Row {
	if row, ok := made.finished.Get(t.Name); ok {
		return row
	}
	row := Row{Defect: t.Name, Design: t.Design}
	r, property, err := t.FirstRun(ctx)
	switch {
	case ctx.Err() != nil:
		row.Interrupted = true
		return row
	case err != nil:
		row.Trouble = err.Error()
		return row
	case r == nil:
		row.Trouble = "no run shows the defect"
		return row
	}
	row.Property = property
	out, err := Run(ctx, r.Settings, Options{Property: property, Jobs: jobs, State: made.stateFile(t.Name)})
	if err != nil {
		row.Trouble, row.Interrupted = err.Error(), ctx.Err() != nil
		return row
	}
	row.FromOps, row.FromFaults, row.Ops, row.Faults, row.Runs = out.BeforeOps, out.BeforeFaults, out.Ops, out.Faults, out.Runs
	if out.Ended != nil {
		row.Interrupted = true
		return row
	}
	_, err = Scenario(ctx, t.Name, property, out.Run)
	if row.Interrupted = ctx.Err() != nil; row.Interrupted {
		return row
	}
	row.Scenario = err == nil
	if row.Replay, err = out.writeInputs(filepath.Join(dir, t.Name)); err != nil {
		row.Trouble = err.Error()
		return row
	}
	if err := made.finished.Put(t.Name, row); err != nil {
		row.Trouble = err.Error()
	}
	return row
}

// Verdict judges the minimizer by its results on the known bugs, one per row. It passes if at least
// 90% of the failing runs shrank to at most 10 operations (GoalOps) and 2 faults (GoalFaults).
func Verdict(rows []Row) verdict.Verdict {
	small := 0
	for i := range rows {
		if rows[i].Small() {
			small++
		}
	}
	if 10*small >= 9*len(rows) {
		return verdict.Pass
	}
	return verdict.Fail
}

// replayLine is the format of the Markdown list item that gives a defect's name and the command
// that replays its minimized run.
const replayLine = "* %s: `%s`\n"

var replayPattern = regexp.MustCompile("(?m)^\\* ([a-z-]+): `(purgelab run [^`]+)`$")

var header = []string{"defect", "design", "violated", "operations", "faults", "runs tried", "scenario"}

func (r *Row) cells() []string {
	if r.Trouble != "" {
		return []string{r.Defect, r.Design, r.Property, "", "", "", r.Trouble}
	}
	scenario := "-"
	if r.Scenario {
		scenario = "yes"
	}
	return []string{
		r.Defect, r.Design, r.Property,
		fmt.Sprintf("%d → %d", r.FromOps, r.Ops), fmt.Sprintf("%d → %d", r.FromFaults, r.Faults), fmt.Sprint(r.Runs), scenario,
	}
}

// rowOf parses a Row from the cells of a Markdown table. It is the inverse of Row.cells.
func rowOf(cells []string) Row {
	r := Row{Defect: cells[0], Design: cells[1], Property: cells[2]}
	if n, _ := fmt.Sscanf(strings.Join(cells[3:6], " "), "%d → %d %d → %d %d", &r.FromOps, &r.Ops, &r.FromFaults, &r.Faults, &r.Runs); n == 5 {
		r.Scenario = cells[6] == "yes"
	} else {
		r.Trouble = cells[6]
	}
	return r
}

// String returns the row as a line of Markdown.
func (r *Row) String() string { return tabular.MarkdownRow(r.cells()) }

// Read parses a Markdown report of the minimizer's results, as written by this package, and returns
// one Row per known bug. It skips rows whose bug is not in the list of defects.
func Read(text string) []Row {
	replays := map[string]string{}
	for _, m := range replayPattern.FindAllStringSubmatch(text, -1) {
		replays[m[1]] = m[2]
	}
	var out []Row
	for _, table := range tabular.ParseTables(text) {
		if len(table.Header) != len(header) {
			continue
		}
		for _, cells := range table.Rows {
			if known, ok := defect.Lookup(cells[0]); ok {
				r := rowOf(cells)
				r.Defect, r.Replay = known.Name, replays[r.Defect]
				out = append(out, r)
			}
		}
	}
	return out
}

// Merge combines an older and a newer list of minimization results, in the order in which
// 'purgelab defects' lists the defects. If both have a row for a defect, the newer row wins.
func Merge(old, now []Row) []Row {
	var out []Row
	all := slices.Concat(now, old)
	for _, group := range defect.Catalog() {
		for _, d := range group.Defects {
			if i := slices.IndexFunc(all, func(r Row) bool { return r.Defect == d.Name }); i >= 0 {
				out = append(out, all[i])
			}
		}
	}
	return out
}

// Markdown renders the table of minimized runs, the number of runs that reached the target size (see
// Row.Small), and the replay commands.
func Markdown(rows []Row) string {
	table := tabular.Table{Header: header}
	small, scenarios := 0, 0
	for i := range rows {
		if rows[i].Small() {
			small++
		}
		if rows[i].Scenario {
			scenarios++
		}
		table.Rows = append(table.Rows, rows[i].cells())
	}
	var b strings.Builder
	b.WriteString(table.Markdown())
	fmt.Fprintf(&b, "\n%d of %d defects shrink to at most %d operations and %d faults; %d can be saved as a scenario.\n", small, len(rows), GoalOps, GoalFaults, scenarios)
	b.WriteString("\nEach minimized run violates the property with the defect enabled, and not without it:\n\n")
	for i := range rows {
		if rows[i].Replay != "" {
			fmt.Fprintf(&b, replayLine, rows[i].Defect, rows[i].Replay)
		}
	}
	return b.String()
}
