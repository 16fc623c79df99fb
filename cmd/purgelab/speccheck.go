package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"purgelab/linearizability/report"
	"purgelab/spec"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
)

// specCheck holds the flags of "purgelab spec check".
type specCheck struct {
	options  models.Options
	tier     *choice
	design   *choice
	settings []string
	module   string
	html     string
	update   bool
	changed  bool
	raw      bool
	seed     int64
	junit    junitFlag

	locateTLC func(*cobra.Command) (tlc.Tool, error)
}

func newSpecCheckCmd(locateTLC func(*cobra.Command) (tlc.Tool, error)) *cobra.Command {
	c := &specCheck{
		options: models.Options{Shorten: true}, locateTLC: locateTLC,
		tier: newChoice("smoke", models.Tiers...), design: newChoice("", models.Designs...),
	}
	cmd := &cobra.Command{
		Use:   "check [NAME | FILE.cfg | FILE.tla]...",
		Short: "Model-check the specification with TLC",
		Long: `Run TLC on the named models, on your own configuration files, or on a tier:
one of the nested sets of models demo, smoke, full and nightly.

A model passes if TLC finds what the manifest expects: no violation, or, for a
defect, witness or limit, a violation of one particular property. The number of
states is compared too, unless you have changed the model's files or constants.
A FILE.cfg that the manifest does not list is expected to have no violation.
A FILE.tla stands for the FILE.cfg beside it.

The random-* models sample long logs instead of trying every short one. Each says
how much it has sampled, and is undecided if it reaches one of its situations too
rarely; --seed draws another sample.

--changed finds the definitions in which --spec differs from the built-in
specification. It runs the models of the full tier (or of --tier) that depend on
them, the witnesses, and the proof of a changed proved module. The samples, small
models, liveness models and proofs take turns, until one fails. An edit outside
the definitions counts as a change of the whole module. A pass prints its bounds.

--design keeps only the models of one design, and begins with the cheapest.

An edit or extension of a built-in design is undecided if one of its steps is
never taken, if one of its properties is unchecked or vacuous or is a state
predicate under PROPERTY, if it has no initial state, or if TLC warns that a
variable changes while it is UNCHANGED. A configuration can excuse a definition
with the comment "\* OMITS Name: reason". A pass names the built-in actions that
it never took and the built-in guarantees that it did not check. An edit is also
undecided if it only breaks a proof, another design's refinement, or a module that
some model needs. A VIEW or SYMMETRY that could hide a violation is widened or
dropped, and a line below the model says why.

A model that imports no built-in module is checked as it is written. It is
undecided if it has no initial state, or if a state predicate under PROPERTY is
false in a later state. It fails if a search finds a violation that its VIEW or
SYMMETRY hides.

A counterexample is printed step by step when a model is named or fails, and ends
with the part of the property that fails and its values. That of a sample or of a
liveness property is shortened first. --raw prints the steps as TLA+ values, and
--html writes a page that shows the replicas' states after each step.
Progress (states, depth, queue) goes to standard error once a minute.

Exit codes: 0 all as expected, 1 a model failed, 2 undecided, 3 bad usage.`,
		Example: `  purgelab spec check --tier demo
  purgelab spec check iggy-3793
  purgelab spec check random-ordered --seed 2
  purgelab spec check agreed-log --set MaxTerm=3
  purgelab spec check defect-duplicate-purge-wipes --html why.html
  purgelab spec check mine.cfg --module MCOrderedLocal --workers 2
  purgelab spec check --spec my-spec --changed --design advance`,
		ValidArgsFunction: completeModels,
		RunE:              c.run,
	}
	addSpecFlag(cmd)
	f := cmd.Flags()
	f.Var(c.tier, "tier", "without arguments, check this tier and the smaller ones: "+c.tier.list())
	completeChoices(cmd, "tier", c.tier)
	f.Var(c.design, "design", "without arguments, check only the models of this design: "+c.design.list())
	completeChoices(cmd, "design", c.design)
	f.StringArrayVar(&c.settings, "set", nil, "override a constant of the configuration or switch on a defect, as `NAME=VALUE` (repeatable)")
	f.StringVar(&c.module, "module", "", "the `MODULE` that FILE.cfg configures (default: inferred from the file name)")
	f.BoolVar(&c.changed, "changed", false, "check the definitions that differ from the built-in specification")
	f.Int64Var(&c.seed, "seed", 0, "random seed of the models that sample (default: the manifest's)")
	f.BoolVar(&c.raw, "raw", false, "print a counterexample as changes of TLA+ variables")
	f.BoolVar(&c.update, "update", false, "record the state counts of passing models in the manifest")
	f.IntVar(&c.options.Workers, "workers", 1, "TLC worker threads per model; a liveness check or a sample always has one")
	f.IntVar(&c.options.Jobs, "jobs", 0, "models to check in parallel (default: enough to keep the processors busy)")
	f.DurationVar(&c.options.Timeout, "timeout", 30*time.Minute, "time limit per model, after which it is undecided")
	f.StringVar(&c.options.Keep, "keep", "", "save TLC's raw output in `DIR`")
	f.StringVar(&c.html, "html", "", "write a page that steps through the counterexamples to this `file`")
	markNotReplayed(f, "tier", "design", "changed", "update", "jobs", "keep", "html")
	c.junit.add(cmd)
	return cmd
}

