package search

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"purgelab/internal/excerpt"
	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/decide"
	"purgelab/linearizability/probe/internal/decide/baseline"
	"purgelab/linearizability/probe/internal/decide/outcome"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/model/undecided"
)

// undecidedScript is one of the different scripts that a search lists as undecided.
type undecidedScript struct {
	*exhaustive.Case
	Undecided
}

// Record implements decide.Ledger.
func (e *exploring) Record(c *exhaustive.Case, o decide.Outcome) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if err := o.Run.UsageError(); err != nil {
		e.err = cmp.Or(e.err, err)
		return
	}
	if o.Disturbed && o.CutShort { // like a script that never began
		return
	}
	e.tally[o.Status]++
	e.countWarnings(o.Run)
	e.summary.Grid.add(c.Script, o.Status)
	switch e.changed = true; o.Status {
	case outcome.Undecided:
		e.err = cmp.Or(e.err, e.listUndecided(c, o))
		return
	case outcome.Old:
		e.listOld(o.Run)
	case outcome.Skipped, outcome.Known, outcome.Failed:
		e.err = cmp.Or(e.err, e.reports.Add(c.Number, o))
	}
	if o.Inconclusive || o.Status == outcome.Skipped {
		return
	}
	e.scripts.Decided(c)
	e.summary.CatchUps.Add(o.Run.Result.Faults)
	total, evidence := e.summary.Evidence, o.Run.Result.Evidence
	// A failing run has no evidence of its own. If every script with a purge has an excused failure, such as a wrong
	// counter, the search would have none either, so it takes the evidence of this run's correct replies.
	if (o.Status == outcome.Old || o.Status == outcome.Known) && (total.Messages == 0 || total.PurgesSeen == 0 && !e.basis.Retention) {
		evidence = baseline.Of(o.Run).Evidence()
	}
	e.summary.Evidence = check.TotalEvidence([]check.Result{{Evidence: total}, {Evidence: evidence}})
}

// maxErrorTexts bounds the different texts in SweepResult.RaceErrors, and in SweepResult.Hangs.
const maxErrorTexts = 20

// countWarnings adds the errors that a run has met during races and after failed calls to the summary.
func (e *exploring) countWarnings(r *play.Recording) {
	count := func(counts *map[string]int, err error) {
		if err == nil {
			return
		}
		text := excerpt.Message(strings.ReplaceAll(e.out.Redact(err), r.Result.Topic, "TOPIC"))
		if *counts == nil {
			*counts = map[string]int{}
		} else if len(*counts) >= maxErrorTexts && (*counts)[text] == 0 {
			text = "other errors"
		}
		(*counts)[text]++
	}
	for _, step := range r.Played {
		count(&e.summary.RaceErrors, step.RaceError)
		count(&e.summary.Hangs, step.Hang)
	}
}

// MaySkip implements decide.Ledger. A required script must run even if it will make a node fail in a known way.
func (e *exploring) MaySkip() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.tally[outcome.Failed] > 0 || len(e.scripts.Missing()) == 0
}

// ResemblesUndecided implements decide.Ledger.
func (e *exploring) ResemblesUndecided(c *exhaustive.Case, reason string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.likeUndecided(c, reason) != nil
}

// likeUndecided returns an earlier undecided script under which to count c, or nil. That script has the same reason, is
// contained in c, or has its fault at the same call. Once the list is full, every further script counts under its last entry.
func (e *exploring) likeUndecided(c *exhaustive.Case, reason string) *undecidedScript {
	for i, u := range e.undecided {
		if i == decide.MaxUndecided-1 || reason == u.Reason || e.calls != nil && e.calls.Neighbours(c, u.Case) ||
			triage.Compare(&triage.Failure{Script: u.Script}, &triage.Failure{Script: c.Script}) != triage.Different {
			return u
		}
	}
	return nil
}

func (e *exploring) listUndecided(c *exhaustive.Case, o decide.Outcome) error {
	if like := e.likeUndecided(c, o.Reason.String()); like != nil {
		like.Similar++
		return nil
	}
	number, err := e.reports.KeepUndecided(c.Number, o)
	e.undecided = append(e.undecided, &undecidedScript{c, newUndecided(number, o.Reason)})
	return err
}

// listOld counts a script that fails as on the baseline under its worst violation.
func (e *exploring) listOld(r *play.Recording) {
	if len(r.Result.Violations) == 0 {
		return
	}
	v, all := triage.Worst(r.Result.Violations), &e.summary.OldFailures
	own := OldFailure{Class: string(v.Class), Read: r.ReadOf(v), Script: r.Script.String(), Reason: v.Reason}
	i := slices.IndexFunc(*all, func(f OldFailure) bool { return f.Class == own.Class && f.Read == own.Read })
	if i < 0 {
		i, *all = len(*all), append(*all, own)
	}
	listed := &(*all)[i]
	listed.Failures++
	if len(own.Script) < len(listed.Script) {
		listed.Script, listed.Reason = own.Script, own.Reason
	}
}

func (e *exploring) hasFailed() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.tally[outcome.Failed] > 0
}

// failure returns the first error of the search itself, such as a usage error. The search stops once there is one.
func (e *exploring) failure() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.err
}

// noteChange records that the groups may have changed. err may be nil.
func (e *exploring) noteChange(err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.changed, e.err = true, cmp.Or(e.err, err)
}

// publish calls update at most once a tick if the result has changed, and otherwise once every updateInterval.
func (e *exploring) publish() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if age := time.Since(e.updated); e.changed && age >= tick || age > updateInterval {
		e.err = cmp.Or(e.err, e.update(true))
	}
}

// update saves the result so far, and reports it to the caller of the search.
func (e *exploring) update(unfinished bool) error {
	r, b := &e.summary, e.basis
	r.Undecided, r.Warnings = []Undecided{}, e.out.Warnings()
	for _, u := range e.undecided {
		r.Undecided = append(r.Undecided, u.Undecided)
	}
	if e.scripts.source != nil {
		r.Scopes, r.Missing = e.scripts.Scopes(), e.scripts.Missing()
	}
	switch b.Interrupted, b.Missing, b.Evidence = unfinished, r.Missing, r.Evidence; {
	case unfinished || b.Obstacle != nil:
	case e.tally.Ran() <= len(e.scripts.extra) && e.Shards > 0:
		b.Obstacle = undecided.EmptyShard.Because("shard %s has no scripts; use fewer shards, or more steps", r.Shard)
	case len(e.undecided) == decide.MaxUndecided:
		b.Obstacle = undecided.TooManyScripts.Because("the probe stopped after %d different scripts were undecided", decide.MaxUndecided)
	}
	err := e.save(b)
	if e.Updated != nil {
		e.Updated(r)
	}
	e.changed, e.updated = false, time.Now()
	return err
}
