package scenario

import (
	"purgelab/impl/host"
	"purgelab/impl/observe"
	"purgelab/linearizability/internal/succession"
	"purgelab/model/op"
)

// checkSequenceLoss is called after a power loss, to handle a restart of the log indexes. They
// restart once all machines are off, if the purge design is "reset-record" and writes are
// acknowledged before fsync. Messages in flight are then lost, and pending requests get unknown
// outcomes.
//
// The history records the restarted log as a separate partition, so that it is checked on its own.
// That partition's history begins with the last purge that must have survived.
func (w *partition) checkSequenceLoss() {
	if !host.Volatile(w.design, w.policy) {
		return
	}
	var recorded []op.Generation
	for _, n := range w.nodes[1:] {
		if !n.Off {
			return
		}
		if found, err := n.PurgedTo(w.Partition, n.Incarnation); err == nil {
			// A replica with an error here will refuse to boot.
			recorded = append(recorded, found)
		}
		sink{w, n.ID, w.shard}.Observe(observe.Event{Action: observe.BeginSequence})
	}
	for _, c := range w.clients {
		w.giveUp(c)
		c.session, c.last = 0, nil
	}
	w.Queue, w.committed = nil, 0
	old := w.shard
	w.shard = w.newShard()
	w.watch.SequenceLost(w.now, old, w.shard, recorded...)
	g := w.watch.ResumesIn(w.shard)
	succession.Resume(&w.rec, w.now, w.shard, op.Position{Incarnation: w.latest, Generation: g})
	for _, in := range w.intents {
		if in.Generation > g {
			succession.CarryPurge(&w.rec, w.now, w.shard, in.Generation)
		}
	}
}
