package live

import (
	"context"
	"errors"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/traffic"
	"purgelab/linearizability/verdict"
	"purgelab/model/operation"
)

// ErrEarlyViolation stops a probe before its workload, because the trial requests to an adapter
// program already show a violation. The probe reports that violation, and this text as a warning.
var ErrEarlyViolation = errors.New("the first requests already break the contract, with one client and no fault, so the workload did not run; " +
	"check the adapter and the semantics that it declares")

// tryAdapter tests the user's adapter program before the workload starts. It sends one request for
// each feature that the broker supports, and checks the resulting history.
func (d *driver) tryAdapter(ctx context.Context, recorder *traffic.Recorder) error {
	err := d.Await(ctx, func(ctx context.Context) error {
		return d.Clients.Try(ctx, func(feature operation.Feature, err error) {
			d.WarnNow("the first request of %s did not succeed: %v", feature, err)
		})
	})
	if err = errors.Join(err, recorder.Flush()); err != nil {
		return err
	}
	h, err := contract.Load(foreign.Purgelab, d.Path(result.HistoryFile))
	if err != nil {
		return err
	}
	report, err := d.Topic.Contract.Judge(ctx, h, contract.Options{})
	if err == nil && report.Total.Verdict == verdict.Fail {
		return ErrEarlyViolation
	}
	return err
}