func isConfigFile(arg string) bool { return strings.HasSuffix(arg, ".cfg") }

func isModuleFile(arg string) bool { return strings.HasSuffix(arg, ".tla") }

func (c *specCheck) run(cmd *cobra.Command, args []string) error {
	files := slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return !isConfigFile(arg) && !isModuleFile(arg) })
	if err := useEnclosingSpec(cmd, files); err != nil {
		return err
	}
	if err := c.checkUsage(cmd, args, files); err != nil {
		return err
	}
	if err := prepareOutput("html", c.html, report.Kind); err != nil {
		return err
	}
	dir, manifest, err := loadSpec(cmd)
	if err != nil {
		return err
	}
	if c.design.value != "" && len(models.OfDesign(manifest, c.design.value)) == 0 {
		return usageError("--design %s: the manifest lists no such model; an export of an earlier release has no designs", c.design.value)
	}
	if c.changed {
		return c.runChanged(cmd, dir)
	}
	for i, arg := range args {
		if !isModuleFile(arg) {
			continue
		}
		if args[i], err = models.ConfigBeside(dir, manifest, arg); err != nil {
			return &exitError{exitUsage, err}
		}
	}
	list, err := c.selectModels(cmd.ErrOrStderr(), dir, manifest, args)
	if err != nil {
		return &exitError{exitUsage, err}
	}
	if cmd.Flags().Changed("seed") && !slices.ContainsFunc(list, models.Model.Samples) {
		return usageError("--seed: none of these models samples; the random-* models do")
	}
	c.reseed(cmd, list)
	scratch, err := os.MkdirTemp("", "purgelab-spec-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)
	for i := range list {
		if c.update {
			list[i] = list[i].Uncounted()
		} else if list[i], err = models.Override(dir, list[i], c.settings, scratch); err != nil {
			return usageError("--set %w", err)
		}
	}
	tool, err := c.locateTLC(cmd)
	if err != nil {
		return err
	}

	if len(args) == 0 {
		c.printEstimate(cmd.ErrOrStderr(), list)
	}
	p := newSpecPrinter(cmd, tool, list, len(args) > 0)
	p.workers, p.raw, p.typed = c.options.Workers, c.raw, map[string]string{}
	for i, arg := range args {
		p.typed[list[i].Name] = arg
	}
	c.options.Dir, c.options.Observer = dir, p
	if c.design.value != "" {
		c.options.InOrder, c.options.Held = true, announceFirstPass(cmd.ErrOrStderr(), list)
	}
	// A module that refuses the values of --set says nothing about the design, so that is no failure.
	refused := func(o models.Outcome) bool {
		return len(c.settings) > 0 && o.Verdict == tlc.Fail && o.Got() == tlc.Assumption
	}
	outcomes, err := c.checkSelected(cmd, tool, list, func(o models.Outcome) {
		if !refused(o) {
			p.print(o)
		}
	})
	if err != nil {
		return &exitError{exitUsage, err}
	}
	if i := slices.IndexFunc(outcomes, refused); i >= 0 {
		return usageError("--set %s: model %s: %s", strings.Join(c.settings, " "), outcomes[i].Model.Name, outcomes[i].Problem)
	}
	for _, o := range outcomes {
		c.junit.record(modelCase(o))
	}
	if c.update {
		n, err := models.Record(dir, outcomes)
		if err != nil {
			return usageError("--update: %w", err)
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "updated %s in the manifest\n", plural(n, "model"))
	}
	if c.html != "" {
		if err := writeHTML(cmd, c.html, specPage(cmd, outcomes, args)); err != nil {
			return err
		}
	}
	err = p.finish(outcomes)
	if p.named && !p.json {
		printFindings(p.out, dir, outcomes)
	}
	for _, o := range outcomes {
		switch {
		case codeOf(err) != exitUndecided || o.Result == nil:
		case o.Result.Code == tlc.CodeParse:
			return usageError("%s: %s", o.Model.Name, o.Problem)
		case o.Result.Code == tlc.CodeConfig && len(files)+len(c.settings) > 0:
			return usageError("%s: TLC rejected the module or its configuration: %s", o.Model.Name, o.Problem)
		}
	}
	return err
}

