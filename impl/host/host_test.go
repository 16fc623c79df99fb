package host

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/faultfs"
)

// A replica that does not fsync before it acknowledges trusts its disk after a process
// crash, but not after a power loss.
func TestOnlyPowerLossMakesAReplicaSuspect(t *testing.T) {
	for action, failure := range map[observe.Action]Failure{observe.ProcessCrash: ProcessCrash(), observe.PowerLoss: PowerLoss(nil)} {
		m := NewMachine(1, nil)
		require.NoError(t, m.Format("test", 0, 1))
		boot := func(seed uint64) replica.View {
			r, err := replica.Open(m.Config(0, 1, replica.Config{
				Members: Members(3), Policy: replica.Policy{Messages: replica.Replicated}, Sessions: 1, CheckpointOps: 10, Rand: FixedTimer(0xfff, seed),
			}))
			require.NoError(t, err)
			return r.View()
		}
		require.False(t, boot(1).Joining)
		require.EqualValues(t, action, m.Crash(failure))
		require.Equal(t, action == observe.PowerLoss, m.Off)
		require.Equal(t, action == observe.PowerLoss, boot(2).Joining)
	}
}

func TestTriggerCountsMatchingCalls(t *testing.T) {
	for _, after := range []bool{false, true} {
		m, fired := NewMachine(1, nil), 0
		Trigger{Label: "x.", Nth: 2, After: after, Fired: func() { fired++ }}.Arm(m.Disk)
		require.NoError(t, m.FS().Mkdir("x.first", "a"))
		require.NoError(t, m.FS().Mkdir("y.other", "b"))
		require.ErrorIs(t, m.FS().Mkdir("x.second", "c"), vfs.ErrCrashed)
		require.Equal(t, 1, fired)
		m.Crash(ProcessCrash())
		_, err := m.FS().List("c")
		require.Equal(t, after, err == nil)
	}
}

func TestPlaneElectsALeader(t *testing.T) {
	p, err := NewPlane(3, 2, HeartbeatTicks, 0, func(id int) *rand.Rand { return FixedTimer(0xfff, uint64(id)) })
	require.NoError(t, err)
	require.Zero(t, p.Leader())
	for range 2 * ElectionTicks {
		require.NoError(t, p.Tick(2))
	}
	require.Equal(t, 2, p.Leader())
	require.Nil(t, Base(p.Partition(3, 1)))
}

func TestMakeDirReportsAFailedListing(t *testing.T) {
	rule := faultfs.New(faultfs.FailBefore)
	rule.Op = "list"
	m := NewMachine(1, faultfs.NewSet(rule))
	require.True(t, vfs.Failed(MakeDir(m.FS(), "test", "p0")))
}
