package run

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/impl/vfs/faultfs"
	"purgelab/linearizability/history"
	"purgelab/linearizability/run/faults"
	"purgelab/model/op"
)

func withFeatures(t *testing.T, s Settings) *Result {
	r, err := run(t.Context(), s, nil, func(o *sim.Options) { o.Features = true })
	require.NoError(t, err)
	return r
}

func TestFeaturesDoNotChangeARun(t *testing.T) {
	for seed := range uint64(3) {
		s := Settings{Seed: seed, Explore: true, Ops: 60}
		followed := withFeatures(t, s)
		require.NotEmpty(t, followed.visits)
		require.Equal(t, digest(t, mustRun(t, s)), digest(t, followed))
	}
}

// rejoining returns the settings of a run in which replica 2 loses its disk, and some further faults.
func rejoining(more ...faults.Fault) Settings {
	lost := faults.Fault{At: 600, For: 50, Kind: faults.ReplaceDisk, Replicas: []int{2}}
	return Settings{Seed: 1, Ops: 150, Clients: 2, Messages: "replicated", Tune: "election-ticks=10", Plan: planOf(append(more, lost)...)}
}

func firstEvent(t *testing.T, r *Result, action observe.Action) int {
	i := slices.IndexFunc(r.Trace, func(e observe.Event) bool { return e.Action == action })
	require.GreaterOrEqual(t, i, 0, action)
	return i
}

func TestFeaturesNameStatesAndActions(t *testing.T) {
	r := withFeatures(t, rejoining())
	families := map[string]sim.Family{}
	for _, v := range r.visits {
		require.NotContains(t, families, v.Feature, "only its first occurrence counts")
		families[v.Feature] = v.Family
		if v.Feature == "joining: Joined" {
			require.Equal(t, sim.Visit{Family: sim.StateAction, Feature: v.Feature, At: r.Trace[firstEvent(t, r, observe.Joined)].Time, Replica: 2, Cue: "Joined"}, v)
		}
	}
	require.Subset(t, families, map[string]sim.Family{
		"leader purging": sim.OwnStates, "joining, then running": sim.StateChange,
		"joining": sim.OwnStates, "joining beside running": sim.StatePair, "joining: Joined": sim.StateAction, "PowerLoss, Rejoin": sim.ActionPair,
	})
}

func TestFaultWaitsForItsCue(t *testing.T) {
	r := requirePass(t, rejoining(faults.Fault{At: 100, When: "Joined", For: 10, Kind: faults.ProcessCrash, Replicas: []int{2}}))
	require.Equal(t, r.Trace[firstEvent(t, r, observe.Joined)].Time, r.Trace[firstEvent(t, r, observe.ProcessCrash)].Time)
}

func TestFaultWaitsForTheCueOfItsOwnReplica(t *testing.T) {
	crashes := func(by int) int {
		return requirePass(t, rejoining(faults.Fault{When: "Joined", By: by, For: 10, Kind: faults.ProcessCrash, Replicas: []int{3}})).Faults[faults.ProcessCrash]
	}
	require.Equal(t, 1, crashes(2))
	require.Zero(t, crashes(1))
}

func TestSealAtAStateBeginsANewIncarnation(t *testing.T) {
	r := requirePass(t, rejoining(faults.Fault{When: "joining", Kind: faults.Seal}))
	require.Equal(t, 1, r.Faults[faults.Seal])
	require.Equal(t, 1, r.Effects.Incarnations)
	require.Zero(t, r.Effects.LostAcked)

	persisted := rejoining(faults.Fault{When: "joining", Kind: faults.Seal})
	persisted.Messages = "persisted"
	require.Zero(t, requirePass(t, persisted).Faults[faults.Seal], "its clients send no incarnation")
}

func TestRequestsStopAtAState(t *testing.T) {
	r := requirePass(t, rejoining(faults.Fault{When: "joining", Kind: faults.StopRequests}))
	stop, joined := r.Trace[firstEvent(t, r, observe.Rejoin)].Time, r.Trace[firstEvent(t, r, observe.Joined)].Time
	require.Less(t, r.Workload.Last()/sim.Millisecond, stop+50, "a client may finish its pause")
	require.True(t, slices.ContainsFunc(r.History, func(e history.Event) bool { return e.Time > joined }), "the final reads follow")
}

