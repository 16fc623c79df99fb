package run

import (
	"purgelab/impl/observe"
	"purgelab/impl/sim"
	"purgelab/model/op"
)

// The simulator reports each reply as it leaves a machine, so a replica cannot keep one out of the trace.

// Replied implements sim.ReplySink.
func (t *tracer) Replied(r sim.Reply) {
	if !t.keep {
		return
	}
	index := &t.replies[r.Request.Partition]
	e, traced := index.Reply(r.Replica, r.Request, r.Reply, r.Op)
	if r.Promise {
		e, traced = index.Promise(r.Replica, r.Request.Intent), true
	}
	if traced {
		e.Time, e.Partition = r.Time, r.Request.Partition
		t.events = append(t.events, e)
	}
}

// Intended implements sim.IntentSink.
func (t *tracer) Intended(at int64, replica int, p op.Partition, g op.Generation) {
	if t.keep {
		t.events = append(t.events, observe.Event{Time: at, Replica: replica, Partition: p, Action: observe.RequestPurge, Generation: g})
	}
}
