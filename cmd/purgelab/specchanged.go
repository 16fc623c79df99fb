package main

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"purgelab/linearizability/report"
	"purgelab/linearizability/verdict"
	"purgelab/linearizability/verdict/junit"
	"purgelab/model/undecided"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
	"purgelab/traces/tlc/proof"
)

// changeCheck is one run of "purgelab spec check --changed".
type changeCheck struct {
	*specCheck
	cmd      *cobra.Command
	dir      string
	outcomes []models.Outcome
	causes   []string // of an undecided verdict
	see      entries  // explain those causes that are no model's
	writeErr error
}

// runChanged checks how the specification in dir differs from the built-in one, and reports the verdict
// in every requested form.
func (c *specCheck) runChanged(cmd *cobra.Command, dir string) error {
	run := &changeCheck{specCheck: c, cmd: cmd, dir: dir}
	reason, err := run.check()
	result, pageResult := verdict.Pass, report.Pass
	switch {
	case err == nil:
	case codeOf(err) == exitViolated:
		result, pageResult, reason = verdict.Fail, report.Fail, err.Error()
	case codeOf(err) == exitUndecided:
		result, pageResult, reason = verdict.Undecided, report.Undecided, err.Error()
	default:
		return err
	}
	run.print(map[string]any{"verdict": result, "reason": reason}, "verdict %s: %s", result, cmp.Or(strings.Join(run.causes, "\n  "), reason))
	run.see.addReason(entryOf(cmd.Context(), err))
	if result == verdict.Undecided && !jsonWanted(cmd) {
		run.see.printLines(cmd.OutOrStdout(), "")
	}
	for _, o := range run.outcomes {
		c.junit.record(modelCase(o))
	}
	c.junit.record(junit.Case{Name: "the change", Verdict: result, Reason: reason})
	if c.html != "" {
		page := specPage(cmd, run.outcomes, run.arguments())
		page.Verdict, page.Lead = pageResult, reason
		run.writeErr = cmp.Or(run.writeErr, writeHTML(cmd, c.html, page))
	}
	if run.writeErr != nil || err == nil {
		return run.writeErr
	}
	return exitWith(codeOf(err))
}

// arguments returns, for each outcome, the argument of "spec check" that selects its model.
func (c *changeCheck) arguments() []string {
	var args []string
	for _, o := range c.outcomes {
		args = append(args, modelArgument(o.Model))
	}
	return args
}

func modelArgument(m models.Model) string {
	if isConfigFile(m.Name) {
		return relativeToWorkDir(m.Cfg)
	}
	return m.Name
}

// print writes one line: value with --json, and the formatted text otherwise.
func (c *changeCheck) print(value any, format string, args ...any) {
	var err error
	if jsonWanted(c.cmd) {
		err = writeJSON(c.cmd.OutOrStdout(), value)
	} else {
		_, err = fmt.Fprintf(c.cmd.OutOrStdout(), format+"\n", args...)
	}
	c.writeErr = cmp.Or(c.writeErr, err)
}

// check returns the reason why the change passes, or an error with the exit code.
func (c *changeCheck) check() (string, error) {
	original, err := builtInSpec()
	if err != nil {
		return "", &exitError{exitUsage, err}
	}
	edit, err := models.ReadEdit(original, c.dir)
	switch {
	case err != nil:
		return "", &exitError{exitUsage, err}
	case edit.Empty() && edit.TraceFiles != nil:
		return "", undecidedBecause(undecided.ChangeNotSeen, "%s", traceFilesHint(edit))
	case edit.Empty() && edit.Comments:
		return "only comments or blank space changed", nil
	case edit.Empty():
		return "no module or model differs from the built-in specification", nil
	}
	tool, err := c.locateTLC(c.cmd)
	if err != nil {
		return "", err
	}
	tool, release := tool.Shared()
	defer release()
	tier := "full"
	if c.cmd.Flags().Changed("tier") {
		tier = c.tier.value
	}
	edit.Design = c.design.value
	plan, err := edit.Plan(c.cmd.Context(), tool, tier)
	switch {
	case err != nil && c.cmd.Context().Err() != nil:
		return "", undecidedBecause(undecided.Interrupted, "%v", err)
	case err != nil:
		return "", usageError("%s: %w", relativeToWorkDir(c.dir), err)
	case len(plan.Changes)+len(plan.Models)+len(plan.Unchecked) == 0:
		return "only the layout changed: every token and syntax tree is as before", nil
	}
	c.reseed(c.cmd, plan.Models)
	c.printPlan(plan)
	if err := c.decide(tool, plan); err != nil {
		return "", err
	}
	if err := c.printBounds(plan); err != nil {
		return "", undecidedBecause(undecided.TLCError, "%v", err)
	}
	if len(plan.Models) == 0 && len(plan.Omitted) > 0 {
		return "", undecidedBecause(undecided.ChangeNotSeen, "no model of the %s tier uses the change: add --tier %s", tier, plan.Omitted[0].Tier)
	}
	if len(plan.Models) == 0 && len(plan.OtherDesigns) > 0 {
		return "", undecidedBecause(undecided.ChangeNotSeen, "no model of %s uses the change, but %s does: omit --design", c.design.value, plan.OtherDesigns[0].Name)
	}
	reason := "no counterexample within the bounds of " + plural(len(plan.Models), "model")
	if len(plan.Models) == 0 {
		reason = "no model depends on the change"
	}
	if len(plan.Omitted) > 0 {
		reason += fmt.Sprintf("; tiers above %s have %d more for this change", tier, len(plan.Omitted))
	}
	if len(plan.OtherDesigns) > 0 {
		reason += fmt.Sprintf("; %s of other designs depend on it too, which a check without --design includes", plural(len(plan.OtherDesigns), "model"))
	}
	if edit.TraceFiles != nil {
		reason += "; " + traceFilesHint(edit)
	}
	return reason, nil
}

