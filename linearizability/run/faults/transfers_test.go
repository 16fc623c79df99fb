package faults

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// SpoilTransfers adds a fault that corrupts state transfers to most plans of the eligible classes,
// and to no others. The plans keep their other faults, and survive being written and parsed.
func TestSpoilTransfers(t *testing.T) {
	for _, class := range Classes {
		added := 0
		for seed := uint64(1); seed <= 40; seed++ {
			before, p := drawn(t, class, seed), drawn(t, class, seed)
			p.SpoilTransfers(class, 3000, rand.New(rand.NewPCG(seed, 3)))
			n := len(before.Faults)
			require.Equal(t, before.Faults, p.Faults[:n:n])
			for _, f := range p.Faults[n:] {
				require.NoError(t, f.check(3))
				require.Equal(t, SpoilTransfer, f.Kind)
				added++
			}
			var b bytes.Buffer
			require.NoError(t, p.Write(&b))
			got, err := Parse("plan", &b, 3)
			require.NoError(t, err)
			require.Len(t, got.Faults, len(p.Faults))
			if n < len(p.Faults) {
				require.Equal(t, p.Faults[n:], got.Faults[n:])
			}
		}
		require.Equal(t, class == All || class == Swarm || class == Mixed || class == Aimed, added > 20, class)
	}
}
