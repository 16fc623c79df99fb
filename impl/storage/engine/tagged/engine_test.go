package tagged

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
	"purgelab/internal/suite"
	"purgelab/model/op"
)

// sample returns a short script with two purges, bookmarks that are set, rewound and deleted, and
// deletions of records that cover whole segments.
func sample() *script {
	s := newScript()
	s.append(3)
	s.store(1, 1)
	s.append(2)
	s.delete(1)
	s.store(2, 4)
	s.append(4)
	s.advance(4)
	s.store(1, 7)
	s.add(step{})
	s.append(5)
	s.store(2, 2)
	s.store(1, 8)
	s.store(2, 6)
	s.store(2, 7)
	s.advance(9)
	s.append(1)
	s.purge(2)
	s.append(2)
	s.store(3, 1)
	s.store(2, 0)
	s.delete(3)
	s.append(6)
	s.append(6)
	s.advance(14)
	s.add(step{eff: Effect{Kind: Settle, Settled: 4}})
	s.purge(5)
	s.append(1)
	s.store(1, 0)
	s.append(7)
	return s
}

func TestScriptWithoutCrash(t *testing.T) {
	for _, every := range []int{0, 1, 3, 7} {
		v := &driver{t: t, s: sample(), d: crashfs.New(), checkpointEvery: every}
		require.NoError(t, v.open())
		v.check()
		require.NoError(t, v.run(v.s.last()))
		for more := true; more; {
			var err error
			more, _, err = reclaim(v.e)
			require.NoError(t, err)
		}
		v.check()
		require.Equal(t, []op.Generation{5}, v.generations())
		v.d.ProcessCrash()
		require.NoError(t, v.open())
		v.check()
		require.NoError(t, v.run(v.s.last()))
	}
}

// TestEveryCrashPoint injects a process crash or a power loss before and after each disk write.
// It compares the engine with the model after recovery, and again at the end of the script.
func TestEveryCrashPoint(t *testing.T) {
	draws, intervals := uint64(3), []int{3, 7}
	if !suite.Exhaustive() {
		draws, intervals = 1, intervals[1:]
	}
	for _, every := range intervals {
		total := crashRun(t, crash{every: every})
		require.Greater(t, total, 80)
		for point := 1; point <= 2*total; point++ {
			crashRun(t, crash{every: every, point: point})
			for draw := range draws {
				crashRun(t, crash{every: every, point: point, power: true, draw: draw})
			}
		}
	}
}

// TestCrashDuringRecovery stops the machine a second time, soon after the first
// crash, by the same or the other kind of crash.
func TestCrashDuringRecovery(t *testing.T) {
	r := rand.New(rand.NewPCG(11, 12))
	runs := 2500
	if !suite.Exhaustive() {
		runs = 300
	}
	for range runs {
		crashRun(t, crash{
			every: 2 + r.IntN(6), point: 1 + r.IntN(300), power: r.IntN(2) == 0,
			again: 1 + r.IntN(60), againPower: r.IntN(4) > 0, draw: r.Uint64(),
		})
	}
}

// crash describes where a run crashes. point is 2k-1 for before disk call k, 2k for after it, and
// 0 for never. again is the point of a second crash after the restart.
type crash struct {
	every      int // ops between checkpoints
	point      int
	power      bool
	again      int
	againPower bool
	draw       uint64
}

func crashRun(t *testing.T, c crash) (calls int) {
	v := &driver{t: t, s: sample(), d: crashfs.New(), checkpointEvery: c.every, slack: 1}
	r := rand.New(rand.NewPCG(c.draw, uint64(c.point)))
	live := func(point int, power bool) {
		calls = 0
		v.d.Arm(func(vfs.Label, string) crashfs.Action {
			calls++
			switch point {
			case 2*calls - 1:
				return crashfs.CrashBefore
			case 2 * calls:
				return crashfs.CrashAfter
			}
			return crashfs.Continue
		})
		err := v.open()
		if err == nil {
			v.check()
			err = v.run(v.s.last())
		}
		v.d.Arm(nil)
		if err != nil {
			require.ErrorIs(t, err, vfs.ErrCrashed, "%+v", c)
		}
		if power {
			v.d.PowerLoss(r)
		} else {
			v.d.ProcessCrash()
		}
	}
	live(c.point, c.power)
	first := calls
	if c.again > 0 {
		live(c.again, c.againPower)
	}
	require.NoError(t, v.open(), "%+v", c)
	v.check()
	require.NoError(t, v.run(v.s.last()), "%+v", c)
	// What is left behind goes away, and nothing visible with it.
	require.NoError(t, v.finishTask())
	for more := true; more; {
		var err error
		more, _, err = reclaim(v.e)
		require.NoError(t, err)
	}
	v.check()
	require.Equal(t, []op.Generation{5}, v.generations())
	v.d.PowerLoss(r)
	require.NoError(t, v.open(), "%+v", c)
	v.check()
	return first
}

