package play

import (
	"slices"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/judge"
)

// install brings the replica up to date with a snapshot of the peer, which has applied the step's ops.
func (r *run) install(s vectors.Step) error {
	restarted := r.losesJournal()
	if restarted {
		if err := r.restartNumbers(); err != nil {
			return err
		}
	}
	behind := r.commitElsewhere(s.Ops)
	if !r.declared.Has(adapter.Snapshots) || r.skips() {
		return r.applyInsteadOfSnapshot()
	}
	if !behind {
		r.commitNoop()
	}
	return r.offerSnapshot(r.fault(), restarted)
}

// offerSnapshot offers the peer's snapshot until the replica is up to date. If restarted is set, the peer's
// op numbers have restarted, and the replica's have not.
func (r *run) offerSnapshot(fault *adapter.Fault, restarted bool) error {
	if err := r.catchUpPeer(); err != nil {
		return err
	}
	r.floor = judge.Floor{} // the peer's deletions may have stopped elsewhere
	request := adapter.Request{Do: adapter.Install, Fault: fault}
	reply, err := r.ask(request)
	switch {
	case err != nil:
		return err
	case r.needsRestart(fault, reply) && r.acknowledged:
		r.checkpointed = len(r.journal)
		if err := r.restart(); err != nil {
			return err
		}
		return r.catchUp()
	case r.needsRestart(fault, reply):
		if err := r.restart(); err != nil {
			return err
		}
		if r.plan.Detour == restartAtOnce {
			return r.applyInsteadOfSnapshot()
		}
		return r.offerSnapshotAgain()
	case reply.Result == adapter.OK:
		r.installed++
		r.pending, r.replays, r.offTable, r.checkpointed = nil, false, false, len(r.journal)
		return nil
	case reply.Reached:
		return r.offerSnapshotAgain()
	case reply.Result != adapter.Refused:
		return r.failed(request, reply)
	}

	r.refused++
	removal := slices.IndexFunc(r.pending, func(o adapter.Op) bool { return o.Kind.Removes() })
	switch {
	case restarted:
		err = r.dropJournal(client.Subject)
	case removal < 0 || removal == len(r.pending)-1 || r.replays:
		if fault != nil {
			return errUnreached
		}
		return r.applyInsteadOfSnapshot()
	default:
		err = r.applyAll(client.Subject, r.pending[:removal+1])
		r.pending = r.pending[removal+1:]
	}
	if err != nil {
		return err
	}
	return r.offerSnapshot(fault, false)
}

// offerSnapshotAgain repeats an install that has failed. That repairs a position that was stored too early, so another
// run lets the replica replay from there.
func (r *run) offerSnapshotAgain() error {
	if r.declared.Has(adapter.Replays) {
		r.offer(restartAtOnce)
	}
	r.commitNoop()
	return r.offerSnapshot(nil, false)
}

func (r *run) applyInsteadOfSnapshot() error {
	r.offTable = true // which makes catchUp end with a checkpoint
	return r.catchUp()
}

// commitNoop makes the peer's next snapshot newer than the replica, however far that has got.
func (r *run) commitNoop() {
	incarnation := 1
	for _, s := range r.Steps[:r.step+1] {
		for _, o := range s.Ops {
			incarnation = max(incarnation, int(o.Incarnation))
		}
	}
	r.pending = append(r.pending, r.commit([]vectors.Op{noop(incarnation)})...)
}

// send makes the peer install a snapshot of the replica, and checks the peer's view.
func (r *run) send() error {
	if !r.declared.Has(adapter.Snapshots) {
		return nil
	}
	if err := r.createPeer(); err != nil {
		return err
	}
	request := adapter.Request{Do: adapter.Install, Replica: client.Peer}
	reply, err := r.ask(request)
	switch {
	case err != nil:
		return err
	case reply.Result == adapter.Refused:
		r.refused++
		return nil
	case reply.Result != adapter.OK:
		return r.failed(request, reply)
	}
	r.installed++
	r.peerApplied, r.peerPending = append(r.peerApplied, r.peerPending...), nil
	_, err = r.check(client.Peer, r.after[r.step])
	return err
}

// createPeer creates the peer when a run first needs it.
func (r *run) createPeer() error {
	if r.peerCreated {
		return nil
	}
	r.peerCreated = true
	return r.create(client.Peer)
}

func (r *run) catchUpPeer() error {
	if err := r.createPeer(); err != nil {
		return err
	}
	ops := r.peerPending
	r.peerApplied, r.peerPending = append(r.peerApplied, ops...), nil
	return r.applyAll(client.Peer, ops)
}
