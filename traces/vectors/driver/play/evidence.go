package play

import (
	"context"
	"slices"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/inject"
)

// evidence tells whether the absence of failures means anything. An adapter with faults of its own could pass with
// a disk that keeps nothing, or with one that loses nothing.
type evidence struct {
	// needsJournal is set if a recovery has failed only because the checkpointed messages were withheld.
	needsJournal bool
	// powerLost is set if a recovery has shown something else after a power loss than after a process crash.
	powerLost bool
	// startRose is set if a deletion has raised the start.
	startRose bool
	// These are set if a fault has fallen in such a request, or right after its reply, and the log has then shown a view
	// that the case lists. A batch is an append of several messages.
	faultInAppend, faultInBatch, faultInRemoval, faultInInstall bool
	// tearMasked is set if the log has failed on a tear with an assumption just as it does without one.
	tearMasked bool
	// rolled is set if an append to a log with messages has created a file, and freed if a removal has unlinked one.
	rolled, freed bool
	// freedWithFaults is set if a step that gets faults has unlinked one.
	freedWithFaults bool
	// recoveredSegments is the number of segments whose messages a recovery has served, and unlinked the most
	// that a removal has freed of those.
	recoveredSegments, unlinked int
	// rolledFilling is set if an op or a checkpoint has created a file in a run on a filling.
	rolledFilling bool
	// overdrawn is set if the full disk has taken a store to a mapping without room for it.
	overdrawn bool

	afterCrash map[site][]string // the recoveries of each run with a process crash
}

// noteFault follows a view that the case lists. A fault after which the log never shows one, as because of a known
// failure, has tested no further guarantee.
//
// A crash after the reply counts too, because fill.Examine shows that the op's effect is on the disk. It may not show that
// for an inexact deletion.
func (r *run) noteFault() {
	if len(r.calls) == 0 || r.plan.Fault.AtCall == "" {
		return
	}
	switch s := r.Steps[r.plan.Step]; {
	case s.Action == vectors.Install:
		r.faultInInstall = true
	case s.Action != vectors.Apply:
	case s.Ops[0].Kind == vectors.Append:
		r.faultInAppend = true
		r.faultInBatch = r.faultInBatch || len(s.Ops[0].Messages) > 1
	case s.Ops[0].Kind.Removes():
		r.faultInRemoval = r.faultInRemoval || r.plan.Call != inject.AfterReply || !r.inexact
	}
}

// canHold reports whether a guarantee without a violation counts as held. One about durability or atomicity needs a
// fault in the request that stores its data.
func canHold(g vectors.Guarantee, results []*caseResult) bool {
	switch g {
	case vectors.DurableAppends, vectors.DurableReads:
		return some(results, func(c *caseResult) bool { return c.faultInAppend })
	case vectors.AtomicAppend:
		return some(results, func(c *caseResult) bool { return c.faultInBatch })
	case vectors.AtomicRemoval:
		return some(results, func(c *caseResult) bool { return c.faultInRemoval || c.faultInInstall })
	case vectors.DurableRemoval:
		return some(results, func(c *caseResult) bool { return c.faultInRemoval })
	case vectors.TornWrites:
		return !some(results, func(c *caseResult) bool { return c.tearMasked })
	}
	return true
}

// noteFiles takes note of a request that has rolled a segment, or freed one. A log may free it in a later checkpoint.
func (r *run) noteFiles(q adapter.Request, seen inject.Observation) {
	removes, created := q.Op != nil && q.Op.Kind.Removes(), len(seen.Created) > 0
	if removes {
		r.gone = []string{}
	}
	if q.Op != nil && q.Op.Kind == vectors.Append && (len(r.shown.Messages) > 0 || r.variant.Filling != nil) {
		r.rolled = r.rolled || created
	}
	if r.variant.Filling != nil && (q.Op != nil || q.Do == adapter.Checkpoint) {
		r.rolledFilling = r.rolledFilling || created
	}
	if len(seen.Freed) == 0 || !removes && (r.gone == nil || q.Do != adapter.Checkpoint) {
		return
	}
	r.freed = true
	r.freedWithFaults = r.freedWithFaults || r.Steps[r.step].FaultsPerRun() > 0
	if log := r.variant.segments; log != nil {
		r.gone = append(r.gone, seen.Freed...)
		r.unlinked = max(r.unlinked, log.Count(r.gone))
	}
}

// withholdJournal repeats a run that has passed, and gives no recovery the messages that are checkpointed. The
// driver's own disk never does.
func (c *caseRunner) withholdJournal(ctx context.Context, control *run) error {
	ways := c.injector.Withholdings()
	if len(ways) == 1 || control.stopped || !control.recoveredCheckpoint {
		return nil
	}
	p := control.plan
	for p.withholds = 1; p.withholds < len(ways); p.withholds++ {
		if r, err := c.run(ctx, p, nil); err != nil || !r.stopped {
			return err
		}
	}
	c.needsJournal = true
	return nil
}

// recoveryJournal returns the journal that a recovery gets.
func (r *run) recoveryJournal() []adapter.Op {
	r.recoveredCheckpoint = r.recoveredCheckpoint || r.checkpointed > 0
	switch r.injector.Withholdings()[r.plan.withholds] {
	case inject.WithholdPrefix:
		return r.journal[r.checkpointed:]
	case inject.WithholdNothing:
		return r.journal
	}
	journal := slices.Clone(r.journal)
	for i, o := range journal[:r.checkpointed] {
		if o.Kind == vectors.Append {
			journal[i] = numbered(noop(o.Incarnation), o.Number)
		}
	}
	return journal
}

// compareWithCrash compares a run that has a power loss at a call with the one that has a process crash there.
func (c *caseRunner) compareWithCrash(r *run) {
	at := site{step: r.plan.Step, call: r.plan.Call, direct: r.plan.direct}
	if r.plan.Fault == ProcessCrash {
		if c.afterCrash == nil {
			c.afterCrash = map[site][]string{}
		}
		c.afterCrash[at] = r.recoveries
	} else if crash, ran := c.afterCrash[at]; ran && r.plan.Fault == PowerLoss {
		c.comparePowerLoss(crash, r.recoveries)
	}
}

func (c *caseRunner) comparePowerLoss(afterCrash, afterPowerLoss []string) {
	c.powerLost = c.powerLost || !slices.Equal(afterCrash, afterPowerLoss)
}
