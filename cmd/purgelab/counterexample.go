package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"purgelab/internal/output"
	"purgelab/linearizability/run/scenario"
	"purgelab/model/undecided"
	"purgelab/traces"
	"purgelab/traces/behaviours"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
)

// roundTrip is the result of replaying a TLC counterexample on the implementation and validating
// the resulting trace.
type roundTrip struct {
	File     string `json:"file"`
	Model    string `json:"model"`
	Property string `json:"property"` // violated in the model
	Actions  int    `json:"actions"`
	// Defect is the implementation's defect of the same name. Follows is the number of actions
	// for which the defective implementation matches the counterexample's states.
	Defect  string `json:"defect,omitempty"`
	Follows int    `json:"follows"`
	// WithDefect and WithoutDefect are the properties that the implementation violates in each case.
	WithDefect    []string `json:"red,omitempty"`
	WithoutDefect []string `json:"calm,omitempty"`
	// Trace is TLC's verdict on the trace without the defect, and Defective that on the trace
	// with it.
	Trace     tlc.Verdict `json:"trace"`
	Defective tlc.Verdict `json:"defective"`
	// Reasons say where the implementation diverges from the counterexample, and why a trace was
	// rejected.
	Reasons []string `json:"reasons,omitempty"`
}

// writeCounterexample turns TLC's counterexample for model m into a scripted scenario, and runs that
// scenario on the implementation.
func writeCounterexample(cmd *cobra.Command, tool tlc.Tool, spec string, m models.Model, dir string, force bool) error {
	b, property, err := behaviours.Counterexample(cmd.Context(), tool, spec, m)
	if err != nil && interrupted(cmd.Context(), err) {
		return undecidedError("interrupted")
	} else if holds := (*behaviours.HoldsError)(nil); errors.As(err, &holds) {
		return usageError("--model: %w", err)
	} else if err != nil {
		return undecidedError("%w", err)
	}
	c, err := scenario.FromCounterexample(cmd.Context(), b, cmp.Or(m.Defect, m.Name), property, m.Why)
	if none := (*scenario.NoStepError)(nil); errors.As(err, &none) {
		return undecidedError("%w", err)
	} else if err != nil {
		return err
	}
	t := roundTrip{File: filepath.Join(dir, c.Name+".txt"), Model: m.Name, Property: property, Actions: len(b.Acts) - 1, Defect: c.Defect, WithoutDefect: properties(c.Calm)}
	if t.Follows = t.Actions; c.Difference != nil {
		t.Follows = max(c.Difference.Act-1, 0)
	}
	var list []*traces.Trace
	for _, r := range []*scenario.Result{c.Calm, c.Red} {
		if r == nil {
			continue
		}
		trace, err := r.DrivenTrace()
		if err != nil {
			return err
		}
		list = append(list, trace)
	}
	if c.Red != nil {
		t.WithDefect = properties(c.Red)
	}
	reports, err := traces.Validate(cmd.Context(), tool, traces.Options{Spec: spec, Timeout: traces.Limit}, list)
	if err != nil {
		return undecidedError("%w", err)
	}
	if t.Trace = reports[0].Verdict; c.Red != nil {
		t.Defective = reports[1].Verdict
	}
	if c.Difference != nil {
		t.Reasons = append(t.Reasons, c.Difference.Error())
	}
	for _, r := range reports {
		for _, x := range r.Rejections {
			t.Reasons = append(t.Reasons, fmt.Sprintf("trace rejected at event %d (%s): %s", x.Line-1, x.Event.Action, x.Reason))
		}
	}
	unedited := output.Forceable(output.CopyOf("the scenario of this counterexample", []byte(c.Text)), force)
	if err := output.Write(t.File, unedited, output.Bytes(c.Text)); err != nil {
		return usageError("--out: %w", err)
	}
	if jsonWanted(cmd) {
		err = writeJSON(cmd.OutOrStdout(), t)
	} else {
		err = t.print(cmd.OutOrStdout())
	}
	switch {
	case err != nil:
		return err
	case c.Undecided() != "":
		return undecidedBecause(undecided.PartUndecided, "%s", c.Undecided())
	case slices.ContainsFunc(reports, isUndecided):
		r := reports[slices.IndexFunc(reports, isUndecided)]
		return undecidedBecause(r.ReasonName, "%s", r.Reason)
	case t.Trace == tlc.Fail || !c.Reproduced():
		return exitWith(exitViolated)
	}
	return nil
}

func isUndecided(r traces.Report) bool { return r.Verdict == tlc.Undecided }

func properties(r *scenario.Result) []string {
	var out []string
	for _, x := range r.Red {
		out = append(out, x.Property)
	}
	return out
}

func (t *roundTrip) print(w io.Writer) error {
	words := map[tlc.Verdict]string{tlc.Pass: "accepted", tlc.Fail: "rejected", tlc.Undecided: "undecided"}
	nothing := func(list []string) string {
		if len(list) == 0 {
			return "nothing"
		}
		return strings.Join(list, ", ")
	}
	fmt.Fprintf(w, "%s  %s, %s violated by the specification\n", t.File, plural(t.Actions, "action"), t.Property)
	if t.Defect != "" {
		fmt.Fprintf(w, "  with %s: %s violated, trace %s, %d of %d actions lead to the same state\n", t.Defect, nothing(t.WithDefect), words[t.Defective], t.Follows, t.Actions)
	}
	fmt.Fprintf(w, "  without defects: %s violated, trace %s\n", nothing(t.WithoutDefect), words[t.Trace])
	for _, x := range t.Reasons {
		fmt.Fprintf(w, "    %s\n", x)
	}
	return nil
}
