package contract

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"purgelab/linearizability/check"
	"purgelab/linearizability/verdict"
	"purgelab/model/op"
	"purgelab/model/undecided"
)

// decide checks h under every reading that the contract and h leave open. It gives only a verdict on which they agree.
func (c *Contract) decide(ctx context.Context, h *History, o Options) (*Report, error) {
	q := c.openQuestion(h)
	if q == nil {
		return c.judgeAsRead(ctx, h, o)
	}
	shown := &q.readings[0]
	report, err := shown.contract.decide(ctx, shown.history, o)
	if err != nil || report.Total.Verdict == verdict.Undecided || report.Total.Verdict == q.spares {
		return report, err
	}
	for n := 1; n < len(q.readings); n++ {
		r := &q.readings[n]
		other, err := r.contract.decide(ctx, r.history, o)
		switch {
		case err != nil:
			return nil, err
		case other.Total.Verdict != report.Total.Verdict:
			report.withhold(other, q.name.Because("the history %s, and %s; %s", shown.describe(report), r.describe(other), q.remedy))
			if r.when == ifNextOffset {
				report.Resolved().withNextOffset = &other.Total.Verdict
			}
			return report, nil
		case q.spares == verdict.Undecided && other.firstFailure() > report.firstFailure():
			// The earlier violation may come only from reading the history wrongly.
			shown, report = r, other
		}
	}
	if shown != &q.readings[0] {
		report.addReading(fmt.Sprintf("the history as it fails %s; it fails earlier %s", shown.when, q.readings[0].when))
	}
	return report, nil
}

// describe words the verdict of a report under r.
func (r *reading) describe(report *Report) string {
	switch report.Total.Verdict {
	case verdict.Pass:
		return "passes " + r.when
	case verdict.Undecided:
		return fmt.Sprintf("is undecided %s (%s)", r.when, report.Total.Reason)
	}
	failed := report.Partitions[slices.IndexFunc(report.Partitions, func(p check.Result) bool { return p.Verdict == verdict.Fail })]
	return fmt.Sprintf("fails %s (line %d: %s)", r.when, failed.Line, cmp.Or(string(failed.Class), failed.Property))
}

// firstFailure returns the call of the earliest reply that the report blames, or 0.
func (r *Report) firstFailure() (call int64) {
	for _, p := range r.Partitions {
		if n := len(p.Shown); p.Verdict == verdict.Fail && (call == 0 || p.Shown[n-1].Call < call) {
			call = p.Shown[n-1].Call
		}
	}
	return call
}

// withhold leaves r undecided, with each partition that has another verdict in the other report.
func (r *Report) withhold(other *Report, reason *undecided.Reason) {
	verdicts, disputed := map[op.Partition]verdict.Verdict{}, map[op.Partition]bool{}
	for _, p := range other.Partitions {
		verdicts[p.Partition] = p.Verdict
	}
	for _, p := range r.Partitions {
		disputed[p.Partition] = p.Verdict != verdict.Undecided && p.Verdict != verdicts[p.Partition]
	}
	for _, report := range r.forms() {
		for n := range report.Partitions {
			if p := &report.Partitions[n]; disputed[p.Partition] || report == r.resolved && disputed[report.History.RecordedPartition(p.Partition)] {
				name := p.Name
				leaveUndecided(p, check.Property, reason)
				p.Name = name
			}
		}
		report.Total, report.Evidence, report.LateErasures = verdict.LeftUndecided(check.Property, reason), nil, nil
	}
}

func (r *Report) addReading(text string) {
	for _, report := range r.forms() {
		h := *report.History
		h.Readings = append(slices.Clip(h.Readings), text)
		report.History = &h
	}
}

// forms returns r, and the result of Resolved if that is another report.
func (r *Report) forms() []*Report { return slices.Compact([]*Report{r, r.Resolved()}) }
