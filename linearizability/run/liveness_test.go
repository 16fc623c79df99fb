package run

import (
	"context"
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/internal/seeds"
	"purgelab/linearizability/run/faults"
	"purgelab/model/op"
)

// After the last fault, every replica rejoins and catches up, and every partition accepts
// an append and a purge, within the bounds. A replica that never retries its join is
// detected.
func TestBoundedLiveness(t *testing.T) {
	for _, replicas := range []int{1, 3, 5} {
		for seed := uint64(1); seed <= seeds.OrFewer(uint64(4), 1); seed++ {
			s := Settings{Seed: seed, Replicas: replicas, Partitions: 2, Messages: "replicated", Bookmarks: "replicated", Faults: string(faults.PowerMajority), NoTrace: true}
			r := mustRun(t, s)
			require.Equal(t, "pass", r.Verdict.String())
			require.Positive(t, r.Served)
			require.Less(t, r.Rested, int64(RestTicks))
			require.Less(t, r.Served, int64(ServeTicks))
		}
	}
	s := Settings{Seed: 1, Plan: &faults.Plan{Faults: []faults.Fault{{At: 900, For: 100, Kind: faults.ReplaceDisk, Replicas: []int{2}}}}}
	require.Equal(t, "pass", mustRun(t, s).Verdict.String())
	s.Defect = "join-not-retried"
	reason, violated := mustRun(t, s).Violates("NoStuckReplica")
	require.True(t, violated)
	require.Contains(t, reason, "replica 2 of partition 0 has not rejoined its group")
}

// stale is a faulty replica that works until the cluster is quiescent, and then ignores appends or
// purge requests.
type stale struct {
	*replica.Replica
	refuses op.Kind
	given   *int // counts the requests of that kind
	after   int
}

func (m *stale) Step(in replica.Input) (replica.Output, error) {
	if in.Request != nil && in.Request.Op.Kind == m.refuses || in.Intents != nil && m.refuses == op.Purge {
		*m.given++
		if *m.given > m.after {
			in = replica.Input{Tick: true, Now: in.Now}
		}
	}
	return m.Replica.Step(in)
}

// The test requests sent after the last fault detect a quiescent partition that accepts no append
// or completes no purge. No earlier check does.
func TestProbesAreNeeded(t *testing.T) {
	// A purge arrives from the metadata plane and from its client.
	for kind, probe := range map[op.Kind]int{op.Append: 1, op.Purge: 2} {
		for partition := range op.Partition(2) {
			given := 0
			open := func(after int) func(replica.Config) (sim.Member, error) {
				return func(c replica.Config) (sim.Member, error) {
					m, err := replica.Open(c)
					if err != nil || c.Partition != partition {
						return m, err
					}
					return &stale{m, kind, &given, after}, nil
				}
			}
			s := Settings{Seed: 3, Replicas: 1, Partitions: 2, Ops: 100, NoTrace: true}
			all, err := run(context.Background(), s, open(1<<30))
			require.NoError(t, err)
			require.Equal(t, "pass", all.Verdict.String())
			last := given
			given = 0
			r, err := run(context.Background(), s, open(last-probe))
			require.NoError(t, err)
			reason, violated := r.Violates("NoStuckReplica")
			require.True(t, violated, "%v of partition %d", kind, partition)
			require.Contains(t, reason, fmt.Sprintf(map[op.Kind]string{
				op.Append: "for its append request to partition %d; no leader has answered it; replica 1 leads",
				op.Purge:  "replica 1 of partition %d has completed purge intents only up to generation",
			}[kind], partition))
		}
	}
}

// The liveness check detects a group in which only one machine can lead, because it stops a
// minority of the machines permanently after the last fault.
func TestMinorityLeaves(t *testing.T) {
	s := Settings{Seed: 3, Ops: 100, NoTrace: true}
	require.NoError(t, s.Complete())
	leaves := 1 + sim.Split(s.Seed, "left").Perm(s.Replicas)[0]
	for lead := 1; lead <= s.Replicas; lead++ {
		r, err := run(context.Background(), s, func(c replica.Config) (sim.Member, error) {
			if c.ID != lead {
				c.ElectionTicks = 1_000_000
			}
			return replica.Open(c)
		})
		require.NoError(t, err)
		reason, violated := r.Violates("NoStuckReplica")
		require.Equal(t, lead == leaves, violated, "%d leads, %d leaves: %s", lead, leaves, reason)
	}
}

// The documentation states the current time limits of the liveness checks.
func TestBoundsAreDocumented(t *testing.T) {
	text, err := os.ReadFile("../../docs/verify.md")
	require.NoError(t, err)
	require.Contains(t, string(text), fmt.Sprintf("within %d ticks", RestTicks))
	require.Contains(t, string(text), fmt.Sprintf("within %d ticks more", ServeTicks))
}

// The limits on the final requests apply to each partition, so the number of partitions cannot fail a run.
func TestMostPartitionsServeInTime(t *testing.T) {
	r := mustRun(t, Settings{Seed: 1, Partitions: 64, Ops: 50, Tune: "fsync-ms=20", NoTrace: true})
	_, reason := r.FirstFailure()
	require.Equal(t, "pass", r.Verdict.String(), reason)
	require.Less(t, r.Served, int64(ServeTicks))
}
