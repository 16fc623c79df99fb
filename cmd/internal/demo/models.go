package demo

import (
	"context"
	"fmt"

	"purgelab/internal/cmdline"
	"purgelab/internal/text"
	"purgelab/linearizability/report"
	"purgelab/linearizability/verdict"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
)

// checkModels runs TLC on the demo's bounded models, and has it count how often each action of the
// specification is taken.
func (d *demo) checkModels(ctx context.Context) {
	if d.Missing != "" {
		for _, m := range d.Models {
			d.add(report.Check{Layer: layerModels, Name: m.Name, Detail: notChecked}, verdict.Undecided)
		}
		return
	}
	step, done := d.Stage(fmt.Sprintf("checking %s with %s", text.Plural(len(d.Models), "model"), d.Tool), len(d.Models))
	defer done()
	options := models.Options{Dir: d.Spec, Workers: 1, Timeout: toolTimeout, Coverage: true}
	models.Check(ctx, d.Tool, d.Models, options, func(o models.Outcome) {
		step()
		d.addModel(o)
	})
}

// addModel records the result of one model check. Only a model without a violation adds to the
// demo's coverage, because a counterexample verifies nothing about the steps that it takes.
func (d *demo) addModel(o models.Outcome) {
	m := report.ModelOf(o)
	c := report.Check{Layer: layerModels, Name: o.Model.Name, Detail: o.Problem}
	var seen counts
	if o.Result != nil {
		seen = countModel(o.Result)
		c.Seconds, c.Topics = o.Result.Seconds, seen.String()
	}
	switch {
	case o.Verdict != tlc.Pass:
	case o.Model.Expect == models.ExpectPass:
		c.Detail = fmt.Sprintf("no violation in %d distinct states", m.Distinct)
		d.inModels.add(seen)
	default:
		c.Detail = "found the expected counterexample to " + o.Model.Expect
	}
	if o.Result != nil && o.Result.Verdict == tlc.Fail {
		d.counterexamples = append(d.counterexamples, report.Counterexample(o, d.withSpec(cmdline.New("spec", "check").Args(o.Model.Name))))
	}
	d.page.Models = append(d.page.Models, m)
	d.add(c, verdictOf(o.Verdict))
}
