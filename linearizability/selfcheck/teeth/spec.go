package teeth

import (
	"context"
	"slices"
	"time"

	"purgelab/internal/batch"
	"purgelab/internal/cmdline"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
)

// specLimit is the time that TLC may take to check one model.
const specLimit = 10 * time.Minute

// WithModels returns a copy of table, which lists the defects and the checking methods that must
// catch each. In the copy, model checking is also a required method for every defect that a TLC model
// in list enables. Defects that exist only in the TLA+ specification get new rows.
func WithModels(table []Tooth, list []models.Model) []Tooth {
	out := slices.Clone(table)
	for _, m := range list {
		if m.Defect == "" {
			continue
		}
		i := slices.IndexFunc(out, func(t Tooth) bool { return sameDefect(t.Name, m.Defect) })
		switch {
		case i < 0:
			out = append(out, Tooth{Name: m.Defect, Design: designOf(m), Property: m.Expect, Must: onlySpec})
		case !out[i].must(Spec):
			out[i].Must = append(slices.Clone(out[i].Must), Spec)
			out[i].Also = append(slices.Clone(out[i].Also), m.Expect)
		}
	}
	return out
}

// designOf derives the design of a model from its module name.
func designOf(m models.Model) string {
	for _, d := range []struct{ prefix, design string }{{"MCResetRecord", "reset-record"}, {"MCTransferReset", "reset-record"}, {"MCAdvance", "advance"}} {
		if len(m.Module) > len(d.prefix) && m.Module[:len(d.prefix)] == d.prefix {
			return d.design
		}
	}
	return "ordered"
}

// modelOf returns the TLC model (a configuration of the TLA+ specification) in list that switches on
// the named defect.
func modelOf(name string, list []models.Model) (models.Model, bool) {
	i := slices.IndexFunc(list, func(m models.Model) bool { return sameDefect(m.Defect, name) })
	if i < 0 {
		return models.Model{}, false
	}
	return list[i], true
}

// controlModels selects defect-free TLC models for a control experiment, which confirms that TLC
// passes when the defects are off. Its arguments are all available models, and the models with
// defects that were checked. For each TLA+ module that the latter use, it selects the fastest model
// that should pass.
func controlModels(list, of []models.Model) []models.Model {
	var out []models.Model
	for _, m := range of {
		best := -1
		for i, x := range list {
			if x.Module == m.Module && x.Expect == models.ExpectPass && x.Mode == "check" && (best < 0 || x.Seconds < list[best].Seconds) {
				best = i
			}
		}
		if best >= 0 && !slices.ContainsFunc(out, func(x models.Model) bool { return x.Name == list[best].Name }) {
			out = append(out, list[best])
		}
	}
	return out
}

// specLayer tests whether model checking with TLC catches each defect, and stores the result for
// teeth[i] in cells[i]. As a control, it also checks models with no defect enabled, and returns that
// result.
func (m *builder) specLayer(ctx context.Context, tool tlc.Tool, teeth []Tooth, cells []*Cell) Control {
	control := Control{Of: string(Spec), Outcome: Holds}
	var list []models.Model
	var of []int
	for i, c := range cells {
		if c.Outcome != "" {
			continue
		}
		model, ok := modelOf(teeth[i].Name, m.o.Models)
		if !ok {
			c.Outcome, c.Reason = Missed, "the manifest has no model with this defect"
			m.cellDone()
			continue
		}
		list, of = append(list, model), append(of, i)
	}
	broken := len(list)
	list = append(list, controlModels(m.o.Models, list)...)
	done := 0
	models.Check(ctx, tool, list, models.Options{Dir: m.o.Spec, Jobs: batch.Jobs(m.o.Jobs), Timeout: specLimit}, func(o models.Outcome) {
		if done < broken {
			recordModel(cells[of[done]], &teeth[of[done]], o, m.modelReplay(o.Model))
			m.cellDone()
		} else {
			control.Runs++
			switch o.Verdict {
			case tlc.Fail:
				control.violated(o.Problem, m.modelReplay(o.Model))
			case tlc.Undecided:
				control.undecided(o.Problem)
			}
		}
		done++
	})
	return control
}

func (m *builder) modelReplay(model models.Model) string {
	return cmdline.New("spec", "check").Args(model.Name).Optional("spec", m.o.SpecFlag).String()
}

func recordModel(c *Cell, t *Tooth, o models.Outcome, replay string) {
	if o.Result != nil {
		c.States = o.Result.Distinct
	}
	switch {
	case o.Verdict == tlc.Undecided:
		c.undecided(o.Problem)
	case o.Got() == models.ExpectPass:
		c.Outcome, c.Reason, c.Replay = Missed, o.Problem, replay
	default:
		// The violated property must match both the manifest and the table.
		c.violated(o.Verdict == tlc.Pass && t.lists(o.Got()), o.Got(), o.Model.Why, replay)
	}
}
