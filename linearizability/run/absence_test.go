package run

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/host"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/linearizability/run/faults"
)

// inattentive is a replica that ignores some of its Raft messages.
type inattentive struct {
	*replica.Replica
	ignores func(*raftpb.Message) bool
}

func (r inattentive) Step(in replica.Input) (replica.Output, error) {
	if m := in.Message; m != nil && m.Raft != nil && r.ignores(m.Raft) {
		in = replica.Input{Now: in.Now, Work: true}
	}
	return r.Replica.Step(in)
}

// failedCheck makes a run in which replica 3 ignores some messages, and returns the first check that it fails, or "".
func failedCheck(t *testing.T, s Settings, ignores func(*raftpb.Message) bool) string {
	r, err := run(t.Context(), s, func(cfg replica.Config) (sim.Member, error) {
		r, err := replica.Open(cfg)
		if err != nil || cfg.ID != 3 {
			return r, err
		}
		return inattentive{r, ignores}, nil
	})
	require.NoError(t, err)
	if len(r.Violations) == 0 {
		return ""
	}
	return r.Violations[0].Check
}

func TestReturningLeaderDoesNotHideAGroupThatCannotReplaceIt(t *testing.T) {
	elections := func(m *raftpb.Message) bool {
		return m.GetType() == raftpb.MsgPreVote || m.GetType() == raftpb.MsgPreVoteResp
	}
	s := Settings{Seed: 1, Ops: 60, Clients: 1, Design: "reset-record", Tune: "election-ticks=10,agreed-floors=1"}
	s.Plan = planOf(faults.Fault{At: 600, For: 500, Kind: faults.ProcessCrash, Replicas: []int{0}})
	require.Empty(t, failedCheck(t, s, elections))

	s.Plan = planOf(faults.Fault{At: 600, Kind: faults.StayDown, Replicas: []int{0}})
	require.Equal(t, "no-leader", failedCheck(t, s, elections))
	requirePass(t, s)
}

func TestMachineStaysDownUnlessTheOthersNeedIt(t *testing.T) {
	for _, c := range []struct {
		second faults.Fault
		needed bool
	}{
		{faults.Fault{Kind: faults.ProcessCrash, For: 50, Replicas: []int{2}}, false},
		{faults.Fault{Kind: faults.Partition, For: 50, Replicas: []int{2}}, false},
		{faults.Fault{Kind: faults.StayDown, Replicas: []int{2}}, false},
		{faults.Fault{Kind: faults.PowerLoss, For: 50, Replicas: []int{2}}, true},
		{faults.Fault{Kind: faults.ReplaceDisk, For: 50, Replicas: []int{2}}, true},
		{faults.Fault{Kind: faults.ReplacePlane, For: 50, Replicas: []int{2}}, true},
		{faults.Fault{Kind: faults.Rot, For: 50, Replicas: []int{2}}, true},
		{faults.Fault{Kind: faults.Seal}, true},
	} {
		t.Run(string(c.second.Kind), func(t *testing.T) {
			c.second.At = 900
			absent := faults.Fault{At: 600, Kind: faults.StayDown, Replicas: []int{3}}
			r := requirePass(t, Settings{Seed: 1, Ops: 200, Clients: 2, Messages: "replicated", Tune: "election-ticks=10", Plan: planOf(absent, c.second)})
			require.Equal(t, 1, r.Faults[faults.StayDown])
			back := slices.IndexFunc(r.Trace, func(e observe.Event) bool {
				return e.Replica == 3 && e.Time > absent.At && e.Action != observe.ProcessCrash
			})
			require.Equal(t, c.needed, r.Trace[back].Time < r.Workload.Last()/sim.Millisecond)
		})
	}
}

// The replica misses the empty entry of each new leader. The purge that ends the rush would bring it that entry too.
func TestOpsWithoutMessagesMustArriveWhileDisksStayFull(t *testing.T) {
	emptyEntries := func(m *raftpb.Message) bool {
		return len(m.GetEntries()) > 0 && !slices.ContainsFunc(m.GetEntries(), func(e *raftpb.Entry) bool { return len(e.GetData()) > 0 })
	}
	s := Settings{Ops: 20, Clients: 2, Design: "advance", Tune: "disk-kib=256,rushes=1,election-ticks=10"}
	s.Plan = planOf(
		faults.Fault{When: "full", Kind: faults.StopRequests},
		faults.Fault{At: 1500, For: 30, Kind: faults.Elect, Replicas: []int{1}},
		faults.Fault{At: 1700, For: 30, Kind: faults.Elect, Replicas: []int{2}},
	)
	for s.Seed = 1; failedCheck(t, s, emptyEntries) != "ops-withheld"; s.Seed++ {
		require.Less(t, s.Seed, uint64(20), "no run has noticed the replica")
	}
	requirePass(t, s)
}

// The replica misses the entries that follow a pause of three seconds, which only the writes on full disks have.
func TestOpsMustStillArriveAfterDisksHaveStayedFull(t *testing.T) {
	s := Settings{Ops: 20, Clients: 2, Design: "advance", Tune: "disk-kib=256,rushes=1,election-ticks=10"}
	s.Plan = planOf(faults.Fault{When: "full", Kind: faults.StopRequests})
	for s.Seed = 1; ; s.Seed++ {
		require.Less(t, s.Seed, uint64(20), "no run has noticed the replica")
		heartbeats := int64(0)
		afterPause := func(m *raftpb.Message) bool {
			switch {
			case m.GetType() == raftpb.MsgHeartbeat:
				heartbeats++
			case heartbeats < 3000*sim.Millisecond/sim.Tick/host.HeartbeatTicks && len(m.GetEntries()) > 0:
				heartbeats = 0
			}
			return heartbeats > 0 && len(m.GetEntries()) > 0
		}
		if failedCheck(t, s, afterPause) == "ops-withheld" {
			break
		}
	}
	requirePass(t, s)
}

// The network of this run neither duplicates nor delays messages.
func TestOldMessagesArriveAgain(t *testing.T) {
	votesAfterAppends := func(p *faults.Plan) (n int) {
		appends := 0
		s := Settings{Seed: 1, Ops: 60, Clients: 2, Tune: "election-ticks=10", Plan: p}
		require.Empty(t, failedCheck(t, s, func(m *raftpb.Message) bool {
			switch kind := m.GetType(); {
			case kind == raftpb.MsgApp || kind == raftpb.MsgAppResp:
				appends++
			case appends > 10 && (kind == raftpb.MsgVote || kind == raftpb.MsgVoteResp):
				n++
			}
			return false
		}))
		return n
	}
	require.Zero(t, votesAfterAppends(planOf()))
	var repeats []faults.Fault
	for draw := range uint64(4) {
		repeats = append(repeats, faults.Fault{At: 600, Kind: faults.RepeatMessages, Replicas: []int{3}, Draw: draw})
	}
	require.Positive(t, votesAfterAppends(planOf(repeats...)))
}
