package traffic

import (
	"slices"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/probe/internal/target"
)

// fencer finds the times by which requests of unknown outcome, such as those that timed out, have
// taken effect or never will. Proving that for a request takes two steps.
//
// First, the request must be in no process's memory. That holds once its client has given up, which
// closes the connection, and all nodes have then been down at the same time. Socket buffers and the
// proxy's connections end with the processes. The faults kill-all and power do that, as do kill-purge,
// kill-bookmark and restart when they choose all nodes, and any kill or restart of a single server. The
// other faults prove nothing: a node that survives a kill of its peer, a pause or a partition may hold
// a request for any time, and the probe does not know what a user's command does.
//
// Second, the request may be on a disk, in a log that has yet to commit or drop it. The adapter
// says which later acknowledgements rule that out; see target.Fencing.
type fencer struct {
	broker target.Fencing
	// inFlight holds the call time of each process's current write.
	inFlight map[int]int64
	// unknown holds the writes of unknown outcome that no fence covers yet.
	unknown []unknownWrite
}

type unknownWrite struct {
	op foreign.Op
	// down is the first time after the write ended at which all nodes were down. Until then
	// it is 0 and resolves is nil.
	down     int64
	resolves func(acknowledged *foreign.Op) bool
	resolved bool
}

func (f *fencer) invoked(o *foreign.Op) { f.inFlight[o.Process] = o.Call }

// allDown notes that all of the broker's nodes were down at time now, so that no process still holds an
// earlier request of unknown outcome in memory. Each such request keeps the first such time.
func (f *fencer) allDown(now int64) {
	for i := range f.unknown {
		if w := &f.unknown[i]; w.down == 0 {
			w.down, w.resolves = now, f.broker.Resolver(&w.op)
		}
	}
}

// completed records that the write o has ended, and checks whether that resolves earlier writes of
// unknown outcome. If it does, ok is true, and every write of unknown outcome that was called
// before the returned time has taken effect or never will.
func (f *fencer) completed(o *foreign.Op, acknowledged, unknown bool, now int64) (before int64, ok bool) {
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