// checkSelected checks the models, and reviews how they differ from the built-in specification.
func (c *specCheck) checkSelected(cmd *cobra.Command, tool tlc.Tool, list []models.Model, done func(models.Outcome)) ([]models.Outcome, error) {
	// In a checkout, --update records what the next build will have as its built-in specification.
	if _, origin, _ := resolveSpec(cmd); c.update && origin == originCheckout {
		return models.Check(cmd.Context(), tool, list, c.options, done), nil
	}
	original, err := builtInSpec()
	if err != nil { // a check of --spec does not require a writable cache
		if original, err = os.MkdirTemp("", "purgelab-spec-"); err != nil {
			return nil, err
		}
		defer os.RemoveAll(original)
		if _, err := models.Export(spec.Files, original); err != nil {
			return nil, err
		}
	}
	return models.CheckAgainst(cmd.Context(), tool, original, list, c.options, done)
}

// reseed gives the models that sample the seed of --seed, if that flag is set.
func (c *specCheck) reseed(cmd *cobra.Command, list []models.Model) {
	for i := range list {
		if cmd.Flags().Changed("seed") && list[i].Samples() {
			list[i].Seed = c.seed
		}
	}
}

// announceFirstPass returns a function for the outcomes of a list, which says what remains after the first pass.
func announceFirstPass(w io.Writer, list []models.Model) func(models.Outcome) {
	announced := false
	return func(o models.Outcome) {
		if announced || o.Verdict != tlc.Pass || o.Got() != models.ExpectPass {
			return
		}
		announced = true
		left := list[1+slices.IndexFunc(list, func(m models.Model) bool { return m.Name == o.Model.Name }):]
		fmt.Fprintln(w, describeFirstPass(o, len(left), totalSeconds(left)))
	}
}

func describeFirstPass(o models.Outcome, left int, seconds float64) string {
	return fmt.Sprintf("first pass: %s; still to check: %s, about %s of processor time, and then the review",
		o.Model.Name, plural(left, "model"), time.Duration(seconds)*time.Second)
}

func totalSeconds(list []models.Model) (seconds float64) {
	for _, m := range list {
		seconds += m.Seconds
	}
	return seconds
}

