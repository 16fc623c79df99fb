package decide

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"purgelab/linearizability/probe/internal/decide/outcome"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/linearizability/probe/internal/plan/crashstate"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
	"purgelab/model/undecided"
)

const (
	// maxSharedAttempts is how often a disturbed script runs again in a batch, before it runs alone.
	maxSharedAttempts = 2
	// A batch whose node has failed is split into at least minParts parts. Halving it would take more rounds, and each
	// round in which a node hangs takes long.
	minParts = 6
	// maxCulprits is the number of scripts that make a node fail, beyond which a search looks for no other.
	maxCulprits = 4
)

// Ledger keeps the outcomes of a search. Its methods must be safe for concurrent use.
type Ledger interface {
	// Record takes the only outcome of a script. That of a skipped script has the violations of the script that it contains.
	Record(*exhaustive.Case, Outcome)
	// MaySkip reports whether the verdict no longer needs any particular script.
	MaySkip() bool
	// ResemblesUndecided reports whether another run would probably leave a script undecided, like an earlier one.
	ResemblesUndecided(c *exhaustive.Case, reason string) bool
}

// Batches decides the scripts of a plan. It plays a script again if its neighbours or the machine may have disturbed
// it, and finds the scripts that make a shared node fail. Its methods are safe for concurrent use.
type Batches struct {
	*Judge
	ledger Ledger
	// calls is nil unless the faults are at calls. No script of a batch is then to blame for the result of another.
	calls *crashstate.Plan

	// brokers bounds the repeated runs at a time. incident lets the search look into one failure of a node at a time,
	// because its cause is probably that of the others.
	brokers, incident *semaphore.Weighted
	// playing counts the running batches, and incidents the failures of nodes whose causes are unknown.
	playing, incidents atomic.Int32

	mu       sync.Mutex
	culprits []culprit
}

// culprit is a script that makes a node fail, up to the fatal request.
type culprit struct {
	*triage.Failure
	Outcome
}

// entry is a script without a final outcome. One goroutine at a time has it.
type entry struct {
	*exhaustive.Case
	last *play.Recording
	// worst is the worst outcome of its runs so far. holds counts the calls of release that are still to come.
	worst Outcome
	holds int
}

// NewBatches returns the decider of one search. calls may be nil.
func NewBatches(j *Judge, ledger Ledger, calls *crashstate.Plan) *Batches {
	return &Batches{Judge: j, ledger: ledger, calls: calls, brokers: semaphore.NewWeighted(int64(j.Capacity().Brokers)), incident: semaphore.NewWeighted(1)}
}

// Playing counts the batches that are on a broker.
func (b *Batches) Playing() int { return int(b.playing.Load()) }

// SeeksCause reports whether a node has failed for an unknown reason, for which any further batch might fail too.
func (b *Batches) SeeksCause() bool { return b.incidents.Load() > 0 }

// Begin counts a batch as playing. The result plays it, and returns when each script has its outcome, or has been
// taken back by its plan. It calls played when the batch has left its broker.
func (b *Batches) Begin(cases []*exhaustive.Case, played func()) func(context.Context) {
	var entries []*entry
	for _, c := range cases {
		entries = append(entries, &entry{Case: c, holds: 1})
	}
	b.playing.Add(1)
	return func(ctx context.Context) {
		entries = b.play(ctx, entries, play.Conditions{Placement: play.Together, Hurried: b.Baseline != ""})
		played()
		b.playing.Add(-1)
		b.decideBatch(ctx, entries, 0)
	}
}

// play gives each entry a new run, and returns those that need an outcome. They may include further scripts, which
// the plan has derived from these.
func (b *Batches) play(ctx context.Context, entries []*entry, c play.Conditions) (played []*entry) {
	entries = slices.DeleteFunc(slices.Clone(entries), b.skips)
	cases, byCase := make([]*exhaustive.Case, len(entries)), map[*exhaustive.Case]*entry{}
	for i, e := range entries {
		cases[i], byCase[e.Case] = e.Case, e
	}
	if b.calls == nil || len(cases) == 0 || cases[0].Theme == "" {
		for i, r := range b.replays.Player.Play(ctx, c, exhaustive.Scripts(cases)...) {
			entries[i].last = r
		}
		return entries
	}
	for _, t := range b.playCalls(ctx, cases) {
		e := cmp.Or(byCase[t.Case], &entry{Case: t.Case, holds: 1})
		e.last, played = t.Recording, append(played, e)
	}
	for _, e := range entries {
		if !slices.Contains(played, e) && e.last != nil && e.last.Refused() { // no run has shown that the broker recovers from that error
			b.release(e, Outcome{Status: outcome.Undecided, Run: e.last, Reason: undecided.ProbeIncomplete.Because("%s", e.last.Ending)})
		}
	}
	return played
}

