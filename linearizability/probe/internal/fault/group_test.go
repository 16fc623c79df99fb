package fault

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestInterruptedMemberWaitsForTheSharedAction(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	const size = 4
	group := NewGroup(&Nemesis{}, size, 0)
	var ended atomic.Bool
	var early atomic.Int32
	var members sync.WaitGroup
	for range size {
		members.Go(func() {
			m := group.Join()
			defer m.Leave()
			_ = m.meet(ctx, func() error {
				interrupt()
				time.Sleep(20 * time.Millisecond)
				ended.Store(true)
				return nil
			})
			if !ended.Load() {
				early.Add(1)
			}
		})
	}
	members.Wait()
	require.Zero(t, early.Load())
}

func TestInterruptedMemberDoesNotHurryTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		group := NewGroup(&Nemesis{}, 3, 0)
		punctual, interrupted, late := group.Join(), group.Join(), group.Join()
		faults := 0
		inject := func() error { faults++; return nil }
		result := make(chan error, 1)
		go func() { result <- punctual.meet(t.Context(), inject) }()
		synctest.Wait()

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.ErrorIs(t, interrupted.meet(ctx, inject), context.DeadlineExceeded)
		interrupted.Leave()
		require.Zero(t, faults, "one member has not reached the fault")

		require.NoError(t, late.meet(t.Context(), inject))
		require.NoError(t, <-result)
		require.Equal(t, 1, faults)
	})
}

func TestMembersWaitOnlyForTheFirstAnswerOfARecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rounds = 4
		const size = 1 + rounds*maxBusy
		group, begin := NewGroup(&Nemesis{}, size, 0), time.Now()
		starts := make(chan time.Duration, size)
		var members sync.WaitGroup
		for range size {
			members.Go(func() {
				m := group.Join()
				defer m.Leave()
				_ = m.Await(t.Context(), func(context.Context) error {
					starts <- time.Since(begin)
					time.Sleep(time.Second)
					return nil
				})
			})
		}
		members.Wait()
		require.Zero(t, <-starts)
		for i := range size - 1 {
			require.Equal(t, time.Duration(1+i/maxBusy)*time.Second, <-starts, i)
		}
	})
}
