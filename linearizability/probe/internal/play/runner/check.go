package runner

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"purgelab/linearizability/check"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/verdict"
	"purgelab/model/undecided"
)

// checkTimeout bounds the check of one partition's history.
const checkTimeout = 2 * time.Minute

// Observations are what a probe has seen of one topic.
type Observations struct {
	Contract *contract.Contract
	// History is nil if the probe recorded no request.
	History *contract.History
	// Incomplete says why the probe did not run as planned: a step failed, a node exited, or the broker did
	// not answer. If it is an adapter.Violation, it counts as one.
	Incomplete error
	// Confirmed holds the violations that the history cannot show, and that explain Incomplete. Observed holds
	// those that the adapter has seen in passing.
	Confirmed, Observed []check.Violation
}

// Checked is the verdict on some Observations.
type Checked struct {
	Verdict    verdict.Verdict
	Violations []check.Violation
	// Err says why the verdict is undecided. Beside a violation, it says why the history is incomplete.
	Err error
	// Report is the checker's report. It is empty if the history was not checked.
	Report contract.Report
}

// Check checks the history of a workload or a script. A violation counts even if the recording is incomplete, but a pass needs a complete one.
func Check(ctx context.Context, r Observations) (o Checked) {
	o.Err = r.Incomplete
	if r.History != nil && ctx.Err() == nil {
		if report, err := r.Contract.Judge(ctx, r.History, contract.Options{Timeout: checkTimeout}); err != nil {
			o.Err = errors.Join(o.Err, err)
		} else {
			o.Report = *report
		}
	}
	open := o.Report.Total                                           // the result that says why the history is undecided
	for _, partition := range slices.Backward(o.Report.Partitions) { // one for each creation of the topic
		o.Violations = slices.Concat(partition.Violations, o.Violations)
		if partition.Verdict == verdict.Undecided && partition.Reason != "" {
			open = partition.Result
		}
	}
	if v, ok := errors.AsType[*adapter.Violation](r.Incomplete); ok {
		o.Violations, o.Err = append(o.Violations, v.Checked()), nil
	}
	if len(r.Confirmed) > 0 {
		o.Violations, o.Err = append(o.Violations, r.Confirmed...), nil
	}
	switch o.Violations = append(o.Violations, r.Observed...); {
	case len(o.Violations) > 0:
		o.Verdict = verdict.Fail
		return o
	case ctx.Err() != nil:
		o.Err = undecided.Interrupted.Because("interrupted")
	case o.Err != nil:
	case o.Report.Total.Verdict != verdict.Pass:
		o.Err = cmp.Or(open.ReasonName, undecided.ProbeIncomplete).Because("%s", cmp.Or(open.Reason, "the probe recorded no request"))
	default:
		o.Verdict = verdict.Pass
		return o
	}
	o.Verdict = verdict.Undecided
	return o
}
