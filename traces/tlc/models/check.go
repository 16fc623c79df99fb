package models

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	"purgelab/model/undecided"
	"purgelab/traces/internal/config"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/internal/sany"
)

// Options say how models are checked.
type Options struct {
	Dir     string        // the directory of the specification
	Workers int           // TLC workers per model; 0 means one
	Jobs    int           // concurrent models; 0 means as many as the processors allow
	Timeout time.Duration // per model; 0 means none
	Keep    string        // a directory that keeps TLC's output
	// Enough compares state counts even for modified models, and stops a model that exceeds
	// its recorded count.
	Enough   bool
	Coverage bool     // count how often each action is taken, in models that must pass
	Shorten  bool     // shorten the counterexample of a simulation or of a liveness property
	InOrder  bool     // start the models in the order of the list, for an early result instead of the shortest total time
	Observer Observer // receives interim reports; may be nil
	// Held, if set, gets each outcome that CheckAgainst holds back for the review.
	Held func(Outcome)

	trees *syntaxTrees // shared by the models of one check; may be nil
}

// Observer receives TLC's progress reports while models are checked. Models that run in parallel
// call it concurrently.
type Observer interface {
	Progress(Model, tlc.Progress)
}

// shortSeconds is the expected running time from which a model repays Java's optimizing compiler. Shorter
// ones run with options that favour a fast start.
const shortSeconds = 60

// longListSeconds is the expected running time of one JVM from which a list of short models repays that compiler.
// It exceeds shortSeconds because different models make Java compile more code.
const longListSeconds = 300

// Outcome is the result of checking one model.
type Outcome struct {
	Model  Model
	Result *tlc.Result
	// Verdict says whether TLC and the manifest agree: Pass if they do, also
	// when both say that a property is violated.
	Verdict tlc.Verdict
	// Problem says in one line what disagrees, or why there is no verdict.
	Problem string
	// ReasonName says which kind of problem leaves the model undecided.
	ReasonName undecided.Name
	// Gaps has a line for each cause in Problem, if the review has prevented a pass.
	Gaps string
	// Modified reports that the model's files differ from those that its state count was
	// recorded for.
	Modified bool
	// Sample is set for a simulation.
	Sample *Sample
	// Harm is set if TLC has found a violation.
	Harm *Harm
	// NotRun reports that the check ended before this model's turn.
	NotRun bool
	// Notes says how the check departed from the model's configuration, for example because its view was unsafe.
	// It has a line for each departure, and for a user's model one that says what was checked.
	Notes string
	// Obstacle may be set for an undecided model of an edited specification.
	Obstacle Obstacle

	guaranteesHold bool // the model passes without its auxiliary properties
}

// leaveUndecided replaces the verdict and its problem.
func (o *Outcome) leaveUndecided(reason *undecided.Reason) {
	o.Verdict, o.Problem, o.ReasonName = tlc.Undecided, reason.String(), reason.Name()
}

// notChecked returns the outcome of a model on which TLC could not run.
func notChecked(m Model, err error) Outcome {
	return Outcome{Model: m, Problem: err.Error(), ReasonName: undecided.TLCError}
}

// Got returns the result in the format of Model.Expect: "pass", or the name of the violated
// property. Without a verdict, it returns "undecided".
func (o Outcome) Got() string {
	switch {
	case o.Result == nil || o.Result.Verdict == tlc.Undecided:
		return "undecided"
	case o.Result.Verdict == tlc.Pass:
		return ExpectPass
	}
	return o.Result.Property
}

