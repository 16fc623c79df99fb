package contract

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"purgelab/linearizability/check"
	"purgelab/linearizability/internal/linearize"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker/problem"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// maxUnserved limits the partitions whose unserved requests a report describes.
const maxUnserved = 3

// Options configure Contract.Judge, which checks a history.
type Options struct {
	Timeout time.Duration // per partition; if 0, only the context bounds the time
	// HTML, if not nil, opens the file for the timeline of a partition's violation.
	HTML func(op.Partition) (io.WriteCloser, error)
	// Checker is one of check.Checkers; empty selects auto.
	Checker string
}

// Report is the result of checking a history against a contract.
type Report struct {
	Total      verdict.Result
	Partitions []check.Result
	NotJudged  []NotJudged
	// Evidence is what a pass rests on. It is nil unless the total verdict is a pass.
	Evidence *check.Evidence
	Findings
	// History is the history to which Partitions refer.
	History *History `json:"-"`

	resolved *Report
	// withNextOffset is the verdict under NextOffsetCommits, if the conventions disagree.
	withNextOffset *verdict.Verdict
}

// Resolved returns the report for the result of Contract.Resolve, in which each life of a deleted topic is a partition.
func (r *Report) Resolved() *Report { return cmp.Or(r.resolved, r) }

// Findings counts anomalies in a history, such as appends erased by a late purge or never read.
// They do not violate the rules being checked, but a user may still want to know about them.
type Findings struct {
	// LateErasures counts the acknowledged appends that only a late purge explains. It is
	// nil unless purges may be late and the history is linearizable.
	LateErasures *int `json:"late_erasures,omitempty"`
	// Lost and Unseen count the acknowledged sends of a Jepsen history that no poll
	// returned, below and above the highest offset that one did return.
	Lost   int `json:"lost_writes,omitempty"`
	Unseen int `json:"unseen_writes,omitempty"`
	// Account says what became of the acknowledged writes of a recording. It is nil for other histories, and for a failure.
	Account *Account `json:"account,omitempty"`
}

// Check reads an uncompressed UTF-8 history in any format of docs/history.md and checks it
// against the named contract and allowances, with default limits. The error reports bad input;
// a violation or an undecided history is reported in Report.Total. For compressed or merged
// files and other settings, use Load, Find and Contract.Judge.
func Check(ctx context.Context, history io.Reader, semantics string, allowances ...string) (*Report, error) {
	c, err := Find(semantics)
	if err != nil {
		return nil, err
	}
	if c, err = c.Weaken(allowances); err != nil {
		return nil, err
	}
	h, err := LoadStream("history", history)
	if err != nil {
		return nil, err
	}
	report, err := c.Judge(ctx, h, Options{})
	if err != nil {
		return nil, err
	}
	return report.Resolved(), nil
}

// Judge checks a history against the contract. It returns a *foreign.Error if the contract cannot
// apply to an operation, and another error if an HTML timeline could not be written.
// The report has one result for each partition of h, and its indexes refer to the operations of h.
//
// If the verdict depends on something that neither the contract nor the history states, such as the
// convention of commits, it is undecided.
func (c *Contract) Judge(ctx context.Context, h *History, o Options) (*Report, error) {
	report, err := c.decide(ctx, h, o)
	if err != nil {
		return nil, err
	}
	for _, r := range report.Resolved().Partitions {
		err = errors.Join(err, linearize.WritePage(o.HTML, r.Partition, &r.Result))
	}
	return report, err
}

// judgeAsRead checks a history that leaves no question open.
func (c *Contract) judgeAsRead(ctx context.Context, h *History, o Options) (*Report, error) {
	limited, cancel := linearize.WithTimeout(ctx, o.Timeout)
	defer cancel()
	resolved, err := c.Resolve(limited, h)
	if err != nil {
		return nil, err
	}
	byLife, err := c.judgeResolved(ctx, resolved, o)
	if byLife == nil || resolved == h {
		return byLife, err
	}
	report := *byLife
	report.History, report.Partitions, report.resolved = h, h.recordedResults(resolved, byLife.Partitions), byLife
	return &report, err
}

func (c *Contract) judgeResolved(ctx context.Context, h *History, o Options) (*Report, error) {
	rules, ops, err := c.prepare(h)
	if err != nil {
		return nil, err
	}
	rep, recorded := &Report{History: h}, surveyOf(h.Foreign)
	topology := newTopology(h, ops)
	var unserved []NotJudged
	if h.Availability.Recorded {
		rep.Account = &Account{}
	}
	parts := operation.ByPartition(ops)
	for _, part := range parts {
		p := topology.prepare(rules, part)
		recorded.unchecked += p.Unchecked
		recorded.unenforced += p.Unenforced
		r, order := check.Partition(ctx, p, c.allowancesFor(part), check.Options{Semantics: c.Semantics(), Timeout: o.Timeout, Checker: o.Checker})
		h.citeForeignAppends(&r, part, ops)
		h.addLifecycle(&r)
		c.noteSurvivingCommits(&r, h.lives[r.Partition])
		if note := topology.addOutage(&r, p, part); len(unserved) < maxUnserved {
			unserved = append(unserved, note...)
		}
		topology.addOmissions(&r)
		topology.doubtLoss(&r, p)
		if rep.Account != nil {
			account, missing := topology.account(part, p.Retention)
			rep.Account.Records.add(account.Records)
			rep.Account.Commits.add(account.Commits)
			if missing != nil && r.Verdict == verdict.Pass {
				leaveUndecided(&r, check.Property, missing)
			}
		}
		rep.Partitions = append(rep.Partitions, r)
		rep.add(p, order)
		if order != nil {
			if end, used := p.InitialEnd(order); used {
				recorded.initialEnd = &end
			}
		}
	}
	rep.NotJudged = append(withoutViolated(c.missing(recorded, h.Excerpt), rep.Partitions), unserved...)
	for i := range rep.Partitions {
		h.label(&rep.Partitions[i])
	}
	rep.Total = check.Total(rep.Partitions)
	if doubt := topology.doubtOfTotal(rep.Account); doubt != nil && rep.Total.Verdict == verdict.Pass {
		rep.Total = verdict.LeftUndecided(check.Property, doubt)
	}
	if rep.Total.Verdict == verdict.Pass {
		rep.Evidence = check.TotalEvidence(rep.Partitions)
	} else if rep.Total.Verdict == verdict.Fail {
		rep.Account = nil
	}
	rep.NotJudged = slices.Concat(rep.NotJudged, c.assumedUnit(h, rep.Evidence, &rep.Findings), c.given(), c.givenByTopic(h, parts), h.listOtherWriters(parts), h.listOmissions(), h.Notes)
	if rep.NotJudged == nil {
		rep.NotJudged = []NotJudged{}
	}
	return rep, nil
}

func (f *Findings) add(p *problem.Partition, order *search.Order) {
	if p.ReadsEverything {
		lost, unseen := p.Unread()
		f.Lost, f.Unseen = f.Lost+lost, f.Unseen+unseen
	}
	if p.AcceptedPurges && order != nil {
		f.LateErasures = cmp.Or(f.LateErasures, new(int))
		*f.LateErasures += p.LateErasures(order)
	}
}
