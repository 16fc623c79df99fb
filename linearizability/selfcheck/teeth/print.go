package teeth

import (
	"fmt"

	"purgelab/internal/text"
)

// Short says in a few words whether the checking method caught the defect, and how many runs, traces
// or states that took.
func (c *Cell) Short() string {
	took := ""
	switch {
	case c.Layer == Spec && c.States > 0:
		took = fmt.Sprintf(", %d states", c.States)
	case c.Layer == Trace && c.Runs > 0:
		took = ", " + text.Plural(c.Runs, "trace")
	case c.Runs > 0:
		took = ", " + text.Plural(c.Runs, "run")
	}
	switch c.Outcome {
	case NotExpected:
		return "-"
	case Caught:
		if c.Layer == Trace {
			return "caught at " + c.Property + took + ": " + c.Condition
		}
		return "caught: " + c.Property + took
	case Other:
		return "UNEXPECTED VIOLATION: " + c.Property + took
	case Missed:
		return "MISSED" + took
	}
	return string(c.Outcome) + took
}

// Header returns the column titles of the table that shows which methods caught which defects.
func (m *Matrix) Header() []string {
	h := []string{"defect", "design", "breaks"}
	for _, l := range Layers {
		h = append(h, string(l))
	}
	return h
}

// Text returns one defect's row of the results table: its name, design and violated property, and
// then the result of each checking method.
func (r *Row) Text() []string {
	line := []string{r.Tooth.Name, r.Tooth.Design, r.Tooth.Property}
	for i := range r.Cells {
		line = append(line, r.Cells[i].Short())
	}
	return line
}

// String summarizes, on one line, the result of a checking method with no defect enabled.
func (c *Control) String() string {
	what := map[string]string{string(Spec): "model", string(Trace): "trace"}[c.Of]
	if what == "" {
		what = "run"
	}
	outcome := string(c.Outcome)
	switch c.Outcome {
	case Holds:
		outcome = "passed"
	case Red:
		outcome = "FAILED"
	}
	return fmt.Sprintf("%s: %s, %s", c.Of, text.Plural(c.Runs, what), outcome)
}

// Sum counts the required checks in the matrix, in total and by outcome. A check tests whether one
// method, such as trace validation, catches one defect.
func (m *Matrix) Sum() (must, caught, missed, undecided int) {
	for i := range m.Rows {
		for _, c := range m.Rows[i].Cells {
			switch c.Outcome {
			case NotExpected:
				continue
			case Caught:
				caught++
			case Undecided:
				undecided++
			default:
				missed++
			}
			must++
		}
	}
	return
}
