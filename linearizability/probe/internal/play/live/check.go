package live

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"purgelab/internal/excerpt"
	"purgelab/linearizability/check"
	"purgelab/linearizability/foreign"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/verdict"
	"purgelab/model/undecided"
)

// Decide checks the history and sets the verdict.
func (p *Probe) Decide(ctx context.Context) {
	err := p.Guard(func() error { return p.decide(ctx) })
	if r := p.Result; err != nil && (r.Verdict != verdict.Fail || len(r.Violations) == 0) {
		p.leaveUndecided(err)
		r.Evidence = nil
	}
}

func (p *Probe) leaveUndecided(err error) {
	p.Result.Conclude(verdict.Undecided, undecided.NameOf(err, undecided.ProbeIncomplete).Because("%s", p.Redact(err)))
}

func (p *Probe) decide(ctx context.Context) error {
	if err := p.loadHistory(); err != nil {
		return err
	}
	recording := runner.Observations{Contract: &p.Topic.Contract, History: p.History, Incomplete: p.Incomplete, Confirmed: p.elsewhere, Observed: p.Recording.Observed}
	if p.History != nil && ctx.Err() == nil {
		p.Say("checking %d operations", p.Result.Operations)
	}
	o, r := runner.Check(ctx, recording), p.Result
	p.Partitions = o.Report.Partitions
	r.Verdict, r.Violations, r.Checker, r.Findings = o.Verdict, o.Violations, check.DecidedBy(p.Partitions), o.Report.Findings
	if len(o.Report.NotJudged) > 0 {
		r.NotJudged = o.Report.NotJudged
	}
	if o.Verdict == verdict.Fail {
		for i := range r.Violations {
			r.Violations[i].Reason = p.Secrets().Own.Replace(r.Violations[i].Reason)
		}
		if r.Reason = r.Violations[0].Reason; o.Err != nil {
			p.Warn("%v", o.Err)
		}
		return nil
	}
	r.Evidence = o.Report.Evidence
	switch cause := p.whyUndecided(); {
	case cause != nil && p.Incomplete == nil && ctx.Err() == nil:
		return cause
	case o.Err != nil && p.Incomplete == nil && o.Report.Total.Property == contract.AvailabilityProperty && p.Recording.Health.LastFaultFree != nil:
		return fmt.Errorf("%w; the last error: %s", o.Err, excerpt.Message(p.Redact(p.Recording.Health.LastFaultFree)))
	}
	return o.Err
}

// loadHistory reads the history, unless nothing was recorded.
func (p *Probe) loadHistory() (err error) {
	switch {
	case p.Result.Operations == 0:
	case p.recorded != nil:
		p.History, err = contract.LoadStream(result.HistoryFile, bytes.NewReader(p.recorded))
	default:
		p.Result.Check = result.CheckCommand(p.Out)
		p.History, err = contract.Load(foreign.Purgelab, p.Path(result.HistoryFile))
	}
	return err
}

// whyUndecided says why a complete history without a violation proves nothing, or returns nil.
func (p *Probe) whyUndecided() *undecided.Reason {
	faults, evidence, missing := p.Result.Faults, p.Result.Evidence, p.missingFaults()
	exit := slices.IndexFunc(faults, func(f fault.Event) bool { return f.Fault == fault.Exit })
	// The purges of a script may be meant to remove nothing, or be refused.
	purges := !p.Topic.Profile.RefusesPurges && p.Script == nil
	switch {
	case exit >= 0:
		return undecided.NodeFailureDoubt.Because("%s", faults[exit].Detail)
	case p.doubt.Load() != nil:
		return undecided.RequestNotChecked.Because("%v", *p.doubt.Load())
	case p.Result.Purges == 0 && purges:
		return undecided.NoPurge.Because("the broker acknowledged no purge; the notes in %s have its errors", result.HistoryFile)
	case len(missing) > 0 && p.Script != nil:
		return undecided.FaultHadNoEffect.Because("these faults of the script had no effect: %s", fault.WithRemedies(missing))
	case len(missing) > 0:
		return undecided.FaultHadNoEffect.Because("these faults never took effect, although the workload ran up to %s beyond --duration: %s",
			p.overtime.Round(time.Second), fault.WithRemedies(missing))
	// A history file may pass without this evidence. A probe may not, because it reads the live
	// messages after a purge each time that it lets the broker settle.
	case evidence != nil && evidence.Messages == 0 && !p.InSearch:
		return undecided.NoMessageRead.Because("no message was read back")
	case evidence != nil && evidence.Expiries == 0 && p.Topic.Profile.RefusesPurges && p.Script == nil:
		return undecided.CompactionNotSeen.Because("the topic takes no purge, and no reply shows that it was compacted; raise --duration")
	case evidence != nil && evidence.PurgesSeen == 0 && purges && !p.Topic.Contract.AllowsRetention():
		// With retention allowed, no removal could be attributed to a purge.
		return undecided.NoPurgeEffect.Because("no reply shows that a purge took effect")
	}
	return nil
}
