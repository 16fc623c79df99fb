package replay

import (
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/vfs/crashfs"
)

// This file performs the single-replica actions that the designs share.

func takeBoot(d *driver, _ *localAct) error {
	if d.incoming.installed != nil { // the snapshot install has already rebooted the replica
		d.Replica, d.incoming.installed = d.incoming.installed, nil
		d.incoming.release(d.sink)
		return nil
	}
	return d.boot()
}

// take makes the replica perform TLA+ action a, by calling the handler in r. An action may save a
// copy of the disk in d.image, for use if the very next action is a crash. take therefore discards
// the copy that the previous action saved.
func (d *driver) take(r *Row, a *localAct) error {
	was := d.image
	err := r.take(d, a)
	if d.image == was {
		d.image = nil
	}
	return err
}

// crashImage returns the disk that a crash would leave now.
func (d *driver) crashImage() *crashfs.Disk {
	if d.image != nil {
		return d.image
	}
	return d.Disk
}

func takeNothing(*driver, *localAct) error { return nil }

// commitOp makes the follower under test receive and commit the op whose number is given in action a.
// If the fake leader's log does not have that op yet, commitOp first appends operation o to it.
func (d *driver) commitOp(a *localAct, o operation) error {
	n := a.N
	if n == len(d.log)+1 {
		r, err := o.request(n)
		if err != nil {
			return err
		}
		d.propose(r)
	}
	return d.commit(n)
}

func takeMaterialize(d *driver, a *localAct) error {
	if err := d.commitOp(a, a.O); err != nil {
		return err
	}
	return d.once(replica.ApplyOne, observe.Materialize)
}

// once runs a single step of the replica's background task j, such as applying an op. It returns an
// error unless the step emits a trace event for the given TLA+ action.
func (d *driver) once(j replica.Job, action observe.Action) error {
	done, err := d.work(j, action)
	if err == nil && !done {
		err = &notTaken{action}
	}
	return err
}

func (d *driver) commitPurge(a *localAct) error {
	return d.commitOp(a, operation{Kind: "purge", Generation: int(a.G)})
}

func takePurgeBegin(d *driver, a *localAct) error {
	if d.purged.begun() {
		return nil
	}
	if err := d.startPurge(a); err != nil {
		return err
	}
	return d.until(replica.PurgeOn, observe.PurgeBegin)
}

// startPurge commits a purge to generation a.G as op a.N of the log, and lets the replica begin to
// apply it. It does nothing if the replica is already purging.
func (d *driver) startPurge(a *localAct) error {
	if d.Replica.View().Purging {
		return nil
	}
	if err := d.commitPurge(a); err != nil {
		return err
	}
	_, err := d.work(replica.ApplyOne, "")
	return err
}

func takePurgeSwitch(d *driver, a *localAct) error {
	if d.purged.switched() {
		return nil
	}
	if err := d.startPurge(a); err != nil {
		return err
	}
	return d.until(replica.PurgeOn, observe.PurgeSwitch)
}

func takePurgeComplete(d *driver, a *localAct) error {
	if err := d.startPurge(a); err != nil {
		return err
	}
	return d.until(replica.PurgeOn, observe.PurgeComplete)
}

func takePurgeDuplicate(d *driver, a *localAct) error {
	if err := d.commitPurge(a); err != nil {
		return err
	}
	return d.once(replica.ApplyOne, observe.PurgeDuplicate)
}

func takeCheckpoint(d *driver, _ *localAct) error {
	return d.until(replica.Save, observe.Checkpoint)
}

func takeReclaimDirectory(d *driver, a *localAct) error {
	for {
		seen := len(d.events)
		if err := d.until(replica.Remove, observe.Reclaim); err != nil {
			return err
		}
		for _, e := range d.events[seen:] {
			if e.Action == observe.Reclaim && e.Generation == a.G {
				return nil
			}
		}
	}
}

func takeProcessCrash(d *driver, _ *localAct) error {
	d.processCrash()
	return nil
}

// takeAnswer runs the read of action a on the replica, and compares the reply with the
// specification's.
func takeAnswer(d *driver, a *localAct) error {
	q, err := a.Q.request()
	if err != nil {
		return err
	}
	reply, err := d.read(q)
	if err != nil {
		return err
	}
	return a.Reply.compare(nil, q, reply).orNil()
}
