package vectordriver

import (
	"context"
	"slices"

	"purgelab/linearizability/powerfs"
	"purgelab/traces/vectors"
)

// recovered keeps a case from recovering twice from equal disks. A closed log has no memory, so the rest of a run
// depends only on its disk and on a recoveryKey's other fields.
type recovered struct {
	seen map[recoveryKey]bool
	// frozen holds the disk at each call that a crash has reached.
	frozen map[site]*frozenDisk
}

func newRecovered() recovered { return recovered{map[recoveryKey]bool{}, map[site]*frozenDisk{}} }

// A site is a call of a step.
type site struct {
	step, call          int
	target              callID
	direct, power, long bool
}

// A frozenDisk is the disk at the instant of a crash.
type frozenDisk struct {
	disk         *powerfs.Snapshot
	acknowledged bool
	// afterCrash and afterPowerLoss are computed when they are first needed.
	afterCrash, afterPowerLoss []crashState
}

// A crashState describes one of the disks that a crash can leave.
type crashState struct {
	id           lossID
	digest       uint64
	acknowledged bool
	// tornAtPage is set if a write is torn, and that needs no assumption.
	tornAtPage bool
	// tornEarlier is set if the last of the torn writes is not the latest change.
	tornEarlier bool
}

type recoveryKey struct {
	disk           uint64
	step           int
	direct, long   bool
	acknowledged   bool
	detour         detour
	laterPowerLoss bool
	fault          *fault // nil unless it decides which faults the recovery gets
	second         bool   // the recovery follows a second fault, and so gets no further one
}

func (c *caseRunner) recoveryKey(p plan, disk uint64, acknowledged bool) recoveryKey {
	crashes := slices.ContainsFunc(c.Steps[p.step+1:], func(s vectors.Step) bool { return s.Action == vectors.Crash })
	key := recoveryKey{
		disk: disk, step: p.step, direct: p.direct, long: p.long != "", acknowledged: acknowledged,
		detour: p.detour, laterPowerLoss: crashes && !p.fault.powered,
	}
	if c.Steps[p.step].FaultsPerRun() > 1 {
		key.fault = p.fault
	}
	return key
}

// siteOf returns the place of a plan's crash. The disks of a recovery depend on the kind of crash before it.
func (c *caseRunner) siteOf(p plan) site {
	at := site{p.step, p.call, p.targets[0], p.direct, p.fault.power && c.Steps[p.step].Action == vectors.Recover, p.long != ""}
	if at.target != (callID{}) {
		at.call = 0
	}
	return at
}

// survey takes the disks at all calls of a plan's step from one run. Those of different runs are never equal if the log
// writes timestamps or random numbers. The disks of a log with concurrent calls depend on the call that is held.
func (c *caseRunner) survey(ctx context.Context, p plan) error {
	p.call, p.surveys = afterReply, true
	if c.dir == nil || c.concurrent() || p.fault == ioError || c.frozen[c.siteOf(p)] != nil {
		return nil
	}
	r, err := c.run(ctx, p)
	if err != nil || !r.reachedAll() {
		return err
	}
	for call, disk := range c.dir.latest.before {
		p.call = call
		c.frozen[c.siteOf(p)] = &frozenDisk{disk: disk}
	}
	return nil
}

// statesAfter returns the disks that a plan's crash can leave, by lossChoice.index. It returns nil until some run has
// crashed at that call.
func (c *caseRunner) statesAfter(p plan) []crashState {
	frozen := c.frozen[c.siteOf(p)]
	if frozen == nil || p.fault == ioError {
		return nil
	}
	if !p.fault.power {
		if frozen.afterCrash == nil {
			frozen.afterCrash = []crashState{{digest: frozen.disk.Digest(), acknowledged: frozen.acknowledged}}
		}
		return frozen.afterCrash
	}
	if frozen.afterPowerLoss == nil {
		all, latest := frozen.disk.PowerLosses(c.posix, c.messages), 0
		for _, after := range all {
			for _, lost := range after.Loss.Lost {
				latest = max(latest, lost.Number)
			}
		}
		for i, id := range lossIDs(all) {
			after := all[i]
			torn := lastTorn(after.Loss)
			frozen.afterPowerLoss = append(frozen.afterPowerLoss, crashState{
				id: id, digest: after.Disk.Digest(), acknowledged: frozen.acknowledged,
				tornAtPage: tornAtPage(after.Loss), tornEarlier: i > 0 && 0 < torn && torn < latest,
			})
		}
	}
	return frozen.afterPowerLoss
}

// lastTorn returns the number of the last write that a power loss has torn, or 0.
func lastTorn(loss *powerfs.Loss) int {
	for _, lost := range slices.Backward(loss.Lost) {
		if lost.Fate == powerfs.Torn {
			return lost.Number
		}
	}
	return 0
}

// tornAtPage also accepts a loss of some whole writes, because FUSE can split a write at the end of a page.
func tornAtPage(loss *powerfs.Loss) bool {
	return loss.Assumption == "" && (lastTorn(loss) > 0 || len(loss.Kept) > 0 && len(loss.Lost) > 0)
}

// repeatsRecovery reports whether other runs cover the recovery from the disk that the run's fault has left.
func (r *run) repeatsRecovery() bool {
	if r.dir == nil || r.seen == nil || r.step != r.plan.step || len(r.calls) == 0 || r.plan.reboots {
		return false
	}
	m := r.dir.machines[subject]
	if r.plan.long != "" && r.plan.second == nil && !tornAtPage(m.loss) {
		r.repeats = true
		return true
	}
	key := r.recoveryKey(r.plan, m.crashed.Digest(), r.acknowledged)
	r.repeats = r.seen[key]
	key.second = r.plan.second != nil
	r.repeats = r.repeats || r.seen[key]
	r.seen[key] = true
	return r.repeats
}