// printEstimate says how long the models of the tier will take, from the times in the manifest.
func (c *specCheck) printEstimate(w io.Writer, list []models.Model) {
	hint := ""
	if c.tier.value != "demo" {
		hint = "; --tier demo is the quickest"
	}
	fmt.Fprintf(w, "checking %s of the %s tier: about %s of processor time%s\n",
		plural(len(list), "model"), c.tier.value, time.Duration(totalSeconds(list))*time.Second, hint)
}

// checkUsage rejects flags of "spec check" that would be ignored, or would make --update record wrong
// state counts in the manifest of models.
func (c *specCheck) checkUsage(cmd *cobra.Command, args, files []string) error {
	_, origin, err := resolveSpec(cmd)
	builtIn := err == nil && origin == ""
	switch {
	case c.changed && (len(args)+len(c.settings) > 0 || c.update):
		return usageError("--changed: selects the models itself, so it cannot be combined with a NAME, a FILE.cfg, --set or --update")
	case c.design.value != "" && len(args) > 0:
		return usageError("--design: selects the models itself, so it cannot be combined with a NAME or a FILE.cfg")
	case c.changed && builtIn:
		return usageError("--changed: requires --spec DIR, an edited copy from 'purgelab spec export DIR'")
	case len(c.settings) > 0 && len(args) == 0:
		return usageError("--set: requires a model NAME or a FILE.cfg")
	case c.module != "" && len(files) == 0:
		return usageError("--module: requires a FILE.cfg")
	case !c.update:
		return nil
	case len(c.settings)+len(files) > 0:
		return usageError("--update: records the manifest's own models, so it cannot be combined with --set or a FILE.cfg")
	case c.options.Workers > 1:
		return usageError("--update: requires --workers 1, because TLC only estimates the depth with several workers")
	case builtIn:
		return usageError("--update: the built-in specification is read-only; use --spec DIR")
	}
	return nil
}

// useEnclosingSpec makes a TLC .cfg file that lies in a copy of the specification use that copy, so
// that edits to its modules are not silently ignored. --spec overrides this choice.
func useEnclosingSpec(cmd *cobra.Command, files []string) error {
	if cmd.Flags().Changed("spec") {
		return nil
	}
	var chosen string
	for _, file := range files {
		abs, err := filepath.Abs(file)
		if err != nil {
			return err
		}
		dir, ok := models.Enclosing(abs)
		if ok && chosen != "" && dir != chosen {
			return usageError("the files belong to different specifications, %s and %s: check them separately", relativeToWorkDir(chosen), relativeToWorkDir(dir))
		}
		if ok {
			chosen = dir
		}
	}
	if chosen == "" {
		return nil
	}
	return cmd.Flags().Lookup("spec").Value.Set(chosen) // as a default: Changed stays false
}

// selectModels returns the TLC models that args name or, without args, those that --tier selects.
func (c *specCheck) selectModels(log io.Writer, dir string, manifest []models.Model, args []string) ([]models.Model, error) {
	if len(args) == 0 {
		if c.design.value != "" {
			manifest = models.OfDesign(manifest, c.design.value)
		}
		return models.Select(manifest, c.tier.value, nil)
	}
	var list []models.Model
	for _, arg := range args {
		if !isConfigFile(arg) {
			named, err := models.Select(manifest, c.tier.value, []string{arg})
			if err != nil {
				return nil, err
			}
			list = append(list, named...)
			continue
		}
		m, err := models.FromFile(dir, manifest, arg, c.module)
		if err != nil {
			return nil, err
		}
		fmt.Fprintf(log, "checking %s with module %s\n", arg, relativeToWorkDir(m.Module))
		list = append(list, m)
	}
	return list, nil
}

// completeModels offers the names of models; the shell falls back to file names.
func completeModels(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
	var names []string
	if dir, _, err := resolveSpec(cmd); err == nil {
		list, _ := models.Load(dir) // without a manifest there is nothing to offer
		for _, m := range list {
			names = append(append(names, m.Name), strings.Fields(m.Aliases)...)
		}
	}
	return names, cobra.ShellCompDirectiveDefault
}
