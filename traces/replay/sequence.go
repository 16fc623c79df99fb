package replay

import (
	"fmt"

	"purgelab/impl/host"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
	"purgelab/traces/behaviours"
)

// This file has op numbers begin anew under the design reset-record: all machines lose power
// under a policy that syncs no journal, or the partition is created again.

// begun is the call with which a boot has begun them, the second one of this name.
const begun = "replica.sequence.dirsync"

// volatile tells whether a loss of power is one of all machines, and begins them anew.
func (d *driver) volatile() bool { return host.Volatile(d.design, d.policy) }

// takeBeginSequence takes the power, and has a boot begin op numbers anew, which is stopped
// when it has.
func takeBeginSequence(d *driver, a *behaviours.Act) error {
	if !d.volatile() {
		return &unfit{fmt.Sprintf("BeginSequence requires reset-record with a replicated policy, not %+v", d.policy)}
	}
	d.opening, d.image = nil, nil
	d.powerLoss(func(crashfs.Change) bool { return false })
	host.Trigger{Label: begun, Nth: 2, After: true}.Arm(d.Disk)
	_, err := d.open(d.Disk) // it is stopped
	d.Disk.Arm(nil)
	if !d.Disk.Crashed() {
		return fmt.Errorf("%w: %w", &missing{a.Action}, err)
	}
	d.Disk.ProcessCrash()
	d.beginAnew()
	return nil
}

// beginAnew: what the log held is gone.
func (d *driver) beginAnew() { d.log, d.committed, d.parted, d.cut = nil, 0, unparted, 0 }

// takeRecreate deletes the partition and creates it again. Whatever is left of the files
// of its namesake lies beside its own: that they can be removed nobody promises.
func takeRecreate(d *driver, _ *behaviours.Act) error {
	d.opening = nil
	d.processCrash()
	d.beginAnew()
	d.intent = 0 // that was to purge the other one
	d.place = placeOf(d.identity.Incarnation + 1)
	return d.Format("replay.mkdir", 0, d.identity.Incarnation)
}

// PurgedTo is the generation that the records of the replica show, which is down.
func (v *Drive) PurgedTo() (op.Generation, error) {
	return v.d.PurgedTo(0, v.d.identity.Incarnation)
}
