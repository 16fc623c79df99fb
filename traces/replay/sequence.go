package replay

import (
	"fmt"

	"purgelab/impl/host"
	"purgelab/impl/replica"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
)

// This file restarts op numbers in the reset-record design, after all machines lose power
// under a replicated policy or the partition is recreated.

// restartLabel is the label of a directory fsync in a boot that restarts op numbers after a power
// loss. The boot makes this call twice, and the second call completes the restart.
const restartLabel = "replica.sequence.dirsync"

// volatile reports whether a power loss restarts op numbers.
func (d *driver) volatile() bool { return host.Volatile(d.design, d.policy) }

// takeBeginSequence cuts the power, and boots the replica just far enough to restart op
// numbers.
func takeBeginSequence(d *driver, a *localAct) error {
	if !d.volatile() {
		return &invalidAction{fmt.Sprintf("BeginSequence requires reset-record with a replicated policy, not %+v", d.policy)}
	}
	d.partialBoot, d.image = nil, nil
	d.powerLoss(func(crashfs.Change) bool { return false })
	host.Trigger{Label: restartLabel, Nth: 2, After: true}.Arm(d.Disk)
	_, err := replica.Open(d.config(d.Disk)) // the trigger interrupts it
	d.Disk.Arm(nil)
	if !d.Disk.Crashed() {
		return fmt.Errorf("%w: %w", &notTaken{a.Action}, err)
	}
	d.Disk.ProcessCrash()
	d.clearLog()
	return nil
}

// clearLog forgets the leader's log.
func (d *driver) clearLog() { d.log, d.committed, d.divergedAt, d.cut = nil, 0, notDiverged, 0 }

// takeRecreate deletes the partition and creates it again. It leaves the old files in
// place, because their removal is never guaranteed.
func takeRecreate(d *driver, _ *localAct) error {
	d.partialBoot = nil
	d.processCrash()
	d.clearLog()
	d.intent = 0 // the intent was for the deleted partition
	d.location = locationOf(d.identity.Incarnation + 1)
	return d.Prepare(d.identity.Incarnation)
}

// PurgedTo returns the generation in the purge records of the stopped replica.
func (v *Drive) PurgedTo() (op.Generation, error) {
	return v.d.PurgedTo(0, v.d.identity.Incarnation)
}