func traceFilesHint(edit *models.Edit) string {
	return fmt.Sprintf("no model uses %s: check that edit with purgelab trace validate", strings.Join(edit.TraceFiles, ", "))
}

func (c *changeCheck) printPlan(plan *models.Plan) {
	for _, change := range plan.Changes {
		c.print(change, "%-8s %s", change.How, change.Name)
	}
	for _, m := range plan.Models {
		if slices.Contains(plan.Configured, m.Name) {
			c.print(map[string]any{"configured": m.Name, "module": m.Module}, "%-8s %s, with module %s", "model", m.Name, filepath.Base(m.Module))
		}
	}
	for _, u := range plan.Unchecked {
		c.print(u, "cannot check %s: %s", cmp.Or(strings.Join(u.Models, ", "), "a module"), u.Problem)
	}
	if len(plan.Models) > 0 {
		c.print(map[string]any{"planned": len(plan.Models), "estimated_seconds": plan.Seconds()},
			"checking %s, cheap ones of each kind first: about %s of processor time if none fails",
			plural(len(plan.Models), "model"), time.Duration(plan.Seconds())*time.Second)
	}
}

// printBounds prints the bounds of the models, and the command that raises one of the cheapest model.
func (c *changeCheck) printBounds(plan *models.Plan) error {
	list, err := plan.Bounds()
	if err != nil {
		return err
	}
	for _, b := range list {
		c.print(b, "%-8s %s: %s", "bounds", b.Model, cmp.Or(strings.Join(b.Limits, " "), "set in its module"))
	}
	if i := slices.IndexFunc(list, func(b models.Bounds) bool { return b.Raised != "" }); i >= 0 {
		m := plan.Models[slices.IndexFunc(plan.Models, func(m models.Model) bool { return m.Name == list[i].Model })]
		line := replayLine(c.cmd, "seed").Flag("set", list[i].Raised)
		if isConfigFile(m.Name) {
			line.Flag("module", strings.TrimSuffix(filepath.Base(m.Module), ".tla"))
		}
		command := line.Args(modelArgument(m)).String()
		c.print(map[string]any{"raise_with": command}, "to raise a bound: %s", command)
	}
	return nil
}

// decide runs the plan's models, with the proofs in between, and reviews them. Only a model can show that the change
// is wrong. The error of an undecided change gives all its causes.
func (c *changeCheck) decide(tool tlc.Tool, plan *models.Plan) error {
	files := slices.DeleteFunc(proof.Files(), func(file string) bool { return !plan.Alters(file) })
	var proofErr error
	plan.Prove = sync.OnceValue(func() bool {
		proofErr = c.prove(files)
		return codeOf(proofErr) != exitViolated
	})
	err := c.checkModels(tool, plan)
	if codeOf(err) == exitViolated || err != nil && c.cmd.Context().Err() != nil {
		return err
	}
	plan.Prove() // there may have been no model
	if codeOf(proofErr) == exitUsage {
		return proofErr
	}
	causes := c.review(tool, plan, files)
	if causes != nil {
		c.see.addReason(undecided.ChangeNotSeen)
	}
	if proofErr != nil {
		causes = append(causes, proofErr.Error())
		c.see.addReason(undecided.ProofOpen)
	}
	if len(plan.Unchecked) > 0 {
		c.see.addReason(undecided.ModelUnfit)
	}
	c.causes = c.withUndecidedModels(causes, plan, files)
	if c.causes != nil {
		return explainedAbove("%s", strings.Join(c.causes, "; "))
	}
	return err
}

