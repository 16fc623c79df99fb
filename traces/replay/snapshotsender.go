package replay

import (
	"fmt"
	"slices"

	"purgelab/impl/defect"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/engine/flat"
	"purgelab/impl/storage/engine/tagged"
	"purgelab/impl/transfer"
	"purgelab/model/op"
)

// This file builds the sender of a snapshot for a single replica.

// applyAll makes the replica commit and apply a log.
func (d *driver) applyAll(log []proposal) error {
	d.log = log
	if len(log) == 0 {
		return nil
	}
	if err := d.commit(len(log)); err != nil {
		return err
	}
	for v := d.Replica.View(); int(v.Facts.Applied) < len(log)+1; v = d.Replica.View() {
		job := replica.ApplyOne
		if v.Purging {
			job = replica.PurgeOn
		}
		if err := d.step(replica.Input{Work: true, Job: job}); err != nil {
			return err
		}
	}
	return nil
}

// leaderSink wraps an event sink, and sets the replica of each event to the leader's ID.
type leaderSink struct{ observe.Sink }

// Observe sets the replica ID of trace event e to the leader's, and forwards e to the embedded Sink.
func (w leaderSink) Observe(e observe.Event) {
	e.Replica = leader
	w.Sink.Observe(e)
}

// advanceLeader updates the optional second replica that produces the leader's trace events in a test
// of one follower. It makes that replica apply the log up to the last op of snapshot x. In the
// reset-record design it is called only when the follower is offered x, because the op at which the
// leader purged is not known earlier.
func (d *driver) advanceLeader(x snapshotPoint) error {
	l := d.incoming.leader
	if l == nil || x.Op <= len(l.log) {
		return nil
	}
	l.term = d.term
	if l.Replica.View().Facts.Generation == 0 {
		if err := l.purgeAt(d.log, x); err != nil {
			return err
		}
	}
	return l.applyAll(slices.Clone(d.log[:x.Op]))
}

// reportOffer records in the trace that the leader has offered the follower the snapshot with
// manifest m. It does nothing if the test does not record the leader's events.
func (d *driver) reportOffer(m *transfer.Manifest) {
	if d.incoming.leader == nil {
		return
	}
	p, f := &m.Point, d.incoming.leader.Replica.View().Facts
	d.sink.Observe(observe.Event{
		Replica: leader, Action: observe.OfferTransfer, Op: p.Applied, Term: m.Term, Generation: p.Generation, Boundary: p.Boundary, Last: p.Applied,
		Applied: f.Applied, Start: f.Start, End: f.End,
	})
}

// offering builds snapshot x for a transfer to the replica under test. It makes a temporary replica
// apply the log up to x, and returns a sender and a manifest for that replica's state.
func (d *driver) offering(x snapshotPoint) (*transfer.Sender, *transfer.Manifest, error) {
	fail := func(err error) (*transfer.Sender, *transfer.Manifest, error) {
		// Not wrapped with %w, because the error is not from the replica under test.
		return nil, nil, fmt.Errorf("preparing the snapshot sender for op %d: %v", x.Op, err)
	}
	from, err := newDriver(d.design, 0)
	if err != nil {
		return fail(err)
	}
	from.term, from.variants.InPlace = d.term, d.variants.InPlace
	if err := from.boot(); err != nil {
		return fail(err)
	}
	if err := from.purgeAt(d.log, x); err != nil {
		return fail(err)
	}
	for i := 1; i <= x.Op; i++ {
		if i < x.Op && d.log[i].Kind != op.Purge {
			continue
		}
		// Take a checkpoint before each purge and at the end.
		if err := from.applyAll(d.log[:i]); err != nil {
			return fail(err)
		}
		if saved, err := from.saved(); err != nil {
			return fail(err)
		} else if saved < i { // otherwise a purge has already written the checkpoint
			if err := from.until(replica.Save, observe.Checkpoint); err != nil {
				return fail(err)
			}
		}
	}
	e, err := from.engine(x.Op, d.defects)
	if err != nil {
		return fail(err)
	}
	s := transfer.NewSender(transfer.SenderOptions{ChunkBytes: 1, Defects: d.defects})
	m, err := s.Offer(leader, e, func(n op.Number) (uint64, error) { return d.termOf(n), nil })
	if err != nil {
		return fail(err)
	}
	return s, m, nil
}

// purgeAt reproduces the purge that precedes snapshot x, on the reset-record replica that is to send
// x. In this design a purge removes every op in the journal, committed or not. purgeAt therefore
// fills the journal up to x.Floor, the last op to remove, and then purges. If log is too short, it
// adds uncommitted ops.
func (d *driver) purgeAt(log []proposal, x snapshotPoint) error {
	if x.Generation == 0 {
		return nil
	}
	if d.log = slices.Clone(log[:min(len(log), x.Floor)]); x.Floor > 0 {
		for len(d.log) < x.Floor {
			d.propose(op.Request{Kind: op.Append, Payloads: []op.Payload{"not committed"}})
		}
		if err := d.deliver(x.Floor, 0); err != nil {
			return err
		}
	}
	if err := d.step(replica.Input{Intents: []replica.Intent{{Generation: x.Generation}}}); err != nil {
		return err
	}
	return d.until(replica.PurgeOn, observe.PurgeComplete)
}

// saved returns the last op that the replica's checkpoint records as applied.
func (d *driver) saved() (int, error) {
	if d.isFlat() {
		now, err := d.readFlat(d.Disk)
		if err != nil {
			return 0, err
		}
		return now.Ckpt.Applied, nil
	}
	now, err := d.readTagged(d.Disk)
	if err != nil {
		return 0, err
	}
	return now.directories[now.present].Ckpt.Applied, nil
}

// engine opens a storage engine on the replica's disk, with the given defects switched on, so that a
// snapshot can be read from it. The engine needs to know the last op of the log; n gives that op in
// the specification's numbering.
func (d *driver) engine(n int, defects defect.Set) (engine.Engine, error) {
	o := engine.Options{
		FS: d.Disk.FS(), Dir: d.dir, Identity: d.identity, Defects: defects, HighestOp: func() op.Number { return op.Number(n) + 1 },
	}
	if d.isFlat() {
		e, _, err := flat.Open(flat.Options{Options: o, InPlace: d.variants.InPlace})
		return e, err
	}
	e, _, err := tagged.Open(o)
	return e, err
}
