package run

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/internal/seeds"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/verdict"
)

// Disks fail, lose unsynced data, corrupt data, misdirect writes and return bad reads. No
// acknowledged data is lost, and every replica becomes quiescent unless it refuses a
// damaged disk.
func TestStorageFaults(t *testing.T) {
	var total sim.Effects
	runs := seeds.OrFewer(40, 12)
	for seed := range uint64(runs) {
		s := Settings{Seed: seed, Faults: string(faults.Storage), Ops: 200, NoTrace: true, Design: []string{"ordered", "advance"}[seed%2]}
		if seed%6 == 5 {
			s.Replicas = 1
		}
		r, err := Run(context.Background(), s)
		require.NoError(t, err)
		property, reason := r.FirstFailure()
		require.Equal(t, verdict.Pass, r.Verdict, "%s: %s %s", r.Settings.Replay(), property, reason)
		total.Add(r.Effects)
	}
	require.Greater(t, total.DiskFaults, 5*runs/4)
	require.Greater(t, total.DiskRestarts, runs/8)
	require.Greater(t, total.Rotten, 3*runs/40)
	require.Positive(t, total.Stopped)
}

// Each kind of disk damage takes effect, at boot and while running, and violates nothing.
func TestEachDamage(t *testing.T) {
	rule := func(r string) faults.Fault { return faults.Fault{Kind: faults.Lie, Rule: r} }
	for name, f := range map[string]faults.Fault{
		"rot": {Kind: faults.Rot}, "rot, live": {Kind: faults.Rot, Live: true},
		"misdirect": {Kind: faults.Misdirect}, "misdirect, live": {Kind: faults.Misdirect, Live: true},
		"flip-read": {Kind: faults.FlipRead}, "flip-read, live": {Kind: faults.FlipRead, Live: true},
		"a write lands elsewhere":        rule("misdirect path=p0/gen-*/seg-*.log by=-512 times=3"),
		"a bookmark lands on another":    rule("misdirect path=p0/gen-*/bookmarks-*.log by=-44 nth=3"),
		"a write never lands":            rule("drop-write path=p0/gen-*/seg-*.log nth=2"),
		"a wrong bit is written":         rule("bit-flip op=write path=p0/gen-*/seg-*.log at=70 times=2"),
		"a wrong bit is read":            rule("bit-flip op=read path=p0/gen-*/seg-*.log at=90 times=2"),
		"what was there before is read":  rule("stale-read path=p0/gen-*/seg-*.log nth=2 times=3"),
		"bookmarks of before are loaded": rule("stale-read path=p0/gen-*/bookmarks-*.log"),
	} {
		t.Run(name, func(t *testing.T) {
			var total sim.Effects
			took, least := 0, seeds.OrFewer(uint64(8), 1)
			for seed := uint64(0); seed < 8 && (seed < least || took == 0); seed++ {
				f := f
				f.At, f.For, f.Draw, f.Replicas = 500, 600, seed, []int{1 + int(seed)%3}
				plan := &faults.Plan{Faults: []faults.Fault{f, {At: 900, For: 100, Kind: faults.PowerLoss, Replicas: []int{2}}, {At: 1000, For: 50, Kind: faults.ProcessCrash, Replicas: f.Replicas}}}
				r := mustRun(t, Settings{Seed: seed, NoTrace: true, Ops: 250, Plan: plan})
				property, reason := r.FirstFailure()
				require.Equal(t, verdict.Pass, r.Verdict, "seed %d: %s %s", seed, property, reason)
				total.Add(r.Effects)
				took += r.Faults[f.Kind]
			}
			require.Positive(t, took)
			t.Logf("%d took effect, %d replicas stopped", took, total.Stopped)
		})
	}
}

