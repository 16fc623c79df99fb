// Package linearize runs the checkers of package search on a problem and compares their
// answers. Every history goes through it, whatever its contract.
//
// Both checkers search the models of package broker, except for a history of purgelab's own replicas. Porcupine searches
// that one on the reference model, so the two verdicts are independent; see reference.go.
//
// A dozen timed-out publishes on different subjects of a NATS stream, or 16 clients of Pulsar, can reach the default limits.
package linearize

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"purgelab/linearizability/verdict"
	"purgelab/model/search"
	"purgelab/model/undecided"
)

// The linearizability checkers that a caller can select in Options.Checker.
const (
	Auto      = "auto"
	Porcupine = "porcupine"
	Fast      = "fast"
)

// Outcome.Checker names the checker that reached a verdict, or has one of these values. Both means
// that both linearizability checkers ran. Rules means that direct checks of the replies found a
// violation, with no search for a linearization.
const (
	Both  = "porcupine and fast"
	Rules = "rules"
)

const (
	// DefaultSteps is porcupine's step limit. The fast search, whose steps retain no memory,
	// gets fastFactor times as many, plus stepsPerStep for each step of the history.
	DefaultSteps = 3_000_000
	fastFactor   = 10
	stepsPerStep = 200
	// DefaultBytes bounds the visited states of either checker.
	DefaultBytes = 3 << 30

	// CrossCheckSize is the number of steps up to which Auto runs both checkers, and
	// crossCheckSteps is porcupine's limit once the fast search has decided.
	CrossCheckSize  = 2500
	crossCheckSteps = 300_000
)

// Options select a checker and its limits. Zero values select the defaults.
type Options struct {
	Checker string
	search.Limits
}

// porcupineLimits returns the limits of porcupine, after the fast search has reached the given verdict.
func (o *Options) porcupineLimits(fast verdict.Verdict) search.Limits {
	limits := search.Limits{Steps: cmp.Or(o.Steps, DefaultSteps), Bytes: cmp.Or(o.Bytes, DefaultBytes)}
	if fast != verdict.Undecided {
		limits.Steps = min(limits.Steps, crossCheckSteps)
	}
	return limits
}

// Outcome is the verdict of a linearizability search.
type Outcome struct {
	search.Result
	Verdict verdict.Verdict
	// Checker names the checker that reached the verdict. Reason is set only if none did.
	Checker string
	Reason  *undecided.Reason
}

// Summary converts the outcome into a verdict.Result for the named property.
func (o Outcome) Summary(property string) verdict.Result {
	if o.Verdict == verdict.Undecided {
		return verdict.LeftUndecided(property, o.Reason)
	}
	return verdict.Result{Verdict: o.Verdict, Property: property}
}

// Run decides whether the history in p is linearizable, with the checkers that o selects.
func Run(ctx context.Context, p *search.Problem, o Options) Outcome {
	limits := o.porcupineLimits(verdict.Undecided)
	switch o.Checker {
	case Porcupine:
		return outcome(search.Porcupine(ctx, p, limits), Porcupine)
	case "", Auto, Fast:
	default:
		return Outcome{Reason: undecided.InternalError.Because("unknown checker %q", o.Checker)}
	}
	fastLimits := search.Limits{Steps: cmp.Or(o.Steps, fastFactor*DefaultSteps+stepsPerStep*int64(len(p.Steps))), Bytes: limits.Bytes}
	fast := outcome(search.Fast(ctx, p, fastLimits, nil), Fast)
	if o.Checker == Fast || len(p.Steps) > CrossCheckSize {
		return fast
	}
	return compare(fast, outcome(search.Porcupine(ctx, p, o.porcupineLimits(fast.Verdict)), Porcupine))
}

func compare(fast, porcupine Outcome) Outcome {
	switch {
	case porcupine.Verdict == verdict.Undecided:
		return fast
	case fast.Verdict == verdict.Undecided:
		return porcupine
	case fast.Verdict != porcupine.Verdict:
		return Internal(errors.New(disagreement(fast, porcupine)))
	}
	fast.Checker = Porcupine + " and " + fast.Checker
	return fast
}

func disagreement(fast, porcupine Outcome) string {
	return fmt.Sprintf("the checkers disagree: fast says %s and porcupine says %s", fast.Verdict, porcupine.Verdict)
}

// Internal returns the undecided outcome that reports err as a bug in purgelab itself.
func Internal(err error) Outcome {
	return Outcome{Reason: undecided.InternalError.Because("internal error: %v; please report this history", err)}
}

func outcome(r search.Result, checker string) Outcome {
	switch {
	case r.Linearizable:
		return Outcome{Result: r, Verdict: verdict.Pass, Checker: checker}
	case r.Err == nil:
		return Outcome{Result: r, Verdict: verdict.Fail, Checker: checker}
	case errors.Is(r.Err, context.Canceled):
		return Outcome{Result: r, Reason: undecided.Interrupted.Because("%v", r.Err)}
	}
	advice := "record fewer concurrent clients or fewer timeouts, or check a shorter history"
	if checker == Porcupine {
		advice = "try --checker fast"
	}
	if errors.Is(r.Err, context.DeadlineExceeded) {
		return Outcome{Result: r, Reason: undecided.SearchLimit.Because("checker %s met the time limit; raise --timeout, or %s", checker, advice)}
	}
	return Outcome{Result: r, Reason: undecided.SearchLimit.Because("checker %s: %v; %s", checker, r.Err, advice)}
}

// ExplainLimits returns the limits for a search that only helps to explain a verdict.
func ExplainLimits(p *search.Problem) search.Limits {
	return search.Limits{Steps: DefaultSteps + 50*int64(len(p.Steps)), Bytes: DefaultBytes}
}

// locateGrace is the extra time allowed for explaining a verdict that came just before the time limit.
const locateGrace = 3 * time.Second

// Locate finds the first step that no linearization can explain, in a history that is not linearizable.
func Locate(parent context.Context, p *search.Problem, o Outcome, limits search.Limits) (search.DeadEnd, error) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(parent))
	defer cancel()
	defer context.AfterFunc(parent, func() { time.AfterFunc(locateGrace, cancel) })()
	if o.Checker == Porcupine {
		o.Result = search.Fast(ctx, p, ExplainLimits(p), nil)
	}
	d := search.Locate(ctx, p, o.Result, limits)
	if d.Step == search.NoStep {
		return d, errors.New("a history that was refuted has an order")
	}
	return d, nil
}

// WithTimeout is context.WithTimeout, except that 0 sets no limit.
func WithTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if timeout <= 0 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, timeout)
}
