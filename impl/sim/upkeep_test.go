package sim

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
	"purgelab/impl/storage/engine"
)

func TestDroppingTheLogOfAStagedSnapshotFailsTheRun(t *testing.T) {
	const behind = 3
	s := &orders{}
	for i := range 30 {
		s.list = append(s.list, appendOf(1, fmt.Sprint("m", i)))
	}
	c, err := New(Options{Seed: 1, Clients: 1, CheckpointOps: 2, JournalBytes: 256, Stores: Stores{Every: 1}, Compact: replica.Compaction{Ops: 4}}, s)
	require.NoError(t, err)
	m := &c.machines[behind]
	logs := func() []string {
		names, err := m.store.Logs(t.Context(), "")
		require.NoError(t, err)
		return names
	}
	require.NoError(t, c.RunUntil(t.Context(), 20*Second, func() bool { return len(s.replies) > 3 }))
	c.Crash([]int{behind}, false, 5*Second)
	c.Links.Set(Network{MinDelay: 20 * Millisecond, MaxDelay: 21 * Millisecond}) // the download outlasts a call to the store
	require.NoError(t, c.RunUntil(t.Context(), 20*Second, func() bool { return len(logs()) == 2 }))
	current, staged := logs()[0], logs()[1]

	c.inspector.checkDrop(m, 0, current)
	require.Empty(t, c.Refusals)

	var calls engine.Calls
	calls.Start(func(ctx context.Context) error {
		_, err := m.store.Drop(ctx, staged, 1)
		return err
	}, func(err error) error { return err })
	c.runCall(m, 0, calls.Take()[0])
	require.NoError(t, c.RunUntil(t.Context(), 20*Second, func() bool { return len(c.Refusals) > 0 }))
	require.Regexp(t, `^replica 3 of partition 0 failed a check at \d+ ms: .* dropped the store's log `+staged, c.Refusals[0].String())
}