func TestPlanCanAskForPurges(t *testing.T) {
	purge := faults.Fault{At: 500, Kind: faults.PurgeNext}
	purgesSoonAfter := func(p *faults.Plan) (n int) {
		for _, s := range requirePass(t, Settings{Seed: 1, Ops: 60, Clients: 2, Tune: "election-ticks=10", Plan: p}).Workload.Steps {
			if ms := s.At / sim.Millisecond; s.Request.Kind == op.Purge && purge.At <= ms && ms < purge.At+50 {
				n++
			}
		}
		return n
	}
	require.Zero(t, purgesSoonAfter(planOf()))
	require.GreaterOrEqual(t, purgesSoonAfter(planOf(purge, purge, purge)), 3)
}

// No machine loses power in this run, so only a trial can show the missing fsync.
func TestTrialsCheckTheStateItself(t *testing.T) {
	s := Settings{Seed: 1, Ops: 60, Defect: "checkpoint-before-sync", Tune: "checkpoint-ops=10", Plan: planOf()}
	plain := requirePass(t, s)

	s.Plan = planOf(faults.Fault{When: "Checkpoint", For: 2000, Kind: faults.Trials, Replicas: []int{1}})
	tried := mustRun(t, s)
	require.NotEmpty(t, tried.Violations)
	require.NotEmpty(t, tried.Violations[0].Trial)
	require.Equal(t, plain.Trace, tried.Trace)

	s.Defect = ""
	requirePass(t, s)
}

func TestBrokenCallIsAFeatureAndACue(t *testing.T) {
	torn := faults.Fault{At: 600, For: 200, Kind: faults.DiskFault, Replicas: []int{2}, Rule: "short-write label=segment"}
	crash := faults.Fault{When: "broken-call", For: 50, Kind: faults.ProcessCrash, Replicas: []int{3}}
	r := withFeatures(t, Settings{Seed: 1, Ops: 150, Clients: 2, Tune: "election-ticks=10", Plan: planOf(torn, crash)})
	i := slices.IndexFunc(r.visits, func(v sim.Visit) bool { return v.Family == sim.BrokenCall })
	require.GreaterOrEqual(t, i, 0)
	require.Contains(t, r.visits[i].Feature, "short-write at segment.")
	require.Equal(t, 2, r.visits[i].Replica)
	require.Equal(t, r.visits[i].At, r.Trace[firstEvent(t, r, observe.ProcessCrash)].Time)
}

func TestReseedChangesTheRestOfARunAfterItsFaultsHaveEnded(t *testing.T) {
	s := Settings{Seed: 4, Ops: 30, Design: "advance", Tune: "disk-kib=256,election-ticks=10", Plan: planOf()}
	parent := withFeatures(t, s)
	late := parent.visits[slices.IndexFunc(parent.visits, func(v sim.Visit) bool { return v.Late })]
	same := slices.IndexFunc(parent.Trace, func(e observe.Event) bool { return e.Time >= late.At })
	seen := [][]observe.Event{parent.Trace}
	for draw := range uint64(2) {
		s.Plan = planOf(faults.Fault{At: late.At, Kind: faults.Reseed, Draw: draw})
		child := requirePass(t, s)
		require.Equal(t, parent.Trace[:same], child.Trace[:same])
		require.NotContains(t, seen, child.Trace)
		seen = append(seen, child.Trace)
	}
}