// playParts plays batches again, side by side. The script of a batch of one runs alone.
func (b *Batches) playParts(ctx context.Context, batches iter.Seq[[]*entry], impatient bool) [][]*entry {
	parts := slices.Collect(batches)
	play.SideBySide(b.Capacity().Brokers, len(parts), func(i int) {
		if b.brokers.Acquire(ctx, 1) == nil {
			defer b.brokers.Release(1)
		}
		c := play.Conditions{Placement: play.Together, Impatient: impatient}
		if len(parts[i]) == 1 {
			c = alone
		} else {
			b.playing.Add(1)
			defer b.playing.Add(-1)
		}
		parts[i] = b.play(ctx, parts[i], c)
	})
	return parts
}

func lostNode(e *entry) bool { return e.last.LostNode() }

// decideBatch takes entries that have been played. attempt counts their earlier runs that were disturbed.
func (b *Batches) decideBatch(ctx context.Context, entries []*entry, attempt int) {
	if slices.ContainsFunc(entries, lostNode) {
		b.incidents.Add(1)
		held := b.incident.Acquire(ctx, 1) == nil
		if entries = b.locate(ctx, entries, false); held {
			b.incident.Release(1)
		}
		b.incidents.Add(-1)
	}
	var runs []Run
	// Scripts that ended after the same number of faults run again together, so that their waits coincide.
	again := map[int][]*entry{}
	for _, e := range entries {
		runs = append(runs, Run{Recording: e.last, Report: func(o Outcome) {
			if o.Disturbed && !e.last.Alone && ctx.Err() == nil && !b.ledger.ResemblesUndecided(e.Case, o.Reason.String()) {
				faults := len(e.last.Result.Faults)
				again[faults] = append(again[faults], e)
			} else {
				b.release(e, o)
			}
		}})
	}
	b.Decide(ctx, runs...)
	if len(again) == 0 {
		return
	}
	parts := maps.Values(again)
	if attempt >= maxSharedAttempts || b.calls != nil {
		parts = slices.Chunk(slices.Concat(slices.Collect(parts)...), 1)
	}
	b.decideBatch(ctx, slices.Concat(b.playParts(ctx, parts, false)...), attempt+1)
}

// locate finds the scripts that have made a node fail, and gives them their outcomes. It returns the other entries,
// each with a run in which no node failed.
func (b *Batches) locate(ctx context.Context, entries []*entry, recurred bool) (rest []*entry) {
	first := slices.IndexFunc(entries, lostNode)
	if first < 0 {
		return entries
	}
	var suspects []*entry
	witness, crash := entries[first], entries[first].last
	shared := len(crash.Batch) > 1
	for _, e := range entries {
		if lostNode(e) || shared && e.last.Result.Verdict != verdict.Pass && !e.last.ViolationsExplainEnding() {
			suspects = append(suspects, e)
		} else {
			rest = append(rest, e)
		}
	}
	if !shared {
		b.decideCulprits(ctx, suspects, recurred)
		return rest
	}
	b.decideReplies(ctx, suspects)
	if like := b.sufficientCulprit(); like != nil {
		for _, e := range suspects {
			b.release(e, *like)
		}
		return rest
	}
	// The failure counts against one of the scripts, unless a part of the batch accounts for it.
	witness.holds++
	size := 1 + (len(suspects)-1)/max(minParts, b.Capacity().Brokers)
	parts := b.playParts(ctx, slices.Chunk(suspects, size), !errors.Is(crash.Incomplete, cluster.ErrExited))
	all := slices.Concat(parts...)
	if len(all) < len(suspects) || slices.ContainsFunc(all, lostNode) {
		b.release(witness, Outcome{})
	} else {
		b.release(witness, b.noteCulprit(b.decideTogether(ctx, crash)))
	}
	if size == 1 {
		parts = [][]*entry{all}
	}
	for _, part := range parts {
		rest = append(rest, b.locate(ctx, part, true)...)
	}
	return rest
}

