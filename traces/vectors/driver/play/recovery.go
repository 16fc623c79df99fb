package play

import (
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/judge"
)

func (r *run) crash(replica int, power bool) error {
	_, err := r.must(adapter.Request{Do: adapter.Crash, Replica: replica, Power: &power})
	return err
}

// createSubject creates the replica under test. Only the driver's disk can inject a fault into that.
func (r *run) createSubject() error {
	fault := r.fault()
	switch {
	case r.variant.filled(): // the log has taken the filling before, so a failure is no error of the adapter
		_, err := r.must(adapter.Request{Do: adapter.Create, Suite: r.Suite})
		return err
	case fault == nil:
		return r.create(client.Subject)
	}
	reply, err := r.ask(adapter.Request{Do: adapter.Create, Suite: r.Suite, Fault: fault})
	if err != nil || reply.Result == adapter.OK && !r.needsRestart(fault, reply) {
		return err
	}
	if err := r.restart(); err != nil {
		return err
	}
	return r.catchUp()
}

// restart crashes and recovers the replica after a fault within the current step.
func (r *run) restart() error {
	if err := r.crash(client.Subject, r.plan.Fault.Power || r.plan.Detour == LosePowerAtOnce); err != nil {
		return err
	}
	if r.acknowledged {
		return r.recover(r.afterAcknowledgement(r.step), r.plan.Second)
	}
	return r.recover(r.interrupted[r.step], r.plan.Second)
}

// recover starts the replica, and finds out from the table which ops it lacks.
func (r *run) recover(t judge.Table, fault *adapter.Fault) error {
	if fault == nil && (r.repeatsRecovery() || r.repeatsEnding()) {
		return errEnded
	}
	request := adapter.Request{Do: adapter.Recover, Journal: r.recoveryJournal(), Lost: new(false), Fault: fault}
	reply, err := r.ask(request)
	switch {
	case err == errViolated: // the adapter has exited
		return r.afterFailedRecovery(request, t)
	case err != nil:
		return err
	case r.needsRestart(fault, reply), reply.Reached && reply.Result != adapter.OK:
		if err := r.crash(client.Subject, r.plan.Fault.Power && !r.plan.KillsRecovery); err != nil {
			return err
		}
		r.recoveryUndone = r.lastCrash.Loss != nil && len(r.lastCrash.Loss.Lost) > 0
		return r.recover(t, nil)
	case reply.Result != adapter.OK:
		r.noteFailed(request, reply)
		return r.afterFailedRecovery(request, t)
	}
	err = r.resume(t, r.declared.Has(adapter.Replays))
	r.recoveries = append(r.recoveries, r.shown.String())
	return err
}

// resume checks the view after a recovery. Unless the replica replays the journal, resume commits the ops
// that the view lacks again.
func (r *run) resume(t judge.Table, replays bool) error {
	outcome, err := r.check(client.Subject, t)
	if err != nil {
		return err
	}
	// An inexact deletion is no reason for a checkpoint, which would hide what later crashes lose.
	r.pending, r.replays, r.offTable = nil, replays, !judge.Subset(outcome.Needs, []vectors.Guarantee{vectors.ExactDeletion})
	r.floor.Acknowledged = min(r.floor.Acknowledged, r.shown.Start)
	if !replays {
		known := len(r.peerPending)
		r.pending = r.commit(t.Ops(outcome.Redo))
		// The peer has the originals of these ops.
		for i, o := range r.pending {
			r.peerPending[known+i] = numbered(noop(o.Incarnation), o.Number)
		}
	}
	return nil
}

func noop(incarnation int) vectors.Op {
	return vectors.Op{Kind: adapter.Noop, Messages: []string{}, Incarnation: vectors.Int(incarnation)}
}

// catchUp gives the replica every committed op that it lacks.
func (r *run) catchUp() error {
	var err error
	if r.replays {
		_, err = r.must(adapter.Request{Do: adapter.Replay, Journal: r.journal})
	} else {
		err = r.applyAll(client.Subject, r.pending)
	}
	if err == nil && r.offTable {
		err = r.checkpoint(nil)
	}
	r.pending, r.replays, r.offTable = nil, false, false
	return err
}

// recoverWithoutJournal recovers the replica after it and its peer have lost their journals.
func (r *run) recoverWithoutJournal() error {
	if err := r.restartNumbers(); err != nil {
		return err
	}
	if err := r.bootWithoutJournal(client.Subject); err != nil {
		return err
	}
	return r.resume(r.after[r.step], false)
}

// restartNumbers empties the journal. The peer keeps the effects of all its ops.
func (r *run) restartNumbers() error {
	r.calls = append(r.calls, "")
	if r.declared.Has(adapter.Snapshots) {
		if err := r.catchUpPeer(); err != nil {
			return err
		}
		if err := r.dropJournal(client.Peer); err != nil {
			return err
		}
	}
	r.journal, r.peerApplied, r.peerPending, r.checkpointed = []adapter.Op{}, nil, nil, 0
	return nil
}

// dropJournal makes a running replica lose its journal, and nothing else.
func (r *run) dropJournal(replica int) error {
	if _, err := r.must(adapter.Request{Do: adapter.Checkpoint, Replica: replica}); err != nil {
		return err
	}
	before, err := r.view(replica)
	if err != nil {
		return err
	}
	if err := r.crash(replica, false); err != nil {
		return err
	}
	if err := r.bootWithoutJournal(replica); err != nil {
		return err
	}
	after, err := r.view(replica)
	if t := judge.TableOf(before, r.inexact); err == nil && r.lookUp(replica, t, after) == nil {
		g, symptom := t.Diagnose(after)
		return r.stop(g, symptom, before.String(), after.String())
	}
	return err
}

func (r *run) bootWithoutJournal(replica int) error {
	_, err := r.must(adapter.Request{Do: adapter.Recover, Replica: replica, Journal: []adapter.Op{}, Lost: new(true)})
	return err
}
