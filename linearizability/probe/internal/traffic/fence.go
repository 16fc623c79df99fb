package traffic

import (
	"slices"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

// fencer determines when a request of unknown outcome, such as one that timed out, can no longer
// take effect. Two conditions must hold.
//
// First, no process may still have the request in memory. That holds once the client has closed its
// connection, and all nodes have then been down at the same time. Socket buffers and the proxy's
// connections end with the processes. So any kill, restart or power loss that hits every node is
// enough. Other faults are not: a node that stays up may hold a request for any time, and the
// effect of a user's fault command is unknown.
//
// Second, the request must not be waiting on disk, in a log that has yet to commit or drop it. Later
// acknowledged writes rule that out, by a rule that each broker's adapter defines; see adapter.Fencing.
type fencer struct {
	broker adapter.Fencing
	// inFlight holds the call time of each process's current write.
	inFlight map[int]int64
	// unknown holds the writes of unknown outcome that no fence covers yet.
	unknown []unknownWrite
}

type unknownWrite struct {
	op operation.Op
	// down is the first time after the write ended at which all nodes were down. Until then
	// it is 0 and resolves is nil.
	down     int64
	resolves func(acknowledged *operation.Op) bool
	resolved bool
}

func (f *fencer) invoked(o *operation.Op) { f.inFlight[o.Process] = o.Call }

// allDown records that all of the broker's nodes were down at the given time. Earlier requests of
// unknown outcome can then survive only on disk, so writes sent afterwards can show that they are
// no longer pending. For each request, only the first such outage counts.
func (f *fencer) allDown(now int64) {
	for i := range f.unknown {
		if w := &f.unknown[i]; w.down == 0 {
			w.down, w.resolves = now, f.broker.Resolver(&w.op)
		}
	}
}

// completed records that the write o has ended. Its acknowledgement may prove that earlier writes
// of unknown outcome are no longer pending. In that case completed returns true and a cutoff time.
// No write invoked before the cutoff can still take effect.
func (f *fencer) completed(o *operation.Op, acknowledged, unknown bool, now int64) (before int64, ok bool) {
	delete(f.inFlight, o.Process)
	if unknown {
		f.unknown = append(f.unknown, unknownWrite{op: *o})
	}
	before = now
	for _, call := range f.inFlight {
		before = min(before, call)
	}
	for i := range f.unknown {
		w := &f.unknown[i]
		if acknowledged && !w.resolved && w.down != 0 && o.Call > w.down {
			w.resolved = w.resolves(o)
		}
		if !w.resolved {
			before = min(before, w.op.Call)
		}
	}
	n := len(f.unknown)
	f.unknown = slices.DeleteFunc(f.unknown, func(w unknownWrite) bool { return w.op.Call < before })
	return before, len(f.unknown) < n
}
