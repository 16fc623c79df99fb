package run

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/internal/seeds"
	"purgelab/linearizability/history"
	"purgelab/linearizability/verdict"
	"purgelab/model/operation"
)

// Runs pass whether purges are acknowledged when accepted or when applied, with one or several
// partitions, and whether or not new requests are held back while a purge is outstanding.
func TestSeedsAcceptedPurges(t *testing.T) {
	for _, s := range []Settings{
		{Faults: "all", PurgeAck: "mixed", Partitions: 3},
		{Faults: "all", PurgeAck: "accepted", Hold: true},
		{Faults: "all", PurgeAck: "mixed", Partitions: 2, Positions: "bare"},
	} {
		sum, err := (&Sweep{Settings: s, From: 1, To: seeds.OrFewer((seeds.Count()+3)/4, 2)}).Run(context.Background())
		require.NoError(t, err)
		onlyListed(t, s, sum)
	}
}

// Nothing of a deleted partition survives its re-creation.
func TestSeedsRecreatedPartitions(t *testing.T) {
	for _, s := range []Settings{
		{Faults: "all", Recreate: 4, Partitions: 2},
		{Faults: "all", Recreate: 3, Positions: "bare"},
		{Faults: "power", Recreate: 6, Partitions: 3, PurgeAck: "mixed"},
		{Faults: "process", Recreate: 4, Replicas: 1},
	} {
		sum, err := (&Sweep{Settings: s, From: 1, To: seeds.OrFewer((seeds.Count()+3)/4, 2)}).Run(context.Background())
		require.NoError(t, err)
		onlyListed(t, s, sum)
		require.Positive(t, min(sum.Effects.Recreated, sum.Effects.Retired, sum.Effects.Stale))
	}
}

// The checks catch a replica that accepts the requests, messages or positions of a deleted
// partition of the same name (an earlier incarnation).
func TestMixedUpIncarnationsAreCaught(t *testing.T) {
	for name, mixUp := range map[string]func(*replica.Input){
		"requests": func(in *replica.Input) {
			if in.Request != nil {
				q := *in.Request
				q.Incarnation = 0
				in.Request = &q
			}
		},
		"positions": func(in *replica.Input) {
			if in.Request != nil && !in.Request.Op.Bare {
				q := *in.Request
				o := *q.Op
				o.At.Incarnation, q.Op = q.Incarnation, &o
				in.Request = &q
			}
		},
	} {
		caught := false
		for seed := uint64(1); seed <= 20 && !caught; seed++ {
			r, err := run(context.Background(), Settings{Seed: seed, Faults: "all", Recreate: 4}, func(c replica.Config) (sim.Member, error) {
				r, err := replica.Open(c)
				if err != nil {
					return nil, err
				}
				return &mixedUp{r, mixUp}, nil
			})
			require.NoError(t, err)
			caught = r.Verdict == verdict.Fail
		}
		require.True(t, caught, name)
	}
}

type mixedUp struct {
	*replica.Replica
	mixUp func(*replica.Input)
}

func (m *mixedUp) Step(in replica.Input) (replica.Output, error) {
	m.mixUp(&in)
	return m.Replica.Step(in)
}

func TestHistoryTellsAcceptedFromApplied(t *testing.T) {
	count := func(s Settings) (accepted, applied, siblings int) {
		r := mustRun(t, s)
		require.Equal(t, verdict.Pass, r.Verdict)
		ops, err := history.Operations("history", r.History)
		require.NoError(t, err)
		at := map[int64]bool{}
		for i := range ops {
			o := &ops[i]
			if o.F != operation.Purge {
				continue
			}
			require.True(t, o.Outcome == operation.NoEffect || o.Ask.Intent > 0, "line %d: its intent is known in the end", o.Line)
			switch o.Outcome {
			case operation.Accepted:
				accepted++
				if at[o.Call/1000] {
					siblings++
				}
				at[o.Call/1000] = true
			case operation.Answered:
				applied++
			}
		}
		return accepted, applied, siblings
	}
	accepted, applied, _ := count(Settings{Seed: 3, Faults: "all", Ops: 600})
	require.Zero(t, accepted)
	require.Positive(t, applied)
	accepted, applied, siblings := count(Settings{Seed: 3, Faults: "all", Ops: 600, PurgeAck: "mixed", Partitions: 3})
	require.Positive(t, accepted)
	require.Positive(t, applied)
	require.Positive(t, siblings, "a topic is purged partition by partition")
	accepted, applied, _ = count(Settings{Seed: 3, Faults: "network", Ops: 600, PurgeAck: "accepted"})
	require.Greater(t, accepted, applied)
}

// The checks catch a partition that never receives its purge requests, because every accepted purge
// must eventually be handled.
func TestForgottenIntentsAreCaught(t *testing.T) {
	deaf := func(c replica.Config) (sim.Member, error) {
		r, err := replica.Open(c)
		if err != nil {
			return nil, err
		}
		return &deafReplica{r}, nil
	}
	r, err := run(context.Background(), Settings{Seed: 1, PurgeAck: "accepted"}, deaf)
	require.NoError(t, err)
	require.Equal(t, verdict.Fail, r.Verdict)
	property, reason := r.FirstFailure()
	require.Equal(t, "PurgeEventuallyApplied", property)
	require.Contains(t, reason, "purge intents only up to generation 0")
}

type deafReplica struct{ *replica.Replica }

func (d *deafReplica) Step(in replica.Input) (replica.Output, error) {
	if in.Intents != nil {
		in = replica.Input{Now: in.Now, Work: true}
	}
	return d.Replica.Step(in)
}