// decideReplies judges what scripts have shown before their shared node failed, because another run may not show it again.
func (b *Batches) decideReplies(ctx context.Context, entries []*entry) {
	var runs []Run
	for _, e := range entries {
		if e.last.Result.Verdict == verdict.Fail {
			e.holds++
			runs = append(runs, Run{Recording: e.last, SharedFailure: true, Report: func(o Outcome) { b.release(e, o) }})
		}
	}
	b.Decide(ctx, runs...)
}

// decideCulprits judges scripts whose own nodes have failed. The first ones may spare the others their replays.
func (b *Batches) decideCulprits(ctx context.Context, entries []*entry, recurred bool) {
	for width := 1; len(entries) > 0; width *= 2 {
		var runs []Run
		for ; len(entries) > 0 && len(runs) < width; entries = entries[1:] {
			e := entries[0]
			rightReplies := e.last.Result.Verdict != verdict.Fail
			if like := b.sufficientCulprit(); like != nil && rightReplies {
				b.release(e, *like)
			} else if !rightReplies || !b.skips(e) {
				runs = append(runs, Run{Recording: e.last, Recurred: recurred, Report: func(o Outcome) { b.release(e, b.noteCulprit(o)) }})
			}
		}
		b.Decide(ctx, runs...)
	}
}

// noteCulprit returns o. If that is a node's failure which is new or known, later scripts that contain it may be skipped.
func (b *Batches) noteCulprit(o Outcome) Outcome {
	if o.Status != outcome.Failed && o.Status != outcome.Known || !slices.Contains(o.Run.Classes(), broker.NodeFailed) {
		return o
	}
	s := o.Run.Script
	if fatal := slices.IndexFunc(o.Run.Played, func(p script.Played) bool { return p.Failed != nil }); fatal >= 0 && s.Others == nil {
		s = s.Keep(func(i int) bool { return i <= fatal })
	}
	c := culprit{&triage.Failure{Script: s}, o}
	c.Status = outcome.Skipped
	b.mu.Lock()
	defer b.mu.Unlock()
	b.culprits = append(b.culprits, c)
	return o
}

func (b *Batches) currentCulprits() []culprit {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.culprits
}

// sufficientCulprit returns an outcome for the scripts of any further failure of a node, or nil if their cause is of
// interest. It is not once many scripts have failed that way, or one that needs several topics, as every batch has.
func (b *Batches) sufficientCulprit() *Outcome {
	failed := 0
	for _, c := range b.currentCulprits() {
		if c.New == nil {
			continue
		}
		failed++
		if failed == maxCulprits || c.Others != nil {
			return &c.Outcome
		}
	}
	return nil
}

// skips releases a script that contains a culprit, and reports whether it has. It would end every batch that it is in.
func (b *Batches) skips(e *entry) bool {
	for _, c := range b.currentCulprits() {
		if c.Others == nil && triage.Compare(c.Failure, &triage.Failure{Script: e.Script}) != triage.Different && b.ledger.MaySkip() {
			b.release(e, c.Outcome)
			return true
		}
	}
	return false
}

// release adds the outcome of one run to a script. It records the worst once no other is to come, and a failure at once.
func (b *Batches) release(e *entry, o Outcome) {
	e.holds--
	if e.worst.Status == outcome.Failed {
		if o.Status == outcome.Failed && o.New.Harm() != e.worst.New.Harm() { // the first harm must not hide this one
			b.ledger.Record(&exhaustive.Case{Script: o.Run.Script, Number: e.Number}, o)
		}
		return
	}
	if o.Status > e.worst.Status {
		e.worst = o
	}
	if e.holds == 0 && o.Status == outcome.Skipped {
		e.worst.Inconclusive = true
	}
	if e.holds == 0 || o.Status == outcome.Failed {
		b.ledger.Record(e.Case, e.worst)
	}
}
