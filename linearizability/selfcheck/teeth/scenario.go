package teeth

import (
	"context"
	"slices"

	"purgelab/internal/cmdline"
	"purgelab/linearizability/run/scenario"
)

// WithScenarios returns a copy of table, which lists the defects and the checking methods that must
// catch each. In the copy, scripted scenarios are also a required method for every defect that a
// scenario in list enables.
func WithScenarios(table []Tooth, list []*scenario.Scenario) []Tooth {
	out := slices.Clone(table)
	for i := range out {
		if len(scenariosOf(list, out[i].Name)) > 0 && !out[i].must(Scenario) {
			out[i].Must = append(slices.Clone(out[i].Must), Scenario)
		}
	}
	return out
}

// scenariosOf returns the scenarios that enable a defect.
func scenariosOf(list []*scenario.Scenario, name string) []*scenario.Scenario {
	var out []*scenario.Scenario
	for _, s := range list {
		if sameDefect(s.Defect, name) {
			out = append(out, s)
		}
	}
	return out
}

// scenarioLayer tests whether the scripted scenarios written for each defect catch it, and stores the
// result for teeth[i] in cells[i]. As a control, it also runs them with no defect enabled, and
// returns that result. Every run, under each design and durability policy, must end as its scenario
// file says.
func (m *builder) scenarioLayer(ctx context.Context, teeth []Tooth, cells []*Cell) Control {
	control := Control{Of: string(Scenario), Outcome: Holds}
	for i, c := range cells {
		if c.Outcome != "" {
			continue
		}
		list := scenariosOf(m.o.Scenarios, teeth[i].Name)
		if len(list) == 0 {
			c.Outcome, c.Reason = Missed, "no scenario enables this defect"
		}
		for _, s := range list {
			m.scenario(ctx, s, c, &control)
		}
		m.cellDone()
	}
	return control
}

func (m *builder) scenario(ctx context.Context, s *scenario.Scenario, c *Cell, control *Control) {
	line := cmdline.New("scenario").Args(s.Name)
	replay := line.String()
	withDefect := line.Flags("--defect").String()
	for _, way := range s.Ways() {
		if err := ctx.Err(); err != nil {
			c.undecided(interrupted + err.Error())
			control.undecided(interrupted + err.Error())
			return
		}
		c.Runs++
		switch r := scenario.Play(ctx, s, way, true); {
		case c.Outcome == Missed || c.Outcome == Undecided: // an earlier variant decided the cell
		case r.Met():
			c.violated(true, s.Red, s.Says, withDefect)
		case r.Undecided != "" && len(r.Red) == 0:
			c.undecided(r.Undecided)
		default:
			c.Outcome, c.Property, c.Reason, c.Replay = Missed, "", r.Trouble(), withDefect
		}
		control.Runs++
		switch r := scenario.Play(ctx, s, way, false); {
		case r.Met():
		case r.Undecided != "" && len(r.Red) == 0:
			control.undecided(r.Undecided)
		default:
			control.violated(r.Trouble(), replay)
		}
	}
}
