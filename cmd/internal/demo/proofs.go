package demo

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"purgelab/internal/cmdline"
	"purgelab/internal/text"
	"purgelab/linearizability/report"
	"purgelab/linearizability/verdict"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/proof"
)

// prove proves the theorems of the specification, and adds one check to the report for each TLA+
// module that has any.
func (d *demo) prove(ctx context.Context) {
	for _, file := range proof.Files() {
		c := report.Check{Layer: layerProofs, Name: strings.TrimSuffix(file, ".tla")}
		switch {
		case d.Missing != "": // the prover needs the TLA+ parser in TLC's jar
			c.Detail = notChecked
		case d.MissingZ3 != "":
			c.Detail = "not proved: Z3 is missing"
		default:
			begun := time.Now()
			results, err := d.proveFile(ctx, filepath.Join(d.Spec, file))
			if c.Seconds = time.Since(begun).Seconds(); err == nil {
				d.addProof(c, results)
				continue
			}
			c.Detail = "not proved: " + err.Error()
		}
		d.add(c, verdict.Undecided)
	}
}

func (d *demo) proveFile(ctx context.Context, file string) ([]proof.Result, error) {
	m, err := proof.Load(ctx, d.Tool, file)
	if err != nil {
		return nil, err
	}
	step, done := d.Stage(fmt.Sprintf("proving %s with %s", m.Name, d.Z3), len(m.Steps()))
	defer done()
	return m.Prove(ctx, d.Z3, proof.Options{Timeout: toolTimeout, Done: func(proof.Result) { step() }}), nil
}

// addProof adds a row to the demo's report for the proof of one TLA+ module. If the proof failed or
// is undecided, the row describes the first proof step with that outcome.
func (d *demo) addProof(c report.Check, results []proof.Result) {
	v := proof.Verdict(results)
	if v == tlc.Pass {
		proved := 0
		for _, r := range results {
			proved += r.Proved
		}
		c.Detail = text.Plural(proved, "obligation") + " proved, for every size"
	} else if i := slices.IndexFunc(results, func(r proof.Result) bool { return r.Verdict == v }); i >= 0 {
		c.Detail, c.Replay = results[i].Problem, d.withSpec(cmdline.New("spec", "prove"))
	}
	d.add(c, verdictOf(v))
}
