// Package driver runs test vectors on a log through its adapter, and reports which guarantees the log keeps.
//
// The driver holds no model. It injects a fault, looks up what the adapter shows in the outcomes that TLC
// has computed, and sends the ops that the outcome lists. traces/rust-example has the same driver in Rust for
// adapters with faults of their own, and TestRustExample requires the same rows from both.
//
// Each of its packages imports only those above it:
//
//	judge      says which guarantee a view violates; it knows no disk and no schedule
//	powerloss  says what the power losses of a run have dropped, and which fsyncs are missing
//	client     speaks the adapter's protocol, and runs its process
//	inject     gives the log its disk and its faults
//	fill       wraps that disk, so that a case begins on full segments
//	play       orders and makes the runs, and gives the verdict
//	explain    finds the cause of each failure and writes the report; it cannot change the verdict
package driver

import (
	"context"
	"errors"

	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/explain"
	"purgelab/traces/vectors/driver/inject"
	"purgelab/traces/vectors/driver/play"
)

// Run runs the cases of one suite, each on whichever of the adapters is free. The report does not depend on the number
// of adapters, unless the run ends early. If ctx ends, Run returns the report so far. No disk stays mounted.
//
// Unless found is nil, it gets each new kind of failure at once, from any goroutine.
func Run(ctx context.Context, adapters []client.Adapter, declared client.Declaration, cases []play.Case, o play.Options, found func(explain.Kind)) (_ *explain.Report, err error) {
	injectors, err := inject.New(ctx, adapters, declared)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, inject.CloseAll(ctx, injectors)) }()
	return runWith(ctx, injectors, declared, cases, o, found)
}

func runWith(ctx context.Context, injectors []inject.Injector, declared client.Declaration, cases []play.Case, o play.Options, found func(explain.Kind)) (*explain.Report, error) {
	explainer := explain.New(found)
	outcome, rerunner, err := play.Run(ctx, injectors, declared, cases, o, explainer.Observe)
	if err != nil {
		return nil, err
	}
	report := explainer.Report(ctx, rerunner, outcome)
	if err := rerunner.FatalError(); err != nil && ctx.Err() == nil {
		return nil, err
	}
	return report, nil
}
