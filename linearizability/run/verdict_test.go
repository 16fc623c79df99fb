package run

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/verdict"
	"purgelab/model/op"
)

func TestViolationOfAnUnlistedPropertyFailsTheRun(t *testing.T) {
	s := Settings{Seed: 1, Ops: 10}
	require.NoError(t, s.Draw())
	m, err := simulate(t.Context(), &s, nil)
	require.NoError(t, err)
	m.watch.Report(1, "Unlisted", &sim.Obstacle{Check: "new-check", Text: "broken"})
	r := m.evaluate(t.Context())
	require.Equal(t, verdict.Fail, r.Verdict)
	require.Equal(t, []string{"Unlisted"}, r.Violated())
}

func TestRunWithoutAReplyIsNoPass(t *testing.T) {
	// The only replica stops before any request can have an effect.
	require.True(t, mustRun(t, Settings{
		Seed: 7823, Replicas: 1, Design: "advance", Positions: "bare", Clients: 3, Ops: 100, Faults: "mixed", CompactOps: 40, Hold: true,
		Tune: "async-fsync=1,write-buffer=65536,clean-shutdown=1,journal-bytes=256,compact-bytes=1000,payload-bytes=16384,keys=1",
	}).Unanswered())

	s := Settings{Seed: 1, Replicas: 1, Ops: 20, Plan: &faults.Plan{Faults: []faults.Fault{{At: 1, For: 10, Kind: faults.Rot, Replicas: []int{1}, Record: "member"}}}}
	r := mustRun(t, s)
	require.Equal(t, verdict.Undecided, r.Verdict)
	require.True(t, r.Unanswered())

	sum, err := (&Sweep{Settings: s, From: 1, To: 2}).Run(t.Context())
	require.NoError(t, err)
	require.Equal(t, Tally{Runs: 2, Seed: 1}, sum.Unanswered)
	require.Empty(t, sum.Undecided)
	require.Equal(t, verdict.Undecided, sum.Verdict(), "no run has passed")
}

func TestOnlyAnExploringSweepCountsExpectedViolationsApart(t *testing.T) {
	for _, explore := range []bool{false, true} {
		s := Settings{Design: "reset-record", Replicas: 3, Faults: "network", Ops: 60, Tune: "agreed-floors=0", Explore: explore}
		sum, err := (&Sweep{Settings: s, From: 1, To: 6}).Run(t.Context())
		require.NoError(t, err)
		require.Equal(t, explore, sum.ExpectedRuns() > 0)
		require.Equal(t, explore, len(sum.Reds) == 0)
		for _, r := range sum.Reds {
			require.True(t, r.Expected(), r.Reason)
		}
	}
}

// deaf is a replica that ignores polls, or refuses them with a code.
type deaf struct {
	*replica.Replica
	code op.Code
}

func (d deaf) Step(in replica.Input) (replica.Output, error) {
	q := in.Request
	if q == nil || q.Op.Kind != op.Poll {
		return d.Replica.Step(in)
	}
	out, err := d.Replica.Step(replica.Input{Now: in.Now})
	if d.code != op.OK {
		out.Answers = append(out.Answers, replica.Answer{Token: q.Token, Reply: op.Reply{Code: d.code}})
	}
	return out, err
}

func TestUnansweredRequestIsNamedWithItsLeader(t *testing.T) {
	for code, want := range map[op.Code]string{op.OK: "no leader has answered it", op.NotReady: "its last refusal by a leader was not-ready"} {
		r, err := run(t.Context(), Settings{Seed: 1, Replicas: 1, Clients: 1, Ops: 1}, func(c replica.Config) (sim.Member, error) {
			m, err := replica.Open(c)
			return deaf{m, code}, err
		})
		require.NoError(t, err)
		v := r.Violations[0]
		require.Equal(t, "NoStuckReplica", v.Property)
		require.Equal(t, 1, v.Replica)
		require.Regexp(t, "^poll ", v.Request)
		require.Contains(t, v.Text, "for its poll request to partition 0; "+want+"; replica 1 leads, and has applied op")
	}
}

// The only replica refuses to start, as it must, after a fault has removed its member record.
func TestRemovedMemberRecordExplainsALostDisk(t *testing.T) {
	r, err := Run(t.Context(), Settings{Seed: 1004145, Explore: true})
	require.NoError(t, err)
	_, reason := r.FirstFailure()
	require.True(t, r.Unanswered(), reason)
}
