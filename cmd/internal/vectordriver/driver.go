// Package vectordriver runs test vectors on a log through its adapter, and reports which guarantees the
// log keeps.
//
// The driver holds no model. It injects a fault, looks up what the adapter shows in the outcomes that TLC
// has computed, and sends the ops that the outcome lists. traces/rust-example has the same driver in Rust for
// adapters with faults of their own, and TestRustExample requires the same rows from both.
//
// Read the files in this order: faults.go defines the faults, search.go chooses the runs of a case, run.go follows
// one run, check.go compares replies and views, cause.go explains a failure, and report.go sums up the results.
// directory.go and injection.go inject the faults for an adapter that has none of its own.
package vectordriver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"purgelab/model/excerpt"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
)

// Adapter answers the requests of the protocol. A Process is one, and so is purgelab's own replica.
type Adapter interface {
	// Ask returns a *ExitError if the adapter has ended, and a *TimeoutError if it did not reply in time.
	// It must accept a Create after either. Any other error ends all runs.
	Ask(context.Context, adapter.Request) (adapter.Reply, error)
}

// Func is an adapter in this process.
type Func func(adapter.Request) adapter.Reply

// Ask implements Adapter.
func (f Func) Ask(ctx context.Context, request adapter.Request) (adapter.Reply, error) {
	return f(request), ctx.Err()
}

// ProtocolError means that an adapter broke the protocol, so that its replies say nothing about its log.
type ProtocolError struct {
	Request adapter.Do
	Cause   string
}

func (e *ProtocolError) Error() string {
	return fmt.Sprintf("the adapter's reply to %q: %s", e.Request, e.Cause)
}

// Waivable lists the guarantees that a user may waive.
var Waivable = []vectors.Guarantee{
	vectors.DurableRemoval, vectors.AtomicRemoval, vectors.AtomicAppend, vectors.SameInstant, vectors.BookmarkStays,
	vectors.ExactDeletion, vectors.DurableReads, vectors.FailedFsync, vectors.TornWrites,
}

// Options are the user's choices for a run of a suite.
type Options struct {
	Waive    []vectors.Guarantee
	Known    Known
	Progress func() // if set, it is called after each case, from any goroutine
	// POSIX repeats each case with the power losses that POSIX allows and ext4 does not. It needs the feature Directory.
	POSIX bool
	// FailFast ends the run at the first failure that is neither waived nor known.
	FailFast bool
	// TrustsPowerLoss is set for purgelab's own replica, whose disk is known to lose what was not fsynced.
	TrustsPowerLoss bool

	knownSymptoms map[string]bool // see Known.withoutFaults
}

func (o Options) isNew(f Failure) bool {
	known := o.Known[f.line()] || f.concurrent && o.knownSymptoms[withoutFault(f.line())]
	return !known && !slices.Contains(o.Waive, f.Guarantee)
}

// Declaration is an adapter's reply to Hello.
type Declaration struct {
	Suites   []string
	Features []adapter.Feature
}

func (d Declaration) has(f adapter.Feature) bool { return slices.Contains(d.Features, f) }

func (d Declaration) supports(o vectors.Op) bool {
	return d.has(adapter.Bookmarks) || !isBookmarkOp(o.Kind)
}

func isBookmarkOp(k vectors.Kind) bool {
	return k == vectors.StoreBookmark || k == vectors.DeleteBookmark
}

// diskFeatures are those that the driver's disk gives to an adapter with the feature Directory.
var diskFeatures = []adapter.Feature{adapter.CrashPoints, adapter.PowerLoss, adapter.IOErrors}

// Hello asks an adapter what it supports.
func Hello(ctx context.Context, a Adapter) (Declaration, error) {
	reply, err := a.Ask(ctx, adapter.Request{Do: adapter.Hello, Version: adapter.Version})
	if err != nil {
		return Declaration{}, err
	}
	fail := func(format string, args ...any) (Declaration, error) {
		return Declaration{}, &ProtocolError{adapter.Hello, fmt.Sprintf(format, args...)}
	}
	if reply.Result != adapter.OK {
		return fail("expected the result ok, found %s", resultText(reply))
	}
	if len(reply.Suites) == 0 {
		return fail(`"suites" must list %s, %s or both`, vectors.PurgeSuite, vectors.DeleteRecordsSuite)
	}
	for _, s := range reply.Suites {
		if !slices.Contains(Suites, s) {
			return fail("unknown suite %s: expected one of %v", excerpt.Value(s), Suites)
		}
	}
	for _, f := range reply.Features {
		if !slices.Contains(adapter.Features(), f) {
			return fail("unknown feature %s: expected one of %v", excerpt.Value(string(f)), adapter.Features())
		}
	}
	declared := Declaration{reply.Suites, reply.Features}
	for _, f := range diskFeatures {
		if declared.has(adapter.Directory) && !declared.has(f) {
			declared.Features = append(slices.Clip(declared.Features), f)
		}
	}
	return declared, nil
}

// maxTimeouts is the number of requests without a reply after which no further case begins.
const maxTimeouts = 3

// Run runs the cases of one suite, each on whichever of the adapters is free. The report does not depend on
// the number of adapters, unless FailFast ends the run. No disk stays mounted.
func Run(ctx context.Context, adapters []Adapter, declared Declaration, cases []Case, o Options) (_ *Report, err error) {
	if declared.has(adapter.Directory) {
		adapters = slices.Clone(adapters)
		for i, a := range adapters {
			dir, mountErr := mountDirectory(a, declared)
			if mountErr != nil {
				return nil, mountErr
			}
			defer func() { err = errors.Join(err, dir.unmount(ctx)) }()
			adapters[i] = dir
		}
	}
	o.knownSymptoms = o.Known.withoutFaults()
	found := &examples{bySignature: map[string]Failure{}}
	results, err := runCases(ctx, adapters, declared, cases, found, o)
	if err != nil {
		return nil, err
	}
	x := &repeater{caseRunner: newCaseRunner(adapters[0], declared, o, cases[0]), ctx: ctx, cases: cases}
	timedOut := some(results, func(c *caseResult) bool { return c.undecided != "" })
	report := newReport(declared, cases, results, x.dir != nil && !timedOut && x.dir.storesElsewhere(ctx, cases[0].Suite), o)
	report.Kinds = found.kinds(report.failures, o, x)
	if _, late := errors.AsType[*TimeoutError](x.err); x.err != nil && !late {
		return nil, x.err
	}
	return report, ctx.Err()
}

// runCases returns the result of each case, which is nil if the case did not begin.
func runCases(ctx context.Context, adapters []Adapter, declared Declaration, cases []Case, found *examples, o Options) ([]*caseResult, error) {
	results := make([]*caseResult, len(cases))
	var next, timeouts atomic.Int64
	var failed atomic.Bool
	group, ctx := errgroup.WithContext(ctx)
	for _, a := range adapters {
		group.Go(func() error {
			for i := next.Add(1) - 1; int(i) < len(cases) && timeouts.Load() < maxTimeouts && !failed.Load(); i = next.Add(1) - 1 {
				result, err := runCase(ctx, a, declared, o, cases[i])
				if _, late := errors.AsType[*TimeoutError](err); late {
					timeouts.Add(1)
					result.undecided = err.Error()
				} else if err != nil {
					return fmt.Errorf("%s: %w", cases[i].Name, err)
				}
				found.take(result.failures, o)
				results[i] = result
				if o.FailFast && slices.ContainsFunc(result.failures, o.isNew) {
					failed.Store(true)
				}
				if o.Progress != nil {
					o.Progress()
				}
			}
			return nil
		})
	}
	return results, group.Wait()
}
