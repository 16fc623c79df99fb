package faults

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBranchKeepsThePastAndActsAtOnce(t *testing.T) {
	atOnce, onTheReplica, aimed := map[Kind]int{}, 0, 0
	for seed := range uint64(400) {
		target := Target{Replicas: 1 + 2*int(seed%3), Seals: seed%2 == 0}
		r := rand.New(rand.NewPCG(seed, 0))
		other := func(class Class) *Plan {
			if class == "" {
				class = All
			}
			p, err := Draw(class, target.Replicas, 2000, r)
			require.NoError(t, err)
			return p
		}
		parent := other("")
		m := Moment{At: 700, Replica: target.Replicas, When: "joining"}
		p := parent.Branch(target, m, r, other)

		past := slices.DeleteFunc(slices.Clone(parent.Faults), func(f Fault) bool { return f.At > m.At })
		require.Equal(t, parent.Network, p.Network)
		require.Equal(t, past, p.Faults[:len(past)])
		require.Equal(t, Trials, p.Faults[len(past)].Kind, "the trials precede every fault")
		for _, f := range p.Faults[len(past):] {
			require.GreaterOrEqual(t, f.At, m.At)
			require.Equal(t, f.At == m.At, f.When == m.When)
			require.True(t, f.Kind != Seal || target.Seals)
			if f.At > m.At {
				continue
			}
			atOnce[f.Kind]++
			if f.Kind == StayDown {
				require.NotEqual(t, m.Replica, f.Replicas[0], "the replica concerned must be needed")
			} else if f.Kind != Trials && len(f.Replicas) > 0 && target.Replicas > 1 {
				aimed++
				if f.Replicas[0] == m.Replica {
					onTheReplica++
				}
			}
		}

		var text bytes.Buffer
		require.NoError(t, p.Write(&text))
		parsed, err := Parse("plan", &text, target.Replicas)
		require.NoError(t, err)
		require.Equal(t, p, parsed)
	}
	for _, k := range []Kind{Seal, StayDown, StopRequests, PurgeNext, Reseed, Storm, RepeatMessages, PowerLoss, CrashAt, DiskFault, Rot, Partition, Elect} {
		require.Positive(t, atOnce[k], k)
	}
	require.InDelta(t, 0.7, float64(onTheReplica)/float64(aimed), 0.1, "most faults aim at the replica, and the others must occur")
}

// The stop of a branch must not end the requests of a later branch that begins before it.
func TestBranchDropsTheChecksOfItsParent(t *testing.T) {
	parent := &Plan{Faults: []Fault{{At: 100, For: 2000, Kind: Trials, Replicas: []int{1}}, {At: 5000, Kind: StopRequests}}}
	for seed := range uint64(50) {
		p := parent.Branch(Target{Replicas: 3}, Moment{At: 200, Replica: 2}, rand.New(rand.NewPCG(seed, 0)), func(Class) *Plan { return new(Plan) })
		require.NotContains(t, p.Faults, parent.Faults[0])
		require.NotContains(t, p.Faults, parent.Faults[1])
	}
}