// withUndecidedModels adds the models that have not passed to the other causes of an undecided verdict. files were given
// to the prover.
func (c *changeCheck) withUndecidedModels(causes []string, plan *models.Plan, files []string) []string {
	var unfit, lost, open []string
	for _, u := range plan.Unchecked {
		unfit = append(unfit, cmp.Or(strings.Join(u.Models, ", "), "a module"))
	}
	for _, o := range c.outcomes {
		switch {
		case o.Verdict == tlc.Pass:
		case o.Obstacle == models.Unfit:
			unfit = append(unfit, o.Model.Name)
		case o.Obstacle != models.LostRefinement:
			open = append(open, o.Model.Name)
		case !slices.ContainsFunc(lost, func(known string) bool { return strings.HasPrefix(known, o.Problem) }):
			lost = append(lost, strings.TrimSuffix(o.Problem+": "+o.Harm.Summary(), ": "))
		}
	}
	if open != nil {
		causes = append(causes, "no verdict for "+strings.Join(open, ", "))
	}
	if unfit != nil {
		lost = append(lost, "the change keeps these models from being checked: "+strings.Join(unfit, ", "))
	}
	if causes == nil && lost != nil && len(files) > 0 {
		lost[0] = fmt.Sprintf("the edited %s keeps its guarantees, but %s", strings.Join(files, " and "), lost[0])
	}
	return append(causes, lost...)
}

func (c *changeCheck) checkModels(tool tlc.Tool, plan *models.Plan) error {
	if len(plan.Models) == 0 {
		return nil
	}
	p := newSpecPrinter(c.cmd, tool, plan.Models, false)
	p.workers, p.raw, c.options.Observer = c.options.Workers, c.raw, p
	shown, finished := map[string]bool{}, 0
	c.outcomes = plan.Check(c.cmd.Context(), tool, c.options, func(o models.Outcome) {
		if o.Obstacle == models.Unfit {
			c.print(models.Unchecked{Problem: o.Problem, Models: []string{o.Model.Name}}, "cannot check %s: %s", o.Model.Name, o.Problem)
			return
		}
		if o.Verdict == tlc.Undecided && shown[o.Problem] {
			o.Result, o.Problem = nil, "the same as above"
		}
		shown[o.Problem] = true
		p.print(o)
		finished++
		if c.design.value != "" && finished == 1 && o.Verdict == tlc.Pass && len(plan.Models) > 1 {
			fmt.Fprintln(c.cmd.ErrOrStderr(), describeFirstPass(o, len(plan.Models)-1, plan.Seconds(o.Model.Name)))
		}
	})
	err := p.finish(c.outcomes)
	var last models.Outcome
	for _, o := range c.outcomes {
		if o.Verdict == tlc.Fail {
			last = o
		}
	}
	switch {
	case last.Verdict != tlc.Fail:
		return err
	case last.Got() == models.ExpectPass:
		return &exitError{exitViolated, fmt.Errorf("%s has lost its counterexample (%s), so the change disables a step or weakens %s",
			last.Model.Name, last.Model.Why, last.Model.Expect)}
	}
	reason := last.Model.Name + " violates " + last.Got()
	if harm := last.Harm.Summary(); harm != "" {
		reason += ": " + harm
	}
	return &exitError{exitViolated, errors.New(reason)}
}

func (c *changeCheck) prove(files []string) error {
	o := proof.Options{Jobs: max(0, c.options.Jobs), Timeout: proofTimeout}
	if c.options.Timeout > 0 {
		o.Timeout = min(o.Timeout, c.options.Timeout)
	}
	for _, file := range files {
		path := relativeToWorkDir(filepath.Join(c.dir, file))
		code, err := proveFiles(c.cmd, []string{path}, o, tlc.Undecided)
		switch {
		case errors.Is(err, proof.ErrInput):
			return undecidedBecause(undecided.ProofOpen, "the prover does not accept the change: %v", err)
		case err != nil:
			return err
		case code == exitViolated:
			return &exitError{code, fmt.Errorf("no model that ran finds a violation of a guarantee, but the induction for %s fails: Inv may need strengthening, or the change is wrong beyond the bounds", file)}
		case code != exitPass:
			return undecidedBecause(undecided.ProofOpen, "the proof of %s did not finish", file)
		}
	}
	return nil
}

// review prints how the checks have exercised each change, and returns what they have left unchecked.
func (c *changeCheck) review(tool tlc.Tool, plan *models.Plan, proved []string) []string {
	fmt.Fprintln(c.cmd.ErrOrStderr(), "checking that the models reach the change, and that it disables no action")
	review := plan.Review(c.cmd.Context(), tool, c.options, c.outcomes, proved)
	for _, r := range review.Reaches {
		c.print(r, "%s: %s", r.Name, cmp.Or(r.Note, fmt.Sprintf("taken %s in %s", plural(int(r.Steps), "time"), plural(r.Models, "model"))))
	}
	for _, d := range review.Disabled {
		c.print(d, "%s", d)
	}
	for _, note := range review.Notes {
		c.print(map[string]any{"note": note}, "%s", note)
	}
	return review.Gaps
}
