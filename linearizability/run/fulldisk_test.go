package run

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/engine/tagged"
	"purgelab/internal/suite"
	"purgelab/linearizability/verdict"
)

// withoutDiscards opens engines that free messages only when their removal is applied.
type withoutDiscards struct{ tagged.Factory }

func (f withoutDiscards) Open(o engine.Options) (engine.Engine, engine.Report, error) {
	e, report, err := f.Factory.Open(o)
	return struct{ engine.Engine }{e}, report, err
}

func fullDiskSettings(seed uint64) Settings {
	return Settings{Seed: seed, Design: []string{"ordered", "advance"}[seed%2], Ops: 10, Clients: 1, Tune: "disk-kib=256,election-ticks=10,checkpoint-ops=1000", NoTrace: true}
}

func TestRemovalsFreeFullDisks(t *testing.T) {
	removals := 0
	for seed := range uint64(20) {
		r, err := Run(t.Context(), fullDiskSettings(seed))
		require.NoError(t, err)
		_, reason := r.FirstFailure()
		require.Equal(t, verdict.Pass, r.Verdict, "seed %d: %s", seed, reason)
		removals += r.Coverage.FullDiskRemovals
	}
	require.GreaterOrEqual(t, removals, 10)
}

func TestPurgesEndRushes(t *testing.T) {
	removals := 0
	for seed := range uint64(8) {
		s := fullDiskSettings(seed)
		s.Clients, s.Partitions, s.Tune = 4, 2, s.Tune+",rushes=2"
		r, err := Run(t.Context(), s)
		require.NoError(t, err)
		_, reason := r.FirstFailure()
		require.Equal(t, verdict.Pass, r.Verdict, "seed %d: %s", seed, reason)
		removals += r.Coverage.FullDiskRemovals
	}
	require.GreaterOrEqual(t, removals, 8)
}

// claimsToServe is a replica that reports to serve whatever it has discarded.
type claimsToServe struct{ *replica.Replica }

func (m claimsToServe) View() replica.View {
	v := m.Replica.View()
	v.Serving = v.Serving || v.Discarded
	return v
}

// laterRemovals reports each discard for an op that does not exist yet.
type laterRemovals struct{ observe.Sink }

func (s laterRemovals) Observe(e observe.Event) {
	if e.Action == observe.Discard {
		e.Op += 1000
	}
	s.Sink.Observe(e)
}

func TestWrongClaimsOfAFullReplicaFailTheRun(t *testing.T) {
	suite.Integration(t)
	lowersFloor := func(out *replica.Output) {
		for _, m := range out.Messages {
			if m.Raft.GetType() == raftpb.MsgForgetLeader {
				m.Raft.Index = new(uint64(1))
			}
		}
	}
	for check, open := range map[string]opener{
		"floor-below-commit": wrapReplicas(func(r *replica.Replica) sim.Member { return &tampered{Replica: r, after: lowersFloor} }),
		"serves-discarded":   wrapReplicas(func(r *replica.Replica) sim.Member { return claimsToServe{r} }),
		"discard-before-commit": changeConfig(func(c *replica.Config) {
			if c.Sink != nil {
				c.Sink = laterRemovals{c.Sink}
			}
		}),
	} {
		s := fullDiskSettings(0)
		s.Clients, s.Tune, s.NoTrace = 4, s.Tune+",rushes=3", false
		requireCaught(t, s, open, check)
	}
}

func TestReplicaThatNeedsRoomToFreeRoomIsStuck(t *testing.T) {
	suite.Integration(t)
	open := changeConfig(func(c *replica.Config) { c.Engine = withoutDiscards{} })
	for seed := range uint64(100) {
		r, err := run(t.Context(), fullDiskSettings(seed), open)
		require.NoError(t, err)
		if property, reason := r.FirstFailure(); strings.Contains(reason, "has not caught up") {
			require.Equal(t, "NoStuckReplica", property)
			require.Regexp(t, "no space left|no room", reason)
			return
		}
	}
	t.Fatal("no replica is stuck")
}

func TestRushEndsIfPurgesLeaveMessages(t *testing.T) {
	var reasons []string
	for seed := range uint64(4) {
		s := Settings{Seed: seed, Design: "advance", Ops: 20, Clients: 2, Tune: "disk-kib=256,rushes=1,election-ticks=10", Defect: "start-not-stored", NoTrace: true}
		r, err := Run(t.Context(), s)
		require.NoError(t, err)
		for _, result := range r.Results {
			reasons = append(reasons, result.Reason)
		}
	}
	require.Contains(t, strings.Join(reasons, "\n"), "still holds messages after")
}