// TestRandomScripts applies random sequences of ops to the engine, with random crashes.
func TestRandomScripts(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		v := &driver{t: rt, s: newScript(), d: crashfs.New(), checkpointEvery: rapid.IntRange(0, 9).Draw(rt, "every"), slack: rapid.IntRange(1, 4).Draw(rt, "slack")}
		v.opts = func(o *Options) {
			o.SegmentBytes = rapid.SampledFrom([]int{1, 200, 600, 0}).Draw(rt, "segment-bytes")
			o.IndexEvery = rapid.SampledFrom([]int{1, 150, 0}).Draw(rt, "index-every")
		}
		for range rapid.IntRange(5, 60).Draw(rt, "ops") {
			now := v.s.now()
			switch k := rapid.IntRange(0, 11).Draw(rt, "kind"); {
			case k <= 4 || now.end == 0 && k <= 9:
				v.s.append(rapid.IntRange(1, 6).Draw(rt, "count"))
			case k <= 7:
				v.s.store(rapid.IntRange(0, 3).Draw(rt, "key"), op.Offset(rapid.IntRange(0, int(now.end)-1).Draw(rt, "offset")))
			case k == 8 && len(now.marks) > 0:
				id := rapid.IntRange(0, 3).Draw(rt, "key")
				if _, ok := now.marks[key(id)]; ok {
					v.s.delete(id)
				}
			case k == 9:
				v.s.advance(op.Offset(rapid.IntRange(int(now.start), int(now.end)).Draw(rt, "start")))
			case k == 10:
				v.s.purge(max(now.gen, now.settled) + op.Generation(rapid.IntRange(1, 3).Draw(rt, "skip")))
			default:
				v.s.add(step{})
			}
		}
		for range rapid.IntRange(0, 4).Draw(rt, "crashes") {
			at, n := rapid.IntRange(1, 120).Draw(rt, "call"), 0
			action := rapid.SampledFrom([]crashfs.Action{crashfs.CrashBefore, crashfs.CrashAfter}).Draw(rt, "when")
			v.d.Arm(func(vfs.Label, string) crashfs.Action {
				n++
				if n == at {
					return action
				}
				return crashfs.Continue
			})
			err := v.open()
			if err == nil {
				v.check()
				err = v.run(v.s.last())
			}
			v.d.Arm(nil)
			if err != nil {
				require.ErrorIs(rt, err, vfs.ErrCrashed)
			}
			if rapid.Bool().Draw(rt, "power") {
				v.d.PowerLoss(rand.New(rand.NewPCG(rapid.Uint64().Draw(rt, "seed"), 0)))
			} else {
				v.d.ProcessCrash()
			}
		}
		require.NoError(rt, v.open())
		v.check()
		require.NoError(rt, v.run(v.s.last()))
	})
}

// Reclaim keeps every file that the last durable checkpoint refers to, even one that a newer file
// has replaced, until the next checkpoint is durable.
func TestReclaimBetweenTheStepsOfACheckpoint(t *testing.T) {
	for stop := range 40 {
		s := newScript()
		s.append(9)
		for i := range 30 {
			s.append(2)
			s.store(1, op.Offset(i%9))
		}
		s.advance(50)
		s.append(1)
		v := &driver{t: t, s: s, d: crashfs.New(), slack: 1}
		require.NoError(t, v.open())
		require.NoError(t, v.run(10))
		v.task = v.e.Checkpoint(nil)
		require.NoError(t, v.finishTask())
		require.NoError(t, v.run(s.last()))
		v.task = v.e.Checkpoint(nil)
		for range stop {
			if v.task != nil {
				require.NoError(t, v.between())
			}
		}
		v.e.unclaimed = true
		for more := true; more; {
			var err error
			more, _, err = reclaim(v.e)
			require.NoError(t, err)
		}
		v.check()
		v.d.PowerLoss(rand.New(rand.NewPCG(uint64(stop), 0)))
		require.NoError(t, v.open(), "after %d steps", stop)
		v.check()
		require.NoError(t, v.run(s.last()))
	}
}