// A leader whose purge keeps failing does not stop the group from purging.
func TestPurgeOfALeaderThatCannot(t *testing.T) {
	took := 0
	for seed := range uint64(6) {
		r, err := Run(context.Background(), Settings{Seed: seed, NoTrace: true, Ops: 200, Plan: &faults.Plan{Faults: []faults.Fault{
			{At: 100, For: 20_000, Kind: faults.DiskFault, Replicas: []int{0}, Rule: "fail-before op=rename label=purge times=0"},
		}}})
		require.NoError(t, err)
		property, reason := r.FirstFailure()
		require.Equal(t, verdict.Pass, r.Verdict, "%s %s", property, reason)
		if r.Faults[faults.DiskFault] > 0 {
			took++
			require.Less(t, r.Millis, int64(20_000), "nobody had to wait for the end of the fault")
		}
	}
	require.Greater(t, took, 3)
}

// A single replica with a corrupt disk refuses to serve. A corruption fault that finds no synced
// data to damage is not counted.
func TestRottenSingletonRefuses(t *testing.T) {
	rotten := 0
	for draw := range uint64(8) {
		r, err := Run(context.Background(), Settings{Seed: draw, Replicas: 1, NoTrace: true, Ops: 200, Plan: &faults.Plan{Faults: []faults.Fault{
			{At: 500, For: 50, Kind: faults.Rot, Replicas: []int{1}, Draw: draw},
		}}})
		require.NoError(t, err)
		property, reason := r.FirstFailure()
		require.Equal(t, verdict.Pass, r.Verdict, "%s %s", property, reason)
		require.Equal(t, r.Effects.Rotten, r.Effects.Stopped)
		rotten += r.Effects.Rotten
	}
	require.Greater(t, rotten, 4)
}

// When corruption stops one partition, the others continue and are checked to the end, so
// a stuck replica among them is still detected.
func TestRottenSingletonTakesNoOther(t *testing.T) {
	lazy := func(c replica.Config) (sim.Member, error) {
		m, err := replica.Open(c)
		if err != nil {
			return nil, err
		}
		if c.Partition == 0 { // the one that rots
			return m, nil
		}
		return &idler{Replica: m}, nil
	}
	whole, stuck := 0, 0
	for seed := uint64(1); seed <= seeds.OrFewer(uint64(10), 3); seed++ {
		s := Settings{Seed: seed, Replicas: 1, Partitions: 2, NoTrace: true, Ops: 200, Plan: &faults.Plan{Faults: []faults.Fault{
			{At: 500, For: 50, Kind: faults.Rot, Replicas: []int{1}, Draw: seed},
		}}}
		r := mustRun(t, s)
		require.Equal(t, verdict.Pass, r.Verdict)
		require.GreaterOrEqual(t, r.Ops, 200)
		whole += r.Effects.Stopped

		r, err := run(context.Background(), s, lazy)
		require.NoError(t, err)
		if r.Effects.Stopped > 0 {
			property, _ := r.FirstFailure()
			require.Equal(t, "NoStuckReplica", property, "seed %d", seed)
			stuck++
		}
	}
	require.Positive(t, whole)
	require.Positive(t, stuck)
}

// idler is a replica that stops working after a while.
type idler struct {
	*replica.Replica
	steps int
}

func (m *idler) Step(in replica.Input) (replica.Output, error) {
	m.steps++
	if m.steps > 200 && in.Work {
		return replica.Output{}, nil
	}
	return m.Replica.Step(in)
}

// Despite its inherent violations, reset-record becomes quiescent once its disks work
// again.
func TestResetRecordIsNotStuck(t *testing.T) {
	for seed := uint64(1); seed <= seeds.OrFewer(uint64(12), 3); seed++ {
		r, err := Run(context.Background(), Settings{Seed: seed, Design: "reset-record", Faults: string(faults.Storage), NoTrace: true, Timeout: time.Second})
		require.NoError(t, err)
		for _, x := range r.Results {
			if x.Property == "NoStuckReplica" {
				require.NotEqual(t, verdict.Fail, x.Verdict, "%s: %s", r.Settings.Replay(), x.Reason)
			}
		}
	}
}
