package main

import (
	"fmt"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"purgelab/linearizability/report"
	"purgelab/linearizability/verdict"
	"purgelab/linearizability/verdict/junit"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
)

// modelCase returns the JUnit test case of a model check, with TLC's counterexample if any.
func modelCase(o models.Outcome) junit.Case {
	c := junit.Case{Name: o.Model.Name, Reason: o.Problem, Output: fmt.Sprintf("expected %s, got %s\n", o.Model.Expect, o.Got())}
	c.Verdict = map[tlc.Verdict]verdict.Verdict{tlc.Pass: verdict.Pass, tlc.Fail: verdict.Fail}[o.Verdict]
	if o.Result != nil {
		c.Time = time.Duration(o.Result.Seconds * float64(time.Second))
		if len(o.Result.Trace) > 0 {
			c.Output += tlc.Table(o.Result.Trace) + report.HarmText(o.Harm)
		}
	}
	return c
}

// specPage builds the HTML report of the model checks. args, if any, name the models in the order
// of outcomes.
func specPage(cmd *cobra.Command, outcomes []models.Outcome, args []string) report.Page {
	page := report.Page{Title: "purgelab spec check: " + plural(len(outcomes), "model"), Verdict: report.Pass}
	for i, o := range outcomes {
		if o.Verdict == tlc.Fail || o.Verdict == tlc.Undecided && page.Verdict == report.Pass {
			page.Verdict = o.Verdict.String()
		}
		page.Models = append(page.Models, report.ModelOf(o))
		if o.Result == nil || o.Result.Verdict != tlc.Fail {
			continue
		}
		name := o.Model.Name
		if len(args) == len(outcomes) {
			name = args[i]
		}
		page.Runs = append(page.Runs, report.Counterexample(o, modelReplay(cmd, o.Model, name)))
	}
	if len(outcomes) == 1 && len(args) == 1 {
		page.Title = "purgelab spec check: " + args[0]
	} else if len(outcomes) == 1 {
		page.Title = "purgelab spec check: " + outcomes[0].Model.Name
	}
	if page.Verdict == report.Pass && len(page.Runs) > 0 {
		page.Lead = "The check passes because TLC found the expected violation."
	}
	return page
}

// modelReplay returns the command that checks one model again, given its name or its .cfg file.
func modelReplay(cmd *cobra.Command, m models.Model, name string) string {
	var unused []string
	if !m.Samples() {
		unused = []string{"seed"}
	}
	line, enclosed := replayLine(cmd, append(unused, "module")...), false
	if isConfigFile(name) {
		line = replayLine(cmd, unused...)
		if abs, err := filepath.Abs(name); err == nil {
			_, enclosed = models.Enclosing(abs)
		}
	}
	if spec := cmd.Flag("spec"); !spec.Changed && !enclosed && spec.Value.String() != "" {
		line.Flag("spec", relativeToWorkDir(spec.Value.String())) // another argument selected it
	}
	return line.Args(name).String()
}
