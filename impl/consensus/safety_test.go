package consensus

import (
	"errors"
	"flag"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/defect"
	"purgelab/internal/suite"
)

var (
	seeds = flag.Int("seeds", 80, "runs of each cluster under faults")
	seed  = flag.Uint64("seed", 1, "the first of them")
)

// seedCount returns the number of runs per cluster: the value of the -seeds flag, or a quarter of
// it outside the nightly suite.
func seedCount() int {
	if !suite.Exhaustive() {
		return max(1, *seeds/4)
	}
	return *seeds
}

func TestSafetyUnderFaults(t *testing.T) {
	for _, voters := range []int{1, 3, 5} {
		var elections, crashes, losses, answered, committed int
		for s := range seedCount() {
			c := newCluster(options{seed: *seed + uint64(s), voters: voters})
			require.NoError(t, c.run(1500), "replay: go test -run TestSafetyUnderFaults -seeds 1 -seed %d; voters %d", c.seed, voters)
			elections += c.elections
			crashes += c.crashes
			losses += c.losses
			answered += c.answered
			committed += len(c.committed)
		}
		t.Logf("voters %d: %d elections, %d crashes, %d of them power losses, %d committed, %d reads answered",
			voters, elections, crashes, losses, committed, answered)
		// Otherwise the runs show nothing.
		require.Greater(t, elections, seedCount())
		require.Greater(t, losses, seedCount()/2)
		require.Greater(t, committed, 50*seedCount())
		require.Greater(t, answered, 10*seedCount())
	}
}

// The test cluster's safety checks must catch, within a few runs, each defect and each driver that
// skips a required step. The defect that votes before the fsync shows too rarely here, so
// testdata/vote-before-sync.txt covers it.
func TestBrokenPromisesAreSeen(t *testing.T) {
	for name, o := range map[string]options{
		"acknowledge before sync": {defects: defect.AckBeforeSync},
		"never sync":              {noSync: true},
	} {
		t.Run(name, func(t *testing.T) {
			for s := range uint64(500) {
				o.seed, o.voters = s, 3
				if err := newCluster(o).run(1500); err != nil {
					t.Logf("run %d: %v", s+1, err)
					return
				}
			}
			t.Fatal("not seen in 500 runs")
		})
	}
}

// If only term, vote and membership are fsynced, a member that loses power must rejoin with a new
// ID. With its old ID it could make the group lose committed entries.
func TestRejoin(t *testing.T) {
	for _, voters := range []int{3, 5} {
		rejoined, losses, committed := 0, 0, 0
		for s := range seedCount() {
			c := newCluster(options{seed: *seed + uint64(s), voters: voters, replicated: true})
			require.NoError(t, c.run(1500), "voters %d", voters)
			rejoined += c.rejoined
			losses += c.losses
			committed += len(c.committed)
		}
		t.Logf("voters %d: %d power losses, %d rejoined, %d committed", voters, losses, rejoined, committed)
		require.Greater(t, rejoined, seedCount()/2)
		require.Greater(t, committed, 50*seedCount())
	}
	t.Run("under the old id", func(t *testing.T) {
		for s := range uint64(500) {
			if err := newCluster(options{seed: s, voters: 3, replicated: true, sameID: true}).run(1500); err != nil {
				t.Logf("run %d: %v", s+1, err)
				return
			}
		}
		t.Fatal("not seen in 500 runs")
	})
}

func TestSameSeedSameBytes(t *testing.T) {
	for s := range uint64(10) {
		o := options{seed: s, voters: 3}
		a, b := newCluster(o), newCluster(o)
		require.NoError(t, errors.Join(a.run(1500), b.run(1500)))
		require.Equal(t, a.digest.Sum64(), b.digest.Sum64())
		require.Equal(t, a.now, b.now)
		require.Equal(t, a.committed, b.committed)

		o.seed += 1000
		d := newCluster(o)
		require.NoError(t, d.run(1500))
		require.NotEqual(t, a.digest.Sum64(), d.digest.Sum64())
	}
}
