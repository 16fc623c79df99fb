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

// restartLabel identifies a directory fsync that a reset-record replica makes at boot, when a power
// loss has wiped its log and op numbers must start again. The boot makes this call twice, and the
// second call makes the new numbering durable.
const restartLabel = "replica.sequence.dirsync"

// volatile reports whether, under the replica's design and durability policy, a power loss wipes the
// whole log, so that op numbers start again.
func (d *driver) volatile() bool { return host.Volatile(d.design, d.policy) }

// takeBeginSequence replays the action BeginSequence, in which a power loss wipes a reset-record
// replica's log and op numbers start again. It cuts the power, boots the replica, and crashes it as
// soon as the new numbering is durable.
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

// PurgedTo reads the generation of the last purge from the disk of a stopped reset-record replica.
func (v *Drive) PurgedTo() (op.Generation, error) {
	return v.d.PurgedTo(0, v.d.identity.Incarnation)
}
