// Package driver runs test vectors on a log through its adapter, and reports which guarantees the
// log keeps.
//
// The driver holds no model. It injects a fault, looks up what the adapter shows in the outcomes that TLC
// has computed, and sends the ops that the outcome lists. traces/rust-example has the same driver in Rust for
// adapters with faults of their own, and TestRustExample requires the same rows from both.
//
// Read the files in this order: faults.go defines the faults, target.go lists where they fall in a case, schedule.go
// orders those of all cases, search.go makes their runs, run.go follows one run, check.go compares replies and views,
// cause.go explains a failure, and report.go sums up the results. injector.go hides who injects the faults: the adapter
// itself, or directory.go and injection.go. filling.go lets a few cases begin just before a segment
// rolls, and fulldisk.go adds the cases on a full disk.
package driver

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"purgelab/internal/excerpt"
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
	vectors.ExactDeletion, vectors.DurableReads, vectors.FailedFsync, vectors.TornWrites, vectors.OpensWhenFull, vectors.FreesWhenFull,
}

// Options are the user's choices for a run of a suite.
type Options struct {
	Waive []vectors.Guarantee
	Known Known
	// Smoke ends the run once each class of calls has had its faults.
	Smoke bool
	// ListsFailures must be set if WriteKnown gets the report.
	ListsFailures bool
	// POSIX repeats each case with the power losses that POSIX allows and ext4 does not. It needs the feature Directory.
	POSIX bool
	// FailFast ends the run at the first failure that is neither waived nor known.
	FailFast bool
	// FullDisk adds the cases on a full disk. It needs the feature FullDisk or Directory.
	FullDisk bool
	// SegmentLimit is the size in bytes of the largest segment that the driver fills. Zero means DefaultSegmentLimit.
	SegmentLimit int
	// TrustsPowerLoss is set for purgelab's own replica, whose disk is known to lose what was not fsynced.
	TrustsPowerLoss bool

	// Progress and Found may be nil, and are called from any goroutine. Found gets each new kind of failure at once,
	// with its first example.
	Progress func(Progress)
	Found    func(Kind)

	knownSteps Known // see Known.withoutFaults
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
	if declared.has(adapter.KillsOnly) && declared.has(adapter.PowerLoss) {
		return fail("the features %s and %s contradict each other", adapter.KillsOnly, adapter.PowerLoss)
	}
	for _, f := range diskFeatures {
		excluded := f == adapter.PowerLoss && declared.has(adapter.KillsOnly)
		if declared.has(adapter.Directory) && !declared.has(f) && !excluded {
			declared.Features = append(slices.Clip(declared.Features), f)
		}
	}
	return declared, nil
}

// Run runs the cases of one suite, each on whichever of the adapters is free. The report does not depend on the number
// of adapters, unless the run ends early. If ctx ends, Run returns the report so far. No disk stays mounted.
func Run(ctx context.Context, adapters []Adapter, declared Declaration, cases []Case, o Options) (_ *Report, err error) {
	injectors, err := newInjectors(ctx, adapters, declared)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, closeInjectors(ctx, injectors)) }()
	return runWith(ctx, injectors, declared, cases, o)
}

func runWith(ctx context.Context, injectors []injector, declared Declaration, cases []Case, o Options) (*Report, error) {
	o.knownSteps = o.Known.withoutFaults()
	if o.FullDisk {
		cases = slices.Concat(cases, casesOnAFullDisk(cases[0].Suite, declared))
	}
	s := newSchedule(injectors, declared, cases, o)
	err := s.run(ctx)
	interrupted := ctx.Err() != nil
	if err != nil && !interrupted {
		return nil, err
	}
	report, x := newReport(s, interrupted), s.workers[0]
	report.Kinds = s.found.kinds(ctx, x, report.failures)
	if err := x.fatalError(); err != nil && ctx.Err() == nil {
		return nil, err
	}
	return report, nil
}