// Each replica here recovers correctly unless one thing has happened to it, which only a trial does.
func TestTrialsFailRestartsAndDamageFiles(t *testing.T) {
	for _, c := range []struct {
		trial string
		spoil func(replica.Config, *replica.Replica, error) error
	}{
		{"a disk error within a restart", func(_ replica.Config, _ *replica.Replica, err error) error {
			if fault, ok := errors.AsType[*faultfs.Error](err); ok && fault.Rule.Action == faultfs.FailBefore {
				return errors.New("an error that has lost its cause")
			}
			return err
		}},
		{"a torn write within a restart", func(_ replica.Config, _ *replica.Replica, err error) error {
			if fault, ok := errors.AsType[*faultfs.Error](err); ok && fault.Rule.Action == faultfs.ShortWrite {
				return errors.New("an error that has lost its cause")
			}
			return err
		}},
		{"a stop on a wrong read", func(cfg replica.Config, _ *replica.Replica, err error) error {
			if err == nil && cfg.Damaged != nil {
				return errors.New("it does not rejoin")
			}
			return err
		}},
		{"corruption of", func(cfg replica.Config, r *replica.Replica, err error) error {
			if err == nil && r.Report().Suspect != nil && cfg.Damaged == nil {
				return errors.New("it does not rejoin")
			}
			return err
		}},
	} {
		open := func(cfg replica.Config) (sim.Member, error) {
			r, err := replica.Open(cfg)
			return r, c.spoil(cfg, r, err)
		}
		s := Settings{Seed: 1, Ops: 60, Tune: "election-ticks=10", Plan: planOf()}
		plain, err := run(t.Context(), s, open)
		require.NoError(t, err)
		require.Empty(t, plain.Violations)

		for id := 1; id <= 3; id++ {
			s.Plan.Faults = append(s.Plan.Faults, faults.Fault{At: 1, For: 2000, Kind: faults.Trials, Replicas: []int{id}})
		}
		tried, err := run(t.Context(), s, open)
		require.NoError(t, err)
		require.NotEmpty(t, tried.Violations, c.trial)
		require.Contains(t, tried.Violations[0].Trial, c.trial)
		requirePass(t, s)
	}
}

// The trials concern replica 1, so only those at disk calls look at the replica that installs a snapshot.
func TestTrialsFollowTheRareCallsOfEveryReplica(t *testing.T) {
	s := rejoining(faults.Fault{At: 600, For: 2000, Kind: faults.Trials, Replicas: []int{1}})
	s.Messages, s.CompactOps = "persisted", 4
	amidInstall := 0
	_, err := run(t.Context(), s, func(cfg replica.Config) (sim.Member, error) {
		names, _ := cfg.FS.List(cfg.Dir + "/h1")
		if cfg.Sink == nil && cfg.ID == 2 && len(names) > 0 {
			amidInstall++
		}
		return replica.Open(cfg)
	})
	require.NoError(t, err)
	require.Positive(t, amidInstall)
}

// A branch reaches the feature for which it was chosen, and its files repeat it without any branches.
func TestBranchRepeatsItsParentAndIsRepeatedByItsFiles(t *testing.T) {
	for _, s := range []Settings{
		{Seed: 3, Ops: 80, Faults: "aimed", Messages: "replicated", CompactOps: 8, Tune: "rare-probes=1,election-ticks=10"},
		{Seed: 4, Ops: 60, Clients: 2, Design: "advance", Tune: "disk-kib=256,rushes=2,read-back=1,election-ticks=10"},
	} {
		parent := withFeatures(t, s)
		early := slices.DeleteFunc(slices.Clone(parent.visits), func(v sim.Visit) bool { return v.Late })
		v := early[len(early)*3/4]
		before := func(r *Result) []observe.Event {
			return slices.DeleteFunc(slices.Clone(r.Trace), func(e observe.Event) bool { return e.Time >= v.At })
		}
		for draw := range 3 {
			s.Branches = fmt.Sprintf("%d:%d:%s:%d", v.At, v.Replica, v.Cue, draw)
			child := requirePass(t, s)
			require.Equal(t, before(parent), before(child), s.Replay())
			require.Contains(t, child.visits, v)
			require.Equal(t, 1, child.Faults[faults.Trials])
			require.NotEqual(t, parent.Trace, child.Trace)

			dir, files := t.TempDir(), child.Settings
			require.NoError(t, child.Write(dir))
			files.Faults, files.Workload = filepath.Join(dir, PlanFile), filepath.Join(dir, ScriptFile)
			require.ErrorContains(t, new(files).Complete(), "already has the faults of its branches")
			files.Branches = ""
			require.Equal(t, child.Trace, mustRun(t, files).Trace, s.Replay())
		}
	}
}
