package vectordriver

import (
	"slices"

	"purgelab/linearizability/powerfs"
	"purgelab/traces/vectors"
)

// recovered keeps a case from recovering twice from equal disks. A closed log has no memory, so the rest of a run
// depends only on its disk and on a recoveryKey's other fields.
type recovered struct {
	seen map[recoveryKey]bool
	// frozen holds the disk before each call that a crash has reached, and disks the digests of what a power loss
	// leaves of it.
	frozen map[site]*powerfs.Snapshot
	disks  map[site][]uint64
}

func newRecovered() recovered {
	return recovered{map[recoveryKey]bool{}, map[site]*powerfs.Snapshot{}, map[site][]uint64{}}
}

// A site is a call of a step.
type site struct {
	step, call    int
	direct, power bool
}

type recoveryKey struct {
	disk           uint64
	step           int
	direct         bool
	detour         detour
	laterPowerLoss bool
	fault          *fault // nil unless it decides which faults the recovery gets
}

func (c *caseRunner) recoveryKey(p plan, disk uint64) recoveryKey {
	crashes := slices.ContainsFunc(c.Steps[p.step+1:], func(s vectors.Step) bool { return s.Action == vectors.Crash })
	key := recoveryKey{disk, p.step, p.direct, p.detour, crashes && !p.fault.powered, nil}
	if c.Steps[p.step].FaultsPerRun() > 1 {
		key.fault = p.fault
	}
	return key
}

// siteOf returns the place of a plan's crash. The disks of a recovery depend on the kind of crash before it.
func (c *caseRunner) siteOf(p plan) site {
	return site{p.step, p.call, p.direct, p.fault.power && c.Steps[p.step].Action == vectors.Recover}
}

// disksAfter returns the digests of the disks that a plan's crash can leave, by plan.loss. It returns nil until some
// run has crashed at that call.
func (c *caseRunner) disksAfter(p plan) []uint64 {
	at := c.siteOf(p)
	frozen := c.frozen[at]
	if frozen == nil || p.fault == ioError {
		return nil
	}
	if !p.fault.power {
		return []uint64{frozen.Digest()}
	}
	if c.disks[at] == nil {
		for _, after := range frozen.PowerLosses(c.posix, c.messages) {
			c.disks[at] = append(c.disks[at], after.Disk.Digest())
		}
	}
	return c.disks[at]
}

// repeatsRecovery reports whether an earlier run has recovered from the disk that the run's fault has left.
func (r *run) repeatsRecovery() bool {
	if r.dir == nil || r.seen == nil || r.step != r.plan.step || len(r.calls) == 0 || r.plan.reboots {
		return false
	}
	key := r.recoveryKey(r.plan, r.dir.machines[subject].crashed.Digest())
	r.repeats, r.seen[key] = r.seen[key], true
	return r.repeats
}
