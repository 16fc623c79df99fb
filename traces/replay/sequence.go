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

// restartLabel names the directory fsync at which a test crashes a booting reset-record replica. The
// replica makes this call when a power loss has wiped its whole log, and it starts a new log from op
// 1. It makes the call twice, and the new log is durable after the second.
const restartLabel = "replica.sequence.dirsync"

// volatile reports whether, under the replica's design and durability policy, a power loss wipes the
// whole log, so that op numbers start again.
func (d *driver) volatile() bool { return host.Volatile(d.design, d.policy) }

// takeBeginSequence simulates a power loss that wipes a reset-record replica's whole log, so that the
// replica starts a new log from op 1. It cuts the power, boots the replica, and crashes it as soon as
// the new log is durable. The specification calls this action BeginSequence.
func takeBeginSequence(d *driver, a *localAct) error {
	if !d.volatile() {
		return &invalidAction{fmt.Sprintf("BeginSequence requires reset-record with a replicated policy, not %+v", d.policy)}
	}
	d.partialBoot, d.image = nil, nil
	d.powerLoss(func(crashfs.Change) bool { return false })
	host.Trigger{Label: restartLabel, Nth: 2, After: true}.Arm(d.Disk)
	_, err := replica.Open(d.config(d.Disk)) // the armed crash interrupts Open
	d.Disk.Arm(nil)
	if !d.Disk.Crashed() {
		return fmt.Errorf("%w: %w", &notTaken{a.Action}, err)
	}
	d.Disk.ProcessCrash()
	d.clearLog()
	return nil
}

// clearLog empties the log of the fake leader that the test simulates. It is called when the replica
// starts again from op 1, because its log was wiped or the partition was re-created.
func (d *driver) clearLog() { d.log, d.committed, d.divergedAt, d.cut = nil, 0, notDiverged, 0 }

// takeRecreate performs the TLA+ action Recreate: it deletes the partition and creates it again in a
// new directory. It leaves the old files on disk, because a replica must not rely on their removal.
func takeRecreate(d *driver, _ *localAct) error {
	d.partialBoot = nil
	d.processCrash()
	d.clearLog()
	d.intent = 0 // the intent was for the deleted partition
	d.location = locationOf(d.identity.Incarnation + 1)
	return d.Prepare(d.identity.Incarnation)
}

// PurgedTo reads the generation of the last purge from the disk of a stopped reset-record replica.
func (v *Drive) PurgedTo() (op.Generation, error) {
	return v.d.PurgedTo(0, v.d.identity.Incarnation)
}
