package traffic

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/model/operation"
)

// sameKind is a adapter.Fencing under which a request of unknown outcome is decided once a later
// request of the same kind is acknowledged.
type sameKind struct{}

func (sameKind) Resolver(unknown *operation.Op) func(*operation.Op) bool {
	return func(o *operation.Op) bool { return o.F == unknown.F }
}

func TestFenceNeedsARestartAndALaterWrite(t *testing.T) {
	f, now := &fencer{broker: sameKind{}, inFlight: map[int]int64{}}, int64(0)
	tick := func() int64 { now++; return now }
	invoke := func(process int, kind string) *operation.Op {
		o := &operation.Op{Process: process, F: kind, Call: tick()}
		f.invoked(o)
		return o
	}
	// end returns the time before which a new fence covers all calls, or 0.
	end := func(o *operation.Op, acknowledged bool) int64 {
		if before, ok := f.completed(o, acknowledged, !acknowledged, tick()); ok {
			return before
		}
		return 0
	}
	require.Zero(t, end(invoke(0, operation.Append), false))
	require.Zero(t, end(invoke(0, operation.Append), true), "a node may still hold the request")

	purge := invoke(0, operation.Purge)
	require.Zero(t, end(purge, false))
	early, straggler := invoke(1, operation.Append), invoke(2, operation.Append)
	f.allDown(tick())
	require.Zero(t, end(early, true), "this append was sent before the restart")
	require.Zero(t, end(straggler, false))
	require.Equal(t, purge.Call, end(invoke(0, operation.Append), true), "the purge is not resolved")
	require.Equal(t, straggler.Call, end(invoke(0, operation.Purge), true), "the straggler may have reached a new process")

	f.allDown(tick())
	open := invoke(1, operation.Purge)
	require.Equal(t, open.Call, end(invoke(0, operation.Append), true), "a write in flight may yet end unknown")
	require.Zero(t, end(open, true), "nothing is left to fence")
}