// Check runs the models and calls done with each outcome, in the order of the list. It starts long
// models first, to keep all jobs busy. If ctx ends, the remaining outcomes are undecided.
func Check(ctx context.Context, tool tlc.Tool, list []Model, o Options, done func(Outcome)) []Outcome {
	tool, release := tool.Shared()
	defer release()
	o.trees = treesFor(o.Dir, list)
	jobs := o.Jobs
	if jobs <= 0 {
		jobs = defaultJobs(o.Workers)
	}
	if isLong(list, jobs) {
		tool = tool.Optimizing()
	}
	order := make([]int, len(list))
	for i := range order {
		order[i] = i
	}
	if !o.InOrder {
		sort.SliceStable(order, func(a, b int) bool { return list[order[a]].Seconds > list[order[b]].Seconds })
	}

	out := make([]Outcome, len(list))
	ready := make([]chan struct{}, len(list))
	for i := range ready {
		ready[i] = make(chan struct{})
	}
	next := make(chan int)
	var wg sync.WaitGroup
	for range min(jobs, len(list)) {
		wg.Go(func() {
			for i := range next {
				out[i] = checkOne(ctx, tool, list[i], o)
				close(ready[i])
			}
		})
	}
	go func() {
		for _, i := range order {
			next <- i
		}
		close(next)
	}()
	for i := range list {
		<-ready[i]
		if done != nil {
			done(out[i])
		}
	}
	wg.Wait()
	return out
}

// defaultJobs returns the number of models at a time that keeps the processors busy.
func defaultJobs(workers int) int { return max(1, runtime.NumCPU()/max(1, workers)) }

func (m Model) short() bool { return m.Seconds > 0 && m.Seconds < shortSeconds }

// isLong reports whether the short models of a list are expected to keep each job busy for longListSeconds.
func isLong(list []Model, jobs int) bool {
	var seconds float64
	for _, m := range list {
		if m.short() {
			seconds += m.Seconds
		}
	}
	return seconds >= float64(jobs)*longListSeconds
}

func checkOne(ctx context.Context, tool tlc.Tool, m Model, o Options) Outcome {
	if ctx.Err() != nil {
		return Outcome{Model: m, NotRun: true, Problem: "not started: " + context.Cause(ctx).Error(), ReasonName: tlc.StopReason(ctx)}
	}
	o.trees = cmp.Or(o.trees, &syntaxTrees{})
	outcome := checkWith(ctx, tool, m, o, extension{})
	if outcome.violatesAuxiliary() && !o.Enough {
		outcome = preferGuarantee(ctx, tool, outcome, o)
	}
	if outcome.Verdict == tlc.Fail && outcome.Harm != nil {
		outcome.Harm.Hint = hintFor(ctx, tool, outcome, o)
	}
	return outcome
}

// checkWith checks a model with the extension e, and with its corrections.
func checkWith(ctx context.Context, tool tlc.Tool, m Model, o Options, e extension) Outcome {
	var asConfigured Outcome
	if m.Expect != ExpectPass {
		// A counterexample is valid whatever TLC has skipped, so it saves parsing the modules twice.
		if asConfigured = runModel(ctx, tool, m, o, e); asConfigured.Got() != ExpectPass {
			return asConfigured
		}
	}
	operators, reductions, err := corrections(ctx, tool, o.Dir, m, o.trees)
	if err != nil {
		return notChecked(m, err)
	}
	e = e.and(operators.extension)
	applied := reductions
	if m.outside { // it may be finite only with its own reductions
		applied = correction{}
	}
	notes := slices.Concat(operators.notes, applied.notes)
	var outcome Outcome
	switch {
	case notes != nil:
		outcome = runModel(ctx, tool, m.Uncounted(), o, e.and(applied.extension))
		outcome.Model = m
		if outcome.Result == nil || outcome.Result.Code != tlc.CodeParse {
			outcome.note(strings.Join(notes, "\n"))
		}
	case m.Expect != ExpectPass:
		outcome = asConfigured
	default:
		outcome = runModel(ctx, tool, m, o, e)
	}
	if operators.err != nil && outcome.Got() == ExpectPass { // an error in the modules is better described by TLC
		outcome.leaveUndecided(undecided.TLCError.Because("%v", operators.err))
	}
	if m.outside && reductions.notes != nil && outcome.Verdict == tlc.Pass && m.Expect == ExpectPass {
		return searchBehindReductions(ctx, tool, outcome, o, e, reductions)
	}
	return outcome
}

