package vectordriver

import (
	"context"
	"slices"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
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

	afterCrash map[site][]string // the recoveries of each run with a process crash
}

// withholdJournal repeats a run that has passed, and gives no recovery the messages that are checkpointed. The
// driver's own disk never does.
func (c *caseRunner) withholdJournal(ctx context.Context, control *run) error {
	if c.dir != nil || control.stopped || !control.recoveredCheckpoint {
		return nil
	}
	p := control.plan
	p.withholds = true
	r, err := c.run(ctx, p)
	c.needsJournal = r.stopped
	return err
}

// recoveryJournal returns the journal that a recovery gets.
func (r *run) recoveryJournal() []adapter.Op {
	r.recoveredCheckpoint = r.recoveredCheckpoint || r.checkpointed > 0
	if r.dir != nil {
		return r.journal[r.checkpointed:]
	}
	if !r.plan.withholds {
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
	at := site{step: r.plan.step, call: r.plan.call, direct: r.plan.direct}
	if r.plan.fault == processCrash {
		if c.afterCrash == nil {
			c.afterCrash = map[site][]string{}
		}
		c.afterCrash[at] = r.recoveries
	} else if crash, ran := c.afterCrash[at]; ran && r.plan.fault == powerLoss {
		c.comparePowerLoss(crash, r.recoveries)
	}
}

func (c *caseRunner) comparePowerLoss(afterCrash, afterPowerLoss []string) {
	c.powerLost = c.powerLost || !slices.Equal(afterCrash, afterPowerLoss)
}
