package vectordriver

import (
	"context"
	"slices"

	"purgelab/linearizability/powerfs"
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
	// faultInAppend and faultInRemoval are set if a fault has fallen in a call of such an op.
	faultInAppend, faultInRemoval bool
	// tearMasked is set if the log has failed on a tear with an assumption just as it does without one.
	tearMasked bool

	afterCrash map[site][]string // the recoveries of each run with a process crash
}

func (e *evidence) noteFaultIn(s vectors.Step) {
	if s.Action == vectors.Apply {
		e.faultInAppend = e.faultInAppend || s.Ops[0].Kind == vectors.Append
		e.faultInRemoval = e.faultInRemoval || s.Ops[0].Kind.Removes()
	}
}

// canHold reports whether a guarantee without a violation counts as held. One about durability needs a fault in the calls
// that store its data.
func canHold(g vectors.Guarantee, results []*caseResult, storesElsewhere bool) bool {
	switch g {
	case vectors.DurableAppends, vectors.DurableReads:
		return !storesElsewhere && some(results, func(c *caseResult) bool { return c.faultInAppend })
	case vectors.DurableRemoval:
		return !storesElsewhere && some(results, func(c *caseResult) bool { return c.faultInRemoval })
	case vectors.TornWrites:
		return !some(results, func(c *caseResult) bool { return c.tearMasked })
	}
	return true
}

// storesElsewhere reports whether the log keeps messages outside its directory, where no fault reaches them. It appends
// a message, and then opens the directory as it was before. If a request fails, the cases show that too.
func (d *directory) storesElsewhere(ctx context.Context, suite string) bool {
	const message = "m0"
	var reply adapter.Reply
	succeeds := func(q adapter.Request) bool {
		var err error
		reply, err = d.Ask(ctx, q)
		return err == nil && reply.Result == adapter.OK
	}
	d.long = ""
	if !succeeds(adapter.Request{Do: adapter.Create, Suite: suite}) || d.host.WriteBack() != nil {
		return false
	}
	d.next = crashChoice{fixed: powerfs.Aftermath{Disk: d.machines[subject].disk.Snapshot()}}
	for _, q := range []adapter.Request{
		{Do: adapter.Apply, Op: &adapter.Op{Number: 1, Kind: vectors.Append, Messages: []string{message}, Incarnation: 1}},
		{Do: adapter.Checkpoint},
		{Do: adapter.Crash, Power: new(false)},
		{Do: adapter.Recover, Journal: []adapter.Op{}, Lost: new(false)},
		{Do: adapter.GetView},
	} {
		if !succeeds(q) {
			return false
		}
	}
	return reply.View != nil && slices.Contains(reply.View.Messages, message)
}

// A withholding is a way to keep the checkpointed messages out of a journal.
type withholding int

const (
	withholdNothing withholding = iota
	// withholdAppends replaces the checkpointed appends with noops. It suits a log that finds an op by its position.
	withholdAppends
	// withholdPrefix leaves out all checkpointed ops. It suits a log that replays whatever it gets.
	withholdPrefix
)

// withholdJournal repeats a run that has passed, and gives no recovery the messages that are checkpointed. The
// driver's own disk never does.
func (c *caseRunner) withholdJournal(ctx context.Context, control *run) error {
	if c.dir != nil || control.stopped || !control.recoveredCheckpoint {
		return nil
	}
	p := control.plan
	for _, p.withholds = range []withholding{withholdAppends, withholdPrefix} {
		if r, err := c.run(ctx, p); err != nil || !r.stopped {
			return err
		}
	}
	c.needsJournal = true
	return nil
}

// recoveryJournal returns the journal that a recovery gets.
func (r *run) recoveryJournal() []adapter.Op {
	r.recoveredCheckpoint = r.recoveredCheckpoint || r.checkpointed > 0
	if r.dir != nil || r.plan.withholds == withholdPrefix {
		return r.journal[r.checkpointed:]
	}
	if r.plan.withholds == withholdNothing {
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