func runModel(ctx context.Context, tool tlc.Tool, m Model, o Options, e extension) Outcome {
	modified, err := m.modified(o.Dir)
	if err != nil {
		return notChecked(m, err)
	}
	expected := m
	if modified && !o.Enough {
		expected = m.Uncounted()
		expected.Seconds = 0
	}
	// A simulation keeps no states and often ends early, even if its time is not known.
	short := expected.short() || m.Samples() && m.Seconds < shortSeconds
	opt := tlc.Options{
		Dir: o.Dir, Module: m.Module, Config: m.Cfg, Name: m.Name, Keep: o.Keep,
		Workers: o.Workers, Timeout: o.Timeout, Short: short,
		Deadlock: m.Deadlock, Coverage: o.Coverage && m.Expect == ExpectPass, NameSteps: true, Shorten: o.Shorten,
	}
	if o.Observer != nil {
		opt.Progress = func(p tlc.Progress) { o.Observer.Progress(m, p) }
	}
	if o.Enough {
		opt.Most = m.Distinct
	}
	cfg, err := m.readConfig(o.Dir)
	if err != nil {
		return notChecked(m, err)
	}
	opt.Explain = tlc.Config{Invariants: cfg.Names(config.Invariant), Properties: cfg.Names(config.Property)}
	var res *tlc.Result
	var sample *Sample
	if m.Samples() {
		res, sample, err = simulate(ctx, tool, m, opt, e, o.Shorten)
	} else {
		res, err = runExtended(ctx, tool, opt, e)
	}
	if err != nil {
		return notChecked(m, err)
	}
	verdict, problem := Compare(expected, res, res.Workers > 1)
	name := res.ReasonName
	dirs, root := searchPath(o.Dir, m.Module)
	addCaptions(dirs, root, res.Trace)
	switch keyword := unknownKeyword(tool, cfg, res); {
	case keyword != "":
		res.Code = tlc.CodeConfig
		problem = fmt.Sprintf("%s does not know %s: remove that from %s, or set TLA2TOOLS_JAR to a newer tla2tools.jar", tool.Build, keyword, filepath.Base(m.Cfg))
	case verdict == tlc.Fail && res.Property == tlc.Assumption:
		problem = describeAssumption(dirs, res.Reason)
	case verdict == tlc.Pass && sample != nil:
		if problem = sample.shortfall(m); problem != "" {
			verdict, name = tlc.Undecided, undecided.SampleTooSmall
		}
	case verdict == tlc.Pass && res.Verdict == tlc.Pass && res.Distinct == 0 && (cfg.Behaviour() != nil || checksProperties(cfg)):
		verdict, name, problem = tlc.Undecided, undecided.NoInitialState, describeNoInitialState(m, cfg, res)
	case verdict == tlc.Undecided && res.Code == tlc.CodeParse:
		problem = sany.ReadErrors(strings.Join(slices.Concat(res.Output, res.Errors), "\n"), "").Error()
	case evaluationFailed(res):
		problem = describeEvaluation(dirs, root, res)
	}
	return Outcome{Model: m, Result: res, Verdict: verdict, Problem: problem, ReasonName: name, Modified: modified, Sample: sample, Harm: harmOf(dirs, res)}
}

// Compare compares TLC's result for model m with what the manifest expects. It also compares the
// number of states and the search depth, if the manifest records them. The flag "several" says that
// TLC ran with several workers; the depth is then only an estimate and is not compared.
func Compare(m Model, res *tlc.Result, several bool) (tlc.Verdict, string) {
	got := Outcome{Model: m, Result: res}.Got()
	switch {
	case res.Verdict == tlc.Undecided:
		return tlc.Undecided, res.Reason
	case got != m.Expect && m.Expect == ExpectPass:
		return tlc.Fail, "violated: " + got
	case got != m.Expect:
		return tlc.Fail, fmt.Sprintf("expected %s to be violated, got %s", m.Expect, got)
	case got != ExpectPass || m.Samples() || m.Distinct == 0:
		return tlc.Pass, ""
	case res.Distinct != m.Distinct:
		return tlc.Fail, fmt.Sprintf("%d distinct states, but the manifest records %d", res.Distinct, m.Distinct)
	case !several && res.Depth != 0 && res.Depth != m.Depth:
		return tlc.Fail, fmt.Sprintf("depth %d, but the manifest records %d", res.Depth, m.Depth)
	}
	return tlc.Pass, ""
}
