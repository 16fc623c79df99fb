package storelog

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/engine/store"
	"purgelab/impl/storage/engine/store/memstore"
)

// A snapshot install may create a data directory and its log while a listing is under way.
func TestSweepKeepsALogThatIsCreatedDuringTheListing(t *testing.T) {
	db, calls := &memstore.Store{}, &engine.Calls{}
	var inUse []uint64
	l := Open(Options{Store: db, Calls: calls, New: true, Writer: 1, InUse: func() ([]uint64, error) { return inUse, nil }})
	create := func(directory uint64) string {
		name := store.Name{Directory: directory}.String()
		require.NoError(t, db.Commit(t.Context(), name, store.State{Version: 1}, nil))
		return name
	}
	run := func(started []*engine.Call) {
		for _, call := range started {
			call.Run(t.Context())
			require.NoError(t, call.Finish())
		}
		calls.Tick()
	}
	create(2) // of an abandoned directory
	run(calls.Take())
	require.True(t, l.fenced())

	listing := calls.Take()
	require.Len(t, listing, 1)
	inUse = []uint64{3}
	staged := create(3)
	run(listing)
	for range 2 * recheckTicks {
		run(calls.Take())
	}

	names, err := db.Logs(t.Context(), "")
	require.NoError(t, err)
	require.Equal(t, []string{l.name, staged}, names)
}

// Delayed commits may create a log again after its drop, also if the drop preceded a restart. A listing that comes
// before them must not replace the one that would find the log.
func TestLogThatReturnsAfterAnEarlyListingIsDropped(t *testing.T) {
	for _, droppedHere := range []bool{true, false} {
		db, calls := &memstore.Store{}, &engine.Calls{}
		l := Open(Options{Store: db, Calls: calls, New: true, Writer: 1, InUse: func() ([]uint64, error) { return nil, nil }})
		create := func() {
			require.NoError(t, db.Commit(t.Context(), store.Name{Directory: 2}.String(), store.State{Version: 1}, nil))
		}
		logsAfter := func(ticks int) []string {
			for range ticks {
				for _, call := range calls.Take() {
					call.Run(t.Context())
					require.NoError(t, call.Finish())
				}
				calls.Tick()
			}
			names, err := db.Logs(t.Context(), "")
			require.NoError(t, err)
			return names
		}
		if droppedHere {
			logsAfter(2 * recheckTicks)
			create()
			l.Sweep()
		}
		require.Equal(t, []string{l.name}, logsAfter(10))
		l.Sweep()
		logsAfter(10)
		create()
		require.Equal(t, []string{l.name}, logsAfter(recheckTicks), "dropped by this log: %t", droppedHere)
	}
}
